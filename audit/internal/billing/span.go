package billing

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// A span is the energy that a meter counted between two times: an interval, a window, a charging session, or several
// intervals or windows that join. A span of a sample that is not billed has a reason instead of energy.
type span struct {
	counters
	from, until int64
	amounts, u  pair
	opening     pair // the meter's readings at the start, if it has registers
	*remarks
	calibration [2]uint32 // of the first and the last sample
	slack       int32     // by how many nanoseconds the next span may begin early or late
	// windows is the number of intervals in the span that belong to the period. The interval before the period has
	// no amounts, but its end and its readings help to prove the period's start.
	windows   uint32
	powerCuts uint32 // number of those intervals with a power cut

	session    bool // it belongs to the period in which it ends, and other evidence accounts for the time around it
	unfinished bool // it was signed before its interval ended
	installed  bool // it is the meter's first interval, for part of which the meter had no power
	carried    bool // its opening readings are zero, or were carried over a gap: the signer may not have known them
}

var noRemarks remarks

// closing returns the readings at the end of the span. Meter.add has checked that they do not overflow.
func (s *span) closing() pair { return pair{s.opening[0] + s.amounts[0], s.opening[1] + s.amounts[1]} }

// at returns the time that determines the span's period and step.
func (s *span) at() int64 {
	if s.session {
		return s.until
	}
	return s.from
}

func (s *span) extend(next *span) (err error) {
	if s.windows == 0 && s.why == "" {
		s.first, s.u = next.first, next.u
	} else if s.last != next.first { // a sample states one uncertainty for all of its intervals
		err = s.u.add(next.u)
	}
	s.last, s.until, s.slack, s.calibration[1] = next.last, next.until, next.slack, next.calibration[1]
	s.windows, s.powerCuts, s.unfinished = s.windows+next.windows, s.powerCuts+next.powerCuts, next.unfinished
	return cmp.Or(err, s.amounts.add(next.amounts))
}

// remarks holds what consecutive samples often share.
type remarks struct {
	why        string              // why the sample is not billed, or ""
	guessed    bool                // it is not billed, and its times only bound its unknown time
	assessment *receipt.Assessment // nil if the caller assesses the bill
}

// pair has a number for each of a bill's registers, usually import and export.
type pair [2]int64

var errTooLarge = errors.New("the sum is too large: bill a shorter period")

func (p *pair) add(q pair) error {
	for i, n := range q {
		if magnitude := max(n, -n); magnitude < 0 || magnitude > math.MaxInt64-max(p[i], -p[i]) {
			return errTooLarge
		}
		p[i] += n
	}
	return nil
}

// counters is an inclusive range of counters. The zero value is empty.
type counters struct{ first, last uint64 }

func (c counters) String() string {
	if c.first == c.last {
		return fmt.Sprintf("counter %d", c.first)
	}
	return fmt.Sprintf("counters %d to %d", c.first, c.last)
}
