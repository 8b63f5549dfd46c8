package account

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// ahead is how far a station's clock may be ahead of the importer's before its time is ignored, in seconds.
const ahead = 366 * 86_400

// time returns when the row ended by the station's clock, or 0 if that clock was evidently wrong.
func (r *Row) time() int64 {
	if at := r.End().Time; r.ImportedAt == 0 || at < r.ImportedAt+ahead {
		return at
	}
	return 0
}

// date assigns times to the ordered items. It believes synchronised clocks first, then the unchecked ones that agree
// with them, and then the unsynchronised ones. Every item whose time is not believed ended between its neighbours.
func date(items []*item, fiscal []*item) {
	for _, it := range items {
		it.low, it.high = 0, math.MaxInt64
	}
	for clock := synchronised; clock >= unsynchronised; clock-- {
		var candidates []*item
		for i, it := range items {
			if at := it.time(); at != 0 && it.End().Clock == clock && it.copyOf == nil && it.low <= at && at <= it.high &&
				(it.Old || !unconfirmed(items, i)) { // version 1.0.0 does not report the state of the clock
				candidates = append(candidates, it)
			}
		}
		for i, believed := range inOrder(candidates) {
			if it := candidates[i]; believed {
				it.low, it.high = it.time(), it.time()
			} else {
				it.claimed = it.time()
			}
		}
		spread(items)
		narrow(items, fiscal, clock)
		spread(items)
	}
	endBeforeNext(items)
	var before int64
	for _, it := range items {
		it.at = max(it.low, before)
		if own := it.Values[ocmf2.ValueEndedAt]; own >= max(it.at, schema.Earliest) && own <= it.high &&
			(it.ImportedAt == 0 || own < it.ImportedAt+ahead) {
			it.at = own
		} else if it.at == 0 && it.high != math.MaxInt64 {
			it.at = it.high
		}
		before = it.at
	}
}

// believed reports whether date accepted the item's own time.
func (it *item) believed() bool { return it.low == it.high && it.low == it.time() }

// spread passes the bounds of each item on to its neighbours.
func spread(items []*item) {
	for i := 1; i < len(items); i++ {
		j := len(items) - i
		items[i].low, items[j-1].high = max(items[i].low, items[i-1].low), min(items[j-1].high, items[j].high)
	}
}

// endBeforeNext bounds each session whose time is not believed by the begin of the next item whose time is.
func endBeforeNext(items []*item) {
	var next *item
	for _, it := range slices.Backward(items) {
		switch {
		case it.believed():
			next = it
		case next != nil && it.Code == ocmf2.Valid && it.copyOf == nil && !next.SameBegin(&it.Entry):
			if limit := next.limit(); limit >= it.low {
				it.high = min(it.high, limit)
			}
		}
	}
	spread(items)
}

// limit returns the time by which all sessions before the item had ended. The begin of an item counts only if its end
// is believed, and its clock was no worse at the begin.
func (it *item) limit() int64 {
	begin, end := it.Begin(), it.End()
	if it.believed() && begin.Time != 0 && begin.Clock >= end.Clock {
		return min(begin.Time, it.high)
	}
	return it.high
}

// narrow bounds sessions by the fiscal readings with a given clock: a session ended after every reading of at most the
// total at its begin, and before every reading of at least the total at its end.
func narrow(items, fiscal []*item, clock int) {
	var readings []Point
	for _, reading := range fiscal {
		if p := reading.End(); p.Clock == clock && p.Total > 0 {
			readings = append(readings, p)
		}
	}
	slices.SortFunc(readings, func(a, b Point) int {
		return cmp.Or(cmp.Compare(a.Total, b.Total), cmp.Compare(a.Time, b.Time))
	})
	from := func(total int64) int {
		return sort.Search(len(readings), func(i int) bool { return readings[i].Total >= total })
	}
	var floor int64 // keeps the bounds in order if the readings are not
	for _, it := range items {
		if begin, end := it.Begin().Total, it.End().Total; it.Code == ocmf2.Valid && begin < end && it.low < it.high {
			if i := from(begin+1) - 1; i >= 0 && readings[i].Time > it.low && readings[i].Time < it.high {
				it.low = readings[i].Time
			}
			if i := from(end); i < len(readings) && readings[i].Time > max(it.low, floor) && readings[i].Time < it.high {
				it.high = readings[i].Time
			}
		}
		floor = max(floor, it.low)
	}
}

// nearby is how many items on each side show what clock a station usually has. One session can have several items.
const nearby = 4

// unconfirmed reports whether an item has a worse clock than one nearby, and pages are missing on either side of it
// before such a clock is reached. Those pages could show that the item's time is wrong.
func unconfirmed(items []*item, i int) bool {
	var better, missing bool
	for _, step := range []int{-1, 1} {
		for j := i + step; max(j-i, i-j) <= nearby; j += step {
			if j < 0 || j == len(items) {
				missing = true
				break
			}
			a, b := items[min(j, j-step)], items[max(j, j-step)]
			missing = missing || a.Last()+1 != b.First() && !still(a, b)
			if items[j].time() != 0 && items[j].End().Clock > items[i].End().Clock {
				better = true
				break
			}
		}
	}
	return better && missing
}

// inOrder reports for each item whether it is part of every longest sequence of times that never runs backwards. If
// two times contradict each other, and no other time decides between them, neither is.
func inOrder(items []*item) []bool {
	// lengths returns the length of the longest sequence that ends at each time.
	lengths := func(times []int64) []int {
		var tails []int64 // tails[n] ends the best sequence of n+1 times
		list := make([]int, len(times))
		for i, at := range times {
			n := sort.Search(len(tails), func(n int) bool { return tails[n] > at })
			if n == len(tails) {
				tails = append(tails, at)
			}
			tails[n], list[i] = at, n+1
		}
		return list
	}
	forwards, backwards := make([]int64, len(items)), make([]int64, len(items))
	for i, it := range items {
		forwards[i], backwards[len(items)-1-i] = it.time(), -it.time()
	}
	before, after := lengths(forwards), lengths(backwards)
	slices.Reverse(after)
	longest := slices.Max(append([]int{0}, before...))
	rivals, believed := map[int]int{}, make([]bool, len(items))
	for i := range items {
		if believed[i] = before[i]+after[i]-1 == longest; believed[i] {
			rivals[before[i]]++
		}
	}
	for i := range items {
		believed[i] = believed[i] && rivals[before[i]] == 1
	}
	return believed
}
