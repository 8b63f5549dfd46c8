package fsm

// This file is the path of an ordered entry through the state machine, in the order in which it runs:
//
//	ApplyBatch  receives entries from the ordering engine
//	apply       runs the transition on one entry, in memory
//	add         extends the tree and cosigns, in memory
//	commit      makes the whole batch durable, and then publishes the cosignatures

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/propose"
	"github.com/lacre-metrology/lacre/services/ledger/internal/steps"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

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
	m.building.Lock()
	defer m.building.Unlock()
	begun := time.Now()
	b := m.begin()
	batch := storage.Batch{}
	results := make([]propose.Applied, len(entries))
	for i, entry := range entries {
		applied, err := b.apply(entry)
		if err != nil {
			err = fmt.Errorf("apply entry %d: %w", entry.Index, err)
			if reason.Of(err) == reason.UnsupportedVersion && i > 0 {
				// Commit the entries that this build understands. A newer build continues from there.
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
		if applied.Ignored != errRestored { //nolint:errorlint // the error is never wrapped.
			m.entries.add(applied.Height, entries[i].Index)
		}
		applied.Began, applied.Ended = begun, ended
		responses[i] = applied
	}
	return responses, m.restored.end(batch.AppliedIndex)
}

// batchBuilder is a batch of blocks that are not durable yet.
type batchBuilder struct {
	*Machine
	pending *storage.Pending
	signed  []*certify.Signed // one for each block; nil while rule C7 forbids signing
	head    state.BlockRef

	certificates []storage.Certificate // verified certificates that came with fetched blocks
	fetched      []*state.Sealed       // the fetched blocks, as replayed
	refused      []storage.Certificate // certificates from proposals that the transition refused
}

func (m *Machine) begin() *batchBuilder {
	return &batchBuilder{Machine: m, pending: m.store.Pending(), head: m.Head().Block}
}

// apply applies one entry (rule C5), unless its block came with a restoration.
func (b *batchBuilder) apply(entry ordering.Entry) (propose.Applied, error) {
	if entry.Index <= b.restored.applied {
		return propose.Applied{Height: b.head.Height, Ignored: errRestored}, nil
	}
	read := b.open(entry.Data)
	proposal, malformed := read.proposal, read.malformed
	options := state.Options{Verifier: read.signatures, CompactTree: true}
	var block *state.Block
	err := malformed
	if malformed == nil {
		block, err = state.Begin(b.pending, b.head, options, proposal.GetCertifiedHeight(), proposal.GetCertificate())
		if reason.Of(err) == reason.UnsupportedVersion && proposal.GetCertifiedHeight() < b.head.Height {
			// The entry was in flight behind the configuration. It makes no block under any record version (rule C6), so
			// it need not stop this replica before the configuration is certified.
			err = fmt.Errorf("%w: block %d changed the record version", state.ErrTooFarAhead, b.head.Height)
		}
	}
	ignored := err
	if malformed != nil || errors.Is(err, state.ErrBadProposal) {
		b.bad.Add(1)
		b.log.Error("applying a malformed proposal as an empty block", "index", entry.Index, "error", err,
			"certified_height", proposal.GetCertifiedHeight(), "certificate", string(proposal.GetCertificate()))
		if note := proposal.GetCertificate(); len(note) > 0 {
			b.refused = append(b.refused, storage.Certificate{Height: proposal.GetCertifiedHeight(), Note: note})
		}
		block, err = state.BeginEmpty(b.pending, b.head, options)
		proposal, read.submissions = nil, nil
	}
	if errors.Is(err, state.ErrTooFarAhead) {
		return propose.Applied{Height: b.head.Height, Ignored: err}, nil
	}
	if err != nil {
		return propose.Applied{}, err
	}
	results := make([][]state.Outcome, len(proposal.GetSubmissions()))
	if err := b.verify(block, read); err != nil {
		return propose.Applied{}, err
	}
	for i, s := range read.submissions {
		if results[i], err = block.Submit(s); err != nil {
			return propose.Applied{}, err
		}
	}
	sealed, err := block.Seal()
	if err != nil {
		return propose.Applied{}, err
	}
	if err := b.add(sealed, vectorsOf(sealed, proposal.GetSubmissions(), results), 0, true); err != nil {
		return propose.Applied{}, err
	}
	return propose.Applied{Height: b.head.Height, Results: results, Ignored: ignored}, nil
}

// verify checks the signatures of all submissions in parallel, so that the transition finds them already checked (rule
// B4). It skips the work if the signatures were already checked in advance with the same keys.
func (b *batchBuilder) verify(block *state.Block, o *decodedEntry) error {
	if !o.checkedFor.IsZero() && o.checkedFor == b.head.Admin {
		return nil
	}
	checks, err := block.Checks(o.submissions...)
	if err != nil {
		return err
	}
	o.signatures.Add(checks)
	return nil
}

// vectorsOf places the raw vectors of the accepted measurements among the leaves.
func vectorsOf(sealed *state.Sealed, submissions []*replicav1.Submission,
	results [][]state.Outcome) []storage.RawVector {
	var vectors []storage.RawVector
	for i, s := range submissions {
		if len(s.GetRawVectors()) != len(s.GetRecords())-1 {
			continue // not an endorsement set with its measurements, so none was accepted
		}
		vectors = slices.Grow(vectors, len(s.GetRawVectors()))
		for j, raw := range s.GetRawVectors() {
			if outcome := results[i][1+j]; outcome.Accepted {
				vectors = append(vectors, storage.RawVector{Leaf: int(outcome.Index - sealed.Ref.FirstIndex), Bytes: raw})
			}
		}
	}
	return vectors
}

// add appends a sealed block to the tree and to the batch, and cosigns it if it is certain to be committed. The count
// (lacking) is the number of expired raw vectors that the block is missing.
func (b *batchBuilder) add(sealed *state.Sealed, vectors []storage.RawVector, lacking int, certain bool) error {
	nodes := storage.Extend(b.tree, sealed.LeafHashes)
	ref := sealed.Complete(b.tree.Root())
	block := storage.Block{Ref: ref, Leaves: sealed.Records, LeafHashes: sealed.LeafHashes,
		RawVectors: vectors, Lacking: lacking, Nodes: nodes, Writes: sealed.Writes}
	if err := b.pending.Add(block); err != nil {
		return err
	}
	if err := b.reviewPromise(ref); err != nil {
		return err
	}
	var signed *certify.Signed
	if certain {
		var err error
		if signed, err = b.sign(ref); err != nil {
			return err
		}
		if signed != nil {
			if err := b.pending.Cosign(b.signer.Lock(), Lines(signed)); err != nil {
				return err
			}
		}
	}
	b.head, b.signed = ref, append(b.signed, signed)
	return nil
}

// sign cosigns the newest pending block (rules C1 and C2). It returns nil if this replica is in none of the
// configurations that certify the block, because its cosignature would not count.
func (b *batchBuilder) sign(block state.BlockRef) (signed *certify.Signed, err error) {
	member, err := b.cosigns.at(b.pending, block, b.signer.Name())
	if err != nil || !member {
		return nil, err
	}
	err = fault.Around(fault.Cosign, func() (err error) {
		signed, err = b.signer.Sign(block, b.rootAt)
		return err
	})
	return signed, err
}

// rootAt returns the root of this replica's tree at an earlier size (rule C1). The lock is nearly always at the
// previous head, whose root is known without a read.
func (b *batchBuilder) rootAt(size uint64) (digest.Digest, error) {
	if size == b.head.Size {
		return b.head.Root, nil
	}
	earlier, err := tlog.RangeAt(b.store, size)
	if err != nil {
		return digest.Zero, err
	}
	return earlier.Root(), nil
}

// commit makes the batch durable, and only then announces it.
func (b *batchBuilder) commit(batch storage.Batch) error {
	batch.Blocks = b.pending.Blocks()
	b.visible.Store(b.head.Height)
	begun := time.Now()
	// A crash before the commit completes leaves nothing of the batch, and no cosignature has left the process. The
	// engine delivers the entries again, because the applied index is part of the same transaction (rule R4).
	commit := func() error {
		defer b.commits.Begin()()
		return steps.Commit(b.store, batch)
	}
	if err := withWatchdog(b.hang, deadlineFor(batch.Blocks), b.store.Flushed, commit); err != nil {
		return err
	}
	if b.committed != nil {
		b.committed(batch.Blocks, time.Since(begun))
	}
	if len(batch.Blocks) == 0 {
		return b.reportRefused()
	}
	if err := b.setHead(b.head); err != nil {
		return err
	}
	if err := b.renewAfter(time.Since(begun)); err != nil {
		return err
	}
	// A crash from here on leaves the blocks, the lock and the newest cosignature on disk. The replica resumes
	// from them at its next start, and cannot sign a conflicting tree (rule C1).
	for i := range batch.Blocks {
		if err := b.collector.Applied(batch.Blocks[i].Ref, b.signed[i]); err != nil {
			return err
		}
		if b.signed[i] != nil {
			b.publish(*b.signed[i])
		}
	}
	return b.reportRefused()
}

// renewAfter renews the batch's newest cosignature if the commit was slow (rule C2). Its time stamp is from before the
// commit, and sets the time of the next block. That block would refuse the newest captures as FUTURE_DATED (rule S2).
func (b *batchBuilder) renewAfter(commit time.Duration) error {
	const slowCommit = time.Second
	newest := len(b.signed) - 1
	if commit < slowCommit || b.signed[newest] == nil {
		return nil
	}
	renewed, err := b.signer.Refresh(*b.signed[newest])
	if err != nil {
		return fmt.Errorf("renew the cosignature of block %d: %w", b.signed[newest].Height, err)
	}
	b.signed[newest] = cmp.Or(renewed, b.signed[newest])
	return nil
}

// reportRefused passes the refused certificates to the collector once it knows the batch's blocks. This happens
// outside the transition and does not affect what was applied.
func (b *batchBuilder) reportRefused() error {
	for _, c := range b.refused {
		if err := b.collector.Refused(c.Height, c.Note); err != nil {
			return err
		}
	}
	return nil
}
