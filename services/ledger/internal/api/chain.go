package api

import (
	"context"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
)

// chainOf returns the indices of the statements on a subject up to a block, in ascending order. Its cost normally
// depends on the number of those statements, not on the size of the ledger. The exception is a subject, other than a
// meter or the network, whose first statement predates record version 5. The first request for such a subject builds
// the index of statements.
func (s *Server) chainOf(ctx context.Context, subject string, end state.BlockRef) ([]uint64, error) {
	last, err := state.LastStatement(s.Store, subject) // rejects an invalid subject
	if err != nil || last == nil {
		return nil, err
	}
	if id, ok := strings.CutPrefix(subject, record.SubjectMeter("")); ok {
		meter, err := state.GetMeter(s.Store, id)
		return slices.Clone(below(meter.GetStatements(), end)), err
	}
	var places []uint64
	if subject == record.SubjectNetwork {
		blocks, err := s.configurationBlocks(end.Height)
		for _, b := range blocks {
			places = append(places, b.FirstIndex)
		}
		return places, err
	}
	// Walk the chain backwards. To find an earlier statement, read the register as it was just before the current
	// statement's block: it refers to the subject's newest statement at that time.
	for last != nil && ctx.Err() == nil {
		places = append(places, last.GetIndex())
		if last.GetSequence() == 1 {
			break
		}
		height, err := s.Store.HeightOf(last.GetIndex())
		if err != nil {
			return nil, err
		}
		sequence := last.GetSequence()
		last = nil
		if height > 0 {
			last, err = state.LastStatement(registerAt{s.Store, height - 1}, subject)
		}
		var more []uint64
		switch {
		case reason.Of(err) == reason.UnsupportedVersion:
			more, err = s.statements.on(ctx, s.Store, min(height, end.Height), subject)
		case err == nil && last.GetSequence()+1 < sequence:
			err = visitStatements(s.Store, height, func(index uint64, of string) {
				if of == subject {
					more = append(more, index)
				}
			})
		}
		if err != nil {
			return nil, err
		}
		places = append(places, more...)
	}
	slices.Sort(places)
	return below(slices.Compact(places), end), ctx.Err()
}

// chainsOf returns the indices of the statements on distinct subjects up to a block, in ascending order.
func (s *Server) chainsOf(ctx context.Context, end state.BlockRef, subjects ...string) (places []uint64, err error) {
	for _, subject := range subjects {
		chain, err := s.chainOf(ctx, subject, end)
		if err != nil {
			return nil, err
		}
		places = append(places, chain...)
	}
	slices.Sort(places)
	return places, nil
}

// registerAt is the register after the block at a height. Get fails with UNSUPPORTED_VERSION below record version 5.
type registerAt struct {
	state.View
	height uint64
}

// Get implements state.View.
func (r registerAt) Get(key []byte) ([]byte, error) {
	proof, err := state.ProveRegister(r.View, r.height, []state.KeyRange{state.OneKey(string(key))}, maxPageSize)
	if err != nil {
		return nil, err
	}
	block, _, err := r.Block(r.height)
	if err != nil {
		return nil, err
	}
	leaf, err := r.Record(block.Size - 1)
	if err != nil {
		return nil, err
	}
	header, err := record.Parse(leaf)
	if err != nil {
		return nil, err
	}
	register, err := state.OpenRegister(header.GetBlockHeader(), proof)
	if err != nil {
		return nil, err
	}
	return register.Get(key)
}
