package ledger

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/joining"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// onBothEngines runs a test over Raft in simulated time, and over BFT on the real clock.
func onBothEngines(t *testing.T, test func(*testing.T, statetest.Options)) {
	t.Run("raft", func(t *testing.T) {
		socketstest.Simulate(t, func(t *testing.T) { test(t, statetest.Options{}) })
	})
	t.Run("bft", func(t *testing.T) {
		t.Parallel()
		test(t, statetest.Options{Ordering: recordv1.Ordering_ORDERING_BFT, RecordVersion: state.RecordVersion})
	})
}

// measuring is like running, with options and with replicas that wait to be added. Every replica can be backed up.
func measuring(t *testing.T, options statetest.Options, waiting ...statetest.Replica) (*cluster, *statetest.Meter) {
	t.Helper()
	c := newCluster(t, options, waiting...)
	for _, n := range c.nodes {
		n.config.Admin.Listen = c.address()
	}
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	m := c.register(via, "meter-1")
	return c, m
}

// height returns the height of a running replica's newest block.
func (c *cluster) height(id string) uint64 {
	return c.nodes[id].service.ledger.machine.Head().Block.Height
}

// renew gives one of the four running replicas a new TLS key. The replica must not be via.
func (c *cluster) renew(via, id string) {
	c.t.Helper()
	at := slices.IndexFunc(c.mirror.Replicas, func(r statetest.Replica) bool { return r.ID == id })
	c.rekey(via, c.mirror.Replicas[at].Node)
	c.halt(id)
	// If id became the leader, a replica that lacks its new key would stop in order to be reopened (errLeftBehind).
	c.same(slices.Delete(slices.Clone(four), at, at+1)...)
	c.nodes[id].config.TLSKey = c.key(c.t.TempDir(), id, "tls", tlsKey(id+" anew"))
	c.nodes[id].renewed = true
	c.start(id)
	c.same(id)
}

// backUpNewest backs up a replica once it has all blocks, and returns the backup's directory.
func (c *cluster) backUpNewest(id string) string {
	c.t.Helper()
	c.same(id)
	dir := filepath.Join(c.t.TempDir(), "backup")
	c.backUp(id, dir)
	return dir
}

// restore replaces a stopped replica's data with a backup.
func (c *cluster) restore(id, dir string) {
	c.t.Helper()
	config := c.nodes[id].config
	c.must(os.RemoveAll(config.DataDir))
	_, err := datadir.Restore(config, dir, c.mirror.ID)
	c.must(err)
}

// applyRecovery applies a recovery at each survivor, and lets those rejoin whose newest block differs.
func (c *cluster) applyRecovery(signed *envelope.Envelope, survivors ...string) {
	c.t.Helper()
	for _, id := range survivors {
		n := c.nodes[id]
		_, err := datadir.RecoverAt(n.config, signed, n.clock, n.log)
		if err != nil && strings.Contains(err.Error(), "--rejoin") {
			err = datadir.Rejoin(n.config, signed, n.log)
		}
		c.must(err)
	}
	c.recovered(survivors...)
}

// measuresAgain starts the survivors, and checks that all of them store a new measurement.
func (c *cluster) measuresAgain(m *statetest.Meter, survivors ...string) {
	c.t.Helper()
	c.start(survivors...)
	via := c.leader(survivors...)
	c.sync(via)
	c.measure(via, m, 1)
	c.same(survivors...)
}

// C8, N1: the survivor that rejoins has only the genesis block, which has neither survivor's TLS key.
func TestC8_ASurvivorRejoinsAfterRenewals(t *testing.T) {
	testtier.Integration(t)
	onBothEngines(t, func(t *testing.T, options statetest.Options) {
		c, m := measuring(t, options)
		ahead, behind := four[0], four[1]
		c.renew(four[2], behind)
		older := c.backUpNewest(behind)
		c.renew(four[2], ahead)
		c.same(four...)
		c.halt(four...)
		c.restore(behind, older)

		c.applyRecovery(c.recovery(ahead, behind), ahead, behind)
		c.must(os.Remove(joining.RecoveryRecordFile(c.nodes[behind].config.DataDir))) // as release 0.5.0 leaves it
		c.measuresAgain(m, ahead, behind)

		for _, id := range []string{ahead, behind} {
			if _, known := c.nodes[behind].service.ledger.registry.Role(c.identity(id).SPKI()); known {
				t.Errorf("the replaced TLS key of %s still has a role", id)
			}
		}
	})
}

