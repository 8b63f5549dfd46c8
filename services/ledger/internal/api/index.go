package api

import (
	"context"
	"slices"
	"sort"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// statements knows where the ledger's statements lie, for the state has those on meters and of all others only the
// newest. It reads each block with a statement once, when it is first asked; the running digest of statements tells
// which
// these are (rule S6), so measurements cost nothing, and a store of any build will do.
type statements struct {
	turn      chan struct{} // holds the rest: one reads, the others wait
	next      uint64        // height of the first block that was not looked at
	admin     digest.Digest // running digest before it
	all       []uint64      // indices, ascending
	bySubject map[string][]uint64
}

func newStatements() *statements {
	return &statements{turn: make(chan struct{}, 1), bySubject: map[string][]uint64{}}
}

// on gives the statements on some subjects, none of them a meter, up to a height, ascending.
func (s *statements) on(ctx context.Context, store *storage.Store, last uint64, subjects ...string) ([]uint64, error) {
	var list []uint64
	err := s.read(ctx, store, last, func(end state.BlockRef) {
		for _, subject := range subjects {
			list = append(list, below(s.bySubject[subject], end)...)
		}
	})
	slices.Sort(list)
	return slices.Compact(list), err
}

// since returns the first statements from an index on, up to a height: at most limit.
func (s *statements) since(ctx context.Context, store *storage.Store, last, from uint64,
	limit int) (list []uint64, err error) {
	err = s.read(ctx, store, last, func(end state.BlockRef) {
		first, _ := slices.BinarySearch(s.all, from)
		all := below(s.all[first:], end)
		list = slices.Clone(all[:min(len(all), limit)])
	})
	return list, err
}

// below is what a block and those before it have: others may have asked for later ones.
func below(list []uint64, end state.BlockRef) []uint64 {
	n, _ := slices.BinarySearch(list, end.Size)
	return list[:n]
}

// read looks at all blocks up to a height, and then lets see look at what is known.
func (s *statements) read(ctx context.Context, store *storage.Store, last uint64, see func(end state.BlockRef)) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for s.next <= last {
		if err := ctx.Err(); err != nil {
			return err // what was read stays
		}
		if err := s.readNext(store, last); err != nil {
			return err
		}
	}
	end, err := epoch.BlockAt(store, last)
	if err == nil {
		see(end)
	}
	return err
}

// readNext takes in the next block with a statement, or finds that there is none.
func (s *statements) readNext(store *storage.Store, last uint64) error {
	block, err := nextStated(store, s.next, last, s.admin)
	if err != nil {
		return err
	}
	if block.Admin != s.admin {
		err = visitStatements(store, block.Height, func(index uint64, subject string) {
			s.all = append(s.all, index)
			if !strings.HasPrefix(subject, record.SubjectMeter("")) { // by far the most, and the state lists them
				s.bySubject[subject] = append(s.bySubject[subject], index)
			}
		})
	}
	if err == nil {
		s.next, s.admin = block.Height+1, block.Admin
	}
	return err
}

// nextStated returns the first block from one height up to another whose running digest of statements is not admin.
// If there is none, it returns the last block.
func nextStated(store *storage.Store, from, last uint64, admin digest.Digest) (state.BlockRef, error) {
	var failed error
	changed := func(height uint64) bool {
		block, err := epoch.BlockAt(store, height)
		if err != nil {
			failed = err
		}
		return err != nil || block.Admin != admin
	}
	// Statements come in rows, and then none for long: look near first.
	reach := uint64(1)
	for from+reach-1 < last && !changed(from+reach-1) {
		reach *= 2
	}
	reach = min(reach, last-from+1)
	height := from + uint64(sort.Search(int(reach), func(i int) bool { return changed(from + uint64(i)) }))
	if failed != nil {
		return state.BlockRef{}, failed
	}
	return epoch.BlockAt(store, min(height, last))
}

// visitStatements calls visit for each statement of a block, in order. After an error it has visited none.
func visitStatements(store *storage.Store, height uint64, visit func(index uint64, subject string)) error {
	block, err := epoch.BlockAt(store, height)
	if err != nil {
		return err
	}
	leaves, err := store.Leaves(height)
	if err != nil {
		return err
	}
	subjects := make([]string, len(leaves))
	for i, leaf := range leaves {
		r, err := record.Parse(leaf)
		if err != nil {
			return err
		}
		if e := r.GetStatement(); e != nil {
			if subjects[i], err = state.SubjectOf(record.ToEnvelope(e)); err != nil {
				return err
			}
		}
	}
	for i, subject := range subjects {
		if subject != "" {
			visit(block.FirstIndex+uint64(i), subject)
		}
	}
	return nil
}
