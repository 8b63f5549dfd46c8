package indexer

import (
	"context"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// addEquivocations lists, in a day's assessments, the equivocations that may contest its measurements. The day's
// checkpoint covers size records, and must be certified.
//
// The proofs come from the register, because a reading that starts at a later day skips the blocks that have them.
func (r *run) addEquivocations(ctx context.Context, d *Day, size uint64) error {
	head := r.chain.Certified().Head()
	if today := r.source.today.Ledger; today != nil && today.Head.Size > head.Size {
		head = today.Head // one reading then serves all days
	}
	all, err := r.source.today.Equivocations(ctx, head)
	if err != nil {
		return err
	}

	var listed []daily.Equivocation
	for _, id := range slices.Sorted(maps.Keys(d.firstRecords)) {
		if !all.Has(id) {
			continue
		}
		recorded := slices.DeleteFunc(slices.Clone(all.Of(id).List),
			func(e receipt.Equivocation) bool { return e.Index >= size })
		lives := r.known.Lives(id, digest.Zero)
		lives.Equivocations = &receipt.Equivocations{List: recorded}
		set, err := receipt.NewObjectionSet(id, digest.Zero, lives)
		if err != nil {
			return err
		}
		for _, e := range recorded {
			reachesDay := func(contested receipt.Range) bool {
				return contested.Record == e.Index && contested.Records.Until > int64(d.firstRecords[id])
			}
			if slices.ContainsFunc(set.Ranges, reachesDay) {
				listed = append(listed, daily.Equivocation{Meter: id, Counter: e.Counter, Record: e.Index})
			}
		}
	}
	if len(listed) > 0 {
		d.Assessments.Format = daily.AssessmentsFormat3
		d.Assessments.Equivocations = listed
	}
	return nil
}
