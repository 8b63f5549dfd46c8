package raft

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// eager is the transport without rule R1: the library's handler for heartbeats is
// registered, as its own transports do, and runs beside the main goroutine.
type eager struct {
	*transport
	others chan hraft.RPC
}

func (e eager) Consumer() <-chan hraft.RPC { return e.others }

func (e eager) SetHeartbeatHandler(handle func(hraft.RPC)) {
	go func() {
		for {
			select {
			case rpc := <-e.rpcs:
				if isHeartbeat(rpc) {
					handle(rpc)
					continue
				}
				go func() { // as from a connection of its own
					select {
					case e.others <- rpc:
					case <-e.done:
					}
				}()
			case <-e.done:
				return
			}
		}
	}()
}

// hashicorp/raft#695, provoked. A leader that was cut off waits for proposals. The
// network heals, and its successor's heartbeat comes before anything else. Handled
// beside the main goroutine it raises the term and makes a follower of the node,
// and the main goroutine, which waits as a leader still, takes the next proposal
// and writes it in its successor's term, at the index where the successor has
// another entry. Raft tells entries apart by index and term, so nobody ever
// notices: the node applies an entry that the others do not have. With the
// transport as it is, the heartbeat waits for the main goroutine, which steps down.
func TestR1_ALeaderThatIsBackWritesNothingInItsSuccessorsTerm(t *testing.T) {
	for name, c := range map[string]struct{ wrapped, diverges bool }{
		"as it is":               {wrapped: true},
		"without rule R1 (#695)": {diverges: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				diverged := provoke695(t, c.wrapped)
				if diverged != c.diverges {
					t.Errorf("the logs differ: %v, want %v", diverged, c.diverges)
				}
			})
		})
	}
}

func provoke695(t *testing.T, wrapped bool) (diverged bool) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, func(config *Config) {
		// The others must elect a successor before a notices by itself that it is alone.
		config.Timing = Timing{Heartbeat: 2 * time.Second, Election: 2 * time.Second, LeaderLease: 1500 * time.Millisecond,
			Commit: 2 * time.Millisecond, RPC: 5 * time.Second}
		if config.NodeID == "a" {
			config.Timing.Heartbeat, config.Timing.Election, config.Timing.LeaderLease = patience, patience, patience
		}
	}, ids...)
	var alone atomic.Bool // a hears heartbeats and nothing else
	old := c.nodes["a"]
	old.seams.arrived = func(_ string, rpc hraft.RPC) error {
		if alone.Load() && !isHeartbeat(rpc) {
			return errors.New("only heartbeats")
		}
		return nil
	}
	old.seams.network = func(tr *transport) hraft.Transport {
		tr.beat = 100 * time.Millisecond // its heartbeats alone would be too seldom for the others
		if wrapped {
			return tr
		}
		return eager{tr, make(chan hraft.RPC)}
	}
	c.start(ids...)
	c.propose("first", ids...)
	testwait.Until(t, "a leads", func() error {
		leader := c.leader(ids...)
		if leader == old {
			return nil
		}
		if err := leader.engine.raft.LeadershipTransferToServer("a", "a").Error(); err != nil {
			return fmt.Errorf("%s does not hand over: %w", leader.id, err)
		}
		return fmt.Errorf("%s led, and has handed over", leader.id)
	})
	c.propose("second", ids...)

	alone.Store(true)
	c.network.Silence("a") // or it would hear of the new term in the answers to its own heartbeats
	c.network.Isolate("a")
	rest := []string{"b", "c"}
	c.propose("successor", rest...)
	successor := c.leader(rest...)
	term := successor.engine.raft.CurrentTerm()
	if old.engine.raft.State() != hraft.Leader {
		t.Fatal("a has stepped down by itself: the test shows nothing")
	}
	c.network.Isolate()
	testwait.Until(t, "the successor's heartbeat arrives", func() error {
		got := old.engine.raft.CurrentTerm()
		return testwait.Want(got >= term, "a is in term %d, want %d", got, term)
	})
	stale := old.engine.raft.Apply([]byte("stale"), 0)
	if err := stale.Error(); err == nil && wrapped {
		t.Error("a proposal to a node that leads no more was applied")
	}
	alone.Store(false)
	c.network.Silence("")
	last := c.propose("healed", rest...)
	testwait.Until(t, "a has caught up", func() error {
		got := old.state.AppliedIndex()
		return testwait.Want(got >= last.Index, "it has applied %d, want %d", got, last.Index)
	})
	t.Logf("a's state is %q, its successor's %q", old.state.texts(), successor.state.texts())
	return !slices.Equal(old.state.texts(), successor.state.texts())
}
