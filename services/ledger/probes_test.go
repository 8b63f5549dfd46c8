package ledger

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/raft"
)

func TestALeaderThatAcceptsNoConnectionsStepsDown(t *testing.T) {
	if *overBFT {
		return // over BFT such a leader gets no votes, and is replaced like a silent one
	}
	simulate(t, testALeaderThatAcceptsNoConnectionsStepsDown)
}

func testALeaderThatAcceptsNoConnectionsStepsDown(t *testing.T) {
	c := newCluster(t, statetest.Options{})
	closed, rest := four[0], four[1:]
	for _, id := range rest {
		n := c.nodes[id]
		for i := range n.config.Peers {
			if n.config.Peers[i].NodeID == closed {
				n.config.Peers[i].RaftAddress = c.address() // nothing listens there
			}
		}
	}
	c.nodes[closed].tune = func(config *raft.Config) { // it asks for votes first
		config.Timing.Heartbeat /= 5
		config.Timing.Election /= 5
		config.Timing.LeaderLease /= 5
	}
	c.start(four...)
	if first := c.leader(four...); first != closed {
		t.Logf("%s leads first: the test shows nothing", first)
	}
	c.approve(c.leader(rest...))
}
