package ledger

import (
	"os"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// N1: neither the genesis file nor the configuration has a key that any peer still uses.
func TestN1_AReplicaWithOutdatedPinsFindsItsPeers(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, m := running(t)
		lost := four[3]
		c.pin(lost, four[0], four[0])
		for _, r := range c.mirror.Replicas[:3] {
			c.renew(lost, r.ID)
			c.measure(lost, m, 1)
			c.same(four...)
		}
		c.halt(lost)
		n := c.nodes[lost]
		c.must(os.RemoveAll(n.config.DataDir))
		c.must(datadir.InitAt(n.config, n.clock, n.log))
		c.start(lost)
		c.same(lost)
		c.promised(lost)

		book := c.nodes[lost].service.addresses
		for _, key := range []string{four[0], four[1] + " anew", "unknown"} {
			if book.check(four[0])(c.identity(key).SPKI()) == nil {
				t.Errorf("the key %q is accepted for %s", key, four[0])
			}
		}
		for _, peer := range c.pin(lost, four[0], "newer than the ledger") {
			if peer.NodeID == four[0] && book.renewed(peer, c.identity(four[0]+" anew").SPKI()) {
				t.Error("a ledger that lacks the pinned key has replaced it")
			}
		}
	})
}

// C8: under BFT, the genesis asks for two reports of a position, but only one of the listed peers still exists.
func TestC8_RemovedPeersAreNotAwaited(t *testing.T) {
	testtier.Integration(t)
	c := newCluster(t, statetest.Options{Ordering: recordv1.Ordering_ORDERING_BFT, RecordVersion: state.RecordVersion})
	n := c.nodes[four[1]]
	listed := slices.Clone(n.config.Peers)
	c.start(four...)
	c.approve(c.leader(four...))
	c.fallBehind(four[1], c.register(c.leader(four...), "meter-1"), four...)
	c.recoverAndRejoin(four[:2]...)
	c.halt(four[1])
	n.config.Peers = listed
	network, err := datadir.NetworkOf(c.genesis)
	c.must(err)
	c.must(os.RemoveAll(n.config.DataDir))
	c.must(datadir.Join(n.config, network, logger()))
	c.start(four[1])
	c.same(four[1])
}
