package account

import (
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
