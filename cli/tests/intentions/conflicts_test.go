package intentions

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
)

// withSecondVersion runs f for a meter whose statement 2 begins after a delay.
func withSecondVersion(t *testing.T, delay time.Duration, f func(e *examiner)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		e := newExaminer(t, state.RecordVersion)
		e.script = true
		e.change(byCommand, fields{"channel_spacing": "2.5 m"}, now()+int64(delay))
		f(e)
	})
}

// Each pair of intentions once ended with a wrong ledger, although both examiners were told of success.
var pairs = map[string]func(e *examiner) (a, b *intention){
	"two doubts": func(e *examiner) (a, b *intention) {
		return e.doubting(doubt{0, longAgo, now()}), e.doubting(doubt{0, now() + int64(time.Hour), 0})
	},
	"a doubt and the end of an earlier one": func(e *examiner) (a, b *intention) {
		e.doubt(0, true)
		return e.doubting(doubt{0, now(), 0}), e.doubting(doubt{})
	},
	"a doubt and the end of an earlier one, about a continued statement": func(e *examiner) (a, b *intention) {
		e.correct(byCommand, 2, fields{"lane": "2"}, 0)
		e.doubt(2, true)
		return e.doubting(doubt{2, now(), 0}), e.doubting(doubt{statement: 2})
	},
	"a doubt and a correction of its statement": func(e *examiner) (a, b *intention) {
		return e.doubting(doubt{2, longAgo, 0}), e.correcting(byCommand, 2, fields{"lane": "2"})
	},
	"a doubt and a correction of the past": func(e *examiner) (a, b *intention) {
		return e.doubting(doubt{2, longAgo, 0}), e.correcting(byCommand, 1, fields{"lane": "2"})
	},
	"the end of a doubt and a correction": func(e *examiner) (a, b *intention) {
		e.doubt(2, true)
		return e.doubting(doubt{statement: 2}), e.correcting(byForm, 2, fields{"lane": "2"})
	},
	"the end of a doubt and a correction to doubted values": func(e *examiner) (a, b *intention) {
		e.doubt(1, true)
		e.doubt(2, true)
		return e.doubting(doubt{statement: 2}), e.correcting(byCommand, 2, fields{"channel_spacing": "2 m"})
	},
	"the end of a doubt and a correction of the past to doubted values": func(e *examiner) (a, b *intention) {
		e.change(byCommand, fields{"table": "br"}, e.afterScheduled())
		e.doubt(1, true)
		e.doubt(2, true)
		return e.doubting(doubt{statement: 2}), e.correcting(byCommand, 2, fields{"channel_spacing": "2 m"})
	},
	"a cancellation and a change": func(e *examiner) (a, b *intention) {
		return e.cancelling(2), e.changing(byCommand, fields{"lane": "2"})
	},
	"a cancellation and a correction": func(e *examiner) (a, b *intention) {
		return e.cancelling(2), e.correcting(byCommand, 1, fields{"lane": "2"})
	},
	"a cancellation and a copy of its doubted values": func(e *examiner) (a, b *intention) {
		e.doubt(2, true)
		return e.cancelling(2), e.changing(byCommand, fields{"lane": "2"})
	},
	"a doubt and a copy": func(e *examiner) (a, b *intention) {
		e.body = otherBody
		return e.doubting(doubt{2, longAgo, 0}), e.changing(byCommand, fields{"seal": "4711"})
	},
	"a second doubt about a period and a repair": func(e *examiner) (a, b *intention) {
		e.doubt(2, true)
		return e.doubting(doubt{2, now(), 0}), e.changing(byCommand, fields{"table": "br"})
	},
	"a second doubt about a period and a copy": func(e *examiner) (a, b *intention) {
		e.doubt(2, true)
		e.body = otherBody
		return e.doubting(doubt{2, now(), 0}), e.changing(byCommand, fields{"lane": "2"})
	},
	"a status and a correction of the past": func(e *examiner) (a, b *intention) {
		return e.deciding(toSuspend), e.correcting(byCommand, 1, fields{"lane": "2"})
	},
	"two changes of one field": func(e *examiner) (a, b *intention) {
		return e.changing(byCommand, fields{"lane": "2"}), e.changing(byForm, fields{"lane": "3"})
	},
	"a new seal and a change": func(e *examiner) (a, b *intention) {
		return e.resealing(), e.changing(byCommand, fields{"lane": "2"})
	},
}

