package bench

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// neighbourMeters is the number of meters that send the neighbours' steady load. As many others send the burst.
const neighbourMeters = 10

// neighbours are meters with a heavy module that share the network with the clients. They follow the clients in
// run.senders.
type neighbours struct {
	module        *module // nil if the run has no neighbours
	steady, burst *load
	losses        Losses
}

// Neighbours describes the measurements of the meters that Options.NeighbourCost adds.
type Neighbours struct {
	Module ModuleCost  `json:"module"`
	Steady Percentiles `json:"steady"` // of the measurements that were due within the window
	Burst  Percentiles `json:"burst"`  // from the start of the burst to each receipt
	Losses Losses      `json:"losses"` // found by the comparison with the ledger
}

// prepare creates the steady load and the burst.
func (n *neighbours) prepare(r *run) {
	group := func(first int) *load {
		return &load{run: r, latencies: newLatencies(), recent: newLatencies(),
			measuring: func(ctx context.Context, meter int) measuring {
				return r.senders[first+meter].newOutbox(ctx, 0).measure
			}}
	}
	n.steady = group(r.Clients)
	n.burst = group(r.Clients + neighbourMeters)
}

// atOnce sends a number of samples that are all due at the same time, and waits until they are settled.
func (l *load) atOnce(drain context.Context, clients, samples int, due time.Time) {
	life, end := context.WithCancel(drain)
	defer end()
	measure := l.start(life, clients)
	_ = devnet.Pause(drain, time.Until(due)) // send sees that drain ended
	for n := range samples {
		l.send(drain, measure[n%clients], due)
	}
	l.working.Wait()
}

func (n *neighbours) report() *Neighbours {
	if n.steady == nil {
		return nil
	}
	return &Neighbours{Module: *n.module.cost, Steady: percentiles(n.steady.latencies.take()),
		Burst: percentiles(n.burst.latencies.take()), Losses: n.losses}
}
