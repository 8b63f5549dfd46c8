// Package fsm applies what was ordered: it runs the ledger's one transition
// (core/state), keeps the result, and cosigns it.
//
// Source: architecture, rules C1, C2, C5, R2 and R4.
//
// Invariants:
//   - A batch of entries becomes durable in one storage.Commit, applied index,
//     entry digests, lock and cosignature included; only then does a
//     cosignature or an answer leave this package.
//   - Every block is built by core/state from the entry and the ledger before
//     it; no clock and no configuration file takes part. The clock enters only
//     into this replica's own cosignature.
//   - An error stops the node. An entry that makes no sense still applies.
package fsm

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/propose"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// Machine is this replica's state machine. ApplyBatch and Restore belong
// to the ordering engine's goroutine; Head may be called from any.
type Machine struct {
	store     *storage.Store
	cache     *signature.Cache
	collector *certify.Collector
	signer    *certify.Signer
	publish   func(certify.Signed)                 // hands a durable cosignature to the peers
	fetch     Fetch                                // for Restore
	committed func([]storage.Block, time.Duration) // may be nil
	hang      func(error)                          // ends the process; may be nil
	log       *slog.Logger

	tree     *tlog.Range // owned by the apply goroutine
	restored restoring   // owned by the apply goroutine
	cosigns  membership  // owned by the apply goroutine

	// Of fetched blocks, owned by the apply goroutine: raw vectors of lower ones may be
	// missing, by a decision that is held or was proven; whether a replica is still
	// looked for that kept them.
	expiredBelow uint64
	wantWhole    bool

	head    atomic.Pointer[Head]
	visible atomic.Uint64
	bad     atomic.Uint64 // proposals that applied as an empty block, since the start
	goal    atomic.Uint64 // height that blocks are being fetched up to; 0 when none are
	entries entryIndices

	expected expected
	ahead    ahead
}

// Head is the newest applied block and what follows from it.
type Head struct {
	Block          state.BlockRef
	MaxUncertified uint32 // the limit of the configuration in force
	Config         bool   // the block brought that configuration (rule C6)
	Raised         bool   // the next block is the first that commits to the register (rule S8)
}

// Config is what a Machine is made of.
type Config struct {
	Store     *storage.Store // holds at least the genesis block
	Cache     *signature.Cache
	Collector *certify.Collector
	Signer    *certify.Signer
	Publish   func(certify.Signed)
	Fetch     Fetch
	Dir       string                                           // where a restoration that is under way is noted
	Committed func(blocks []storage.Block, took time.Duration) // told of every durable batch; decides nothing; may be nil
	// ends the process, at once: a commit takes longer than a disk may (rule R3); may be nil
	Hang func(error)
	Log  *slog.Logger
}

// New continues from what the store holds.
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
		return nil, reason.New(reason.DataLoss, "the tree has size %d and root %s, block %d says size %d and root %s",
			tree.Size(), tree.Root().Short(), head.Height, head.Size, head.Root.Short())
	}
	m := &Machine{store: c.Store, cache: c.Cache, collector: c.Collector, signer: c.Signer,
		publish: c.Publish, fetch: c.Fetch, committed: c.Committed, hang: c.Hang, log: c.Log, tree: tree}
	m.visible.Store(head.Height)
	if m.restored, err = openRestoring(c.Dir); err != nil {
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

// Cache is the cache of signature checks, shared with whoever checks ahead.
func (m *Machine) Cache() *signature.Cache { return m.cache }

// Head is the newest applied block.
func (m *Machine) Head() Head { return *m.head.Load() }

// Visible is a height at or above every block of which a read of the store that
// returned before this call can have seen anything: rule C3 waits for it.
func (m *Machine) Visible() uint64 { return m.visible.Load() }

// BadProposals is how many proposals applied as an empty block since the start,
// because they were malformed or their certificate is not of this ledger. Either
// the replica that proposed them, or this one, is not what it should be.
func (m *Machine) BadProposals() uint64 { return m.bad.Load() }

func (m *Machine) setHead(block state.BlockRef) error {
	config, err := state.GetConfig(m.store)
	if err != nil {
		return err
	}
	m.head.Store(&Head{
		Block: block, MaxUncertified: config.Message.GetLimits().GetMaxUncertifiedBlocks(),
		Config: block.Height > 0 && config.Height == block.Height,
		Raised: config.Message.GetRecordVersion() >= state.RegisterSince && !config.CommitsToRegister(block.Height),
	})
	return nil
}

// AppliedIndex is the highest ordering index whose effects are durable.
func (m *Machine) AppliedIndex() uint64 { return m.store.AppliedIndex() }

// AppliedDigest is the digest of the entry that was applied at an index. A
// digest that cannot be read is given as zero, which no entry has: the engine
// then stops, as it must (rule R2).
func (m *Machine) AppliedDigest(index uint64) (digest.Digest, bool) {
	d, ok, err := m.store.EntryDigest(index)
	if err != nil {
		m.log.Error("the digest of an applied entry cannot be read", "index", index, "error", err)
		return digest.Zero, true
	}
	return d, ok
}

// ApplyBatch applies entries in order and makes all of them durable at once.
func (m *Machine) ApplyBatch(entries []ordering.Entry) (responses []any, err error) {
	err = fault.Around(fault.Apply, func() error {
		responses, err = m.applyBatch(entries)
		return err
	})
	return responses, err
}

func (m *Machine) applyBatch(entries []ordering.Entry) ([]any, error) {
	if err := m.finishedRestoring(); err != nil {
		return nil, err
	}
	begun := time.Now()
	b := m.begin()
	batch := storage.Batch{}
	results := make([]propose.Applied, len(entries))
	for i, entry := range entries {
		applied, err := b.applyOnce(entry)
		if err != nil {
			err = fmt.Errorf("apply entry %d: %w", entry.Index, err)
			if reason.Of(err) == reason.UnsupportedVersion && i > 0 {
				// What this build understands becomes durable; a later build goes on.
				err = errors.Join(err, b.commit(batch))
			}
			return nil, err
		}
		results[i] = applied
		batch.Entries = append(batch.Entries, storage.Entry{Index: entry.Index, Digest: entry.Digest})
		batch.AppliedIndex = entry.Index
	}
	if err := b.commit(batch); err != nil {
		return nil, err
	}
	ended := time.Now()
	responses := make([]any, len(results))
	for i, applied := range results {
		if applied.Ignored != errRestored { //nolint:errorlint // it is this very value.
			m.entries.add(applied.Height, entries[i].Index)
		}
		applied.Began, applied.Ended = begun, ended
		responses[i] = applied
	}
	return responses, m.restored.end(batch.AppliedIndex)
}

// Lines are the exact note lines of a cosignature, as the store keeps them.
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
