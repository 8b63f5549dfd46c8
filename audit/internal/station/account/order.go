package account

import (
	"cmp"
	"slices"
)

// sortAsSigned returns the items in the order in which the station signed them. Page numbers alone do not give that
// order, because the page counter can restart. So it joins consecutive pages into runs, and sorts the runs by the
// running total or, if the station has none or it was reset, by time. It also reorders its argument.
func sortAsSigned(items []*item) []*item {
	slices.SortStableFunc(items, func(a, b *item) int { return cmp.Compare(a.FirstPage(), b.FirstPage()) })
	wasReset := fallsWithTime(synchronisedBegins(items))
	runs := joinIntoRuns(items, wasReset)

	hasTotal := slices.ContainsFunc(items, func(it *item) bool { return it.IsValid() && it.End().Total > 0 })
	byTotal := hasTotal && !wasReset
	var previousKey int64
	for i := range runs {
		if wasReset && runs[i].bestClock() != synchronised {
			runs[i].follow(previousKey) // a worse clock cannot place it among the others
		} else {
			runs[i].setKeys(byTotal, previousKey)
		}
		previousKey = runs[i].lastKey
	}
	slices.SortStableFunc(runs, compareRuns)

	sorted := make([]*item, 0, len(items))
	for i, r := range runs {
		for _, it := range r.items {
			it.run = i
		}
		sorted = append(sorted, r.items...)
	}
	return sorted
}

// synchronisedBegins returns the first readings of the items that have a running total and a synchronised time.
func synchronisedBegins(items []*item) []Point {
	var begins []Point
	for _, it := range items {
		begin := it.Begin()
		hasTotal := begin.Total > 0 || (it.IsValid() && it.Total().Present())
		if hasTotal && begin.Clock == synchronised && begin.Time != 0 {
			begins = append(begins, begin)
		}
	}
	return begins
}

// A run is a sequence of items that the station signed directly after each other.
type run struct {
	items []*item

	firstKey, lastKey int64 // the run's first and last running total or, if the totals give no order, time
	firstTime         int64 // decides between runs with equal keys; 0 if unknown
}

// setKeys sets the fields by which runs are sorted. Only the times of the run's best clock count. A run without a
// usable reading gets previousKey, so that it follows the run with the next lower page numbers.
func (r *run) setKeys(byTotal bool, previousKey int64) {
	bestClock := r.bestClock()
	r.firstKey = -1 // none yet
	for _, it := range r.items {
		var endedAt int64
		if end := it.End(); end.Clock == bestClock {
			endedAt = end.Time
		}
		if r.firstTime == 0 {
			r.firstTime = endedAt
		}

		beginKey, endKey := endedAt, endedAt
		if byTotal {
			beginKey, endKey = it.totalsForSorting()
		}
		if r.firstKey < 0 && endKey > 0 {
			r.firstKey = beginKey
		}
		if endKey != 0 {
			r.lastKey = endKey
		}
	}
	if r.firstKey < 0 {
		r.follow(previousKey)
	}

	// A run from before a restart would also end before the lower pages do. If it ends later, its clock jumped back
	// and recovered, so the pages decide.
	clockRecovers := !byTotal && bestClock != synchronised && r.lastKey > previousKey
	if clockRecovers {
		r.firstKey = max(r.firstKey, previousKey)
	}
}

// follow sorts the run directly after the one whose last key is previousKey.
func (r *run) follow(previousKey int64) {
	r.firstKey = previousKey
	r.lastKey = previousKey
}

// bestClock returns the highest rank among the run's usable end times.
func (r *run) bestClock() ClockRank {
	best := unsynchronised
	for _, it := range r.items {
		if end := it.End(); end.Time > 0 {
			best = max(best, end.Clock)
		}
	}
	return best
}

// totalsForSorting returns the item's readings of the running total. It ignores the end reading of a refused item,
// because that reading may be the reason for the refusal.
func (it *item) totalsForSorting() (begin, end int64) {
	total := it.Total()
	if !it.IsValid() && total.End > 0 {
		return total.Begin, total.Begin
	}
	return total.Begin, total.End
}

