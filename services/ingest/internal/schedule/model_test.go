package schedule

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/testseed"
)

// randomWorld ends each call in a random way, and keeps separate accounts of what the scheduler holds.
type randomWorld struct {
	*world
	t      *testing.T
	random *rand.Rand

	sent       []*Sample
	unanswered map[*Sample]bool
	inCall     map[*Sample]bool
	lanes      map[laneName]bool // the lanes that have a call at the endorsers
}

type laneName struct {
	algorithm digest.Digest
	submitter string
}

// upTo returns a duration of at most longest. Short ones are far more likely.
func (w *randomWorld) upTo(longest time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(longest))) >> w.random.IntN(12)
}

func (w *randomWorld) oneIn(n int) bool { return w.random.IntN(n) == 0 }

// send submits a new sample, or a copy of an earlier one. A few meters send most samples.
func (w *randomWorld) send() {
	s := w.newSample(strconv.Itoa(w.random.IntN(64)>>w.random.IntN(6)), Overhead<<w.random.IntN(6))
	s.Algorithm[0] = byte(w.random.IntN(2))
	if len(w.sent) > 0 && w.oneIn(4) {
		original := w.sent[w.random.IntN(len(w.sent))]
		s.Parsed = original.Parsed
		s.Signature = original.Signature
		s.Algorithm = original.Algorithm
	}
	s.Payload = func(Answer) {
		if !w.unanswered[s] {
			w.t.Fatal("a sample that was refused or already answered got an answer")
		}
		delete(w.unanswered, s)
	}
	w.sent = append(w.sent, s)

	err := w.Add(s)
	if err == nil {
		w.unanswered[s] = true
	} else if _, ok := errors.AsType[*Full](err); !ok {
		w.t.Fatalf("a refusal of type %T", err)
	}
}

// start checks a new call, and arranges for its poll to end.
func (w *randomWorld) start(call *Call) {
	if len(call.Samples) == 0 {
		w.Finish(call, 0)
		return
	}
	name := laneName{call.Algorithm, call.Samples[0].Submitter}
	for _, s := range call.Samples {
		if w.inCall[s] || s.Algorithm != call.Algorithm || !w.unanswered[s] {
			w.t.Fatal("a call has a sample of another call or algorithm, or one that is answered")
		}
		if call.Shared && w.lanes[laneName{call.Algorithm, s.Submitter}] {
			w.t.Fatal("a shared call has a sample of a submitter whose lane is at the endorsers")
		}
		if !call.Shared && s.Submitter != name.submitter {
			w.t.Fatal("a lane's call has samples of two submitters")
		}
		w.inCall[s] = true
	}
	if !call.Shared {
		if w.lanes[name] {
			w.t.Fatal("a lane has two calls at the endorsers")
		}
		w.lanes[name] = true
	}
	if call.Timeout != CallTimeout && len(call.Samples) > 1 {
		w.t.Fatalf("%d samples have the timeout %s", len(call.Samples), call.Timeout)
	}

	took := w.upTo(call.Timeout)
	w.after(took, func() {
		if !call.Shared {
			delete(w.lanes, name)
		}
		for _, s := range call.Samples {
			delete(w.inCall, s)
		}
		w.end(call, took)
	})
}

// end lets a call fail before its poll, or ends the poll as overdue, failed or decided.
func (w *randomWorld) end(call *Call, took time.Duration) {
	poll := Poll{Took: took, Overtaken: w.oneIn(2), Workers: w.random.IntN(20)}
	switch w.random.IntN(8) {
	case 0, 1:
		poll.Overdue = true
		poll.Restart = call.MayRestart && w.oneIn(2)
		w.after(w.Polled(call, poll, call.Samples), func() { w.Finish(call, 0) })
	case 2:
		if w.oneIn(2) {
			w.Polled(call, poll, nil)
		}
		w.Finish(call, 0)
		for _, s := range call.Samples {
			w.after(w.upTo(time.Second), func() { w.Retry(s) })
		}
	default:
		poll.Decided = true
		poll.Excess = took * time.Duration(w.random.IntN(2))
		w.Polled(call, poll, nil)
		w.after(w.upTo(time.Second), func() {
			w.Answer(call.Samples[0], []byte("an earlier receipt"), nil)
			w.certify(call)
		})
	}
}

func (w *randomWorld) checkLimits() {
	held := 0
	for s := range w.unanswered {
		held += s.Size
	}
	if _, _, bytes := w.Load(); bytes != held || bytes > w.MemoryLimit {
		w.t.Fatalf("%d bytes are reserved for %d unanswered ones, with a limit of %d", bytes, held, w.MemoryLimit)
	}
	calls := make(map[digest.Digest]int)
	for name := range w.lanes {
		calls[name.algorithm]++
		if calls[name.algorithm] > maxProbes+maxSlowCalls {
			w.t.Fatal("too many lanes of one algorithm are at the endorsers")
		}
	}
}

func TestEverySampleGetsOneAnswerWhateverItsCallsDo(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 20 {
		w := &randomWorld{world: newWorld(200 * time.Millisecond), t: t, random: random,
			unanswered: make(map[*Sample]bool), inCall: make(map[*Sample]bool), lanes: make(map[laneName]bool)}
		w.MemoryLimit = 1 << (18 + random.IntN(8))
		w.onCall = w.start
		longestGap := time.Millisecond << random.IntN(16)
		for range 1000 {
			w.send()
			w.run(w.upTo(longestGap))
			w.checkLimits()
		}

		w.run(100 * time.Hour)
		waiting, calls, bytes := w.Load()
		if len(w.unanswered) > 0 || waiting != 0 || calls != 0 || bytes != 0 {
			t.Fatalf("%d samples are unanswered, %d wait, %d calls are open and %d bytes are reserved",
				len(w.unanswered), waiting, calls, bytes)
		}
		if len(w.originals) != 0 || len(w.budget.heldBy) != 0 {
			t.Fatalf("the idle scheduler has %d samples, and memory for %v", len(w.originals), w.budget.heldBy)
		}
		for _, q := range w.queues {
			if q.probes != 0 || q.slowCalls != 0 || q.laneBytes != 0 || q.pipeline.endorsing != 0 {
				t.Fatalf("an idle queue has %+v", q)
			}
		}
	}
}
