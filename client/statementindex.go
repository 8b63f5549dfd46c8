package client

import (
	"context"
	"fmt"
	"math"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// A statementIndex has every statement that the assessment of any measurement needs, up to one certified block. It
// reads each statement once.
type statementIndex struct {
	reader      *objections.Reader // nil before the first update
	last        state.BlockRef     // reader has the statements up to this block
	staleTables bool               // reader.Tables may lack a version up to that block
}

// update extends the index to a view's newest block. After an error, another view can continue the update.
func (x *statementIndex) update(ctx context.Context, v *view) error {
	if err := x.readStatements(ctx, v); err != nil {
		return fmt.Errorf("read the statements: %w", err)
	}
	if x.staleTables {
		if err := x.readTables(ctx, v); err != nil {
			return fmt.Errorf("read the national tables: %w", err)
		}
	}
	x.reader.KnownUnixNano = v.ledger.AsOfUnixNano
	return nil
}

func (x *statementIndex) readStatements(ctx context.Context, v *view) error {
	head := v.ledger.Head
	sameConfiguration := head.Config == x.last.Config
	switch {
	case x.reader == nil:
		return x.load(ctx, v)
	case head.Height < x.last.Height && sameConfiguration:
		return behind("it lacks block %d, whose statements the client has read", x.last.Height)
	case head.Admin == x.last.Admin && sameConfiguration: // the running digest shows that there is none (rule S6)
		x.last = head
		return nil
	case head.Height <= x.last.Height: // a recovery has dropped blocks
		return x.load(ctx, v)
	}

	at, err := v.ledger.Before(ctx, x.last.Height+1)
	if err != nil {
		return err
	}
	if at.Last.Root != x.last.Root { // a recovery has dropped blocks, and the ledger has grown again
		return x.load(ctx, v)
	}
	for block, err := range v.ledger.Continue(ctx, at, math.MaxUint64, blocks.Statements) {
		if err != nil {
			return err
		}
		if err := x.add(block); err != nil {
			return fmt.Errorf("block %d: %w", block.Height, err)
		}
	}
	return nil
}

// load replaces the index by the statements that the register proves complete. Its cost depends on the number of
// statements, and not on the number of blocks.
func (x *statementIndex) load(ctx context.Context, v *view) error {
	x.reader = nil // frees its memory
	chronicle := history.NewChronicle(history.NoRecord, objections.Subjects()...)
	if _, err := v.state(ctx, chronicle); err != nil {
		return err
	}
	reader := &objections.Reader{Origin: v.history.Trust.Origin()}
	for _, st := range chronicle.All(v.ledger.Head.Height) {
		if err := reader.Index.Add(st.Stated); err != nil {
			return err
		}
	}
	*x = statementIndex{reader: reader, last: v.ledger.Head, staleTables: true}
	return nil
}

// add adds the statements of the next block.
func (x *statementIndex) add(block *blocks.Block) error {
	next := block.FirstIndex
	for _, leaf := range block.Leaves {
		index := next
		next += 1 << leaf.Level // a hash can represent a subtree
		if !blocks.IsStatement(leaf.Record) {
			continue
		}
		r, err := record.Parse(leaf.Record)
		if err != nil {
			return fmt.Errorf("record %d: %w", index, err)
		}
		st := receipt.Stated{Index: index, BlockTimeUnixNano: block.BlockTimeUnixNano,
			Envelope: record.ToEnvelope(r.GetStatement())}
		if st.Envelope.PayloadType == record.TypeNationalTable {
			x.staleTables = true
		}
		if err := x.reader.Index.Add(st); err != nil {
			return err
		}
	}
	x.last = block.BlockRef
	return nil
}

func (x *statementIndex) readTables(ctx context.Context, v *view) error {
	s, err := v.state(ctx)
	if err != nil {
		return err
	}
	x.reader.Tables = s.Held(state.PrefixTable) // every snapshot has all tables
	x.staleTables = false
	return nil
}