// rareSituations has what a pair must include, because few generated histories do.
var rareSituations = map[string]string{
	"two doubts":         "pair: redraft, doubt about the meter, refused false",
	"a doubt and a copy": "pair: failed afterwards, doubt about a statement",
}

// One examiner does all of the work before each call of the other one.
func TestPairs(t *testing.T) {
	testtier.Integration(t)
	const mostCalls = 16 // of one intention that nothing disturbs
	for name, intend := range pairs {
		t.Run(name, func(t *testing.T) {
			seen := make(map[string]int)
			for run := range 2 * mostCalls {
				withSecondVersion(t, time.Hour, func(e *examiner) {
					e.seen = seen
					a, b := intend(e)
					if run%2 == 1 {
						a, b = b, a
					}
					next := 1 + run/2
					e.together(a, b, func() (calls, budget int) {
						calls, next = next, math.MaxInt
						return calls, math.MaxInt
					})
					if !e.ended { // a repair must show the reason of every doubt that is left
						e.change(byCommand, fields{"rate": "4000"}, e.afterScheduled())
					}
				})
			}
			if situation, ok := rareSituations[name]; ok && seen[situation] == 0 {
				t.Errorf("no run has %q", situation)
			}
		})
	}
}

// held returns a signed file that is not submitted yet, and lets time pass.
func (e *examiner) held(draft *drafting.Draft, err error) batch.Batch {
	e.must(err)
	e.wait(time.Second)
	return e.sign(draft)
}

func (e *examiner) submitAll(b batch.Batch) error {
	e.budget = len(b)
	_, err := e.desk.SubmitAll(e.TB.Context(), b, false)
	return err
}

// submitWithoutReplica submits a file as "--server" does without a network directory.
func (e *examiner) submitWithoutReplica(b batch.Batch) error {
	e.desk.NoReplica = true
	e.fault = func() error { return errors.ErrUnsupported }
	err := e.submitAll(b)
	e.desk.NoReplica = false
	e.fault = nil
	return err
}

func (e *examiner) wantUnchecked(err error) {
	e.TB.Helper()
	if !errors.As(err, new(*drafting.UncheckedError)) {
		e.TB.Errorf("got %v, want an UncheckedError", err)
	}
}

func (e *examiner) wantFailure(err error, text string) {
	e.TB.Helper()
	if !strings.Contains(fmt.Sprint(err), text) {
		e.TB.Errorf("got %v, want a failure with %q", err, text)
	}
}

