package timeline_test

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
)

const (
	meter = "road"
	// The registration has this loop spacing, and a repair changes it.
	wrongSpacing = 2_000_000
	rightSpacing = 2_100_000
)

var (
	owner = statetest.Body()         // registers the meter and signs its parameters
	other = statetest.Key("body/nc") // a second notified body
)

// A world is a ledger with two notified bodies and one meter. It is a timeline.Register.
type world struct {
	*statetest.Store
	t            *testing.T
	n            *statetest.Network
	registration *envelope.Envelope
	reads        int // of the history
}

func newWorld(t *testing.T, version uint32) *world {
	n := statetest.New(t, statetest.Options{RecordVersion: version})
	w := &world{Store: n.Store, t: t, n: n}
	n.Approve()
	w.registration = w.record(w.sign(n.MeterRegistration(meter, statetest.Key(meter)), owner))
	c := proto.CloneOf(w.Config().Message)
	c.Header = n.Header(record.SubjectNetwork)
	c.NotifiedBodies = append(c.NotifiedBodies, &recordv1.NotifiedBody{Id: "nc", Threshold: 1,
		Keys: [][]byte{statetest.Tagged(signature.Ed25519, other)}})
	n.Accept(n.Sign(c, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"), other))
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) Config() *state.Config {
	config, err := state.GetConfig(w.Store)
	w.must(err)
	return config
}

func (*world) Load(context.Context, ...state.KeyRange) error { return nil }

// history scans the whole ledger.
func (w *world) history(_ context.Context, subjects []string) (stated []receipt.Stated, _ error) {
	w.reads++
	for _, block := range w.Blocks {
		for index := block.FirstIndex; index < block.Size; index++ {
			r, err := record.Parse(w.Leaves[index])
			w.must(err)
			if r.GetStatement() == nil {
				continue
			}
			e := record.ToEnvelope(r.GetStatement())
			if subject, _ := state.SubjectOf(e); slices.Contains(subjects, subject) {
				stated = append(stated, receipt.Stated{Index: index, BlockTimeUnixNano: block.BlockTimeUnixNano, Envelope: e})
			}
		}
	}
	return stated, nil
}

func (w *world) timeline() *timeline.Timeline {
	m, err := state.GetMeter(w, meter)
	w.must(err)
	stated, err := w.history(w.t.Context(), timeline.Subjects(meter, m))
	w.must(err)
	line, err := timeline.New(stated)
	w.must(err)
	return line
}

func (w *world) sign(m proto.Message, signer crypto.Signer) *envelope.Envelope {
	e, err := record.NewStatement(m, signer)
	w.must(err)
	return e
}

// record records a statement a minute after the previous step, without the guard.
func (w *world) record(e *envelope.Envelope) *envelope.Envelope {
	w.t.Helper()
	leaf, err := record.FromEnvelope(e)
	w.must(err)
	w.n.NowUnix += 60
	w.n.Accept(leaf)
	return e
}

// draft returns the next parameters, with a new seal. They begin in an hour.
func (w *world) draft(spacing int64) *recordv1.MeterParameters {
	m := w.n.Parameters(meter, (w.n.NowUnix+3600)*statetest.Second)
	m.Parameters = []int64{spacing, 250}
	return m
}

func (w *world) parameters(spacing int64) *envelope.Envelope { return w.sign(w.draft(spacing), owner) }

// always is every capture of the meter.
var always = &recordv1.CaptureSpan{FromUnixNano: statetest.GenesisUnix * statetest.Second}

func (w *world) doubt(about *envelope.Envelope, by crypto.Signer, spans ...*recordv1.CaptureSpan) *envelope.Envelope {
	return w.sign(w.n.Doubt(record.SubjectStatement(about.Digest()), spans...), by)
}

// correction names right as the right parameters of wrong. If right is nil, it cancels wrong.
func (w *world) correction(wrong, right *envelope.Envelope) *envelope.Envelope {
	chain := w.timeline().Chain
	at := slices.IndexFunc(chain, func(st receipt.Stated) bool { return st.Envelope.Digest() == wrong.Digest() })
	c := w.n.Correction(meter, chain[at].Index)
	if right != nil {
		c.Parameters = right.Digest().Bytes()
	}
	return w.sign(c, owner)
}

// refusal returns the detail of the guard's refusal of a call, or "".
func (w *world) refusal(pending ...*envelope.Envelope) string {
	w.t.Helper()
	refusals, err := timeline.Guard(w.t.Context(), w, w.history, pending)
	w.must(err)
	atRisk, err := timeline.PendingAtRisk(w.t.Context(), w, pending)
	w.must(err)
	for _, e := range pending {
		if why := refusals[e.Digest()]; why != nil {
			if why.Reason != reason.EndsDoubt || !atRisk[e] {
				w.t.Errorf("refused with %s; at risk: %v", why.Reason, atRisk[e])
			}
			return why.Detail
		}
	}
	return ""
}

// submit records a statement that the guard must pass.
func (w *world) submit(e *envelope.Envelope) *envelope.Envelope {
	w.t.Helper()
	if detail := w.refusal(e); detail != "" {
		w.t.Fatalf("refused: %s", detail)
	}
	return w.record(e)
}

// correctThePast submits what release 0.6.0 does to correct the registration of a meter that has a second version, up
// to the continuation of that version. It returns the continuation.
func (w *world) correctThePast(inherit bool) *envelope.Envelope {
	m := w.draft(rightSpacing + 1)
	m.Reason = timeline.WithRole("a slip", timeline.CarrierRole, 1)
	carrier := w.sign(m, owner)
	fromNowOn := &recordv1.CaptureSpan{FromUnixNano: m.GetEffectiveAtUnixNano()}
	w.submit(w.doubt(carrier, owner, fromNowOn))
	w.submit(carrier)

	m = w.draft(rightSpacing)
	m.EffectiveAtUnixNano = fromNowOn.GetFromUnixNano() + 1
	m.Reason = timeline.WithRole("unchanged", timeline.ContinuationRole, 2)
	continuation := w.sign(m, owner)
	if inherit {
		w.submit(w.doubt(continuation, owner, fromNowOn))
	}
	return continuation
}

type call = []*envelope.Envelope

const (
	copied   = "changes nothing on which a value depends"
	unseen   = "was drafted at the same time as that doubt, or before it"
	restored = "with the values of statement 1, which are in doubt"
	unsigned = "notified body nc raised the doubt"
)

// histories each prepare a ledger, and return a call for the guard.
var histories = []struct {
	name    string
	prepare func(w *world) call
	refused string // part of the refusal; empty if the call passes
}{
	{"a copy without a doubt", func(w *world) call {
		return call{w.parameters(wrongSpacing)}
	}, ""},
	{"a copy of a doubted registration", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		return call{w.parameters(wrongSpacing)}
	}, copied},
	{"a copy of a doubted version", func(w *world) call {
		w.record(w.doubt(w.record(w.parameters(rightSpacing)), other, always))
		return call{w.parameters(rightSpacing)}
	}, copied},
	{"a copy of a version after the doubted one", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		w.submit(w.parameters(rightSpacing))
		return call{w.parameters(rightSpacing)}
	}, ""},
	{"a copy under a doubt about the whole meter", func(w *world) call {
		w.record(w.sign(w.n.Doubt(record.SubjectMeter(meter), always), other))
		return call{w.parameters(wrongSpacing)}
	}, ""},
	{"a copy after the doubt was lifted", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		w.record(w.doubt(w.registration, other))
		return call{w.parameters(wrongSpacing)}
	}, ""},
	{"a copy that begins as the period ends", func(w *world) call {
		m := w.draft(wrongSpacing)
		w.record(w.doubt(w.registration, other, until(m.GetEffectiveAtUnixNano())))
		return call{w.sign(m, owner)}
	}, ""},
	{"a copy that begins just before the period ends", func(w *world) call {
		m := w.draft(wrongSpacing)
		w.record(w.doubt(w.registration, other, until(m.GetEffectiveAtUnixNano()+1)))
		return call{w.sign(m, owner)}
	}, copied},
	{"a change drafted after the doubt", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		return call{w.parameters(rightSpacing)}
	}, ""},
	{"a change drafted before the doubt", func(w *world) call {
		change := w.parameters(rightSpacing)
		w.record(w.doubt(w.registration, other, always))
		return call{change}
	}, unseen},
	{"a change drafted before the doubt was only restated", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		change := w.parameters(rightSpacing)
		w.record(w.doubt(w.registration, other, always))
		return call{change}
	}, ""},
	{"a change drafted before another body doubted the same period", func(w *world) call {
		w.record(w.doubt(w.registration, owner, always))
		change := w.parameters(rightSpacing)
		w.record(w.doubt(w.registration, other, always))
		return call{change}
	}, unseen},
	{"a copy carried by the body that raised the doubt", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		next := w.parameters(wrongSpacing)
		return call{w.doubt(next, other, always), next}
	}, ""},
	{"a copy carried in an earlier call", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		next := w.parameters(wrongSpacing)
		w.record(w.doubt(next, other, always))
		return call{next}
	}, ""},
	{"a copy carried for part of the period", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		m := w.draft(wrongSpacing)
		next := w.sign(m, owner)
		return call{w.doubt(next, other, until(m.GetEffectiveAtUnixNano()+1)), next}
	}, copied},
	{"a copy carried by another body", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		next := w.parameters(wrongSpacing)
		return call{w.doubt(next, owner, always), next}
	}, unsigned},
	{"a copy of a copy whose doubt was lifted", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		next := w.parameters(wrongSpacing)
		w.submit(w.doubt(next, other, always))
		w.submit(next)
		w.submit(w.doubt(next, other))
		return call{w.parameters(wrongSpacing)}
	}, ""},
	{"a copy in one call with the first doubt", func(w *world) call {
		return call{w.doubt(w.registration, other, always), w.parameters(wrongSpacing)}
	}, copied},
	{"a copy in one call with the end of the doubt", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		return call{w.doubt(w.registration, other), w.parameters(wrongSpacing)}
	}, ""},
	{"a copy in one call with the cancellation of a repair", func(w *world) call {
		w.record(w.doubt(w.registration, other, always))
		repair := w.submit(w.parameters(rightSpacing))
		return call{w.correction(repair, nil), w.parameters(wrongSpacing)}
	}, copied},
	{"a correction under its own body's doubt", func(w *world) call {
		w.record(w.doubt(w.record(w.parameters(rightSpacing)), owner, always))
		return call{w.correctThePast(true)}
	}, ""},
	{"a correction under another body's doubt", func(w *world) call {
		w.record(w.doubt(w.record(w.parameters(rightSpacing)), other, always))
		return call{w.correctThePast(true)}
	}, ""},
	{"a correction that does not continue the doubt", func(w *world) call {
		w.record(w.doubt(w.record(w.parameters(rightSpacing)), other, always))
		return call{w.correctThePast(false)}
	}, copied},
	{"a copy of a version corrected to an earlier, doubted one", func(w *world) call {
		doubted := w.record(w.parameters(rightSpacing))
		w.record(w.doubt(doubted, other, always))
		w.record(w.correction(w.submit(w.parameters(rightSpacing+1)), doubted))
		return call{w.parameters(rightSpacing)}
	}, copied},
	{"a correction of a repair to other values", func(w *world) call {
		repair := w.repairDoubted()
		return call{w.correction(repair, w.submit(w.parameters(rightSpacing+1)))}
	}, ""},
	{"a correction of a repair to the doubted values", func(w *world) call {
		repair := w.repairDoubted()
		return call{w.correction(repair, w.submit(w.parameters(wrongSpacing)))}
	}, restored},
	{"a correction to the doubted values in one call with its parameters", func(w *world) call {
		repair := w.repairDoubted()
		right := w.parameters(wrongSpacing)
		return call{right, w.correction(repair, right)}
	}, restored},
	{"a correction to the doubted values in one call with their doubt", func(w *world) call {
		repair := w.repairDoubted()
		right := w.submit(w.parameters(wrongSpacing))
		return call{w.doubt(repair, other, always), w.doubt(right, other, always), w.correction(repair, right)}
	}, ""},
	{"a correction of a repair to the values that were doubted and then corrected", func(w *world) call {
		repair := w.repairDoubted()
		w.submit(w.correction(w.registration, w.submit(w.parameters(rightSpacing+1))))
		return call{w.correction(repair, w.submit(w.parameters(wrongSpacing)))}
	}, restored},
	{"a correction of the doubted version to the values of its repair", func(w *world) call {
		return call{w.correction(w.registration, w.repairDoubted())}
	}, ""},
	{"the cancellation of a repair that is followed by the doubted values", func(w *world) call {
		repair := w.repairDoubted()
		w.submit(w.parameters(wrongSpacing))
		return call{w.correction(repair, nil)}
	}, restored},
}

