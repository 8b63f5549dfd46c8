package office

import (
	"context"
	"html"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/testbed/devnet"
	"github.com/lacre-metrology/lacre/testbed/stranger"
)

// startEmpty runs an office on a new network without approvals.
func startEmpty(t *testing.T) (*examiner, *devnet.Network) {
	t.Helper()
	n, err := devnet.Create(filepath.Join(t.TempDir(), "network"), devnet.DefaultShape(), time.Now())
	check(t, err)
	stop, err := n.Start(context.Background(), slog.New(slog.DiscardHandler))
	check(t, err)
	t.Cleanup(func() { check(t, stop()) })
	return startOn(t, n, t.TempDir()), n
}

// approveSchema records an approval, and returns the form's value that chooses its module.
func (e *examiner) approveSchema(n *devnet.Network, d schema.Definition) string {
	e.t.Helper()
	id := digest.Plain([]byte(d.Name + d.Version))
	if _, builtIn := instrument.Like(d); builtIn != nil {
		id = builtIn.Digest
	}
	err := e.Desk.Network.Approver(e.t.Context(), func(ctx context.Context, c approvalv1.ApprovalServiceClient) error {
		terms, err := n.Terms(ctx, c, &instrument.Module{Definition: d, Digest: id, FuelLimit: 1000}, 2, id)
		if err == nil {
			_, _, err = n.Approve(ctx, c, terms)
		}
		return err
	})
	check(e.t, err)
	e.awaitReplicas()
	return "module=" + id.String()
}

// labelled returns the name of the field with a label.
func (e *examiner) labelled(page answer, label string) string {
	e.t.Helper()
	found := regexp.MustCompile(`<label for="([^"]+)">` + regexp.QuoteMeta(html.EscapeString(label)) + ` ?<`).
		FindStringSubmatch(page.body)
	if found == nil {
		e.t.Fatalf("no field %q in:\n%s", label, page.body)
	}
	return found[1]
}

// recordSetting sends a form and signs it. It demands the parameters that a statement of the meter "pump" then has.
func (e *examiner) recordSetting(form string, values []string, number uint64, want ...int64) {
	e.t.Helper()
	e.do(recorded, e.do("Review", form, append(values, "meter=pump")...).path, "action=sign", "key=0")
	life, err := e.Desk.MeterLife(e.t.Context(), "pump")
	check(e.t, err)
	got, err := life.Setting(number)
	check(e.t, err)
	if !slices.Equal(got.Values, want) {
		e.t.Fatalf("after %s, statement %d has the parameters %v, want %v", form, number, got.Values, want)
	}
}

func pumpWith(more ...string) []string {
	now := time.Now().UTC()
	return append(more, "meter=pump", "site=depot", "seal=1", "rate=10", "certificate=C/1",
		"from="+now.Format(time.DateOnly), "until="+now.AddDate(1, 0, 0).Format(time.DateOnly))
}

func TestFormsFollowAModuleThroughAnUpgrade(t *testing.T) {
	testtier.Integration(t)
	e, n := startEmpty(t)
	versions := stranger.Versions("energy")
	first := e.approveSchema(n, versions[0])
	second := e.approveSchema(n, versions[1])

	page := e.do(`value="depot"`, "form/register", first, "refresh=1", "site=depot")
	millilitres := e.labelled(page, "pulse_volume (mL)")
	values := pumpWith(first, millilitres+"=10", e.labelled(page, "threshold_rise (K)")+"=2,5",
		e.labelled(page, "channel_spacing (mm)")+"=8 cm")
	e.do(`href="#channels"`, "form/register", values...)
	e.recordSetting("form/register", append(values, "channels=1"), 1, 10, 25, 80)

	const change = "form/parameters"
	page = e.do("it stays 10000 uL", change, "meter=pump", second, "refresh=1")
	distance := e.labelled(page, "distance (m)")
	microlitres := e.labelled(page, "pulse_volume (uL)")
	e.do(`href="#`+distance, change, "meter=pump", second)
	e.do(`href="#`+distance, change, "meter=pump", second, distance+"=3 kg")
	e.do("“11” was entered for", change, "meter=pump", second, distance+"=3", millilitres+"=11")
	e.do("“90” was entered for", change, "meter=pump", "spacing=90")
	e.recordSetting(change, []string{second, distance + "=3"}, 2, 300, 80, 25, 10_000)
	e.recordSetting(change, []string{microlitres + "=10500"}, 3, 300, 80, 25, 10_500)
	e.do("There is a problem", change, "meter=pump", first) // 10.5 mL is not a whole number of mL

	const correct = "form/correct-parameters"
	e.do("pulse_volume (uL)", correct+"?meter=pump")
	e.do("pulse_volume (mL)", correct+"?meter=pump&statement=1")
	e.do("“9000” was entered for", correct, "meter=pump", "statement=1", "reason=typo", microlitres+"=9000")
	e.do("statement 2 has the same", correct, "meter=pump", "statement=1", "reason=typo", millilitres+"=9") // in uL
	e.recordSetting(correct, []string{"statement=1", "reason=typo", millilitres + "=9", "keep-statement=2"},
		1, 9, 25, 80)

	for _, passage := range stranger.Misplaced(e.seen.String()) {
		t.Errorf("the office says %q", passage)
	}
}

func TestAParameterMayHaveAnyName(t *testing.T) {
	testtier.Integration(t)
	e, n := startEmpty(t)
	d := stranger.Versions("heat")[0]
	d.Parameters = []schema.Field{{Name: "rate", Unit: "L/s"}, {Name: "seal", Unit: "T"}, {Name: "k", Unit: "J/(kg K)"},
		{Name: "K", Unit: "1/K"}, {Name: `<img src="x"> a=b; (c)`, Unit: "m"}}
	e.approveSchema(n, d)
	page := e.do("Register", "form/register")
	values := pumpWith("channels=1")
	for i, p := range d.Parameters {
		values = append(values, e.labelled(page, p.Name+" ("+p.Unit+")")+"="+"12345"[i:i+1])
	}
	e.recordSetting("form/register", values, 1, 1, 2, 3, 4, 5)
}

func TestFormsOfBuiltInInstruments(t *testing.T) {
	testtier.Integration(t)
	e, n := startEmpty(t)
	for name, label := range map[string]string{"speed": "Lane", "interval": "Meter constant (imp/kWh)",
		"ocmf": "Charging station's public key"} {
		module := e.approveSchema(n, instrument.Named(name).Current().Definition)
		e.labelled(e.do("Register", "form/register?"+module), label)
	}
}