// C8, N1: the recovery continues from a renewal whose certificate no survivor has.
func TestC8_AnUncertifiedRenewalCountsOnceItIsContinued(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, m := measuring(t, statetest.Options{})
		ahead, behind := four[0], four[1]
		older := c.backUpNewest(behind)
		c.same(four...)
		for _, id := range four[1:] {
			c.mute(id)
		}
		before := c.mirror.Store.Head().Height
		renewal := c.renewal(c.mirror.Replicas[1].Node)
		client := c.client(ahead, c.gateway)
		ctx, request := c.context(), &ledgerv1.SubmitRequest{Records: [][]byte{renewal}}
		go func() { _, _ = client.Submit(ctx, request) }() // it is never answered
		c.until("the renewal is applied", func() bool { return c.height(ahead) > before })
		c.halt(four...)
		c.restore(behind, older)
		c.nodes[behind].config.TLSKey = c.key(t.TempDir(), behind, "tls", tlsKey(behind+" anew"))
		c.nodes[behind].renewed = true

		c.applyRecovery(c.recovery(ahead, behind), ahead, behind)
		c.measuresAgain(m, ahead, behind)
	})
}

// C8: every survivor is restored from a backup of another age, so only one has the recovery's block at first. Over
// BFT, that is fewer than F+1. That survivor is not in the genesis block.
func TestC8_BackupsOfDifferentAgesRestoreTheNetwork(t *testing.T) {
	testtier.Integration(t)
	onBothEngines(t, func(t *testing.T, options statetest.Options) {
		late := statetest.NewReplica("replica-04", "org-03")
		c, m := measuring(t, options, late)
		via := four[2]
		c.renew(via, four[0])
		c.accept(via, [][]byte{c.registration(late.Node)}, nil)
		c.pin(late.ID, four[0], four[0]+" anew")
		c.start(late.ID)
		c.same(c.ids()...)
		c.replace(via, four[3], late)
		c.gone(four[3])

		survivors := []string{four[0], four[1], four[2], late.ID}
		backups := make(map[string]string)
		for _, id := range survivors {
			c.measure(via, m, 1)
			backups[id] = c.backUpNewest(id)
		}
		c.halt(survivors...)
		for id, dir := range backups {
			c.restore(id, dir)
		}

		c.applyRecovery(c.recoveryFrom(late.ID, survivors...), survivors...)
		c.measuresAgain(m, survivors...)
		c.halt(survivors...)
		c.measuresAgain(m, survivors...)
	})
}

// C8, R4: a restored store counts no entry as applied, but the new ordering log must begin above those that it holds.
func TestC8_ALockCountsTheEntriesOfABackup(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, m := measuring(t, statetest.Options{})
		last := four[0]
		dir := c.backUpNewest(last)
		want := c.store(last).AppliedIndex()
		c.halt(four...)
		c.restore(last, dir)

		signed, err := datadir.LockOf(c.nodes[last].config)
		c.must(err)
		lock, err := state.ParseRecoveryLock(signed)
		c.must(err)
		if lock.GetAppliedIndex() != want {
			t.Errorf("the lock reports entry %d, the backup has %d", lock.GetAppliedIndex(), want)
		}
		c.applyRecovery(c.recovery(last), last)
		c.measuresAgain(m, last)
	})
}

