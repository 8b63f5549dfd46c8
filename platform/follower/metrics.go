package follower

import (
	"google.golang.org/grpc/connectivity"

	"github.com/lacre-metrology/lacre/platform/admin"
)

// Gauges returns gauges for the follower's current and starting positions. They may be read before Run.
func (f *Follower) Gauges() *admin.Gauges {
	g := new(admin.Gauges)
	one := func(name, help string, read func() uint64) {
		g.Gauge(name, help, nil, func(emit func(float64, ...string)) { emit(float64(read())) })
	}
	// The gauges count blocks (height plus 1), so that 0 can mean none.
	one("lacre_follower_blocks", "Number of certified blocks that the follower has processed.", func() uint64 {
		if s := f.snapshot.Load(); s != nil {
			return s.head.Height + 1
		}
		return 0
	})
	one("lacre_follower_started_from_blocks",
		"Number of blocks in the saved state when this process started; 0 if there was none.",
		f.keeper.started.Load)
	one("lacre_follower_kept_blocks", "Number of blocks in the state saved for the next start.", f.keeper.height.Load)
	one("lacre_follower_connected_replicas", "Number of replicas to which a connection is open.", f.countConnected)
	return g
}

func (f *Follower) countConnected() (count uint64) {
	for _, c := range f.replicas.Load().list {
		if c.connection.GetState() == connectivity.Ready {
			count++
		}
	}
	return count
}

// Probe takes and releases the lock that every read of a fetched key needs. It is a probe for [admin.Options].
func (f *Follower) Probe() {
	if s := f.snapshot.Load(); s != nil && s.remote != nil {
		s.remote.get(&s.head, "")
	}
}
