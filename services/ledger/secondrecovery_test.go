package ledger

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// C8: a recovery cannot directly follow an uncertified one, whichever release drafted it. The remedy works.
func TestC8_ARecoveryAfterAnUncertifiedOneIsRefused(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		survivors := four[:2]
		c, m := recoveredOnce(t, survivors)
		signed := c.recovery(survivors...)
		for _, id := range survivors {
			c.refusesUnprovable(id, func() error { return c.tryRecovery(signed, id) })
		}

		c.measuresAgain(m, survivors...)
		c.halt(survivors...)
		c.applyRecovery(c.recovery(survivors...), survivors...)
		c.measuresAgain(m, survivors...)
		c.everyReceipt(survivors[0], m.ID, []uint64{1, 2, 3}, 3)
	})
}

// C8: it is enough that one survivor has the certificate of the earlier recovery. The other fetches it.
func TestC8_OneSurvivorHasTheCertificateOfARecovery(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		holder := four[0]
		other := four[1]
		c, m := recoveredOnce(t, four[:2])
		c.storeCertificateOfHead(holder)
		signed := c.recovery(holder, other)
		for range 2 { // the second time as after a crash
			c.applyRecovery(signed, other, holder)
		}

		c.measuresAgain(m, holder, other)
		c.everyReceipt(holder, m.ID, []uint64{1, 2}, 3)
		testwait.Until(t, other+" lists the configurations", func() error {
			_, err := c.public(other).ListConfigurations(c.context(), &ledgerv1.ListConfigurationsRequest{})
			return err
		})
		c.everyReceipt(other, m.ID, []uint64{1, 2}, 3)
	})
}

// C8: the certificate of the earlier recovery does not count if it leaves the network with its only holder.
func TestC8_TheHolderOfARecoverysCertificateIsLeftOut(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		holder := four[0]
		other := four[1]
		c, _ := recoveredOnce(t, four[:2])
		c.storeCertificateOfHead(holder)
		signed := c.recoveryLeavingOut(holder, other, holder, other)
		c.refusesUnprovable(other, func() error { return c.tryRecovery(signed, other) })
	})
}

// C8: nor does that certificate count if its only holder must move its data aside.
func TestC8_TheHolderOfARecoverysCertificateRejoins(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		holder := four[0]
		other := four[1]
		c, _ := recoveredOnce(t, four[:2])
		c.storeCertificateOfHead(holder)
		before := c.mirror
		c.mirror = before.Clone(t)
		c.appendConfiguration(holder, false)
		c.mirror = before

		signed := c.recoveryFrom(other, holder, other)
		n := c.nodes[holder]
		c.refusesUnprovable(holder, func() error { return datadir.Rejoin(n.config, signed, n.log) })
		c.refusesUnprovable(other, func() error { return c.tryRecovery(signed, other) })
	})
}

// recoveredOnce returns a cluster whose survivors have applied a recovery, and have not run since.
func recoveredOnce(t *testing.T, survivors []string) (*cluster, *statetest.Meter) {
	t.Helper()
	c, m := running(t)
	c.measure(c.leader(four...), m, 1)
	c.same(four...)
	c.sync(four[0])
	c.halt(four...)
	signed := c.recovery(survivors...)
	c.applyRecovery(signed, survivors...)

	leaf, err := record.FromEnvelope(signed)
	c.must(err)
	sealed, err := fsm.SealRecovery(c.mirror.Store, c.mirror.Store.Head(), leaf)
	c.must(err)
	c.mirror.Store.Apply(sealed)
	return c, m
}

func (c *cluster) tryRecovery(signed *envelope.Envelope, id string) error {
	n := c.nodes[id]
	_, err := datadir.RecoverAt(n.config, signed, n.clock, n.log)
	return err
}

// storeCertificateOfHead gives a stopped replica the certificate of the newest block.
func (c *cluster) storeCertificateOfHead(id string) {
	c.t.Helper()
	store, err := storage.Open(c.nodes[id].config.StoreDir(), storage.Options{})
	c.must(err)
	height := c.mirror.Store.Head().Height
	err = store.PutCertificates([]storage.Certificate{{Height: height, Note: c.mirror.Certificate(height)}})
	c.must(errors.Join(err, store.Close()))
}

// refusesUnprovable checks that apply fails with cause and remedy, and leaves the replica's files and lock unchanged.
func (c *cluster) refusesUnprovable(id string, apply func() error) {
	c.t.Helper()
	config := c.nodes[id].config
	lockBefore, err := datadir.LockOf(config)
	c.must(err)
	filesBefore := c.filesIn(config.DataDir)

	err = apply()
	if err == nil {
		c.t.Fatalf("%s applied a recovery that verifiers would reject", id)
	}
	if cause, remedies := remedy.Split(err); !strings.Contains(cause, "verifiers would reject") || len(remedies) != 1 {
		c.t.Errorf("%s: got %v, want the cause and one remedy", id, err)
	}

	lock, err := datadir.LockOf(config)
	c.must(err)
	if lock.Digest() != lockBefore.Digest() || !maps.Equal(c.filesIn(config.DataDir), filesBefore) {
		c.t.Errorf("%s was changed by a recovery that it refused", id)
	}
}

// filesIn returns the paths below dir.
func (c *cluster) filesIn(dir string) map[string]bool {
	c.t.Helper()
	paths := make(map[string]bool)
	c.must(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		paths[path] = true
		return err
	}))
	return paths
}
