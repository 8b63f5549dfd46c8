package account

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// Row is an entry on the ledger.
type Row struct {
	Entry

	ImportedAt int64 // Unix seconds; 0 if unknown
	Late       bool  // recorded too late to count
}

// item is a row with its place in the station's history.
type item struct {
	Row

	index      int   // among the caller's rows
	filled     bool  // a filler accounts for its inner pages
	perSession bool  // its import register restarts with each session
	copyOf     *item // an earlier session whose energy it repeats, in whole or in part

	// The item ended between two bounds (low, high), which are equal if its own time is usable. A third time (at)
	// determines the period in which the item is billed.
	low, at, high int64
	claimed       int64 // as in a Session
}

// current returns the rows with transaction pages that no later row replaces.
func current(rows []Row) []*item {
	var index Index
	var all []*item
	live := map[*Entry]*item{}
	for i, row := range rows {
		if !row.HasPages() || row.Fiscal() {
			continue
		}
		it := &item{Row: row, index: i}
		e := &it.Entry
		if index.Find(false, e.First(), func(old *Entry) bool { return live[old] != nil && e.Equal(old) }) != nil {
			continue
		}
		for old := range index.overlapping(e) {
			if e.replaces(old) {
				delete(live, old)
			}
		}
		index.Add(e)
		all, live[e] = append(all, it), it
	}
	for _, it := range all {
		if !it.filler() {
			continue
		}
		for session := range index.overlapping(&it.Entry) {
			if !it.Fills(session) {
				continue
			}
			if delete(live, &it.Entry); live[session] != nil {
				live[session].filled = true
			}
		}
	}
	all = slices.DeleteFunc(all, func(it *item) bool { return live[&it.Entry] == nil })
	findPerSession(all)
	return all
}

// replaces reports whether the later measurement e supersedes the old one. That is the case if the old one is a
// fragment of the session e, or is the same session without its running total or as measured by version 1.0.0.
// The two entries share a page.
func (e *Entry) replaces(old *Entry) bool {
	within := func(begin, end int) bool {
		return e.Values[begin] <= old.Values[begin] && old.Values[end] <= e.Values[end]
	}
	switch {
	case !e.Session():
		return false
	case !old.Session():
		return within(ocmf2.ValueFirstPage, ocmf2.ValueLastPage) && within(ocmf2.ValueBegunAt, ocmf2.ValueEndedAt) &&
			(e.Code != ocmf2.Valid || within(ocmf2.ValueRegisterBegin, ocmf2.ValueRegisterEnd))
	case !old.Old:
		return e.AddsTotal(old)
	}
	same := func(at, register int) bool {
		return e.agrees(old, at) && (e.Values[at] >= schema.Earliest || e.agrees(old, register))
	}
	return same(ocmf2.ValueBegunAt, ocmf2.ValueRegisterBegin) || same(ocmf2.ValueEndedAt, ocmf2.ValueRegisterEnd) ||
		old.Code != ocmf2.Valid && old.Values[ocmf2.ValueEndedAt] == 0 && e.Code != ocmf2.Valid
}

// findPerSession marks the registers that restart with each session. If the OBIS code does not show this, a register
// is assumed to restart if every session begins at zero and at least two sessions end above zero.
func findPerSession(items []*item) {
	restarts, running, named := map[int64]int{}, map[int64]bool{}, false
	for _, it := range items {
		v := &it.Values
		it.perSession = ocmf2.Register(v[ocmf2.ValueRegister]).PerSession()
		named = named || it.perSession
		switch code := v[ocmf2.ValueTotalRegister]; {
		case it.Code != ocmf2.Valid:
		case v[ocmf2.ValueTotalBegin] > 0:
			running[code] = true
		case v[ocmf2.ValueTotalEnd] > 0:
			restarts[code]++
		}
	}
	for _, it := range items {
		v := &it.Values
		if code := v[ocmf2.ValueTotalRegister]; code != 0 && !running[code] && (restarts[code] > 1 || it.Old && named) {
			it.perSession = it.perSession || v[ocmf2.ValueRegister] == code
			v[ocmf2.ValueTotalRegister], v[ocmf2.ValueTotalBegin], v[ocmf2.ValueTotalEnd] = 0, 0, 0
		}
	}
}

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

// findCopies marks the valid sessions that repeat energy of an earlier one. Such a session has the same begin reading,
// or overlaps the session before it in its running total or, without one, by a synchronised clock.
func findCopies(items []*item) {
	var last *item
	begun := map[[2]int64]*item{}
	for _, it := range items {
		v := &it.Values
		if it.Code != ocmf2.Valid || it.Late || v[ocmf2.ValueEnergy]+v[ocmf2.ValueExportEnergy] == 0 {
			continue
		}
		begin := [2]int64{v[ocmf2.ValueBegunAt], v[ocmf2.ValueRegisterBegin]}
		for _, first := range []*item{begun[begin], last} {
			if first != nil && it.copyOf == nil && it.repeatsPartOf(first) {
				it.copyOf = first
			}
		}
		if it.copyOf == nil {
			begun[begin], last = it, it
		}
	}
}

func (it *item) repeatsPartOf(first *item) bool {
	a, b := [2]Point{first.Begin(), first.End()}, [2]Point{it.Begin(), it.End()}
	switch {
	case it.Repeats(&first.Entry):
		return true
	case a[1].totals(b[1]):
		return a[0].Total < b[1].Total && b[0].Total < a[1].Total
	case it.SameBegin(&first.Entry) && b[0].Time != 0:
		return true
	}
	return a[1].Clock == synchronised && b[0].Clock == synchronised && a[0].Time != 0 && a[0].Time < b[1].Time &&
		b[0].Time != 0 && b[0].Time+clockSlip < a[1].Time
}

// clockSlip is how far synchronising may set a clock back between two sessions, in seconds.
const clockSlip = 60