// Each case starts with statement 2 in force.
var conflicts = map[string]func(e *examiner){
	"a correction after a doubt is refused": func(e *examiner) {
		correction := e.held(e.draftCorrection(byCommand, 1, fields{"lane": "2"}, 0))
		e.doubt(2, true)
		_, err := e.desk.SubmitAll(e.TB.Context(), correction, true)
		e.wantFailure(err, "doubts about statement 2 of meter a have changed")
		e.wantFailure(e.submitAll(correction), "doubts about statement 2 of meter a have changed")
		e.checkLedger()
	},
	"a doubt after a correction is refused": func(e *examiner) {
		late := e.held(e.draftDoubt(doubt{2, longAgo, 0}))
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
		_, err := e.desk.DryRun(e.TB.Context(), late[0])
		e.wantFailure(err, "does not cover statement 4")
		_, err = e.desk.Redraft(e.TB.Context(), late, 0)
		e.wantFailure(err, "does not cover statement 4")
		e.wantFailure(e.submitAll(late), "does not cover statement 4")
		e.checkLedger()
	},
	"the end of a doubt is not asked to cover a newer doubt": func(e *examiner) {
		e.must(e.submitAll(e.held(e.draftDoubt(doubt{2, longAgo, now()}))))
		e.must(e.submitAll(e.held(e.draftCorrection(byCommand, 2, fields{"lane": "2"}, 0))))
		lift := e.held(e.draftDoubt(doubt{statement: 2}))
		e.must(e.submitAll(e.held(e.draftDoubt(doubt{3, now(), 0}))))
		e.must(e.submitAll(lift))
	},
	"a redraft adds its period and its reason to today's": func(e *examiner) {
		draft := func(from int64, reason string) batch.Batch {
			return e.held(e.desk.DraftDoubt(e.TB.Context(), drafting.Doubt{Meter: meterID, Reason: reason,
				FromUnixNano: from, UntilUnixNano: from + 1}))
		}
		e.must(e.submitAll(draft(longAgo, "first")))
		late := draft(longAgo+2, "mine; see 417")
		e.must(e.submitAll(draft(longAgo+4, "other")))
		again, err := e.desk.Redraft(e.TB.Context(), late, 0)
		e.must(err)
		const want = "first; other; mine; see 417"
		if m := again.Messages[0].(*recordv1.Doubt); len(m.GetSpans()) != 3 || m.GetReason() != want {
			e.TB.Errorf("got %v, want all three periods and reasons", m)
		}
	},
	"a change does not restore values that were corrected meanwhile": func(e *examiner) {
		e.change(byCommand, fields{"channel_spacing": "2.75 m"}, 0)
		change := e.held(e.draftChange(byCommand, fields{"lane": "2"}, 0))
		order := correct.Order{Meter: meterID, Number: 3, Right: 2, Reason: "never relaid"}
		e.must(e.submitAll(e.held(e.desk.DraftCorrection(e.TB.Context(), order, drafting.Certificate{}))))
		e.wantFailure(e.submitAll(change), "copies its values")
	},
	"a redraft does not replace another correction of a certificate": func(e *examiner) {
		draft := func(number string, days int64) batch.Batch {
			right := drafting.Certificate{Number: number, FromUnixNano: longAgo,
				UntilUnixNano: now() + days*int64(24*time.Hour)}
			order := correct.Order{Meter: meterID, Number: 1, Reason: "mistyped"}
			return e.held(e.desk.DraftCorrection(e.TB.Context(), order, right))
		}
		late := draft("2026/417", 365)
		e.must(e.submitAll(draft("2026/471", 30)))
		_, err := e.desk.Redraft(e.TB.Context(), late, 0)
		e.wantFailure(err, "a newer correction")
	},
	"a check that no replica answers has not passed": func(e *examiner) {
		e.correct(byCommand, 2, fields{"lane": "2"}, 0)
		file := e.held(e.draftDoubt(doubt{2, longAgo, 0}))
		e.fault = func() error { return errors.ErrUnsupported }
		e.wantFailure(e.submitAll(file), "nothing was submitted")
		e.fault = func() error { // only after the submission
			if e.budget == 0 {
				return errors.ErrUnsupported
			}
			return nil
		}
		e.wantFailure(e.submitAll(file), "recorded, but it could not be compared")
		e.fault = nil
		e.must(e.submitAll(file))
	},
	"a meter without corrections and doubts needs no replica": func(e *examiner) {
		change := e.held(e.draftChange(byCommand, fields{"lane": "2"}, 0))
		e.fault = func() error { return errors.ErrUnsupported }
		e.must(e.submitAll(change))
		e.fault = nil
		correction := e.held(e.draftCorrection(byCommand, 3, fields{"site": "school"}, 0))
		e.fault = func() error { return errors.ErrUnsupported }
		e.must(e.submitAll(correction))
	},
	"a replica that lacks the submission proves nothing": func(e *examiner) {
		file := e.held(e.draftDoubt(doubt{2, longAgo, 0}))
		e.stale = e.follow()
		e.wantFailure(e.submitAll(file), "recorded, but it could not be compared")
	},
	"an approval service alone takes a correction, and a doubt about the newest statement": func(e *examiner) {
		e.must(e.submitWithoutReplica(e.held(e.draftCorrection(byCommand, 2, fields{"lane": "2"}, 0))))
		e.must(e.submitWithoutReplica(e.held(e.draftDoubt(doubt{3, longAgo, 0}))))
	},
	"an approval service alone does not confirm a doubt after an abandoned correction": func(e *examiner) {
		late := e.held(e.draftDoubt(doubt{2, longAgo, 0}))
		correction := e.held(e.draftCorrection(byCommand, 2, fields{"lane": "2"}, 0))
		e.must(e.submitAll(correction[:1]))
		e.wantUnchecked(e.submitWithoutReplica(late))
		e.wantFailure(e.submitAll(late), "now also record")
	},
	"an approval service alone does not confirm a doubt after a correction": func(e *examiner) {
		late := e.held(e.draftDoubt(doubt{2, longAgo, 0}))
		e.correct(byCommand, 1, fields{"lane": "2"}, 0)
		e.wantUnchecked(e.submitWithoutReplica(late))
		e.wantFailure(e.submitAll(late), "now also record")
	},
	"an approval service alone takes the cancellation of the newest statement": func(e *examiner) {
		e.change(byCommand, fields{"lane": "2"}, now()+int64(time.Hour))
		e.must(e.submitWithoutReplica(e.held(e.draftCancellation(3))))
	},
	"an approval service alone does not confirm a cancellation after a change": func(e *examiner) {
		e.change(byCommand, fields{"lane": "2"}, now()+int64(time.Hour))
		late := e.held(e.draftCancellation(3))
		e.change(byCommand, fields{"site": "school"}, now()+int64(2*time.Hour))
		e.wantUnchecked(e.submitWithoutReplica(late))
		e.wantFailure(e.submitAll(late), "both are recorded")
	},
	"an approval service alone does not confirm a change after a cancellation": func(e *examiner) {
		e.change(byCommand, fields{"lane": "2"}, now()+int64(time.Hour))
		late := e.held(e.draftChange(byCommand, fields{"site": "school"}, now()+int64(2*time.Hour)))
		e.must(e.submitAll(e.held(e.draftCancellation(3))))
		e.wantUnchecked(e.submitWithoutReplica(late))
		e.wantFailure(e.submitAll(late), "both are recorded")
	},
	"an approval service alone does not take a correction of a doubted statement": func(e *examiner) {
		correction := e.held(e.draftCorrection(byCommand, 2, fields{"lane": "2"}, 0))
		e.doubt(2, true)
		e.wantFailure(e.submitWithoutReplica(correction), "was put in doubt")
		e.checkLedger()
	},
}