// repairDoubted doubts the registration, and returns the parameters that end the doubt.
func (w *world) repairDoubted() *envelope.Envelope {
	w.record(w.doubt(w.registration, other, always))
	return w.submit(w.parameters(rightSpacing))
}

func until(unixNano int64) *recordv1.CaptureSpan {
	return &recordv1.CaptureSpan{FromUnixNano: always.GetFromUnixNano(), UntilUnixNano: unixNano}
}

func TestTheGuardRefusesExactlyWhatWouldBeReportedAsLost(t *testing.T) {
	for version := uint32(3); version <= state.RecordVersion; version++ {
		for _, h := range histories {
			t.Run(fmt.Sprintf("version %d/%s", version, h.name), func(t *testing.T) {
				want := h.refused
				if want == unsigned && version < 4 { // any body may lift a doubt
					want = ""
				}
				w := newWorld(t, version)
				pending := h.prepare(w)
				if got := w.refusal(pending...); !strings.Contains(got, want) || (got == "") != (want == "") {
					t.Errorf("the refusal is %q, want %q", got, want)
				}

				for _, e := range pending {
					w.record(e)
				}
				if got := w.refusal(pending[len(pending)-1]); got != "" {
					t.Errorf("the recorded statement is refused: %s", got)
				}
				var causes, wantCauses []string
				for _, loss := range w.timeline().Losses() {
					causes = append(causes, loss.Cause())
				}
				switch want {
				case copied, unseen:
					wantCauses = []string{want}
				case restored:
					wantCauses = []string{copied}
				}
				if !slices.Equal(causes, wantCauses) {
					t.Errorf("the losses are %q, want %q", causes, wantCauses)
				}
			})
		}
	}
}

