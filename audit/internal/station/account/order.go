package account

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// order sorts items as the station produced them. It joins consecutive pages into runs, and sorts the runs by the
// running total. If the station has none, it sorts the runs by time, and uses only the best clock within each run.
func order(items []*item) []*item {
	slices.SortStableFunc(items, func(a, b *item) int { return cmp.Compare(a.First(), b.First()) })
	next, previous := link(items)
	byTotal := slices.ContainsFunc(items, func(it *item) bool { return it.Code == ocmf2.Valid && it.End().Total > 0 })
	type run struct {
		items           []*item
		first, last, at int64
	}
	var runs []run
	var before int64 // a run without a sort key follows the run with the next lower page numbers
	for _, it := range items {
		if previous[it] != nil {
			continue
		}
		r, best := run{first: -1}, unsynchronised
		for ; it != nil; it = next[it] {
			if r.items = append(r.items, it); it.End().Time > 0 {
				best = max(best, it.End().Clock)
			}
		}
		for _, it := range r.items {
			var at int64
			if it.End().Clock == best {
				at = it.End().Time
			}
			r.at = cmp.Or(r.at, at)
			begin, end := at, at
			if byTotal {
				begin, end = it.Begin().Total, it.End().Total
			}
			if end > 0 && it.Code != ocmf2.Valid && byTotal {
				end = begin // the end may be the reason for the refusal
			}
			if end > 0 && r.first < 0 {
				r.first = begin
			}
			r.last = cmp.Or(end, r.last)
		}
		if r.first < 0 {
			r.first, r.last = before, before
		}
		runs, before = append(runs, r), r.last
	}
	slices.SortStableFunc(runs, func(a, b run) int {
		if c := cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.last, b.last)); c != 0 || a.at == 0 || b.at == 0 {
			return c
		}
		return cmp.Compare(a.at, b.at)
	})
	sorted := make([]*item, 0, len(items))
	for _, r := range runs {
		sorted = append(sorted, r.items...)
	}
	return sorted
}

// link finds the neighbours of each item. After a restart several items have the same page; the closest pair wins.
func link(items []*item) (next, previous map[*item]*item) {
	var marks Marks
	starting, ending := map[int64][]*item{}, map[int64][]*item{}
	for _, it := range items {
		marks.Add(it.Begin())
		starting[it.First()], ending[it.Last()] = append(starting[it.First()], it), append(ending[it.Last()], it)
	}
	latest, at := map[*item]int64{}, int64(0) // the latest time of each item and of those with higher pages
	for _, it := range slices.Backward(items) {
		at = max(at, it.End().Time)
		latest[it] = at
	}
	next, previous = map[*item]*item{}, map[*item]*item{}
	for _, a := range items {
		var best *item
		for _, b := range starting[a.Last()+1] {
			// A clock that is not synchronised is no evidence against page numbers that occur only once, if it
			// recovers later. Otherwise the higher pages may precede a restart.
			plain := len(starting[b.First()])+len(ending[a.Last()]) == 2 && !a.End().totals(b.Begin()) &&
				min(a.End().Clock, b.Begin().Clock) < synchronised && latest[b] >= a.End().Time
			follows := plain || b.SameBegin(&a.Entry) || !a.End().Apart(b.Begin(), &marks) && !a.passed(b, previous[a])
			if previous[b] == nil && follows && (best == nil || a.to(b).Less(a.to(best))) {
				best = b
			}
		}
		if best != nil && !slices.ContainsFunc(ending[a.Last()], func(rival *item) bool {
			return next[rival] == nil && rival.to(best).Less(a.to(best))
		}) {
			next[a], previous[best] = best, a
		}
	}
	return next, previous
}

// passed reports whether both the running total and the clock place b earlier than the item's predecessor (before),
// which may be nil. The item's own time then does not show that b follows it, because its clock may have jumped back.
func (it *item) passed(b, before *item) bool {
	return before != nil && before.End().totals(b.Begin()) && b.Begin().Total < it.End().Total &&
		before.End().times(b.Begin()) && before.End().Clock == b.Begin().Clock && before.End().Apart(b.Begin())
}

func (it *item) to(b *item) Distance {
	if it.Begin().Comparable(b.Begin()) && it.SameBegin(&b.Entry) { // b repeats the first reading
		return Distance{}
	}
	return it.End().To(b.Begin())
}
