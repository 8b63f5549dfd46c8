package intentions

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// Each case is a history that once ended with a wrong ledger or a needless refusal.
var cases = map[string]func(e *examiner){
	"today's spacing stays out of the past": func(e *examiner) {
		e.change(byCommand, fields{"channel_spacing": "2.5 m"}, now())
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
	},
	"an old site stays out of today": func(e *examiner) {
		e.change(byForm, fields{"site": "motorway"}, now())
		e.correct(byForm, 1, fields{"site": "school"}, now())
	},
	"an export keeps a scheduled correction": func(e *examiner) {
		e.correct(byCommand, 1, fields{"channel_spacing": "2.5 m"}, 0)
		e.submitExport(e.export(), "seal", now()+int64(3*time.Hour))
	},
	"two corrections within an hour": func(e *examiner) {
		e.correct(byCommand, 1, fields{"channel_spacing": "2.5 m"}, 0)
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
	},
	"a new seal stays out of the past": func(e *examiner) {
		e.breakSeal()
		e.reseal()
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
	},
	"a doubt survives a correction": func(e *examiner) {
		e.doubt(1, true)
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
		e.doubt(1, false)
	},
	"a redraft keeps the new site and seal": func(e *examiner) {
		draft, err := e.draftChange(byCommand, fields{"lane": "2"}, 0)
		e.must(err)
		e.change(byCommand, fields{"site": "school"}, now())
		e.breakSeal()
		e.reseal()
		e.recordChange(e.redraft(draft), fields{"lane": "2"})
	},
	"a correction by release 0.4.0 is corrected again": func(e *examiner) {
		right := e.Parameters(meterID, now())
		correction := e.Correction(meterID, e.meter().GetRegistrationIndex())
		correction.Reason = right.GetReason()
		e.Accept(e.Sign(right, statetest.Body()))
		correction.Parameters = e.meter().GetLast().GetDigest()
		e.Accept(e.Sign(correction, statetest.Body()))
		e.truth = e.truth.corrected(1, fields{"seal": right.GetSeal()})
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
	},
	"corrections end at the limit of versions": func(e *examiner) {
		for i := range 61 {
			e.Accept(e.Sign(e.Parameters(meterID, now()), statetest.Body()))
			e.truth = e.truth.changed(uint64(2+i), now(), fields{"seal": "seal again"})
			e.wait(time.Second)
		}
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
		e.correct(byCommand, 1, fields{"site": "school"}, 0) // there is room for its carrier, but for nothing after it
		if refused := e.seen["correction refused"]; refused != 1 {
			e.TB.Fatalf("%d corrections were refused, want 1", refused)
		}
	},
}

func TestCases(t *testing.T) {
	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newExaminer(t, state.RecordVersion)
				e.script = true
				e.measure()
				run(e)
			})
		})
	}
}