func TestOnlyAMeterAtRiskCostsItsHistory(t *testing.T) {
	w := newWorld(t, state.RecordVersion)
	correction := w.correction(w.registration, w.submit(w.parameters(rightSpacing)))
	w.reads-- // the test has read the history to draft it
	w.submit(correction)
	if w.reads != 0 {
		t.Errorf("%d reads of the history of a meter without doubts", w.reads)
	}

	w.record(w.doubt(w.record(w.parameters(rightSpacing)), other, always))
	errDown := errors.New("down")
	down := func(context.Context, []string) ([]receipt.Stated, error) { return nil, errDown }
	if _, err := timeline.Guard(t.Context(), w, down, call{w.parameters(wrongSpacing)}); !errors.Is(err, errDown) {
		t.Errorf("without a history: %v", err)
	}
}

func TestALossEndsWhenTheDoubtIsRestoredOrLifted(t *testing.T) {
	for _, restore := range []bool{true, false} {
		w := newWorld(t, state.RecordVersion)
		w.record(w.doubt(w.registration, other, always))
		next := w.record(w.parameters(wrongSpacing))
		losses := w.timeline().Losses()
		if len(losses) != 1 {
			t.Fatalf("%d losses, want 1", len(losses))
		}
		const text = `statement 2 ended the doubt about statement 1 ("under examination") for captures from `
		if got := losses[0].Loss(); !strings.HasPrefix(got, text) {
			t.Errorf("the loss is %q", got)
		}
		commands := losses[0].Commands(meter)
		if len(commands) != 1 || !strings.HasPrefix(commands[0], "lacre meter doubt road --statement 1 --from 20") {
			t.Errorf("the commands are %q", commands)
		}

		if restore {
			w.record(w.doubt(next, other, losses[0].Lost...))
		} else {
			w.record(w.doubt(w.registration, other))
		}
		if losses := w.timeline().Losses(); len(losses) > 0 {
			t.Errorf("restored: %v, but %s", restore, losses[0].Loss())
		}
	}
}

