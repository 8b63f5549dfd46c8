package schedule

import (
	"maps"
	"time"

	"github.com/lacre-metrology/lacre/internal/node/pace"
)

// pacer limits a busy queue to one small batch per interval (ADR 30). Intervals begin at multiples of their length on
// the wall clock, so the batches of all gateways and algorithms reach the ledger together and share a block. A wrong
// clock costs only latency.
type pacer struct {
	bucket pace.Bucket // a token for each sample that is not a follow-up
	due    time.Time   // earliest time at which the next small batch may be sent

	answered map[string]time.Time // time of each meter's newest answer; removed when the meter sends again
	pruned   time.Time            // when old answers were last removed
}

// noteAnswer records that a meter is about to get an answer.
func (p *pacer) noteAnswer(meter string, now time.Time) {
	if now.Sub(p.pruned) > p.bucket.Interval {
		maps.DeleteFunc(p.answered, func(_ string, at time.Time) bool { return !p.recent(at, now) })
		p.pruned = now
	}
	p.answered[meter] = now
}

// noteSample counts a meter's sample, and reports whether it is a follow-up: the first after a recent answer.
func (p *pacer) noteSample(meter string, now time.Time) (followUp bool) {
	at, ok := p.answered[meter]
	delete(p.answered, meter)
	if ok && p.recent(at, now) {
		return true
	}
	p.bucket.Take(now)
	return false
}

func (p *pacer) recent(answered, now time.Time) bool { return now.Sub(answered) <= p.bucket.Interval/4 }

// holdable reports whether holding the samples back would gain anything. Nothing is gained if there are many samples,
// or if three quarters of them come from meters that wait for each answer before they send again. A retry has already
// waited.
func holdable(samples []*Sample) bool {
	if len(samples) >= pace.Many {
		return false
	}
	followUps := 0
	for _, s := range samples {
		if s.Tries > 0 {
			return false
		}
		if s.followUp {
			followUps++
		}
	}
	return 4*followUps < 3*len(samples)
}

// noteSent records that a batch was sent.
func (p *pacer) noteSent(batch []*Sample, now time.Time) {
	interval := p.bucket.Interval
	if interval == 0 {
		return
	}
	p.due = now.Add(interval)
	if holdable(batch) {
		p.due = p.due.Add(-time.Duration(now.UnixNano() % int64(interval)))
	}
}
