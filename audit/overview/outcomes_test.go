package overview_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/overview"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func TestOutcomesAddUpAndFollowLaterStatements(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: 5})
	n.Approve()
	moved, sealed, wrong := n.Register("moved"), n.Register("sealed"), n.Register("wrong")
	var intact int64
	for i := range 5 {
		n.NowUnix += 60
		c := sealed.Capture()
		if n.AcceptCaptures(moved.Capture(), c, wrong.Capture()); i == 1 {
			intact = c.Sample.CapturedAtUnixNano
		}
	}
	refused(n, wrong.Capture())
	end := (n.NowUnix + 30) * statetest.Second
	n.NowUnix += 60
	n.Apply(n.Begin())
	n.Accept(n.Sign(n.BrokenSeal("sealed", intact), statetest.Body()))
	correct := func(id string, change func(*recordv1.MeterParameters)) {
		p := n.Parameters(id, (n.NowUnix+60)*statetest.Second)
		change(p)
		n.Accept(n.Sign(p, statetest.Body()))
		m, err := state.GetMeter(n.Store, id)
		if err != nil {
			t.Fatal(err)
		}
		k := n.Correction(id, m.GetRegistrationIndex())
		k.Parameters = m.GetParameters()[0].GetStatement()
		n.Accept(n.Sign(k, statetest.Body()))
	}
	correct("moved", func(p *recordv1.MeterParameters) { p.Site = &recordv1.Site{Name: "km 14"} })
	correct("wrong", func(p *recordv1.MeterParameters) { p.Parameters[0]++ })
	n.Accept(n.Sign(n.Doubt(record.SubjectMeter("moved"), &recordv1.CaptureSpan{FromUnixNano: intact,
		UntilUnixNano: intact + 1}), statetest.Body()))

	r, replayed := of(t, n, copyOf(n), overview.Options{UntilUnixNano: end})
	for i, want := range []string{"1 contested, 4 unchallenged", "3 contested, 2 unchallenged",
		"1 refused, 5 corrected"} {
		if m := r.Meters[i]; m.Outcomes.String() != want || m.Measured != 5 {
			t.Errorf("%s: %s and %d measured, want %s and 5", m.Meter, &m.Outcomes, m.Measured, want)
		}
	}
	if r.Meters[0].Site != "km 14" || r.Verdict != receipt.Verified || !strings.Contains(r.Heading(), "contested") {
		t.Errorf("site %q in\n%s", r.Meters[0].Site, r)
	}
	page, err := r.HTML(time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	const want = "16 measurements: 6 unchallenged, 5 corrected, 4 contested, 0 late, 1 refused"
	if !strings.Contains(r.String(), want) || !strings.Contains(string(page), want) {
		t.Errorf("the text or the page lacks %q:\n%s", want, r)
	}
	text, err := json.Marshal(r)
	if err != nil ||
		!strings.Contains(string(text), `"outcomes":{"contested":4,"corrected":5,"refused":1,"unchallenged":6}`) {
		t.Errorf("%s, %v", text, err)
	}
	o := overview.Options{UntilUnixNano: end}
	o.Audit.Resume = replayed.State
	if resumed, _ := of(t, n, copyOf(n), o); !strings.Contains(resumed.String(), want) {
		t.Errorf("the resumed report lacks %q:\n%s", want, resumed)
	}
}
