package schedule

import (
	"encoding/binary"
	"log/slog"
	"slices"
	"sort"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
)

// world drives a scheduler on a manual clock, as a gateway would.
type world struct {
	*Scheduler

	now    time.Time
	wake   time.Time
	events []event // in the order of their times
	serial uint64

	calls  []*Call     // the calls that take has not returned
	onCall func(*Call) // replaces calls if it is set
}

type event struct {
	at time.Time
	do func()
}

func newWorld(interval time.Duration) *world {
	w := &world{now: time.Unix(1e9, 0)}
	w.Scheduler = New(1<<30, func() time.Time { return w.now }, slog.New(slog.DiscardHandler))
	w.Interval = interval
	return w
}

// step does the work that is due. It fills shared calls at once, and passes each answer to the sample's Payload.
func (w *world) step() {
	for {
		work := w.Next()
		w.wake = work.Wake
		if len(work.Calls) == 0 && len(work.Answers) == 0 {
			return
		}
		for _, call := range work.Calls {
			if call.Shared {
				w.Fill(call, record.MaxClaims)
			}
			if w.onCall == nil {
				w.calls = append(w.calls, call)
			} else {
				w.onCall(call)
			}
		}
		for _, a := range work.Answers {
			if onAnswer, ok := a.Sample.Payload.(func(Answer)); ok {
				onAnswer(a)
			}
		}
	}
}

func (w *world) after(d time.Duration, do func()) {
	at := w.now.Add(d)
	i := sort.Search(len(w.events), func(i int) bool { return w.events[i].at.After(at) })
	w.events = slices.Insert(w.events, i, event{at, do})
}

// run advances the clock by d, with the events and the wake-ups on the way.
func (w *world) run(d time.Duration) {
	over := false
	w.after(d, func() { over = true })
	for w.step(); !over; w.step() {
		next := w.events[0]
		if !w.wake.IsZero() && w.wake.Before(next.at) {
			w.now = w.wake
			continue
		}
		w.now = next.at
		w.events = w.events[1:]
		next.do()
	}
}

// take returns the oldest call that it has not yet returned, or nil.
func (w *world) take() *Call {
	w.step()
	if len(w.calls) == 0 {
		return nil
	}
	call := w.calls[0]
	w.calls = w.calls[1:]
	return call
}

// certify answers a call's samples with receipts, and finishes it.
func (w *world) certify(call *Call) {
	for _, s := range call.Samples {
		w.Answer(s, []byte("receipt"), nil)
	}
	w.Finish(call, 0)
}

// newSample returns a sample of a meter that submits it directly.
func (w *world) newSample(meter string, size int) *Sample {
	w.serial++
	serial := make([]byte, signature.Size)
	binary.BigEndian.PutUint64(serial, w.serial)
	return &Sample{Parsed: &sample.Sample{MeterID: meter}, Signature: serial, Submitter: meter, Size: size}
}

// mustAdd adds a sample that the scheduler has no reason to refuse.
func (w *world) mustAdd(s *Sample) {
	if err := w.Add(s); err != nil {
		panic(err)
	}
}
