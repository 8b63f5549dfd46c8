package gateway

// This file is the path of a lane's batch (lane.go). It differs from the path in submit.go only in how it treats a
// poll that takes long.

import (
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

const (
	// A sample that exceeds timeLimit is not computed again for firstDeferral. That time doubles with each overrun, up
	// to maxDeferral. If the endorsers answered no other call, they may have hung, and outageDeferral applies.
	firstDeferral  = 10 * time.Minute
	maxDeferral    = 6 * time.Hour
	outageDeferral = time.Minute
)

// processApart runs one round for a lane's batch.
func (g *Gateway) processApart(t *trip) {
	b, first := t.batcher, t.batch[0]
	snapshot, p, err := g.assemble(b)
	if err != nil {
		g.retry(b, t.batch, err, true)
		return
	}
	blame := func() { g.restraints.note(first.submitter, costly, time.Now()) }
	p.apart = true
	if len(t.batch) == 1 {
		p.timeout = probeLimit
		if t.slow {
			p.timeout = timeLimit
		}
		p.watch = &watch{mayRestart: !first.restarted, onOvertaken: blame}
	}

	g.round(b, snapshot, p, t.batch, func(result timing, overdue []*Sample) {
		if t.judge(result) {
			blame()
		}
		switch {
		case len(overdue) == 0:
			if first.suspect && result.decided {
				for _, s := range t.batch {
					s.suspect = false
				}
				t.release() // the submitter's other samples need not wait for the ledger
			}
		case len(t.batch) > 1:
			for _, s := range overdue {
				s.alone = true
			}
			b.isolate(overdue)
		case result.restart:
			first.restarted = true
			b.isolate(overdue)
		case t.slow:
			g.deferSample(first, result.overtaken)
		default:
			_ = sleep.For(g.drain.working, probePause) // a stopping gateway answers the sample in its next round
			b.isolate(overdue)
		}
	})
}

// deferSample answers a sample that exceeded timeLimit, and refuses its copies for a while. overtaken reports whether
// the endorsers answered other calls meanwhile.
func (g *Gateway) deferSample(s *Sample, overtaken bool) {
	pause := outageDeferral
	why := "the endorsers answered no other call meanwhile, so either they hang or the sample is too costly"
	if overtaken {
		pause = min(firstDeferral<<min(s.overruns, 16), maxDeferral)
		why = "the sample is too costly: the endorsers answered other calls meanwhile"
		s.overruns++
	}
	g.log.Warn("a sample was not computed within the time limit, and stays in its meter's outbox",
		"meter", s.submitter, "counter", s.Parsed.Counter, "sample", s.Parsed.Digest, "limit", timeLimit,
		"cause", why, "retry_after", pause, "remedy", "docs/operate/incidents.md#a-meter-is-held-back")

	now := time.Now()
	deferred := outcome{until: now.Add(pause), overruns: s.overruns}
	g.mu.Lock()
	g.open.outcomes.Put(s.key, deferred)
	g.mu.Unlock()
	s.answer(deferred.answer(now))
}
