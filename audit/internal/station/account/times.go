package account

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// This file decides when each item ended. The order of the items is settled, and a station's clock can be wrong, so a
// time is believed only if it agrees with that order.

const (
	// maxClockLeadSeconds is how far a station's clock may be ahead of the importer's before its time is ignored.
	maxClockLeadSeconds = 366 * 86_400
	// nearbyItems is how many items on each side show what clock a station usually has. A session can have several.
	nearbyItems = 4
	// unbounded is an upper bound on a time about which nothing is known.
	unbounded = math.MaxInt64
)

// assignTimes sets the times of items, which are in the station's order. It believes synchronised clocks first, then
// the unchecked ones that agree with them, and then the unsynchronised ones. Every item whose time is not believed
// ended between its neighbours.
func assignTimes(items []*item, fiscalReadings []*Row) {
	boundEnds(items, fiscalReadings, synchronised)
	for _, it := range items {
		it.provenEarliest = it.earliestEnd
		it.provenLatest = it.latestEnd
	}
	boundEnds(items, fiscalReadings, unsynchronised)
	chooseBillingTimes(items)
	keepSynchronisedTimes(items)
	boundBegins(items)
}

// boundEnds sets the bounds of each item's end, from the clocks that are at least as good as worst.
func boundEnds(items []*item, fiscalReadings []*Row, worst ClockRank) {
	for _, it := range items {
		it.earliestEnd = 0
		it.latestEnd = unbounded
	}
	for rank := synchronised; rank >= worst; rank-- {
		believeClocks(items, rank)
		propagateBounds(items)
		boundByFiscalReadings(items, fiscalReadings, rank)
		propagateBounds(items)
	}
	boundByNextBegin(items)
	propagateBounds(items)
}

// ownTime returns when the row ended by the station's clock, or 0 if that clock was evidently wrong.
func (r *Row) ownTime() int64 {
	endedAt := r.usableTime(r.EndedAt())
	if r.isLongAfterImport(endedAt) {
		return 0
	}
	return endedAt
}

func (r *Row) isLongAfterImport(t int64) bool {
	return r.ImportedAt != 0 && t >= r.ImportedAt+maxClockLeadSeconds
}

// isBelieved reports whether assignTimes accepted the item's own time.
func (it *item) isBelieved() bool {
	return it.earliestEnd == it.latestEnd && it.earliestEnd == it.ownTime()
}

// believeClocks accepts the own times of one rank that contradict neither a better clock nor each other.
func believeClocks(items []*item, rank ClockRank) {
	var candidates []*item
	for i, it := range items {
		own := it.ownTime()
		if own == 0 || it.End().Clock != rank || it.copyOf != nil {
			continue
		}
		if own < it.earliestEnd || own > it.latestEnd {
			continue // a better clock refutes it
		}
		// Version 1.0.0 does not report the state of the clock, so its clock only seems to be worse than others.
		if it.Version1 || !isUnconfirmed(items, i) {
			candidates = append(candidates, it)
		}
	}
	undisputed := findUndisputed(candidates)
	for i, it := range candidates {
		if undisputed[i] {
			it.earliestEnd = it.ownTime()
			it.latestEnd = it.ownTime()
		} else {
			it.disputedEnd = it.ownTime()
		}
	}
}

// isUnconfirmed reports whether items[i] has a worse clock than an item nearby, and pages are missing on either side
// of it before such a clock is reached. Those pages could show that its time is wrong.
func isUnconfirmed(items []*item, i int) bool {
	betterBefore, gapBefore := seekBetterClock(items, i, -1)
	betterAfter, gapAfter := seekBetterClock(items, i, +1)
	return (betterBefore || betterAfter) && (gapBefore || gapAfter)
}

// seekBetterClock looks for a better clock than that of items[from] among the nearby items in one direction, -1 or +1.
// It also reports whether it met a gap: an end of the history, or missing pages that could have energy.
func seekBetterClock(items []*item, from, direction int) (found, gap bool) {
	rank := items[from].End().Clock
	i := from
	for range nearbyItems {
		next := i + direction
		if next < 0 || next == len(items) {
			return false, true
		}
		earlier, later := items[min(i, next)], items[max(i, next)]
		if earlier.LastPage()+1 != later.FirstPage() && !noEnergyBetween(&earlier.Entry, &later.Entry) {
			gap = true
		}
		if items[next].ownTime() != 0 && items[next].End().Clock > rank {
			return true, gap
		}
		i = next
	}
	return false, gap
}

