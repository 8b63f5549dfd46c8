package billing

import (
	"errors"
	"fmt"
	"math"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// A span is what a meter counted between two times: an interval, a session, a delivery, or several intervals that were
// merged. Two kinds of span have no amounts:
//
//   - An unbillable span stands for samples that are invalid or lost. Its status gives the reason.
//   - A lead-in is an interval of the previous period that reaches the start of this one. Its end and its readings
//     prove that nothing is missing there.
//
// The fields are narrow, because a pass over the ledger keeps a span for every meter.
type span struct {
	counters      // of its samples
	from, until   int64
	amounts       pair
	uncertainty   pair // of its whole samples
	startReadings pair // if the meter has registers; a lead-in has no amounts, so it keeps its end readings here
	*status
	tariffs *tariffSplit // nil if the bill has no tariffs, or the span has no intervals

	firstParametersID uint32 // sample.parametersID of the first sample
	lastParametersID  uint32 // and of the last
	slackNano         int32  // by how much the next span may begin early or late
	count             uint32 // number of intervals, sessions or deliveries that belong to the period
	powerCuts         uint32 // number of those intervals with a power cut

	discrete   bool // it is a session or a delivery, so the time around it need not be covered
	unfinished bool // it was signed before its last interval ended
	// needsPredecessor reports that this is the meter's very first interval, and that the meter had no power for part
	// of it. A replaced meter may have measured that part. The sweep clears the field when it finds the part.
	needsPredecessor bool
	readingsAssumed  bool // see sample.readingsAssumed
}

// A status determines whether a sample can be billed and relied on.
type status struct {
	whyUnbillable string              // empty for a valid sample
	timeUnknown   bool                // the sample is unbillable, and its times are only bounds
	assessment    *receipt.Assessment // nil if the caller assesses the bill
}

// plainStatus is shared by all valid spans without an assessment, to save memory. It must not be changed.
var plainStatus status

func (s *status) isBillable() bool { return s.whyUnbillable == "" }

func (s *span) isLeadIn() bool { return s.count == 0 && s.isBillable() }

func (s *span) slack() int64 { return int64(s.slackNano) }

// endsAt reports whether the span ends at a time, give or take its slack.
func (s *span) endsAt(at int64) bool { return abs(at-s.until) <= s.slack() }

// endReadings returns the readings at the end of the span. Meter.addIntervals has checked that they do not overflow.
func (s *span) endReadings() pair {
	return pair{s.startReadings[0] + s.amounts[0], s.startReadings[1] + s.amounts[1]}
}

func (s *span) startsAtZero() bool { return s.startReadings == pair{} }

// billedAt returns the time that determines the span's period and step: the start of an interval, or the end of a
// session. The span of a delivery has no length.
func (s *span) billedAt() int64 {
	if s.discrete {
		return s.until
	}
	return s.from
}

// extend merges next into s. The caller has checked Meter.canMerge.
func (s *span) extend(next *span) error {
	switch {
	case s.isLeadIn():
		// The lead-in's sample contributes nothing to the period.
		s.first = next.first
		s.uncertainty = next.uncertainty
	case s.last != next.first:
		// A sample states one uncertainty for all of its intervals, so only a new sample adds to it.
		if err := s.uncertainty.add(next.uncertainty); err != nil {
			return err
		}
	}
	s.last = next.last
	s.until = next.until
	s.slackNano = next.slackNano
	s.lastParametersID = next.lastParametersID
	s.unfinished = next.unfinished
	s.count += next.count
	s.powerCuts += next.powerCuts
	if err := s.extendTariffs(next); err != nil {
		return err
	}
	return s.amounts.add(next.amounts)
}

// counters is an inclusive range of counters. The zero value is empty.
type counters struct{ first, last uint64 }

func oneCounter(counter uint64) counters { return counters{first: counter, last: counter} }

func (c counters) String() string {
	if c.first == c.last {
		return fmt.Sprintf("counter %d", c.first)
	}
	return fmt.Sprintf("counters %d to %d", c.first, c.last)
}

// isSameOrNext reports whether counter equals previous or follows it directly.
func isSameOrNext(previous, counter uint64) bool {
	return counter == previous || counter == previous+1
}

// maxColumns is the largest number of values in a bill.
const maxColumns = 2

// A pair has a number for each of a bill's values, which are usually the imported and the exported energy.
type pair [maxColumns]int64

var errTooLarge = errors.New("the sum is too large: bill a shorter period")

// add adds q to p. It returns errTooLarge if the sum of their magnitudes does not fit in an int64.
func (p *pair) add(q pair) error {
	for i, n := range q {
		if n == math.MinInt64 || abs(n) > math.MaxInt64-abs(p[i]) {
			return errTooLarge
		}
		p[i] += n
	}
	return nil
}

func abs(n int64) int64 { return max(n, -n) }

// A tally is a sum of spans. Its fields have the same meaning as in a span.
type tally struct {
	count, powerCuts     uint64
	amounts, uncertainty pair
}

func (t *tally) add(other tally) error {
	t.count += other.count
	t.powerCuts += other.powerCuts
	if err := t.amounts.add(other.amounts); err != nil {
		return err
	}
	return t.uncertainty.add(other.uncertainty)
}

// toSum returns the tally as a bill shows it, with the names, units and scales of fields.
func (t *tally) toSum(fields []approval.Field) Sum {
	registers := make([]Register, len(fields))
	for i, f := range fields {
		registers[i] = Register{
			Name:       f.Name,
			Unit:       f.Unit,
			Scale:      f.Scale,
			Amount:     t.amounts[i],
			Difference: approval.Decimal(t.amounts[i], f.Scale),
		}
		if t.uncertainty[i] > 0 {
			registers[i].U = approval.Decimal(t.uncertainty[i], f.Scale)
		}
	}
	return Sum{Windows: t.count, Registers: registers}
}