func compareRuns(a, b run) int {
	switch {
	case a.firstKey != b.firstKey:
		return cmp.Compare(a.firstKey, b.firstKey)
	case a.lastKey != b.lastKey:
		return cmp.Compare(a.lastKey, b.lastKey)
	case a.firstTime != 0 && b.firstTime != 0:
		return cmp.Compare(a.firstTime, b.firstTime)
	default:
		return 0
	}
}

// joinIntoRuns splits items into runs. The items and the result are sorted by first page. After a restart, several
// items have the same page number and compete for a neighbour; the closest pair wins.
func joinIntoRuns(items []*item, wasReset bool) []run {
	l := newLinker(items)
	l.wasReset = wasReset
	for _, it := range items {
		successor := l.closestSuccessor(it)
		if successor != nil && !l.hasCloserRival(it, successor) {
			l.next[it] = successor
			l.previous[successor] = it
		}
	}

	var runs []run
	for _, first := range items {
		if l.previous[first] != nil {
			continue
		}
		var r run
		for it := first; it != nil; it = l.next[it] {
			r.items = append(r.items, it)
		}
		runs = append(runs, r)
	}
	return runs
}

// A linker finds the item that the station signed directly after each item.
type linker struct {
	byFirstPage, byLastPage map[int64][]*item
	starts                  SessionStarts
	sessionsFrom            map[int64]*item // valid sessions with energy, by the running total at their begin
	latestTimeFrom          map[*item]int64 // see latestTimes
	wasReset                bool            // the running total was reset, so a higher one need not be later

	next, previous map[*item]*item // the links made so far
}

// newLinker indexes items, which are sorted by first page.
func newLinker(items []*item) *linker {
	l := &linker{
		byFirstPage:    map[int64][]*item{},
		byLastPage:     map[int64][]*item{},
		sessionsFrom:   map[int64]*item{},
		latestTimeFrom: latestTimes(items),
		next:           map[*item]*item{},
		previous:       map[*item]*item{},
	}
	for _, it := range items {
		l.starts.Add(it.Begin())
		l.byFirstPage[it.FirstPage()] = append(l.byFirstPage[it.FirstPage()], it)
		l.byLastPage[it.LastPage()] = append(l.byLastPage[it.LastPage()], it)
		if total := it.Total(); it.IsValid() && total.Begin > 0 && total.rise() > 0 {
			l.addSession(it)
		}
	}
	return l
}

// addSession adds a session to sessionsFrom. Of several with the same begin, it keeps the one with the lowest end,
// which fits between two items if any of them does.
func (l *linker) addSession(session *item) {
	total := session.Total()
	if other := l.sessionsFrom[total.Begin]; other == nil || total.End < other.Total().End {
		l.sessionsFrom[total.Begin] = session
	}
}

// latestTimes returns, for each item that shares no page number with another, the latest time of that item and of the
// following ones. It stops at the next shared page, because later items may be from another side of a restart. The
// items are sorted by first page.
func latestTimes(items []*item) map[*item]int64 {
	sharesPage := make([]bool, len(items))
	var highestPage int64
	for i, it := range items {
		overlapsNext := i+1 < len(items) && items[i+1].FirstPage() <= it.LastPage()
		sharesPage[i] = it.FirstPage() <= highestPage || overlapsNext
		highestPage = max(highestPage, it.LastPage())
	}

	times := make(map[*item]int64, len(items))
	var latest int64
	for i, it := range slices.Backward(items) {
		if sharesPage[i] {
			latest = 0
			continue
		}
		latest = max(latest, it.End().Time)
		times[it] = latest
	}
	return times
}

// closestSuccessor returns the closest item that may follow a and has no predecessor yet, or nil.
func (l *linker) closestSuccessor(a *item) *item {
	var closest *item
	for _, b := range l.byFirstPage[a.LastPage()+1] {
		if l.previous[b] != nil || !l.mayFollow(a, b) {
			continue
		}
		if closest == nil || distance(a, b).Less(distance(a, closest)) {
			closest = b
		}
	}
	return closest
}

