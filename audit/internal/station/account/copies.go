package account

import (
	"cmp"
	"slices"
	"sort"
)

// markCopies sets copyOf in each valid session that repeats energy of another one, so that no energy is billed
// twice. It compares a session with three originals: the latest that has the same begin reading, the latest of all,
// and one that may join records from both sides of a restart. The items are in the station's order.
func markCopies(items []*item) {
	sessions := slices.DeleteFunc(slices.Clone(items), func(it *item) bool {
		return !it.IsValid() || it.Late || it.ImportEnergy()+it.ExportEnergy() == 0
	})

	originals := map[beginReading]*item{}
	var counted countedSessions
	var latestOriginal, joined *item
	for i, it := range sessions {
		if i > 0 && it.run != sessions[i-1].run {
			joined = counted.joinedAroundRun(sessions[i:])
		}
		begin := it.beginReading()
		sameBegin := originals[begin]
		switch {
		case sameBegin != nil && it.repeatsPartOf(sameBegin):
			it.copyOf = sameBegin
		case latestOriginal != nil && it.repeatsPartOf(latestOriginal):
			it.copyOf = latestOriginal
		case joined != nil && it.isInside(joined):
			it.copyOf = joined
		default:
			originals[begin] = it
			latestOriginal = it
			counted.add(it)
		}
	}
	markEnclosed(sessions)
}

// markEnclosed sets copyOf in the sessions that are inside the running total of another one, if one of them also ends
// within its times. It ignores the order, which a wrong clock can make look like a reset. It modifies its argument.
func markEnclosed(sessions []*item) {
	sessions = slices.DeleteFunc(sessions, func(it *item) bool { return it.copyOf != nil || !it.Total().Present() })
	slices.SortStableFunc(sessions, func(a, b *item) int { return cmp.Compare(a.Total().Begin, b.Total().Begin) })
	for i, outer := range sessions {
		end := i + 1
		for end < len(sessions) && sessions[end].isInside(outer) {
			end++
		}
		inner := sessions[i+1 : end]
		if outer.copyOf != nil || !slices.ContainsFunc(inner, outer.spansEndOf) {
			continue
		}
		for _, it := range inner {
			it.copyOf = outer
		}
	}
}

// spansEndOf reports whether other ends between the item's first and last reading, by their own times.
func (it *item) spansEndOf(other *item) bool {
	begin := it.Begin().Time
	return begin != 0 && begin < other.End().Time && other.End().Time < it.End().Time
}

// A beginReading identifies a session in all records that repeat its begin.
type beginReading struct{ time, register int64 }

func (it *item) beginReading() beginReading {
	return beginReading{time: it.BegunAt(), register: it.Import().Begin}
}

// countedSessions are sessions whose running totals rise and do not overlap.
type countedSessions []*item

// add appends a session. If its running total has been passed before, the register was reset, and the session replaces
// those above its begin.
func (c *countedSessions) add(it *item) {
	if it.Total().Present() {
		*c = append((*c)[:c.firstAbove(it.Total().Begin)], it)
	}
}

// firstAbove returns the index of the first session that ends above total, or the number of sessions.
func (c countedSessions) firstAbove(total int64) int {
	return sort.Search(len(c), func(i int) bool { return c[i].Total().End > total })
}

// joinedAroundRun returns the session that may join records from both sides of a restart, because sessions of the
// first run in sessions begin within its running total. It returns nil if there is none, or if there are several: a
// run that keeps overlapping other sessions follows a reset of the register.
func (c countedSessions) joinedAroundRun(sessions []*item) *item {
	var joined *item
	for _, it := range sessions {
		if it.run != sessions[0].run {
			break
		}
		i := c.firstAbove(it.Total().Begin)
		if !it.Total().Present() || i == len(c) || c[i].Total().Begin > it.Total().Begin {
			continue
		}
		if joined != nil && joined != c[i] {
			return nil
		}
		joined = c[i]
	}
	return joined
}

// isInside reports whether joined has several records, and a running total that contains the item's. If synchronised
// clocks separate the two, the register was reset instead.
func (it *item) isInside(joined *item) bool {
	inner, outer := it.Total(), joined.Total()
	if !joined.isMultiPage() || !inner.Present() || inner.Begin < outer.Begin || inner.End > outer.End {
		return false
	}
	return !it.isApartFrom(joined)
}

// isApartFrom reports whether synchronised clocks show that one of two sessions ended before the other began.
func (it *item) isApartFrom(other *item) bool {
	return isProvenBefore(other.End(), it.Begin()) || isProvenBefore(it.End(), other.Begin())
}

// isProvenBefore reports whether synchronised clocks show that a is not later than b.
func isProvenBefore(a, b Point) bool {
	return haveTimes(a, b) && min(a.Clock, b.Clock) == synchronised && a.Time <= b.Time
}

// repeatsPartOf reports whether the item has some or all of the energy of original. The best evidence decides.
func (it *item) repeatsPartOf(original *item) bool {
	switch {
	case it.Repeats(&original.Entry):
		return true
	case haveTotals(original.End(), it.End()):
		overlaps := original.Total().Begin < it.Total().End && it.Total().Begin < original.Total().End
		mayFollowReset := it.Total().Begin != original.Total().Begin && it.isApartFrom(original)
		return overlaps && !mayFollowReset
	case it.SameBegin(&original.Entry) && it.Begin().Time != 0:
		return true
	default:
		return it.overlapsInTime(original)
	}
}

// overlapsInTime reports whether synchronised clocks show that the item and original ran at the same time.
func (it *item) overlapsInTime(original *item) bool {
	begin := it.Begin()
	if original.End().Clock != synchronised || begin.Clock != synchronised || !haveTimes(original.Begin(), begin) {
		return false
	}
	return original.Begin().Time < it.End().Time && begin.Time+maxClockSlipSeconds < original.End().Time
}