// C8, R4: release 0.5.0 began the new ordering log below the index in the file "restoring", so a restored survivor
// skipped entries that the other survivor applied. It must apply them too.
func TestC8_ASurvivorAppliesTheEntriesThatItSkipped(t *testing.T) {
	testtier.Integration(t)
	onBothEngines(t, func(t *testing.T, options statetest.Options) {
		c, m := measuring(t, options)
		skips, applies := four[0], four[1]
		c.same(four...)
		continued := c.mirror.Store.Head()
		c.halt(four...)
		c.applyRecovery(c.recovery(skips, applies), skips, applies)
		n := c.nodes[skips]
		saved := filepath.Join(t.TempDir(), "store")
		c.must(os.CopyFS(saved, os.DirFS(n.config.StoreDir())))
		c.measuresAgain(m, skips, applies)
		applied := c.store(skips).AppliedIndex()
		c.halt(skips, applies)

		c.must(errors.Join(os.RemoveAll(n.config.StoreDir()), os.Rename(saved, n.config.StoreDir())))
		store, err := storage.Open(n.config.StoreDir(), storage.Options{})
		c.must(err)
		c.must(errors.Join(store.Commit(storage.Batch{AppliedIndex: applied}), store.Close()))
		c.must(fsm.NoteRestored(n.config.DataDir, continued, applied+100_000))

		c.start(skips, applies)
		c.until("the skipped entries are applied", func() bool { return c.height(skips) >= c.mirror.Store.Head().Height })
		if _, err := os.Stat(fsm.RestoringFile(n.config.DataDir)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the record of the restoration is still there (%v)", err)
		}
	})
}

// C8: one replica survived. Two new ones list each other and the lost replicas, as their generated configurations do.
func TestC8_NewReplicasJoinTheOnlySurvivorWithAllPeersListed(t *testing.T) {
	testtier.Integration(t)
	onBothEngines(t, func(t *testing.T, options statetest.Options) {
		first := statetest.NewReplica("replica-04", "org-02")
		second := statetest.NewReplica("replica-05", "org-03")
		c, m := measuring(t, options, first, second)
		last := four[0]
		c.same(four...)
		c.halt(four...)
		c.applyRecovery(c.recovery(last), last)
		c.measuresAgain(m, last)

		for _, r := range []statetest.Replica{first, second} {
			c.accept(last, [][]byte{c.registration(r.Node)}, nil)
		}
		c.start(first.ID, second.ID)
		c.same(first.ID, second.ID)
		c.measure(last, m, 1)
		c.same(first.ID, second.ID)
	})
}

// C8: a lost replica returns with certified blocks that the recovery drops, and is the only peer of the survivor that
// rejoins. That survivor takes only the blocks that the recovery continues.
func TestC8_ASurvivorThatRejoinsFetchesNoDroppedBlock(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		dropped := statetest.NewReplica("replica-04", "org-03")
		c, m := measuring(t, statetest.Options{})
		ahead, behind, lost := four[0], four[1], four[2]
		older := c.backUpNewest(behind)
		c.measure(ahead, m, 1)
		newer := c.backUpNewest(ahead)
		continued := c.mirror.Store.Head().Height
		c.submit(lost, [][]byte{c.registration(dropped.Node)}, nil)
		c.until("the lost replica has certified a later block", func() bool {
			return c.nodes[lost].service.ledger.collector.Newest().Block.Height > continued
		})
		c.halt(four...)
		c.restore(ahead, newer)
		c.restore(behind, older)
		c.applyRecovery(c.recovery(ahead, behind), ahead, behind)

		c.start(lost, behind)
		c.until("the survivor has fetched blocks", func() bool { return c.height(behind) >= continued })
		answers, _ := c.nodes[behind].service.addresses.peers.Positions(c.context(), nil, 0) // the others are down
		if answers[lost].GetCertifiedHeight() <= continued {
			t.Fatalf("the lost replica reports %v, want a block above %d", answers[lost], continued)
		}
		config, err := c.nodes[behind].service.ledger.newestConfig()
		c.must(err)
		if to, ok := c.nodes[behind].service.orderer.startup.reportedPoint(config, answers); ok {
			t.Errorf("the survivor would fetch up to %+v from the lost replica", to)
		}
		c.halt(lost, behind)
		c.measuresAgain(m, ahead, behind)
	})
}