// A correction gives the doubted version the values of its repair. That does not make the repair a copy.
func TestARepairStaysARepairAfterACorrection(t *testing.T) {
	w := newWorld(t, state.RecordVersion)
	w.record(w.doubt(w.registration, other, always))
	repair := w.submit(w.parameters(rightSpacing))
	w.record(w.correction(w.registration, repair))
	if losses := w.timeline().Losses(); len(losses) > 0 {
		t.Errorf("after the correction, %s", losses[0].Loss())
	}

	w.record(w.doubt(w.registration, other, always)) // about the corrected values
	if losses := w.timeline().Losses(); len(losses) != 1 {
		t.Errorf("%d losses after a new doubt, want 1", len(losses))
	}
}

// A correction of only the doubted version leaves its wrong values in the copy.
func TestACopyStaysACopyAfterACorrection(t *testing.T) {
	w := newWorld(t, state.RecordVersion)
	w.record(w.doubt(w.registration, other, always))
	w.record(w.parameters(wrongSpacing))
	w.record(w.correction(w.registration, w.submit(w.parameters(rightSpacing))))
	losses := w.timeline().Losses()
	if len(losses) != 1 || !strings.Contains(losses[0].Commands("a")[0], "--statement 2 ") {
		t.Errorf("%d losses, want one that a doubt about statement 2 repairs", len(losses))
	}
}
