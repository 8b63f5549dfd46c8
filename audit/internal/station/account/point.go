package account

import (
	"cmp"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// This file compares readings by their running totals and times, for the cases in which page numbers are ambiguous.

const (
	// maxClockStepSeconds is how far a clock may be set back between consecutive pages.
	maxClockStepSeconds = 2 * 3600
	// maxClockSlipSeconds is how far synchronising may set a clock back.
	maxClockSlipSeconds = 60
)

// ClockRank is how far a time can be trusted. A better clock has a higher rank.
type ClockRank int

const (
	unsynchronised ClockRank = iota
	unchecked                // informative, relative, or without a state
	synchronised
)

// States of a clock as the module reports them; see ocmf2.ClockStates.
const (
	stateUnsynchronised = 1
	stateRelative       = 3 // counted from the begin of the session
	stateSynchronised   = 4
)

func rankOf(clockState int64) ClockRank {
	switch clockState {
	case stateUnsynchronised:
		return unsynchronised
	case stateSynchronised:
		return synchronised
	default: // includes undefined states, because an extract can have any number
		return unchecked
	}
}

// Point is the place of a reading in a station's history.
type Point struct {
	Total int64 // the running total; 0 if unknown
	Time  int64 // 0 if unknown or unusable
	Clock ClockRank
}

// Begin returns the place of the entry's first reading.
func (e *Entry) Begin() Point {
	clockState := e.Values[ocmf2.ValueBegunClock]
	return Point{Total: e.Total().Begin, Time: e.usableTime(e.BegunAt()), Clock: rankOf(clockState)}
}

// End returns the place of the entry's last reading.
func (e *Entry) End() Point {
	clockState := e.Values[ocmf2.ValueEndedClock]
	if clockState == stateRelative {
		clockState = e.Values[ocmf2.ValueBegunClock]
	}
	return Point{Total: e.Total().End, Time: e.usableTime(e.EndedAt()), Clock: rankOf(clockState)}
}

// usableTime returns t, or 0 if the clock was never set or the entry reports a time error.
func (e *Entry) usableTime(t int64) int64 {
	if t < schema.Earliest || e.Values[ocmf2.ValueTimeError] != 0 {
		return 0
	}
	return t
}

// WithoutTotal returns the point with only its time.
func (a Point) WithoutTotal() Point { return Point{Time: a.Time, Clock: a.Clock} }

// fallsWithTime reports whether a point has a lower running total than an earlier one. It reorders points.
func fallsWithTime(points []Point) bool {
	slices.SortFunc(points, func(a, b Point) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Total, b.Total))
	})
	return !slices.IsSortedFunc(points, func(a, b Point) int { return cmp.Compare(a.Total, b.Total) })
}

func haveTotals(a, b Point) bool { return a.Total > 0 && b.Total > 0 }

func haveTimes(a, b Point) bool { return a.Time > 0 && b.Time > 0 }

// haveTimesOfOneRank reports whether the times of a and b are evidence of their order. They are not if one clock is
// worse than the other.
func haveTimesOfOneRank(a, b Point) bool { return haveTimes(a, b) && a.Clock == b.Clock }

// Reliable reports whether the point has a running total or a synchronised time.
func (a Point) Reliable() bool { return a.Total > 0 || (a.Time > 0 && a.Clock == synchronised) }

// Comparable reports whether a running total or a set clock allows the two readings to be put in order.
func (a Point) Comparable(b Point) bool {
	return haveTotals(a, b) || (haveTimes(a, b) && min(a.Clock, b.Clock) > unsynchronised)
}

// RulesOutNext reports whether b cannot be the reading directly after a, although its page number suggests so. That is
// the case if all available evidence, of totals and of times, shows that b is earlier, or that one of the sessions in
// starts began between the two.
func (a Point) RulesOutNext(b Point, starts ...*SessionStarts) bool {
	useTotals := haveTotals(a, b)
	useTimes := haveTimesOfOneRank(a, b)
	if !a.Comparable(b) || (!useTotals && !useTimes) {
		return false // there is no evidence
	}
	if useTotals && a.Total == b.Total {
		return false
	}

	// If only totals or only times are available, they decide alone.
	earlierByTotal := !useTotals || b.Total < a.Total
	earlierByTime := !useTimes || b.Time < a.Time-maxClockStepSeconds
	if earlierByTotal && earlierByTime {
		return true
	}
	for _, s := range starts {
		if useTotals && !s.totals.hasBetween(a.Total, b.Total) {
			continue
		}
		if useTimes && !s.times[a.Clock].hasBetween(a.Time, b.Time) {
			continue
		}
		return true
	}
	return false
}

// RulesOutSameSession is like RulesOutNext, for readings that would belong to one session. Equal totals do not prove
// that they belong together, because each session begins at the total where the previous one ended.
func (a Point) RulesOutSameSession(b Point, starts ...*SessionStarts) bool {
	if a.RulesOutNext(b, starts...) {
		return true
	}
	earlierByTime := haveTimesOfOneRank(a, b) && a.Clock > unsynchronised && b.Time < a.Time-maxClockSlipSeconds
	return a.Total == b.Total && earlierByTime
}

// IsProvenLater reports whether synchronised clocks show a to be later than b, by more than a clock may be set back.
func (a Point) IsProvenLater(b Point) bool {
	return haveTimes(a, b) && min(a.Clock, b.Clock) == synchronised && b.Time < a.Time-maxClockStepSeconds
}

// Distance measures how closely one reading follows another: by the running total first, then by the clock. The zero
// value is the shortest distance.
type Distance struct{ total, time step }

// A step is a difference, converted to an unsigned number so that a negative one wraps round to the upper half of the
// range. Any step forward is thus shorter than unknownStep, which is shorter than any step backwards.
type step uint64

const unknownStep step = math.MaxInt64 + 1

// DistanceTo returns the distance from a to b.
func (a Point) DistanceTo(b Point) Distance {
	d := Distance{total: unknownStep, time: unknownStep}
	if haveTotals(a, b) {
		d.total = step(b.Total - a.Total)
	}
	if haveTimes(a, b) {
		d.time = step(b.Time - a.Time)
	}
	return d
}

// Less reports whether d is shorter than other.
func (d Distance) Less(other Distance) bool {
	if d.total != other.total {
		return d.total < other.total
	}
	return d.time < other.time
}

// SessionStarts holds the points at which sessions began. The zero value is empty.
type SessionStarts struct {
	totals sortedSet
	times  [synchronised + 1]sortedSet // for each rank, the times of the clocks that are at least as good
}

// Add records that a session began at p.
func (s *SessionStarts) Add(p Point) {
	if p.Total != 0 {
		s.totals.add(p.Total)
	}
	if p.Time != 0 {
		for rank := unsynchronised; rank <= p.Clock; rank++ {
			s.times[rank].add(p.Time)
		}
	}
}

// A sortedSet holds distinct numbers in ascending order.
type sortedSet []int64

func (s *sortedSet) add(n int64) {
	if i, found := slices.BinarySearch(*s, n); !found {
		*s = slices.Insert(*s, i, n)
	}
}

// hasBetween reports whether the set has a number above low and below high.
func (s sortedSet) hasBetween(low, high int64) bool {
	i, _ := slices.BinarySearch(s, low+1)
	return i < len(s) && s[i] < high
}
