package gateway

import (
	"errors"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

// drive calls change with the scheduler locked, and then does the work that the scheduler returns. Every change to
// the scheduler goes through it.
func (g *Gateway) drive(change func()) {
	g.mu.Lock()
	change()
	work := g.scheduler.Next()
	if !work.Wake.IsZero() {
		g.timer.Reset(time.Until(work.Wake))
	}
	for _, call := range work.Calls {
		if g.workloads[call.Algorithm] == nil {
			g.workloads[call.Algorithm] = newWorkload()
		}
		go g.process(call, g.workloads[call.Algorithm])
	}
	g.mu.Unlock()

	for _, a := range work.Answers {
		g.deliver(a)
	}
}

// answer settles a sample with a receipt or an error. Further calls for the sample do nothing.
func (g *Gateway) answer(s *Sample, receipt []byte, err error) {
	g.drive(func() { g.scheduler.Answer(&s.Sample, receipt, err) })
}

// deliver passes an answer to the sample's submitter.
func (g *Gateway) deliver(a schedule.Answer) {
	s := sampleOf(a.Sample)
	err := withReason(a.Err)
	s.span.End(err)
	if err == nil {
		g.counts.certified.Add(1)
	}
	s.onAnswer(Answer{Sample: s.Parsed.Digest, Receipt: a.Receipt, Err: err})
	g.counts.answered.Add(1)
	if g.Took != nil {
		g.Took(a.Took)
	}
	g.drain.answered()
}

// sampleOf returns the sample that embeds scheduled.
func sampleOf(scheduled *schedule.Sample) *Sample {
	s, _ := scheduled.Payload.(*Sample) // enter has set it
	return s
}

// withReason gives a refusal of the scheduler its reason and retry delay. It returns other errors unchanged.
func withReason(err error) error {
	if full, ok := errors.AsType[*schedule.Full](err); ok {
		return rpcserver.Overloaded(full.Queue, full.RetryAfter)
	}
	if deferred, ok := errors.AsType[*schedule.Deferred](err); ok {
		return rpcerror.With(reason.New(reason.NotReady, "%v", deferred), rpcerror.RetryAfter(deferred.RetryAfter))
	}
	return err
}
