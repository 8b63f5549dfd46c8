package office

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	wasm "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// scales is a network that has only a fake replica.
type scales struct {
	drafting.Network
	replica *measurementstest.Replica
}

func (n scales) Replica(ctx context.Context, call func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	return call(ctx, n.replica)
}

// serve starts an office without a running network.
func serve(t *testing.T, c Config) *examiner {
	o, err := Listen(t.Context(), "", c)
	check(t, err)
	server := &httptest.Server{Listener: o.listener,
		Config: &http.Server{Handler: o.guard(o.routes()), ReadHeaderTimeout: time.Minute}}
	server.Start()
	t.Cleanup(server.Close)
	return &examiner{Office: o, t: t}
}

// The scale reads 6 kg too much, and its national table deducts 7 kg.
func TestExaminerChoosesTheLimit(t *testing.T) {
	replica := measurementstest.Scales(t)
	e := serve(t, Config{Inbox: t.TempDir(), Desk: drafting.Desk{Network: scales{replica: replica}},
		Trust: func(context.Context) (*trust.Bundle, error) { return replica.N.Trust(), nil }})
	compared := func(want string, limit ...string) answer {
		t.Helper()
		return e.do(want, "form/compare",
			append(limit, "meter=m-1", "uncertainty=100 g", "reference@a.csv=counter,mass (g)\n1,22567\n")...)
	}
	compared("This is required.")
	compared("Failed · mean error +6.0 kg", "permissible=3 kg")
	passed := compared("Passed · mean error +6.0 kg", "permissible=7 kg")
	saved := e.do("https://radar.example/meters/?id=m-1", passed.path+"?url=https://radar.example")
	if !strings.Contains(saved.header.Get("Content-Disposition"), "certificate.html") {
		t.Errorf("the certificate is saved with %v", saved.header)
	}
	e.do("Enter an address", passed.path+"?url=javascript:alert(1)")
	e.do("Tarefas", "tasks?lang=pt-BR")
	compared("Aprovado · erro médio +6,0 kg", "permissible=7 kg")
}

func TestDemandedRefusalsAreShown(t *testing.T) {
	schema := &approval.Schema{Values: []approval.Field{{Name: "mass", Unit: "kg"}},
		Refusals: []approval.Refusal{{Code: 1, Name: "UNSTABLE"}, {Code: 2, Name: "OVERLOAD"}}}
	const store32 = 0x36
	unstable := wasm.WithMeasure(nil, wasm.I32Const(wasm.OutputPtr), wasm.I32Const(1), wasm.Store(store32, 0, 0),
		wasm.I32Const(8), wasm.End).Encode()
	recordings := func(ctx context.Context, table *comparison.Table, _ string, files, _ []string,
		options comparison.Options) (*comparison.Report, error) {
		bench := comparison.Bench{Module: unstable, Schema: schema, FuelLimit: 1000, RateMillihertz: 1000,
			Files: files, Read: func(string, uint64) ([][]int16, error) { return [][]int16{{1}}, nil }}
		return comparison.Recordings(ctx, table, bench, options)
	}
	e := serve(t, Config{Inbox: t.TempDir(), Recordings: recordings,
		Desk: drafting.Desk{Network: scales{replica: measurementstest.Scales(t)}}})

	const table = "file,reference (kg)\na,UNSTABLE\nb,OVERLOAD\nc,OVERLOAD\ntruck 1,not measured\n"
	page := e.do("Of 3 demanded refusals, 1 passed, 1 failed, 1 not judged.", "form/compare-recordings",
		"built-in=speed", "permissible=1%", "reference@table.csv="+table,
		"recordings@a.csv=1", "recordings@b.csv=1", "recordings@truck 1.csv=1")
	text := strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(page.body, " ")), " ")
	for _, row := range []string{"a.csv UNSTABLE UNSTABLE Passed", "b.csv OVERLOAD UNSTABLE Failed",
		"c OVERLOAD Unpaired"} {
		if !strings.Contains(text, row) {
			t.Errorf("no row %q in: %s", row, text)
		}
	}
	e.do("Recusas exigidas: 3.", page.path+"?lang=pt-BR")
	e.do("A linha 5 cita uma gravação", page.path)
}

func TestRivalOffsetsAreInPortuguese(t *testing.T) {
	for text, want := range map[string]string{
		"The times fit best if the meter's clock minus the reference's is -2.4s. They also fit 200ms.": "for -2.4s. Também",
		"The times fit clock offsets of both 0s and 2.6s. The verdict assumes that the true offset is 0s, within the " +
			"tolerance.": "de 0s e de 2.6s",
	} {
		if got := languages()[1].translate(text); got.English || !strings.Contains(got.Text, want) {
			t.Errorf("%q is %v", text, got)
		}
	}
}

func TestAnUnknownInstrumentIsReferredToTheTestOnRecordings(t *testing.T) {
	module, err := os.ReadFile("../../../services/compute/testdata/constant.wasm")
	check(t, err)
	e := start(t, t.TempDir())
	e.do("--reference TABLE", "form/type-test", "module-file@gauge.wasm="+string(module))
}
