// Package fsm applies ordered entries: it runs the ledger's single state transition (core/state), stores the result,
// and cosigns it.
//
// Source: architecture, rules C1, C2, C5, R2 and R4.
//
// Invariants:
//   - A batch of entries becomes durable in one storage.Commit, together with the applied index, entry digests,
//     lock and cosignature. Only then does a cosignature or an answer leave this package.
//   - core/state builds every block from the entry and the preceding ledger, without any clock or configuration
//     file. The clock affects only this replica's own cosignature.
//   - An error stops the node. A malformed entry is still applied.
package fsm

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// Machine is this replica's state machine. Only the ordering engine's goroutine may call ApplyBatch and Restore. Any
// goroutine may call Head.
type Machine struct {
	store     *storage.Store
	cache     *signature.Cache
	collector *certify.Collector
	signer    *certify.Signer
	publish   func(certify.Signed)                 // sends a durable cosignature to the peers
	fetch     Fetch                                // used by Restore
	committed func([]storage.Block, time.Duration) // may be nil
	hang      func(error)                          // ends the process; may be nil
	log       *slog.Logger

	building sync.Mutex    // held while a batch is built and committed
	tree     *tlog.Range   // owned by the apply goroutine
	restored restoreMarker // owned by the apply goroutine
	cosigns  membership    // owned by the apply goroutine

	// These fields concern fetched blocks and are owned by the apply goroutine. Blocks below expiredBelow may lack raw
	// vectors, under an expiry decision that is in the local state or that a peer has proven. wantWhole is set while
	// the machine is still looking for a replica that kept them.
	expiredBelow uint64
	wantWhole    bool

	head    atomic.Pointer[Head]
	visible atomic.Uint64
	bad     atomic.Uint64 // proposals that were applied as an empty block since start-up
	goal    atomic.Uint64 // height up to which blocks are being fetched; 0 if no fetch is running
	entries entryIndices
	commits ordering.Latency

	prepared prepared
}

// Head is the newest applied block and the values derived from it.
type Head struct {
	Block          state.BlockRef
	MaxUncertified uint32 // the limit of the configuration in force
	Config         bool   // whether the block contains the configuration in force (rule C6)
	Unsupported    bool   // whether this build cannot apply the next block (rule C5)
}

// Config holds the dependencies of a Machine.
type Config struct {
	Store     *storage.Store // must contain at least the genesis block
	Cache     *signature.Cache
	Collector *certify.Collector
	Signer    *certify.Signer
	Publish   func(certify.Signed)
	Fetch     Fetch
	Dir       string                                           // directory in which a restoration in progress is recorded
	Committed func(blocks []storage.Block, took time.Duration) // observes every durable batch; may be nil
	// Hang must exit the process immediately. It is called when a commit exceeds its deadline (rule R3), and may be
	// nil.
	Hang func(error)
	Log  *slog.Logger
}

// New returns a Machine that continues from the contents of the store.
func New(c Config) (*Machine, error) {
	head, ok := c.Store.Head()
	if !ok {
		return nil, errors.New("state machine: the store has no genesis block")
	}
	tree, err := c.Store.Range()
	if err != nil {
		return nil, fmt.Errorf("state machine: %w", err)
	}
	if tree.Size() != head.Size || tree.Root() != head.Root {
		return nil, reason.New(reason.DataLoss, "the tree has size %d and root %s, but block %d records size %d and root %s",
			tree.Size(), tree.Root().Short(), head.Height, head.Size, head.Root.Short())
	}
	m := &Machine{store: c.Store, cache: c.Cache, collector: c.Collector, signer: c.Signer,
		publish: c.Publish, fetch: c.Fetch, committed: c.Committed, hang: c.Hang, log: c.Log, tree: tree}
	m.visible.Store(head.Height)
	if m.restored, err = openRestoreMarker(c.Dir); err != nil {
		return nil, err
	}
	if err := m.dropReplacedRestoration(); err != nil {
		return nil, err
	}
	if !m.Restoring() {
		m.entries.add(head.Height, m.AppliedIndex())
	}
	if err := m.setHead(head); err != nil {
		return nil, err
	}
	return m, nil
}

// Cache returns the cache of signature checks, which is shared with the code that checks signatures in advance.
func (m *Machine) Cache() *signature.Cache { return m.cache }

// Head returns the newest applied block.
func (m *Machine) Head() Head { return *m.head.Load() }

// Visible returns an upper bound on the height of any block that an already completed read of the store may have
// seen. Rule C3 waits for this height to be certified.
func (m *Machine) Visible() uint64 { return m.visible.Load() }

// CommitTime returns how long the longest recent commit took, including one in progress.
func (m *Machine) CommitTime() time.Duration { return m.commits.Longest() }

// BetweenBatches calls f while no batch is being applied. The next batch waits for f.
func (m *Machine) BetweenBatches(f func()) {
	m.building.Lock()
	defer m.building.Unlock()
	f()
}

// BadProposals returns how many proposals have applied as an empty block since the start, because they were malformed
// or their certificate does not belong to this ledger. Each such proposal means that either the proposer or this
// replica is faulty.
func (m *Machine) BadProposals() uint64 { return m.bad.Load() }

func (m *Machine) setHead(block state.BlockRef) error {
	config, err := state.GetConfig(m.store)
	if err != nil {
		return err
	}
	supported := state.CheckRecordVersion(uint64(config.Message.GetRecordVersion())) == nil
	m.head.Store(&Head{
		Block: block, MaxUncertified: config.Message.GetLimits().GetMaxUncertifiedBlocks(),
		Config:      block.Height > 0 && config.Height == block.Height,
		Unsupported: !supported,
	})
	return nil
}

// AppliedIndex returns the highest ordering index whose effects are durable.
func (m *Machine) AppliedIndex() uint64 { return m.store.AppliedIndex() }

// AppliedDigest returns the digest of the entry that was applied at an index. If the digest cannot be read it
// returns zero, which matches no entry, so the engine stops as rule R2 requires.
func (m *Machine) AppliedDigest(index uint64) (digest.Digest, bool) {
	d, ok, err := m.store.EntryDigest(index)
	if err != nil {
		m.log.Error("the digest of an applied entry cannot be read", "index", index, "error", err)
		return digest.Zero, true
	}
	return d, ok
}

// Lines returns the exact note lines of a cosignature, as the store keeps them.
func Lines(s *certify.Signed) []byte {
	return []byte(s.Log.Line() + "\n" + s.Cosignature.Line() + "\n")
}

// GenesisBlock builds block 0 for an empty store.
func GenesisBlock(genesis *recordv1.Genesis) (storage.Block, error) {
	block, err := state.Genesis(genesis.GetRecords(), genesis.GetBlockTimeUnixNano(), state.Options{})
	if err != nil {
		return storage.Block{}, fmt.Errorf("genesis: %w", err)
	}
	sealed, err := block.Seal()
	if err != nil {
		return storage.Block{}, fmt.Errorf("genesis: %w", err)
	}
	tree := tlog.NewRange()
	nodes := storage.Extend(tree, sealed.LeafHashes)
	return storage.Block{Ref: sealed.Complete(tree.Root()), Leaves: sealed.Records, LeafHashes: sealed.LeafHashes,
		Nodes: nodes, Writes: sealed.Writes}, nil
}
