// Package expiry drafts the decision that replicas may drop the raw vectors of old blocks.
//
// Source: docs/adr/0017-when-may-raw-vectors-go.md; docs/formats.md, "Statements".
//
// Invariants:
//   - The replica is not trusted. The header of the block that a draft names is proven to
//     be in a tree that the trust bundle accepts.
//   - A draft respects the retention in force at the newest certified block. The ledger
//     checks it again, using block time.
package expiry

import (
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// Ledger holds the inputs of a draft: a certified state, and a replica that can
// prove old headers.
type Ledger struct {
	View   state.View
	Config *state.Config
	Head   state.BlockRef
	Client ledgerv1.LedgerServiceClient
	Trust  *trust.Bundle
}

// Order selects the raw vectors to expire. The zero value selects all that are older
// than the retention.
type Order struct {
	BelowHeight    uint64 // expire blocks below this height; 0 selects them by time
	BeforeUnixNano int64  // keep blocks from this time on; 0: only the retention applies
	Rule           string
}

// Block identifies a block by its proven header.
type Block struct {
	Height   uint64
	Header   digest.Digest
	UnixNano int64 // block time
}

// Draft returns the next decision and the last block that it covers.
func Draft(ctx context.Context, l *Ledger, o Order, issuedAt time.Time) (*recordv1.RawVectorExpiry, *Block, error) {
	retention := l.Config.Message.GetLimits().GetRawVectorRetentionNano()
	if retention == 0 {
		err := fmt.Errorf("configuration %d sets no retention, so raw vectors are kept forever",
			l.Config.Message.GetHeader().GetSequence())
		return nil, nil, remedy.With(err,
			`set a retention first, with "lacre network change draft --limit raw-vector-retention=DURATION"`)
	}
	newest, err := state.NewestExpiry(l.View)
	if err != nil {
		return nil, nil, err
	}
	ledger, err := blocks.Open(ctx, l.Client, l.Trust)
	if err != nil {
		return nil, nil, err
	}
	now := max(ledger.AsOfUnixNano, l.Head.BlockTimeUnixNano) // lower bound of the next block's time (rule C4)
	latest := now - retention                                 // time of the last block that may be covered
	below := o.BelowHeight
	if below == 0 {
		until := latest
		if o.BeforeUnixNano != 0 {
			until = min(until, o.BeforeUnixNano-1)
		}
		if below, err = ledger.Search(ctx, until+1); err != nil {
			return nil, nil, err
		}
		below = min(below, l.Head.Height+1)
	}
	if below <= newest.GetBelowHeight() {
		return nil, nil, fmt.Errorf("no more raw vectors may be dropped: %d blocks are old enough (the retention is %s), "+
			"and decision %d already covers all blocks below block %d",
			below, notation.Duration(time.Duration(retention)), newest.GetLast().GetSequence(), newest.GetBelowHeight())
	}
	last, err := l.block(ctx, ledger, below-1)
	if err != nil {
		return nil, nil, err
	}
	if last.UnixNano > latest {
		return nil, nil, fmt.Errorf("block %d is only %s old by the ledger's time, but the retention is %s: select fewer "+
			"blocks, or wait", last.Height, notation.Duration(time.Duration(now-last.UnixNano)),
			notation.Duration(time.Duration(retention)))
	}
	sequence, predecessor, err := state.NextStatement(l.View, record.SubjectRawVectors)
	if err != nil {
		return nil, nil, err
	}
	e := &recordv1.RawVectorExpiry{
		Header: &recordv1.StatementHeader{
			NetworkId: l.Config.NetworkID.Bytes(), Subject: record.SubjectRawVectors, Sequence: sequence,
			IssuedAtUnixNano: issuedAt.UnixNano(),
		},
		BelowHeight: below, LastBlock: last.Header.Bytes(), Rule: o.Rule,
	}
	if sequence > 1 {
		e.Header.Predecessor = predecessor.Bytes()
	}
	return e, last, nil
}

func (l *Ledger) block(ctx context.Context, ledger *blocks.Ledger, height uint64) (*Block, error) {
	if height > l.Head.Height {
		return nil, fmt.Errorf("block %d is not certified yet: the newest certified block is %d", height, l.Head.Height)
	}
	ref, _, err := ledger.Block(ctx, height)
	if err != nil {
		return nil, fmt.Errorf("the header of block %d is not proven: %w", height, err)
	}
	return &Block{Height: height, Header: ref.Header, UnixNano: ref.BlockTimeUnixNano}, nil
}