// findUndisputed reports for each item whether its own time is in every longest chain. A chain is a subsequence of the
// times that never runs backwards. If two times contradict each other, and no other time decides between them, both
// are disputed: of 1, 3, 2, 4, only 1 and 4 are undisputed.
func findUndisputed(items []*item) []bool {
	// A chain that starts at a time is one that ends there if the times are reversed and negated.
	times := make([]int64, len(items))
	mirrored := make([]int64, len(items))
	for i, it := range items {
		times[i] = it.ownTime()
		mirrored[len(items)-1-i] = -times[i]
	}
	endingAt, longest := chainLengths(times)
	startingAt, _ := chainLengths(mirrored)
	slices.Reverse(startingAt)
	inSomeLongestChain := func(i int) bool { return endingAt[i]+startingAt[i]-1 == longest }

	// In a longest chain, time i has position endingAt[i]. It is in all of them if no other time can take its position.
	contenders := make([]int, longest+1) // by position
	for i := range items {
		if inSomeLongestChain(i) {
			contenders[endingAt[i]]++
		}
	}
	undisputed := make([]bool, len(items))
	for i := range items {
		undisputed[i] = inSomeLongestChain(i) && contenders[endingAt[i]] == 1
	}
	return undisputed
}

// chainLengths returns the length of the longest non-decreasing subsequence that ends at each of the times, and the
// greatest of these lengths. It uses patience sorting.
func chainLengths(times []int64) (lengths []int, longest int) {
	var tails []int64 // tails[n] is the earliest time that ends a subsequence of n+1 times
	lengths = make([]int, len(times))
	for i, t := range times {
		n := sort.Search(len(tails), func(n int) bool { return tails[n] > t })
		if n == len(tails) {
			tails = append(tails, t)
		} else {
			tails[n] = t
		}
		lengths[i] = n + 1
	}
	return lengths, len(tails)
}

// propagateBounds applies the order to the bounds: no item ended before the previous one, or after the next one.
func propagateBounds(items []*item) {
	for i := 1; i < len(items); i++ {
		items[i].earliestEnd = max(items[i].earliestEnd, items[i-1].earliestEnd)
	}
	for i := len(items) - 2; i >= 0; i-- {
		items[i].latestEnd = min(items[i].latestEnd, items[i+1].latestEnd)
	}
}

// boundByFiscalReadings bounds sessions by the fiscal readings of one rank. A session ended after each reading that is
// not above its opening total, and before each that is not below its closing total. If the register was reset, only
// a reading that equals one of those totals counts.
func boundByFiscalReadings(items []*item, fiscalReadings []*Row, rank ClockRank) {
	var points []Point
	for _, reading := range fiscalReadings {
		if p := reading.End(); p.Clock == rank && p.Total > 0 {
			points = append(points, p)
		}
	}
	if len(points) == 0 {
		return
	}
	wasReset := totalFalls(items, points)
	narrows := func(it *item, reading Point, total int64) bool {
		return it.isNarrowedBy(reading.Time) && (!wasReset || reading.Total == total)
	}
	slices.SortFunc(points, func(a, b Point) int {
		return cmp.Or(cmp.Compare(a.Total, b.Total), cmp.Compare(a.Time, b.Time))
	})

	var floor int64 // the highest lower bound so far; it keeps the bounds in order if the readings' times are not
	for _, it := range items {
		total := it.Total()
		if it.IsValid() && total.Begin < total.End && it.earliestEnd < it.latestEnd {
			before := sort.Search(len(points), func(i int) bool { return points[i].Total > total.Begin }) - 1
			if before >= 0 && narrows(it, points[before], total.Begin) {
				it.earliestEnd = points[before].Time
			}
			after := sort.Search(len(points), func(i int) bool { return points[i].Total >= total.End })
			if after < len(points) && narrows(it, points[after], total.End) && points[after].Time > floor {
				it.latestEnd = points[after].Time
			}
		}
		floor = max(floor, it.earliestEnd)
	}
}

// totalFalls reports whether the running total ever falls with time, among readings and the items whose times are
// believed or synchronised.
func totalFalls(items []*item, readings []Point) bool {
	points := slices.Concat(readings, synchronisedBegins(items))
	for _, it := range items {
		if it.isBeginBelieved() && it.Begin().Total > 0 {
			points = append(points, it.Begin())
		}
		isDated := it.isBelieved() || (it.End().Clock == synchronised && it.ownTime() != 0)
		if it.IsValid() && it.copyOf == nil && isDated && it.End().Total > 0 {
			points = append(points, it.End())
		}
	}
	return fallsWithTime(points)
}