func TestConflicts(t *testing.T) {
	for name, run := range conflicts {
		t.Run(name, func(t *testing.T) { withSecondVersion(t, 0, run) })
	}
}

// The clock is past the second doubt, but the replica that the drafter reads is not. The doubt that the draft carries
// has the same periods, and lacks the second reason.
func TestADraftIsNoNewerThanItsReplica(t *testing.T) {
	lane := fields{"lane": "2"}
	drafts := map[string]func(e *examiner, way string) (*drafting.Draft, error){
		toChange:  func(e *examiner, way string) (*drafting.Draft, error) { return e.draftChange(way, lane, 0) },
		toCorrect: func(e *examiner, way string) (*drafting.Draft, error) { return e.draftCorrection(way, 2, lane, 0) },
	}
	for kind, draft := range drafts {
		for _, way := range []string{byCommand, byForm} {
			t.Run(kind+" by "+way, func(t *testing.T) {
				withSecondVersion(t, 0, func(e *examiner) {
					e.doubt(2, true)
					before := e.follow()
					e.wait(time.Minute)
					e.doubt(2, true)
					e.wait(time.Minute)

					e.stale = before
					file := e.held(draft(e, way))
					e.stale = nil
					e.wantFailure(e.submitAll(file), "not submitted")
					e.checkLedger()
				})
			})
		}
	}
}
