package objections

// This file proves a ledger's equivocations. The register lists the security events only by their indices, so a reader
// must read each event once to learn which of them are equivocations.

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// A Tracker proves the equivocations of one ledger, and remembers how far it has read. The zero value is ready to use.
// It is safe for concurrent use.
type Tracker struct {
	// Cache, if not nil, keeps the progress for the next process.
	Cache Cache

	mu      sync.Mutex
	reached progress
	result  *Equivocations // nil before the first
	covers  state.BlockRef // the block up to which result is complete
}

// progress records the events that a Tracker has proven.
type progress struct {
	// config is the configuration in force at the blocks that were read. Only a recovery drops blocks, and a recovery
	// is a configuration, so the progress holds for every block that names the same one.
	config   digest.Digest
	early    bool   // the ledger began below record version 5, so the register lacks its first events
	size     uint64 // the register's events among this many records were read
	proven   Equivocations
	withheld []registered // the events among them whose records the replica did not show
}

func (p *progress) clone() progress {
	other := *p
	other.proven = p.proven.clone()
	other.withheld = slices.Clone(p.withheld)
	return other
}

// registered is an event's entry in the register.
type registered struct {
	index uint64
	hash  digest.Digest // of the event's leaf
}

// TrackerOf returns the tracker that a client shares among its readers, or a new one if it has none.
func TrackerOf(client ledgerv1.LedgerServiceClient) *Tracker {
	if sharing, ok := client.(interface{ Tracker() *Tracker }); ok {
		return sharing.Tracker()
	}
	return new(Tracker)
}

// At returns the equivocations up to a block, and possibly later ones. The caller must have verified the block's
// certificate, and must use a new Tracker if replaced keys signed it.
//
// The result is unproven if it rests on the replica's word: the replica does not prove the register, or it withholds
// an event from a caller who may not read samples. The error wraps blocks.ErrRefuted if an answer does not verify.
func (t *Tracker) At(ctx context.Context, client ledgerv1.LedgerServiceClient,
	head state.BlockRef) (*Equivocations, error) {
	result := t.Known(head)
	if result != nil {
		return result, nil
	}
	r := &eventReader{client: client, tree: blocks.At(client, head), progress: t.start(head)}
	err := r.read(ctx)
	if err == nil {
		result = r.result()
	}
	t.keep(r, result) // after an error too, so that the next call continues
	if err != nil {
		return nil, fmt.Errorf("read the security events: %w", err)
	}
	return result, nil
}

// ForBundle is like At for the checkpoint of an encoded bundle, whose certificate it verifies. The result is nil if
// the bundle lacks the header of that block, without which the outcome is at best unknown.
func (t *Tracker) ForBundle(ctx context.Context, client ledgerv1.LedgerServiceClient, trusted *trust.Bundle,
	encoded []byte) (*Equivocations, error) {
	bundle, err := receipt.ParseBundle(encoded)
	if err != nil {
		return nil, fmt.Errorf("the bundle: %w", err)
	}
	inclusion, err := tlog.ParseProof(bundle.GetReceipt())
	if err != nil {
		return nil, fmt.Errorf("the bundle's receipt: %w", err)
	}
	certificate := inclusion.Certificate
	headers := bundle.GetStanding().GetBlocks()
	if len(headers) == 0 || headers[len(headers)-1].GetIndex() != certificate.Checkpoint.Size-1 {
		return nil, nil
	}

	if err := trusted.Check(signature.Direct{}, certificate); err != nil {
		return nil, fmt.Errorf("the bundle's certificate: %w", err)
	}
	head, _, err := blocks.Last(headers[len(headers)-1], certificate.Checkpoint)
	if err != nil {
		return nil, fmt.Errorf("the bundle's last header: %w", err)
	}
	if trusted.Replaced(certificate) {
		return new(Tracker).At(ctx, client, head)
	}
	return t.At(ctx, client, head)
}

// Known is like At, but returns nil if it would have to call a replica.
func (t *Tracker) Known(head state.BlockRef) *Equivocations {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.covers.Config != head.Config || t.covers.Size < head.Size {
		return nil
	}
	return t.result
}

// start returns the progress from which to read up to a block.
func (t *Tracker) start(head state.BlockRef) progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reached.config == head.Config {
		return t.reached.clone()
	}
	return loadProgress(t.Cache, head.Config)
}

// keep stores a reader's progress, and its result unless that is nil.
func (t *Tracker) keep(r *eventReader, result *Equivocations) {
	t.mu.Lock()
	defer t.mu.Unlock()
	head := r.tree.Head
	if r.config != head.Config {
		return
	}
	if t.reached.config != r.config || t.reached.size <= r.size {
		t.reached = r.progress
	}
	if result != nil {
		t.result = result
		t.covers = head
	}
	if t.Cache != nil && r.events >= saveAfter {
		t.Cache.Save(r.encode())
	}
}
