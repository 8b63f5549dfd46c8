package ledger

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// C8: the survivor's newest block is a configuration, whose epoch therefore has no block. The survivor may lack the
// certificate of that block, and no later header has it.
func TestC8_ARecoveryDirectlyAfterAConfiguration(t *testing.T) {
	for name, certified := range map[string]bool{"certified": true, "uncertified": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) { testC8_ARecoveryDirectlyAfterAConfiguration(t, certified) })
		})
	}
}

func testC8_ARecoveryDirectlyAfterAConfiguration(t *testing.T, certified bool) {
	c, m := running(t)
	c.measure(c.leader(four...), m, 2)
	c.same(four...)
	c.halt(four...)
	last := four[0]
	c.appendConfiguration(last, certified)

	n := c.nodes[last]
	_, err := datadir.RecoverAt(n.config, c.recovery(last), n.clock, n.log)
	c.must(err)
	c.recovered(last)
	c.start(last)
	c.sync(c.leader(last))
	c.measure(last, m, 1)
	c.same(last)
	c.everyReceipt(last, m.ID, []uint64{1, 2, 3}, 2)
}

// appendConfiguration writes a block with new limits into a stopped replica's store, so that no block can follow it.
func (c *cluster) appendConfiguration(id string, certified bool) {
	c.t.Helper()
	next := c.nextConfig()
	next.Limits.MaxMissingRanges++
	block := c.mirror.Begin()
	_, err := block.Submit(statetest.Parse([][]byte{c.signConfig(next)}, nil))
	c.must(err)
	sealed, err := block.Seal()
	c.must(err)
	ref := c.mirror.Store.Apply(sealed)

	store, err := storage.Open(c.nodes[id].config.StoreDir(), storage.Options{})
	c.must(err)
	defer func() { c.must(store.Close()) }()
	tree, err := store.Range()
	c.must(err)
	made := storage.Block{Ref: ref, Leaves: sealed.Records, LeafHashes: sealed.LeafHashes,
		Nodes: storage.Extend(tree, sealed.LeafHashes), Writes: sealed.Writes}
	c.must(store.Commit(storage.Batch{Blocks: []storage.Block{made}, AppliedIndex: store.AppliedIndex() + 1}))
	if certified {
		c.must(store.PutCertificates([]storage.Certificate{{Height: ref.Height, Note: c.mirror.Certificate(ref.Height)}}))
	}
}
