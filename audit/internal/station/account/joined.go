package account

import (
	"cmp"
	"slices"
	"sort"
)

// reportJoinedSessions reports each session whose running total passes the first reading of an item that is not
// billed. Such a session may pair a begin from before a restart of the page counter with an end from after it. The
// order puts the other item elsewhere, so that item's own findings need not concern the session's period.
func (c *checker) reportJoinedSessions() {
	unbilled := slices.DeleteFunc(slices.Clone(c.items), func(it *item) bool {
		return !it.isFragment() && !it.IsRefusedSession()
	})
	slices.SortStableFunc(unbilled, func(a, b *item) int { return cmp.Compare(a.Total().Begin, b.Total().Begin) })

	for _, session := range c.items {
		if !session.SeemsOneSession() {
			continue
		}
		total := session.Total()
		first := sort.Search(len(unbilled), func(i int) bool { return unbilled[i].Total().Begin > total.Begin })
		for _, other := range unbilled[first:] {
			if other.Total().Begin >= total.End {
				break
			}
			if other.beginsApartFrom(session) {
				continue // the register was reset
			}
			f := findingAbout(Fault, session, "%s may join two sessions, because %s begins within its readings",
				session.Pages(), other.Pages())
			f.Earliest = min(f.Earliest, session.earliestBegin)
			c.report(f)
			break
		}
	}
}

// beginsApartFrom reports whether synchronised clocks show that the item's first reading is outside session.
func (it *item) beginsApartFrom(session *item) bool {
	return isProvenBefore(it.Begin(), session.Begin()) || isProvenBefore(session.End(), it.Begin())
}

// reportSessionsJoinedInTime is like reportJoinedSessions, for sessions without running totals. The evidence is
// another item that has one of the session's page numbers, and ends within its times.
func (c *checker) reportSessionsJoinedInTime() {
	if !hasRestart(c.items) {
		return
	}
	var index Index
	for _, it := range c.items {
		index.Add(&it.Entry)
	}
	for _, session := range c.items {
		if !session.IsSession() || !session.isMultiPage() || session.HasRunningTotals() {
			continue
		}
		for other := range index.overlapping(&session.Entry) {
			endsWithin := session.BegunAt() < other.EndedAt() && other.EndedAt() < session.EndedAt()
			if !endsWithin || other.SameBegin(&session.Entry) {
				continue
			}
			f := findingAbout(Fault, session, "%s may join two sessions, because another %s ends within its times",
				session.Pages(), other.Pages())
			f.Earliest = min(f.Earliest, session.earliestBegin)
			f.extendTo(session.Begin().Time)
			c.report(f)
			break
		}
	}
}
