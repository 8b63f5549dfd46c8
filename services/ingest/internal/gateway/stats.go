package gateway

import (
	"sync/atomic"
	"time"
)

// counts holds totals since start-up.
type counts struct {
	taken, answered, certified, batches, disagreements, contradicted atomic.Uint64
}

// Stats holds the gateway's current load and its totals since start-up.
type Stats struct {
	Taken         uint64 // samples accepted
	Answered      uint64 // samples answered with a receipt or an error
	Certified     uint64 // samples answered with a receipt
	Batches       uint64 // batch rounds, including repeats
	Disagreements uint64 // samples on which endorsers differed
	Contradicted  uint64 // refusals by one replica that no other replica confirmed
	Queued        int    // samples waiting for a batch
	Flying        int    // batches in flight
	HeldBytes     int    // size of the samples waiting or in flight
}

// Stats returns the current statistics. It takes the scheduler's lock, so its caller may have to wait.
func (g *Gateway) Stats() Stats {
	answered := g.counts.answered.Load() // read first, so that Taken is never below Answered
	s := Stats{
		Taken: g.counts.taken.Load(), Answered: answered, Certified: g.counts.certified.Load(),
		Batches: g.counts.batches.Load(), Disagreements: g.counts.disagreements.Load(),
		Contradicted: g.counts.contradicted.Load(),
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	s.Queued, s.Flying, s.HeldBytes = g.scheduler.Load()
	return s
}

// HeldBack returns the number of meters that were held back in the last minute so that they do not delay others.
func (g *Gateway) HeldBack() int { return g.scheduler.Restraints.Count(time.Now()) }

// Probe takes and releases the locks of the scheduler and of the accounts of meters. It omits that of Network, which
// is held during calls to replicas.
func (g *Gateway) Probe() {
	g.Stats()
	g.Delivery()
	g.HeldBack()
}