// isNarrowedBy reports whether t is strictly between the bounds of the item's end.
func (it *item) isNarrowedBy(t int64) bool { return it.earliestEnd < t && t < it.latestEnd }

// boundByNextBegin bounds each session whose time is not believed by the begin of the next item whose time is.
func boundByNextBegin(items []*item) {
	var nextBelieved *item
	for _, it := range slices.Backward(items) {
		if it.isBelieved() {
			nextBelieved = it
			continue
		}
		if nextBelieved == nil || !it.IsValid() || it.copyOf != nil {
			continue
		}
		if nextBelieved.SameBegin(&it.Entry) {
			continue // both are records of one session
		}
		if bound := nextBelieved.latestBegin(); bound >= it.earliestEnd {
			it.latestEnd = min(it.latestEnd, bound)
		}
	}
}

// boundBegins sets earliestBegin. An item whose begin is not believed began after the previous one ended.
func boundBegins(items []*item) {
	var previousEnd int64
	for _, it := range items {
		it.earliestBegin = min(previousEnd, it.earliestEnd)
		if it.isBeginBelieved() {
			it.earliestBegin = min(it.Begin().Time, it.earliestEnd)
		}
		previousEnd = it.earliestEnd
	}
}

// latestBegin returns the time by which the item had begun, and so all sessions before it had ended.
func (it *item) latestBegin() int64 {
	if it.isBeginBelieved() {
		return min(it.Begin().Time, it.latestEnd)
	}
	return it.latestEnd
}

// isBeginBelieved reports whether the time of the item's begin reading counts. It does if the item's end is believed,
// and its clock was no worse at the begin.
func (it *item) isBeginBelieved() bool {
	begin := it.Begin()
	return it.isBelieved() && begin.Time != 0 && begin.Clock >= it.End().Clock
}

// chooseBillingTimes sets billedAt so that it never decreases from one item to the next, although
// keepSynchronisedTimes may then move some items. It prefers the time that the station stated, believed or not, then
// the lower bound, and then the upper bound.
func chooseBillingTimes(items []*item) {
	var previous int64
	for _, it := range items {
		earliest := max(it.earliestEnd, previous)
		stated := it.EndedAt()
		plausible := stated >= schema.Earliest && !it.isLongAfterImport(stated)
		switch {
		case plausible && earliest <= stated && stated <= it.latestEnd:
			it.billedAt = stated
		case earliest == 0 && it.latestEnd != unbounded:
			it.billedAt = it.latestEnd
		default:
			it.billedAt = earliest
		}
		previous = it.billedAt
	}
}

// keepSynchronisedTimes bills an item at its synchronised time if only other runs dispute that time, and the page
// counter has restarted. The order of the runs is then less certain than the clock. The item's bounds widen to include
// both possibilities, so that a bill for only a part of them is incomplete.
func keepSynchronisedTimes(items []*item) {
	if !hasRestart(items) {
		return
	}
	runs := map[int][]*item{}
	for _, it := range items {
		if it.End().Clock == synchronised && it.ownTime() != 0 && it.copyOf == nil {
			runs[it.run] = append(runs[it.run], it)
		}
	}

	for _, run := range runs {
		for i, agreesWithRun := range findUndisputed(run) {
			if it := run[i]; agreesWithRun && it.disputedEnd != 0 {
				it.billAt(it.disputedEnd)
			}
		}
	}
}

// billAt sets the item's billing time, and widens its bounds to include that time.
func (it *item) billAt(t int64) {
	it.billedAt = t
	it.earliestEnd = min(it.earliestEnd, t)
	it.latestEnd = max(it.latestEnd, t)
	it.provenEarliest = min(it.provenEarliest, t)
	it.provenLatest = max(it.provenLatest, t)
}

// estimatedBegin returns the stated time of the item's begin, if that is plausible and the item is billed at its
// stated end. Otherwise it returns the estimated end.
func (it *item) estimatedBegin() int64 {
	stated := it.BegunAt()
	if it.billedAt == it.EndedAt() && schema.Earliest <= stated && stated <= it.billedAt {
		return stated
	}
	return it.billedAt
}
