package service

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/services/mirror/internal/store"
)

// equivocations returns the proven equivocations among a range of records, in order. It is for blocks that the reader
// does not read in full. It calls alive after each answer.
func (r *reader) equivocations(ctx context.Context, client ledgerv1.LedgerServiceClient, head state.BlockRef,
	from, until uint64, alive func()) ([]store.Entry, error) {
	all, err := r.tracker.At(ctx, client, head)
	if err != nil {
		return nil, err
	}
	if all != r.tracked {
		r.tracked = all
		r.inOrder = all.All()
	}
	var entries []store.Entry
	first := sort.Search(len(r.inOrder), func(i int) bool { return r.inOrder[i].Index >= from })
	for _, e := range r.inOrder[first:] {
		if e.Index >= until {
			break
		}
		leaf, _, err := blocks.At(client, head).Record(ctx, e.Index)
		if err != nil {
			return nil, err
		}
		alive()
		entry, err := store.DecodeRecord(leaf, e.Index, e.BlockTimeUnixNano)
		if err != nil {
			return nil, err
		}
		if entry.Event != nil {
			entries = append(entries, entry)
		}
	}
	return entries, nil
}

// addEquivocations adds those from a record on to a block that has only its statements.
func (r *reader) addEquivocations(ctx context.Context, client ledgerv1.LedgerServiceClient, head state.BlockRef,
	block *store.Block, from uint64, alive func()) error {
	events, err := r.equivocations(ctx, client, head, from, block.Size, alive)
	block.Entries = append(block.Entries, events...)
	slices.SortFunc(block.Entries, byIndex)
	return err
}

func byIndex(a, b store.Entry) int { return cmp.Compare(a.Index, b.Index) }

// countersOf returns the counters that an entry names: the signals of a reveal, or the counter of an equivocation.
func countersOf(e store.Entry) ([]objections.Signal, error) {
	if e.Statement != nil {
		return objections.SignalsOf(*e.Statement)
	}
	meter, ok := objections.Equivocator(e.Event)
	if !ok {
		return nil, nil
	}
	return []objections.Signal{{CanaryVector: &recordv1.CanaryVector{MeterId: meter, Counter: e.Event.GetCounter()}}}, nil
}