// hasCloserRival reports whether another unlinked item with the same last page as a is closer to successor.
func (l *linker) hasCloserRival(a, successor *item) bool {
	return slices.ContainsFunc(l.byLastPage[a.LastPage()], func(rival *item) bool {
		return l.next[rival] == nil && l.isCloser(rival, a, successor)
	})
}

// isCloser reports whether successor follows rival more closely than it follows a. A session that raises the running
// total follows all readings of that total, so the later of two is closer, whatever the session's own clock shows.
func (l *linker) isCloser(rival, a, successor *item) bool {
	total := successor.Total()
	bothPrecede := !l.wasReset && total.Begin > 0 && total.rise() > 0 &&
		a.End().Total == total.Begin && rival.End().Total == total.Begin
	switch {
	case bothPrecede && rival.End().IsProvenLater(a.End()):
		return true
	case bothPrecede && a.End().IsProvenLater(rival.End()):
		return false
	default:
		return distance(rival, successor).Less(distance(a, successor))
	}
}

// mayFollow reports whether b, which has the next page number, can have been signed directly after a.
func (l *linker) mayFollow(a, b *item) bool {
	if l.pagesOutweighClock(a, b) || beginTogether(a, b) {
		return true
	}
	if l.wasReset && a.FirstPage() < a.LastPage() && a.EndedAt() < a.BegunAt() {
		return false // its begin may be from after the reset, and its end from before
	}
	if l.hasSessionBetween(a, b) {
		return false
	}
	totalContinues := a.End().Total == b.Begin().Total
	if l.wasReset && !totalContinues && a.End().WithoutTotal().RulesOutNext(b.Begin(), &l.starts) {
		return false
	}
	return !a.End().RulesOutNext(b.Begin(), &l.starts) && !l.predecessorRulesOut(a, b)
}

// hasSessionBetween reports whether another session counted the energy that follows a, and precedes b.
func (l *linker) hasSessionBetween(a, b *item) bool {
	between := l.sessionsFrom[a.End().Total]
	return between != nil && a.IsValid() && between.End().Total <= b.Begin().Total
}

// pagesOutweighClock reports whether b follows a whatever their times. A clock that is not synchronised is no evidence
// against page numbers that occur only once, if it recovers later. Otherwise the higher pages may precede a restart.
func (l *linker) pagesOutweighClock(a, b *item) bool {
	end, begin := a.End(), b.Begin()
	if haveTotals(end, begin) || min(end.Clock, begin.Clock) == synchronised {
		return false
	}
	_, aIsUnique := l.latestTimeFrom[a]
	latest, bIsUnique := l.latestTimeFrom[b]
	clockRecovers := latest >= end.Time
	return aIsUnique && bIsUnique && clockRecovers
}

// predecessorRulesOut reports whether both the running total and the clock place b earlier than the predecessor of a.
// The time of a then does not show that b follows it, because its clock may have jumped back.
func (l *linker) predecessorRulesOut(a, b *item) bool {
	predecessor := l.previous[a]
	if predecessor == nil {
		return false
	}
	end, begin := predecessor.End(), b.Begin()
	hasAllEvidence := haveTotals(end, begin) && haveTimesOfOneRank(end, begin)
	return hasAllEvidence && begin.Total < a.End().Total && end.RulesOutNext(begin)
}

// beginTogether reports whether two items start with the same reading. A wrong clock can make the times of different
// readings coincide, so their running totals must not differ.
func beginTogether(a, b *item) bool {
	totalsDiffer := haveTotals(a.Begin(), b.Begin()) && a.Begin().Total != b.Begin().Total
	return a.SameBegin(&b.Entry) && !totalsDiffer
}

// distance returns how closely b follows a. An item that repeats the first reading of a is as close as can be.
func distance(a, b *item) Distance {
	if beginTogether(a, b) && a.Begin().Comparable(b.Begin()) {
		return Distance{}
	}
	return a.End().DistanceTo(b.Begin())
}
