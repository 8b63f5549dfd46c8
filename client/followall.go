package client

import (
	"context"
	"fmt"
	"math"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// blockSource reads all measurements from proven blocks.
type blockSource struct {
	at         *blocks.Position // after the blocks that were read; nil if it must be proven again
	config     digest.Digest    // in force when at was proven
	statements statementIndex
}

func (b *blockSource) read(ctx context.Context, v *replicaView, s *subscription) (err error) {
	head := v.Ledger.Head
	at := b.at
	b.at = nil                                // an error leaves it unusable
	if at == nil || b.config != head.Config { // a recovery may have dropped blocks after the last measurement
		if at, err = v.Ledger.Before(ctx, s.Height); err != nil {
			return err
		}
	}

	for block, err := range v.Ledger.Continue(ctx, at, math.MaxUint64, blocks.Records) {
		if err != nil {
			return err
		}
		for i, leaf := range block.Leaves {
			index := block.FirstIndex + uint64(i)
			if record.Kind(leaf.Record) != record.KindMeasurement || index <= s.Index {
				continue
			}
			m, err := b.decode(ctx, v, index, leaf.Record)
			if err != nil {
				return fmt.Errorf("record %d: %w", index, err)
			}
			if err := s.deliver(ctx, v, m, block.Height); err != nil {
				return err
			}
		}
	}
	b.at = at
	b.config = head.Config
	return nil
}

func (b *blockSource) decode(ctx context.Context, v *replicaView, index uint64, leaf []byte) (*Measurement, error) {
	m, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return nil, err
	}
	return b.statements.assess(ctx, v, m, index)
}
