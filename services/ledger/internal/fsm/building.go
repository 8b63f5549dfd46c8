package fsm

import (
	"errors"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/propose"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// building is a batch of blocks before they are durable.
type building struct {
	*Machine
	pending *storage.Pending
	signed  []*certify.Signed // one for each block; nil while rule C7 keeps quiet
	head    state.BlockRef

	certificates []storage.Certificate // that came with fetched blocks, checked
	refused      []storage.Certificate // that came in proposals, and that the transition refused
}

func (m *Machine) begin() *building {
	return &building{Machine: m, pending: m.store.Pending(), head: m.Head().Block}
}

// applyOnce applies an entry unless its block came with a restoration.
func (b *building) applyOnce(entry ordering.Entry) (propose.Applied, error) {
	if entry.Index <= b.restored.applied {
		return propose.Applied{Height: b.head.Height, Ignored: errRestored}, nil
	}
	return b.apply(entry)
}

// apply decides one entry (rule C5).
func (b *building) apply(entry ordering.Entry) (propose.Applied, error) {
	read := b.open(entry.Data)
	proposal, malformed := read.proposal, read.malformed
	options := state.Options{Verifier: read.signatures}
	var block *state.Block
	err := malformed
	if malformed == nil {
		block, err = state.Begin(b.pending, b.head, options, proposal.GetCertifiedHeight(), proposal.GetCertificate())
	}
	ignored := err
	if malformed != nil || errors.Is(err, state.ErrBadProposal) {
		b.bad.Add(1)
		b.log.Error("a malformed proposal applies as an empty block", "index", entry.Index, "error", err,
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

// add appends a sealed block to the tree and to the batch, and cosigns it if it
// is certain to be committed. It lacks so many raw vectors, which expired.
func (b *building) add(sealed *state.Sealed, vectors []storage.RawVector, lacking int, certain bool) error {
	nodes := storage.Extend(b.tree, sealed.LeafHashes)
	ref := sealed.Complete(b.tree.Root())
	block := storage.Block{Ref: ref, Leaves: sealed.Records, LeafHashes: sealed.LeafHashes,
		RawVectors: vectors, Lacking: lacking, Nodes: nodes, Writes: sealed.Writes}
	if err := b.pending.Add(block); err != nil {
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

// sign cosigns the newest pending block (rules C1 and C2), unless this replica
// is of no configuration that its certificate asks: then its word counts
// nowhere, and it gives none.
func (b *building) sign(block state.BlockRef) (signed *certify.Signed, err error) {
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

// rootAt is the root of this replica's own tree at an earlier size (rule C1).
// The lock is nearly always the head before, whose root is known without reading.
func (b *building) rootAt(size uint64) (digest.Digest, error) {
	if size == b.head.Size {
		return b.head.Root, nil
	}
	earlier, err := tlog.RangeAt(b.store, size)
	if err != nil {
		return digest.Zero, err
	}
	return earlier.Root(), nil
}

// commit makes the batch durable and then, and only then, tells of it.
func (b *building) commit(batch storage.Batch) error {
	batch.Blocks = b.pending.Blocks()
	b.visible.Store(b.head.Height)
	begun := time.Now()
	if err := watched(b.hang, deadlineFor(batch.Blocks), func() error { return b.store.Commit(batch) }); err != nil {
		return err
	}
	if b.committed != nil {
		b.committed(batch.Blocks, time.Since(begun))
	}
	if len(batch.Blocks) == 0 {
		return b.judge()
	}
	if err := b.setHead(b.head); err != nil {
		return err
	}
	for i := range batch.Blocks {
		if err := b.collector.Applied(batch.Blocks[i].Ref, b.signed[i]); err != nil {
			return err
		}
		if b.signed[i] != nil {
			b.publish(*b.signed[i])
		}
	}
	return b.judge()
}

// judge has refused certificates looked at beside the apply, once its blocks are
// known: what they say decides nothing that was applied.
func (b *building) judge() error {
	for _, c := range b.refused {
		if err := b.collector.Refused(c.Height, c.Note); err != nil {
			return err
		}
	}
	return nil
}

// verify checks the signatures of all submissions at once and in parallel, for the
// transition to find them (rule B4), unless that was done ahead by the same keys.
func (b *building) verify(block *state.Block, o *opened) error {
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
			continue // not an endorsement set and its measurements: the transition took none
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
