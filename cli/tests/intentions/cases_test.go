package intentions

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/correct"
)

// Each case is a history that once ended with a wrong ledger or a needless refusal.
var cases = map[string]func(e *examiner){
	"today's spacing stays out of the past": func(e *examiner) {
		e.change(byCommand, fields{"channel_spacing": "2.5 m"}, now())
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
	},
	"a wrong spacing is corrected in the versions before and after": func(e *examiner) {
		e.change(byCommand, fields{"site": "motorway"}, now())
		e.wait(time.Minute)
		e.change(byForm, fields{"lane": "2"}, now())
		e.wait(time.Minute)
		e.correctAll(byCommand, 2, fields{"channel_spacing": "2.5 m"})
		e.wait(2 * time.Hour)
		e.correct(byCommand, 1, fields{"lane": "3"}, 0)
	},
	"a neighbour's correction stops at another value, and keeps a doubt": func(e *examiner) {
		e.change(byCommand, fields{"site": "motorway"}, now())
		e.doubt(1, true)
		e.wait(time.Minute)
		e.change(byForm, fields{"lane": "3"}, now())
		e.wait(time.Minute)
		e.correctAll(byForm, 2, fields{"lane": "2"})
	},
	"a doubt survives the correction of all copies": func(e *examiner) {
		e.doubt(1, true)
		e.change(byCommand, fields{"site": "motorway"}, now())
		e.wait(time.Minute)
		e.correctAll(byCommand, 2, fields{"channel_spacing": "2.5 m"})
	},
	"an old site stays out of today": func(e *examiner) {
		e.change(byForm, fields{"site": "motorway"}, now())
		e.correct(byForm, 1, fields{"site": "school"}, now())
	},
	"an export does not restore what a first correction named": func(e *examiner) {
		e.correct(byCommand, 1, fields{"lane": "3"}, now()+int64(time.Hour))
		fleet := e.export()
		e.correct(byCommand, 1, fields{"lane": "2"}, now()+int64(2*time.Hour))
		e.submitExport(fleet, "seal", now()+int64(3*time.Hour))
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
	"a correction just after a cancellation can be redrafted": func(e *examiner) {
		e.change(byCommand, fields{"site": "school"}, now()+int64(time.Hour))
		e.cancel(2)
		e.script = true
		draft, err := e.draftCorrection(byCommand, 1, fields{"site": "motorway"}, 0)
		e.must(err)
		e.wait(time.Second)
		e.measure()
		again, err := e.redraft(draft)
		e.must(err)
		e.must(e.submit(again, e.truth.corrected(1, fields{"site": "motorway"})))
	},
	"a doubt survives a correction": func(e *examiner) {
		e.doubt(1, true)
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
		e.doubt(1, false)
	},
	"a new seal keeps another body's doubt, which that body alone can lift": func(e *examiner) {
		e.body = otherBody
		e.reviews = true
		e.doubt(1, true)
		e.change(byTable, fields{"seal": "4711"}, 0)
		e.doubt(1, false)
	},
	"another program's repair does not end a newer doubt about the same period": func(e *examiner) {
		e.doubt(1, true)
		e.body = otherBody
		e.changeWithoutChecks(fields{"table": "br"}, func() { e.doubt(1, true) })
	},
	"a correction back to doubted values is in doubt": func(e *examiner) {
		e.doubt(1, true)
		for _, spacing := range []string{"2.5 m", "2 m"} {
			e.change(byCommand, fields{"channel_spacing": spacing}, 0)
		}
		e.correct(byCommand, 2, fields{"channel_spacing": "2 m"}, 0)
	},
	"a correction to the values of a repair does not put the repair in doubt": func(e *examiner) {
		e.doubt(1, true)
		e.change(byCommand, fields{"channel_spacing": "2.5 m"}, 0)
		e.correct(byCommand, 1, fields{"channel_spacing": "2.5 m"}, 0)
		e.correct(byCommand, 2, fields{"lane": "2"}, 0)
	},
	"a repair stays one if it ended a doubt that the corrected version had carried": func(e *examiner) {
		e.doubt(1, true)
		e.desk.CarryDoubts = true
		e.change(byCommand, fields{"channel_spacing": "2.5 m"}, 0)
		e.desk.CarryDoubts = false
		e.change(byCommand, fields{"channel_spacing": "2 m"}, 0)
		e.correct(byCommand, 2, fields{"channel_spacing": "2 m"}, 0)
	},
	"a doubt that was lifted from other values does not excuse the doubted ones": func(e *examiner) {
		e.doubt(1, true)
		e.desk.CarryDoubts = true
		e.change(byCommand, fields{"rate": "4000"}, 0)
		e.doubt(2, false)
		e.correct(byCommand, 2, fields{"rate": "2000"}, 0)
	},
	"two corrections to a value that was never doubted do not extend the doubt": func(e *examiner) {
		e.doubt(1, true)
		e.change(byCommand, fields{"channel_spacing": "2.75 m"}, 0)
		e.correct(byCommand, 1, fields{"channel_spacing": "2.5 m"}, 0)
		e.correct(byCommand, 2, fields{"channel_spacing": "2.5 m"}, 0)
	},
	"a cancelled repair ends no doubt": func(e *examiner) {
		e.doubt(1, true)
		e.change(byCommand, fields{"channel_spacing": "2.5 m"}, now()+int64(time.Hour))
		e.change(byCommand, fields{"channel_spacing": "2 m"}, now()+int64(2*time.Hour))
		e.cancel(2)
	},
	"a doubt that was carried from a cancelled change does not end with an earlier one": func(e *examiner) {
		e.doubt(1, true)
		e.change(byCommand, fields{"lane": "2"}, now()+int64(time.Hour))
		e.doubt(2, true)
		e.change(byCommand, fields{"site": "school"}, now()+int64(2*time.Hour))
		e.cancel(2)
		e.doubt(1, false)
		e.doubt(3, false)
	},
	"a doubt that was carried through a cancelled change ends with its source": func(e *examiner) {
		e.doubt(1, true)
		e.change(byCommand, fields{"lane": "2"}, now()+int64(time.Hour))
		e.change(byCommand, fields{"site": "school"}, now()+int64(2*time.Hour))
		e.cancel(2)
		e.doubt(1, false)
	},
	"a later doubt about a cancelled change keeps no doubt that was carried through it": func(e *examiner) {
		e.desk.CarryDoubts = true
		e.doubt(1, true)
		e.change(byCommand, fields{"lane": "2"}, now()+int64(time.Hour))
		e.change(byCommand, fields{"rate": "4000"}, now()+int64(2*time.Hour))
		e.doubt(2, true)
		e.cancel(2)
		e.doubt(1, false)
	},
	"a suspension is redrafted after another one has ended": func(e *examiner) {
		draft, err := e.draftStatus(toSuspend)
		e.must(err)
		e.decideStatus(toSuspend)
		e.decideStatus(toResume)
		again, err := e.redraft(draft)
		e.must(err)
		e.must(e.submit(again, e.truth))
	},
	"a redraft keeps the new site and seal": func(e *examiner) {
		draft, err := e.draftChange(byCommand, fields{"lane": "2"}, 0)
		e.must(err)
		e.change(byCommand, fields{"site": "school"}, now())
		e.breakSeal()
		e.reseal()
		again, err := e.redraft(draft)
		e.must(err)
		e.recordChange(again, fields{"lane": "2"})
	},
	"a redraft does not return to a withdrawn module": func(e *examiner) {
		e.withdrawModule()
		e.change(byCommand, fields{"module": "test 2.0.0"}, now()+int64(time.Hour))
		draft, err := e.draftChange(byCommand, fields{"lane": "2"}, 0)
		e.must(err)
		e.cancel(2)
		if _, err := e.redraft(draft); !strings.Contains(fmt.Sprint(err), "was withdrawn") {
			e.TB.Fatalf("got %v, want a refusal because the module was withdrawn", err)
		}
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
	"a change keeps a correction to an earlier statement": func(e *examiner) {
		e.change(byCommand, fields{"channel_spacing": "2.5 m"}, 0)
		e.change(byCommand, fields{"channel_spacing": "2.75 m"}, 0)
		held, err := e.draftChange(byCommand, fields{"lane": "2"}, 0)
		e.must(err)
		order := correct.Order{Meter: meterID, Number: 3, Right: 2, Reason: "never relaid"}
		draft, err := e.desk.DraftCorrection(e.TB.Context(), order, drafting.Certificate{})
		e.must(err)
		e.must(e.submit(draft, e.truth.corrected(3, fields{"channel_spacing": "2.5 m"})))
		if again, err := e.redraft(held); err == nil {
			e.recordChange(again, fields{"lane": "2"})
		}
		e.change(byTable, fields{"site": "school"}, 0)
	},
	"a spreadsheet's numbers are no edits": func(e *examiner) {
		e.change(byCommand, fields{"site": "012.50", "seal": "123456789012345678"}, 0)
		fleet := e.export()
		fleet.Meters[0].Site = "12.5"
		fleet.Meters[0].Seal = "123456789012345000"
		e.submitExport(fleet, "lane", 0)
	},
	"what may mean two things is refused": func(e *examiner) {
		e.breakSeal()
		e.reseal()
		_, seal := e.draftCorrection(byCommand, 0, fields{"seal": "4711"}, 0)
		e.change(byCommand, fields{"site": "school"}, now()+int64(time.Hour))
		_, statement := e.draftCorrection(byCommand, 0, fields{"lane": "2"}, 0)
		_, trimmed := e.draftChange(byTable, fields{"site": "km 41", "lane": "2"}, 0)
		for want, err := range map[string]error{"former seal": seal, "give --statement": statement, "would undo": trimmed} {
			if !strings.Contains(fmt.Sprint(err), want) {
				e.TB.Errorf("got %v, want a refusal with %q", err, want)
			}
		}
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
