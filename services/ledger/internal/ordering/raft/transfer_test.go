package raft

import (
	"errors"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// stalledTransfer is a transport on which the last message of a transfer takes a given time, and then fails. The
// library refuses all entries meanwhile.
type stalledTransfer struct {
	*transport
	stall time.Duration
}

func (s stalledTransfer) TimeoutNow(hraft.ServerID, hraft.ServerAddress, *hraft.TimeoutNowRequest,
	*hraft.TimeoutNowResponse) error {
	<-time.After(s.stall) // of the bubble
	return errors.New("no answer")
}

// stallingCluster starts the replicas with stalledTransfer, and returns their leader.
func stallingCluster(t *testing.T, stall time.Duration, ids ...string) (*cluster, *node) {
	c := newCluster(t, nil, ids...)
	for _, n := range c.nodes {
		n.seams.network = func(tr *transport) hraft.Transport { return stalledTransfer{tr, stall} }
	}
	c.start(ids...)
	c.propose("first", ids...)
	leader := c.leader(ids...)
	return c, leader
}

// refusesEntry checks that a leader refuses an entry.
func (n *node) refusesEntry(t *testing.T) {
	t.Helper()
	ctx := testContext(t)
	if _, err := n.engine.Submit(ctx, []byte("refused")).Wait(ctx); !errors.Is(err, ordering.ErrNotLeader) {
		t.Fatalf("an entry during the transfer: %v, want %v", err, ordering.ErrNotLeader)
	}
}

func TestALeaderWhoseTransferNeverEndsStopsForARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, leader := stallingCluster(t, 2*transferBound, "a", "b", "c")
		if err := leader.engine.TransferLeadership(testContext(t)); err == nil {
			t.Fatal("the transfer succeeded")
		}
		leader.refusesEntry(t)
		<-time.After(transferBound + time.Second) // of the bubble
		leader.refusesEntry(t)
		if err := leader.end(t); !errors.Is(err, hraft.ErrLeadershipTransferInProgress) || reason.Of(err) != "" {
			t.Errorf("the leader ends with %v, want the library's error and no reason that prevents a restart", err)
		}

		c.start(leader.id)
		c.same(c.propose("second", "a", "b", "c").Index, "a", "b", "c")
		<-time.After(transferBound) // the stalled message ends
	})
}

func TestSlowTransfersDoNotStopALeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, leader := stallingCluster(t, transferBound/2, "a", "b", "c")
		for range 2 {
			if err := leader.engine.TransferLeadership(testContext(t)); err == nil {
				t.Fatal("the transfer succeeded")
			}
			leader.refusesEntry(t)
			<-time.After(2 * transferBound) // of the bubble
		}
		if len(leader.ended) > 0 {
			t.Fatalf("the leader ends with %v", leader.end(t))
		}
		c.propose("second", "a", "b", "c")
	})
}
