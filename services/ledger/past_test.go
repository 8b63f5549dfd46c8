package ledger

// These tests run a procedure on a network that has been through others. cli/tests/histories generates such
// sequences with the real commands.

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// pin sets the key that a replica's configuration has for a peer, and returns the new list of peers.
func (c *cluster) pin(at, peer, key string) []Peer {
	peers := slices.Clone(c.nodes[at].config.Peers)
	i := slices.IndexFunc(peers, func(p Peer) bool { return p.NodeID == peer })
	peers[i].SPKI = digest.Digest(c.identity(key).SPKI()).String()
	c.nodes[at].config.Peers = peers
	return peers
}

// N1: the genesis file has the old TLS keys of two replicas, so the pinned keys must lead a third to the ledger.
func TestN1_AReplicaJoinsAfterItsPeersHaveNewTLSKeys(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, m := running(t)
		via, lost := four[2], four[3]
		for _, r := range c.mirror.Replicas[:2] {
			c.renew(via, r.ID)
			c.measure(via, m, 1)
			c.same(four...)
			c.pin(lost, r.ID, r.ID+" anew")
		}
		c.halt(lost)
		n := c.nodes[lost]
		c.must(os.RemoveAll(n.config.DataDir))
		c.must(datadir.InitAt(n.config, n.clock, n.log))
		c.start(lost)
		c.same(lost)
		c.promised(lost)
	})
}

// N1: a pinned key never brings back a key that the ledger has replaced, and an unregistered one gets no submission.
func TestN1_APinnedKeyDoesNotOverruleTheLedger(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, _ := running(t)
		at, peer := four[0], c.mirror.Replicas[3]
		c.rekey(at, peer.Node)
		c.same(at)
		c.halt(peer.ID)
		book := c.nodes[at].service.orderer.members.addresses
		check := func(pinned, presented string) error {
			c.must(book.set(c.pin(at, peer.ID, pinned)))
			return book.check(peer.ID)(c.identity(presented).SPKI())
		}
		for _, refused := range [][2]string{{peer.ID, peer.ID}, {four[1], four[1]}, {"unknown", "another"}} {
			if check(refused[0], refused[1]) == nil {
				t.Errorf("the key of %q is accepted while that of %q is pinned", refused[1], refused[0])
			}
		}
		if err := check("unknown", "unknown"); err != nil || !book.peers.Unconfirmed(peer.ID) {
			t.Errorf("a pinned key that the ledger lacks: %v, want it accepted as unconfirmed", err)
		}
		_, err := book.peers.Forward(c.context(), peer.ID, &ledgerv1.SubmitRequest{})
		if reason.Of(err) != reason.NotLeader {
			t.Errorf("a submission to an unconfirmed peer: %v, want NOT_LEADER", err)
		}
		if err := check("unknown", peer.ID+" anew"); err != nil || book.peers.Unconfirmed(peer.ID) {
			t.Errorf("the registered key: %v, want it accepted as confirmed", err)
		}
	})
}

// C8: of two survivors one lacks a block. The quorum needs it, although it cannot hear from three replicas of the old
// configuration, and although the certificates that it fetches have cosignatures of its old key.
func TestC8_OneOfTwoSurvivorsRejoins(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, m := running(t)
		survivors := four[:2]
		c.fallBehind(survivors[1], m, four...)
		c.recoverAndRejoin(survivors...)
		c.measure(c.leader(survivors...), m, 1)
		c.same(survivors...)
	})
}

// fallBehind stops the running replicas, and leaves one of them with a disk that lacks the newest block.
func (c *cluster) fallBehind(id string, m *statetest.Meter, running ...string) {
	older, data := filepath.Join(c.t.TempDir(), "data"), c.nodes[id].config.DataDir
	c.same(running...)
	c.halt(running...)
	c.must(os.CopyFS(older, os.DirFS(data)))
	c.start(running...)
	c.measure(c.leader(running...), m, 1)
	c.same(running...)
	c.halt(running...)
	c.must(errors.Join(os.RemoveAll(data), os.Rename(older, data)))
}

// recoverAndRejoin recovers the ledger from the first survivor. The last one rejoins.
func (c *cluster) recoverAndRejoin(survivors ...string) {
	signed, last := c.recovery(survivors...), len(survivors)-1
	for _, id := range survivors[:last] {
		_, err := datadir.RecoverAt(c.nodes[id].config, signed, c.nodes[id].clock, logger())
		c.must(err)
	}
	c.must(datadir.Rejoin(c.nodes[survivors[last]].config, signed, logger()))
	c.recovered(survivors...)
	c.start(survivors...)
	c.sync(c.leader(survivors...))
}

// C8: the files that one recovery kept are not taken for completed steps of the next, and are still kept.
func TestC8_ALedgerIsRecoveredTwice(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, m := running(t)
		survivors, all := four[:3], four
		for range 2 {
			c.fallBehind(survivors[2], m, all...)
			c.recoverAndRejoin(survivors...)
			all = survivors
		}
		c.measure(c.leader(all...), m, 1)
		c.same(all...)
		first, last := c.nodes[survivors[0]].config, c.nodes[survivors[2]].config
		for _, path := range []string{first.RaftDir(), first.CosignerKey, last.StoreDir()} {
			if kept, err := filepath.Glob(path + ".before-recovery*"); len(kept) != 2 {
				t.Errorf("%s was kept as %v (%v), want once for each recovery", path, kept, err)
			}
		}

		// A founder that loses its disk joins with the key of the last recovery.
		c.halt(last.NodeID)
		network, err := datadir.NetworkOf(c.genesis)
		c.must(errors.Join(err, os.RemoveAll(last.DataDir), datadir.Join(last, network, logger())))
		c.start(last.NodeID)
		c.same(last.NodeID)
	})
}

func TestAnInterruptedInitIsRepeated(t *testing.T) {
	n := newCluster(t, statetest.Options{}).nodes[four[0]]
	unfinished := filepath.Join(n.config.DataDir, "store.new")
	n.cluster.must(os.Rename(n.config.StoreDir(), unfinished))
	n.cluster.must(datadir.InitAt(n.config, n.clock, n.log))

	// An ordering log without a store may hold votes, so no number of attempts removes it.
	n.cluster.must(os.RemoveAll(n.config.StoreDir()))
	for range 2 {
		if err := datadir.InitAt(n.config, n.clock, n.log); !errors.Is(err, ordering.ErrNotEmpty) {
			t.Errorf("init beside an ordering log: %v, want it refused", err)
		}
	}
}

// C8: a new replica that lists only the survivor joins it, although the genesis configuration
// would need two reports over BFT.
func TestC8_AReplicaJoinsTheOnlySurvivor(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		joining, last := statetest.NewReplica("replica-04", "org-03"), four[0]
		c := newCluster(t, statetest.Options{}, joining)
		c.start(four...)
		c.approve(c.leader(four...))
		c.same(four...)
		c.halt(four...)
		_, err := datadir.RecoverAt(c.nodes[last].config, c.recovery(last), c.nodes[last].clock, logger())
		c.must(err)
		c.recovered(last)
		c.start(last)
		c.sync(c.leader(last))
		c.accept(last, [][]byte{c.registration(joining.Node)}, nil)
		config := &c.nodes[joining.ID].config
		config.Peers = slices.DeleteFunc(config.Peers, func(p replica.Peer) bool { return p.NodeID != last })
		c.start(joining.ID)
		c.same(joining.ID, last)
	})
}
