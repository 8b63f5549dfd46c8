package office

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// scales is a network that has only a fake replica.
type scales struct {
	drafting.Network
	replica *measurementstest.Replica
}

func (n scales) Replica(ctx context.Context, call func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	return call(ctx, n.replica)
}

// The scale reads 6 kg too much, and its national table deducts 7 kg.
func TestExaminerChoosesTheLimit(t *testing.T) {
	replica := measurementstest.Scales(t)
	o, err := Listen(t.Context(), "", Config{Inbox: t.TempDir(), Desk: drafting.Desk{Network: scales{replica: replica}},
		Trust: func(context.Context) (*trust.Bundle, error) { return replica.N.Trust(), nil }})
	check(t, err)
	server := &httptest.Server{Listener: o.listener,
		Config: &http.Server{Handler: o.guard(o.routes()), ReadHeaderTimeout: time.Minute}}
	server.Start()
	defer server.Close()
	e := &examiner{Office: o, t: t}
	compared := func(want string, limit ...string) answer {
		t.Helper()
		return e.do(want, "form/compare",
			append(limit, "meter=m-1", "uncertainty=100 g", "reference@a.csv=counter,mass (g)\n1,22567\n")...)
	}
	compared("Either enter the limit")
	compared("Either enter the limit", "permissible=3 kg", "deduction=on")
	if failed := compared("Failed · mean error +6.0 kg", "permissible=3 kg"); strings.Contains(failed.body, "deduction") {
		t.Error("a warning although the examiner gave the limit")
	}
	passed := compared("Passed · mean error +6.0 kg", "deduction=on")
	e.do("Enter that limit in “Permissible error”", passed.path)
	e.do("The permissible error is the national table's deduction", passed.path+"?view&url=https://radar.example")
	saved := e.do("https://radar.example/meters/?id=m-1", passed.path+"?url=https://radar.example")
	if !strings.Contains(saved.header.Get("Content-Disposition"), "certificate.html") {
		t.Errorf("the certificate is saved with %v", saved.header)
	}
	e.do("Enter an address", passed.path+"?url=javascript:alert(1)")
	e.do("Tarefas", "tasks?lang=pt-BR")
	passed = compared("Aprovado · erro médio +6,0 kg", "deduction=on")
	e.do("O erro admissível é o desconto da tabela nacional", passed.path)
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
