package gateway

import "sync/atomic"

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
	HeldBytes     int64  // size of the samples waiting or in flight
}

// Stats returns the current statistics. It takes the batchers' locks, so its caller may have to wait.
func (g *Gateway) Stats() Stats {
	answered := g.counts.answered.Load() // read first, so that Taken is never below Answered
	s := Stats{
		Taken: g.counts.taken.Load(), Answered: answered, Certified: g.counts.certified.Load(),
		Batches: g.counts.batches.Load(), Disagreements: g.counts.disagreements.Load(),
		Contradicted: g.counts.contradicted.Load(), HeldBytes: g.budget.held(),
	}
	g.mu.Lock()
	batchers := make([]*batcher, 0, len(g.batchers))
	for _, b := range g.batchers {
		batchers = append(batchers, b)
	}
	g.mu.Unlock()
	for _, b := range batchers {
		b.mu.Lock()
		s.Queued += len(b.waiting)
		for _, l := range b.lanes.of {
			s.Queued += len(l.waiting)
		}
		s.Flying += b.batchesInFlight + b.lanes.trips
		b.mu.Unlock()
	}
	return s
}

// Probe takes and releases the locks of the queues, of the memory budget and of the accounts of meters. It omits that
// of Network, which is held during calls to replicas.
func (g *Gateway) Probe() {
	g.Stats()
	g.Delivery()
	g.HeldBack()
}
