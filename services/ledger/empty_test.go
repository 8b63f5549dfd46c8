package ledger

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/raft"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// hasEmptyBlock waits until replicas have certified an empty block at a height, and checks that none saw a bad
// proposal.
func (c *cluster) hasEmptyBlock(height uint64, ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		l := c.nodes[id].service.ledger
		c.until(id+" has certified the empty block", func() bool { return l.collector.Newest().Block.Height >= height })
		block, _, err := l.store.Block(height)
		c.must(err)
		if leaves := block.Size - block.FirstIndex; leaves != 1 {
			c.t.Errorf("block %d of %s has %d leaves, want only the header", height, id, leaves)
		}
		if bad := l.machine.BadProposals(); bad > 0 {
			c.t.Errorf("%s counts %d bad proposals", id, bad)
		}
	}
}

func TestC6_AnEmptyBlockFollowsEveryConfiguration(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, _ := running(t)
		via := c.leader(four...)
		next := c.nextConfig()
		next.Limits.MaxUncertifiedBlocks = 7
		c.accept(via, [][]byte{c.signConfig(next)}, nil)
		config, err := state.GetConfig(c.store(via))
		c.must(err)
		c.hasEmptyBlock(config.Height+1, four...)
	})
}

func TestC6_AnEmptyBlockFollowsAConfigurationThatAnEarlierReleaseLeft(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, statetest.Options{})
		for _, n := range c.nodes {
			n.prepare = refuseEmptyBlocks
		}
		c.start(four...)
		c.change(c.leader(four...), func(next *recordv1.NetworkConfig) { next.Limits.MaxUncertifiedBlocks = 7 })
		c.same(four...)
		c.halt(four...)

		for _, n := range c.nodes {
			n.prepare = nil
		}
		c.start(four...)
		c.hasEmptyBlock(c.mirror.Store.Head().Height+1, four...)
	})
}

// A recovery is written while the replicas are stopped, so they start with a configuration as their newest block.
func TestC6_AnEmptyBlockFollowsARecovery(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, _ := running(t)
		c.same(four...)
		c.halt(four...)
		last := c.nodes[four[0]]
		recovered, err := datadir.RecoverAt(last.config, c.recovery(four[0]), last.clock, last.log)
		c.must(err)
		c.start(four[0])
		c.hasEmptyBlock(recovered.Height+1, four[0])
	})
}

// Each replica is restored in turn, so that the network serves more than one promise.
func TestC7_AnIdleNetworkReachesTheSafeHeight(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, _ := running(t)
		for _, id := range four {
			c.same(four...)
			c.halt(id)
			c.setPromise(id, storage.QuietUntilHeard)
			c.start(id)
			first := c.promised(id)
			c.hasEmptyBlock(first, four...)
			c.until(id+" signs again", func() bool { return c.store(id).Quiet() == 0 && c.store(id).Lock().Height >= first })
			c.sync(id)
		}
	})
}

func TestC7_AFalseSafeHeightCostsFewBlocks(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, _ := running(t)
		c.same(four...)
		liar, honest := four[0], four[1]
		before := c.mirror.Store.Head().Height
		c.halt(liar)
		c.setPromise(liar, 1<<40)
		c.start(liar)
		perGrant := uint64(c.mirror.Config.Limits.MaxUncertifiedBlocks) + 1
		c.hasEmptyBlock(before+perGrant, honest)

		<-time.After(5 * firstGrantPause) // the third grant is due after three pauses, and the fourth after seven
		limit := 3 * perGrant
		if *overBFT {
			limit *= uint64(len(four)) // the followers can also propose, and each has its own grants
		}
		if made := c.nodes[honest].service.ledger.machine.Head().Block.Height - before; made > limit {
			t.Errorf("the liar caused %d blocks, want at most %d", made, limit)
		}
	})
}

// The liar always claims a height that an honest replica could have promised.
func TestC7_APersistentLiarGetsFewGrantsAndDelaysNoOtherReplica(t *testing.T) {
	var p promises
	head := fsm.Head{MaxUncertified: 16}
	now := time.Unix(statetest.GenesisUnix, 0)
	for end := now.AddDate(1, 0, 0); now.Before(end); now = now.Add(time.Minute) {
		head.Block.Height = max(head.Block.Height, p.note("liar", head.Block.Height+17, head, now))
	}
	if head.Block.Height == 0 || head.Block.Height > 22*17 {
		t.Errorf("the liar caused %d blocks in a year, want 1 to %d", head.Block.Height, 22*17)
	}

	if goal := p.note("honest", math.MaxUint64, head, now); goal != 0 {
		t.Errorf("the goal is %d for a replica that does not know its safe height", goal)
	}
	if want := head.Block.Height + 17; p.note("honest", want, head, now) != want {
		t.Errorf("the goal is %d, and an honest replica signs from %d", p.goal, want)
	}
}

// Under load, the block at the promised height may carry an older certificate, so that the replica cannot sign it.
func TestC7_BlocksAreAwaitedUntilOneCanBeSigned(t *testing.T) {
	p := promises{goal: 20}
	if !p.awaitsAfter(state.BlockRef{Height: 21, CertifiedHeight: 18}) {
		t.Error("no block is awaited, although none follows a certificate of the safe height")
	}
	if p.awaitsAfter(state.BlockRef{Height: 20, CertifiedHeight: 19}) {
		t.Error("a block is awaited after one that the replica may sign")
	}
}

// Verifiers get the old quorum's certificate for a configuration, so the new keys must certify a further block.
func TestB6_AnIdleNetworkCertifiesABlockWithItsNewKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		joining := statetest.NewReplica("replica-04", "org-03")
		c := newCluster(t, statetest.Options{}, joining)
		c.start(four...)
		via := c.leader(four...)
		c.accept(via, [][]byte{c.registration(joining.Node)}, nil)
		c.start(joining.ID)
		c.change(via, func(next *recordv1.NetworkConfig) { next.Limits.MaxUncertifiedBlocks = 7 })
		c.same(append([]string{joining.ID}, four...)...)
		c.members("the new replica follows", four, append(voters(four...), raft.Member{ID: joining.ID})...)

		changed := c.mirror.Store.Head().Size + 2 // the configuration and its header
		old := c.follower(four...)
		c.replace(c.leader(four...), old, joining)
		c.gone(old)
		for _, id := range append(slices.DeleteFunc(slices.Clone(four), func(id string) bool { return id == old }),
			joining.ID) {
			c.until(id+" serves a certificate of the new epoch", func() bool {
				newest, _ := c.client(id, c.gateway).GetCheckpoint(c.context(), &ledgerv1.GetCheckpointRequest{})
				certificate, err := tlog.ParseCertificate(newest.GetCertificate())
				return err == nil && certificate.Checkpoint.Size > changed
			})
			if c.nodes[id].service.ledger.machine.Head().Config {
				t.Errorf("%s asks for yet another block", id)
			}
		}
	})
}
