package account

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// Point is the place of a reading in a station's history. A field is 0 if it is unknown.
type Point struct {
	Total, Time int64
	Clock       int // how far Time can be trusted
}

// The ranks of a clock.
const (
	unsynchronised = iota
	unchecked      // informative, or without a state
	synchronised
)

// Begin returns the place of the entry's first reading.
func (e *Entry) Begin() Point { return e.point(ocmf2.ValueTotalBegin, ocmf2.ValueBegunAt) }

// End returns the place of the entry's last reading.
func (e *Entry) End() Point { return e.point(ocmf2.ValueTotalEnd, ocmf2.ValueEndedAt) }

func (e *Entry) point(total, at int) Point {
	const relative = 3
	ranks := [...]int{0: unchecked, 1: unsynchronised, 2: unchecked, relative: unchecked, 4: synchronised}
	state := e.Values[ocmf2.ValueBegunClock]
	if ended := e.Values[ocmf2.ValueEndedClock]; at == ocmf2.ValueEndedAt && ended != relative {
		state = ended
	}
	p := Point{Total: e.Values[total], Clock: unchecked}
	if state >= 0 && state < int64(len(ranks)) { // an extract can have any number
		p.Clock = ranks[state]
	}
	if e.Values[at] >= schema.Earliest && e.Values[ocmf2.ValueTimeError] == 0 {
		p.Time = e.Values[at]
	}
	return p
}

func (a Point) totals(b Point) bool { return a.Total > 0 && b.Total > 0 }
func (a Point) times(b Point) bool  { return a.Time > 0 && b.Time > 0 }

// Reliable reports whether the point has a running total or a synchronised time.
func (a Point) Reliable() bool { return a.Total > 0 || a.Time > 0 && a.Clock == synchronised }

// Comparable reports whether a running total or a set clock allows the two readings to be put in order.
func (a Point) Comparable(b Point) bool {
	return a.totals(b) || a.times(b) && min(a.Clock, b.Clock) > unsynchronised
}

// clockStep is how far a clock may be set back between consecutive pages, in seconds.
const clockStep = 2 * 3600

// Apart reports whether b cannot be the reading that follows a, although its page suggests so. That is the case if all
// evidence shows that b is earlier, or that another session began between them. The times are no evidence if one
// clock is worse than the other.
func (a Point) Apart(b Point, marks ...*Marks) bool {
	totals, times := a.totals(b), a.times(b) && a.Clock == b.Clock
	if !a.Comparable(b) || !totals && !times || totals && a.Total == b.Total {
		return false
	}
	if (!totals || b.Total < a.Total) && (!times || b.Time < a.Time-clockStep) {
		return true
	}
	return slices.ContainsFunc(marks, func(m *Marks) bool {
		return (!totals || between(m.totals, a.Total, b.Total)) &&
			(!times || between(m.times[a.Clock], a.Time, b.Time))
	})
}

// Separate is like Apart, for readings that would belong to one session. Equal totals do not prove that they belong
// together, because each session begins at the total where the previous one ended.
func (a Point) Separate(b Point, marks ...*Marks) bool {
	return a.Apart(b, marks...) || a.Total == b.Total && a.times(b) && a.Clock == b.Clock &&
		a.Clock > unsynchronised && b.Time < a.Time-clockSlip
}

// Distance measures how closely one reading follows another: by the running total first, then by the clock.
type Distance [2]uint64

// To returns the distance from a to b. Any step forward is shorter than an unknown step, which is shorter than a
// step backwards.
func (a Point) To(b Point) Distance {
	d := Distance{1 << 63, 1 << 63}
	if a.totals(b) {
		d[0] = uint64(b.Total - a.Total)
	}
	if a.times(b) {
		d[1] = uint64(b.Time - a.Time)
	}
	return d
}

// Less reports whether d is shorter than the given distance.
func (d Distance) Less(other Distance) bool {
	return cmp.Or(cmp.Compare(d[0], other[0]), cmp.Compare(d[1], other[1])) < 0
}

// Marks holds the places at which sessions began. The zero value is empty.
type Marks struct {
	totals []int64
	times  [synchronised + 1][]int64 // by the clocks of at least each rank
}

// Add records the start of a session.
func (m *Marks) Add(p Point) {
	m.totals = insert(m.totals, p.Total)
	for clock := range p.Clock + 1 {
		m.times[clock] = insert(m.times[clock], p.Time)
	}
}

func insert(sorted []int64, n int64) []int64 {
	at, found := slices.BinarySearch(sorted, n)
	if found || n == 0 {
		return sorted
	}
	return slices.Insert(sorted, at, n)
}

func between(sorted []int64, low, high int64) bool {
	at, _ := slices.BinarySearch(sorted, low+1)
	return at < len(sorted) && sorted[at] < high
}
