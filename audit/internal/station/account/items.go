package account

import (
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// This file selects the rows that count. The ledger only grows, so it also has rows that later imports superseded.

// Row is an entry on the ledger.
type Row struct {
	Entry

	ImportedAt int64 // by the importer's clock; 0 if unknown
	Late       bool  // recorded too late to count
}

// An item is a row with what the steps of Read have found out about it.
type item struct {
	Row

	rowIndex   int   // among the rows passed to Read
	run        int   // the index of its run of consecutive pages
	filled     bool  // a filler accounts for its inner pages
	perSession bool  // its import register restarts with each session
	copyOf     *item // another session whose energy it repeats, in whole or in part

	// The remaining fields are set by assignTimes.
	earliestBegin          int64 // the item had not begun before this time
	earliestEnd, latestEnd int64 // both are the item's own time if that is believed
	billedAt               int64 // the best estimate of the end, which determines the billing period
	disputedEnd            int64 // its own time, if only clocks of the same rank contradict it; otherwise 0
	// provenEarliest and provenLatest are the bounds of the end that synchronised clocks alone give.
	provenEarliest, provenLatest int64
}

// currentItems returns an item for each row with transaction pages, except for duplicates, rows that a later one
// supersedes, and the fillers of sessions.
func currentItems(rows []Row) []*item {
	var items []*item
	var index Index               // of all items, including the superseded ones
	current := map[*Entry]*item{} // the items that still count
	for i, row := range rows {
		if !row.HasPages() || row.IsFiscal() {
			continue
		}
		it := &item{Row: row, rowIndex: i}
		entry := &it.Entry
		isDuplicate := func(earlier *Entry) bool { return current[earlier] != nil && entry.Equal(earlier) }
		if original := index.Find(false, entry.FirstPage(), isDuplicate); original != nil {
			if first := current[original]; first.Late && !row.Late {
				*first = *it // the timely row takes the place of the late one
			}
			continue
		}
		for earlier := range index.overlapping(entry) {
			if entry.supersedes(earlier) {
				delete(current, earlier)
			}
		}
		index.Add(entry)
		current[entry] = it
		items = append(items, it)
	}

	// A filler and its session can be in either order, so they are paired once all rows are indexed.
	for _, it := range items {
		if !it.isFiller() {
			continue
		}
		for entry := range index.overlapping(&it.Entry) {
			if !it.Fills(entry) {
				continue
			}
			delete(current, &it.Entry)
			if session := current[entry]; session != nil {
				session.filled = true
			}
		}
	}
	return slices.DeleteFunc(items, func(it *item) bool { return current[&it.Entry] == nil })
}

// supersedes reports whether e replaces the measurement earlier, with which it shares a page number. The number alone
// does not show this, because the page counter may have restarted.
func (e *Entry) supersedes(earlier *Entry) bool {
	switch {
	case !e.IsSession():
		return false
	case !earlier.IsSession():
		return e.contains(earlier)
	case earlier.Version1:
		return e.remeasures(earlier)
	default:
		return e.addsTotalTo(earlier)
	}
}

// contains reports whether part, a fragment or a separate reading, is within the session e. The register of a refused
// session is no evidence.
func (e *Entry) contains(part *Entry) bool {
	byPages := e.FirstPage() <= part.FirstPage() && part.LastPage() <= e.LastPage()
	byTime := e.BegunAt() <= part.BegunAt() && part.EndedAt() <= e.EndedAt()
	byRegister := e.Import().Begin <= part.Import().Begin && part.Import().End <= e.Import().End
	return byPages && byTime && (byRegister || !e.IsValid()) && !part.isForeignFragment(e)
}

// isForeignFragment reports whether e is a fragment that has neither the begin nor the end of session. It matters only
// without a running total, when the times of a wrong pair can span other sessions. A total that begins at zero may
// restart with each session.
func (e *Entry) isForeignFragment(session *Entry) bool {
	if !e.isFragment() || session.Total().Begin > 0 {
		return false
	}
	if e.Version1 || session.Version1 { // a filler has only its first reading, which may be that of an inner page
		return e.FirstPage() == session.FirstPage() && e.BegunAt() != session.BegunAt()
	}
	return e.BegunAt() != session.BegunAt() && e.EndedAt() != session.EndedAt()
}

// remeasures reports whether e is the session that version 1.0.0 measured as earlier. The versions may read different
// registers, so a time identifies a reading. Only if the clock was never set must the register match too.
func (e *Entry) remeasures(earlier *Entry) bool {
	sameBegin := e.BegunAt() == earlier.BegunAt() &&
		(e.BegunAt() >= schema.Earliest || e.Import().Begin == earlier.Import().Begin)
	sameEnd := e.EndedAt() == earlier.EndedAt() &&
		(e.EndedAt() >= schema.Earliest || e.Import().End == earlier.Import().End)
	// Version 1.0.0 stops reading at an error, and may then have no time to compare.
	refusedAgain := !earlier.IsValid() && earlier.EndedAt() == 0 && !e.IsValid()
	return sameBegin || sameEnd || refusedAgain
}

// addsTotalTo reports whether e differs from earlier only in having a running total.
func (e *Entry) addsTotalTo(earlier *Entry) bool {
	withoutTotal := *e
	withoutTotal.setTotal(Register{})
	return e.Total().Present() && withoutTotal.Equal(earlier)
}

// markPerSessionRegisters marks the items whose import register restarts with each session, and removes the supposed
// running totals that restart. If the OBIS code does not show this, a register is assumed to restart if every session
// begins at zero and at least two sessions end above zero.
func markPerSessionRegisters(items []*item) {
	beginsAboveZero := map[ocmf2.Register]bool{}
	risesFromZero := map[ocmf2.Register]int{} // the number of such sessions
	hasPerSessionCode := false
	for _, it := range items {
		if it.Import().Code.PerSession() {
			it.perSession = true
			hasPerSessionCode = true
		}
		if !it.IsValid() {
			continue
		}
		if total := it.Total(); total.Begin > 0 {
			beginsAboveZero[total.Code] = true
		} else if total.End > 0 {
			risesFromZero[total.Code]++
		}
	}

	for _, it := range items {
		total := it.Total()
		if !total.Present() || beginsAboveZero[total.Code] {
			continue
		}
		// Version 1.0.0 reports no code, so the codes in the station's other rows count for it.
		restarts := risesFromZero[total.Code] >= 2 || (it.Version1 && hasPerSessionCode)
		if !restarts {
			continue
		}
		if it.Import().Code == total.Code {
			it.perSession = true
		}
		it.setTotal(Register{})
	}
}
