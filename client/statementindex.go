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
	"github.com/lacre-metrology/lacre/platform/follower"
)

// A statementIndex has every statement that an assessment needs, up to one certified block. The index of all meters
// reads each statement once. That of one meter is loaded again after any statement, so that its cost does not depend
// on other meters.
type statementIndex struct {
	meter string // empty for all meters

	reader      *objections.Reader // nil before the first update
	last        state.BlockRef     // reader has the statements up to this block
	staleTables bool               // reader.Tables may lack a version up to that block

	// The index is complete up to current, which is round or a later view of the same replica.
	round, current *replicaView
}

// assess decodes and assesses a proven measurement of a view. If the view has expired, as it does while the caller is
// slow, the statements come from a later one.
func (x *statementIndex) assess(ctx context.Context, v *replicaView, m *receipt.Measurement,
	index uint64) (*Measurement, error) {
	if x.round != v {
		if err := x.update(ctx, v); err != nil {
			return nil, err
		}
		x.round = v
	}
	for x.current.expired() {
		later, err := v.reopen(ctx)
		if err != nil {
			return nil, err
		}
		if err := x.update(ctx, later); err != nil {
			return nil, err
		}
	}
	reading, err := x.reader.Read(m, index)
	if err != nil {
		return nil, err
	}
	return newMeasurement(index, m, reading), nil
}

// update extends the index to a view's newest block. After an error, another view can continue the update.
func (x *statementIndex) update(ctx context.Context, v *replicaView) error {
	if err := x.readStatements(ctx, v); err != nil {
		return fmt.Errorf("read the statements: %w", err)
	}
	if x.staleTables {
		s, err := v.State(ctx)
		if err != nil {
			return fmt.Errorf("read the national tables: %w", err)
		}
		x.reader.Tables = tablesOf(s)
		x.staleTables = false
	}
	equivocations, err := v.Equivocations(ctx, v.Ledger.Head)
	if err != nil {
		return err
	}
	x.reader.Index.Equivocations = equivocations
	x.reader.KnownUnixNano = v.Ledger.AsOfUnixNano
	x.current = v
	return nil
}

func (x *statementIndex) readStatements(ctx context.Context, v *replicaView) error {
	head := v.Ledger.Head
	unchanged := head.Admin == x.last.Admin && head.Config == x.last.Config // rule S6
	switch {
	case x.reader == nil:
		return x.load(ctx, v)
	case unchanged:
		x.last = head
		return nil
	case x.meter != "":
		return x.load(ctx, v)
	case head.Height <= x.last.Height: // a recovery has dropped blocks
		return x.load(ctx, v)
	}

	at, err := v.Ledger.Before(ctx, x.last.Height+1)
	if err != nil {
		return err
	}
	if at.Last.Root != x.last.Root { // a recovery has dropped blocks, and the ledger has grown again
		return x.load(ctx, v)
	}
	for block, err := range v.Ledger.Continue(ctx, at, math.MaxUint64, blocks.Statements) {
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
func (x *statementIndex) load(ctx context.Context, v *replicaView) error {
	x.reader = nil // frees its memory
	subjects := objections.Subjects()
	if x.meter != "" {
		subjects = append(history.SubjectsAbout(x.meter), history.AllModules, record.SubjectDoubt(history.AllModules),
			record.SubjectCanary(""))
	}
	chronicle := history.NewChronicle(history.NoRecord, subjects...)
	s, err := v.State(ctx, chronicle)
	if err != nil {
		return err
	}
	reader := &objections.Reader{Origin: v.Trust.Origin(), Tables: tablesOf(s)}
	for _, st := range chronicle.All(v.Ledger.Head.Height) {
		if err := reader.Index.Add(st.Stated); err != nil {
			return err
		}
	}
	x.reader = reader
	x.last = v.Ledger.Head
	x.staleTables = false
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

// tablesOf returns a state with the national tables, which every snapshot holds. It never calls a replica.
func tablesOf(s *follower.Snapshot) state.View { return s.Held(state.PrefixTable) }
