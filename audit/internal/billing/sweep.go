package billing

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// NoMeasurement is the reason for a gap at either end of a period.
const NoMeasurement = "no measurement on the ledger"

const (
	notMeasured         = "not measured"
	measuredDifferently = "measured twice, with different results; billed once"
)

// overlaps reports whether a span repeats time that earlier spans cover until reach. A smaller overlap can come from a
// sample clock that is too fast: the module for waveforms accepts an error of one part in 40.
func overlaps(reach, from, until int64) bool { return reach-from > (until-from)/40 }

// sweep goes through the intervals and windows of the period. It bills each time once, and records every time that
// they do not cover or on which they disagree. Of several copies, it bills the longest, and then the first signed.
func (c *closing) sweep(meters []*named) error {
	slices.SortFunc(c.covering, func(a, b owned) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.until, a.until),
			strings.Compare(a.meter.ID, b.meter.ID), cmp.Compare(a.first, b.first))
	})
	slices.SortStableFunc(c.unbilled, func(a, b owned) int { return cmp.Compare(a.from, b.from) })
	c.reported = make([]bool, len(c.unbilled))
	var reach owned // the span that reaches furthest so far
	for _, s := range c.covering {
		billed := true
		switch slack := int64(cmp.Or(reach.span, s.span).slack); {
		case reach.span == nil && s.from < c.from:
			c.note("an interval that began at %s extends into this period; it belongs to the previous one", c.local(s.from))
		case reach.span == nil && s.from-c.from > slack:
			c.gap(c.from, s.from, NoMeasurement)
		case reach.span == nil:
		case s.from-reach.until > slack && s.meter == reach.meter:
			c.gap(reach.until, s.from, notMeasured)
		case s.from-reach.until > slack:
			c.gap(reach.until, s.from, fmt.Sprintf("not measured, between meters %s and %s", reach.meter.ID, s.meter.ID))
		case reach.until-s.from <= slack:
		case !s.meter.apart || !reach.meter.apart:
			return ErrRough
		default:
			billed = c.overlap(reach, s)
		}
		if billed {
			s.meter.billed = append(s.meter.billed, s)
		}
		if reach.span == nil || s.until > reach.until {
			reach = s
		}
	}
	switch {
	case reach.span == nil:
		c.gap(c.from, c.until, NoMeasurement)
	case c.until-reach.until > int64(reach.slack):
		c.gap(reach.until, c.until, NoMeasurement)
	case reach.until > c.until && reach.unfinished && reach.windows > 0:
		c.miss(c.until, c.until, reach, "the last interval was signed before it ended")
	case reach.until > c.until:
		c.note("the last interval ends at %s, after this period; it is billed in full", c.local(reach.until))
	}
	c.checkInstalled(meters)
	for i, s := range c.unbilled {
		switch {
		case c.reported[i]:
		case s.why != absent:
			c.note("meter %s, %s: not billed (%s), but that leaves no gap in this period", s.meter.ID, s.counters, s.why)
		case s.from > c.FromUnixNano && s.until < c.end():
			c.miss(s.from, s.until, s, absent)
		}
	}
	return nil
}

// overlap handles a span that begins before an earlier one ends, and reports whether it is billed.
func (c *closing) overlap(earlier, s owned) (billed bool) {
	m, together := s.meter, s.from == earlier.from
	n := len(m.billed) - 1
	again := n >= 0 && m.billed[n].from == s.from
	if together && !again && m != earlier.meter && s.unfinished && earlier.installed {
		earlier.installed = false // checkInstalled has nothing more to ask
		c.note("meter %s replaced meter %s at %s; that interval is billed for both", earlier.meter.ID, m.ID,
			c.local(s.until))
		return true
	}
	same := together && s.until == earlier.until && s.amounts == earlier.amounts
	if again {
		// The meter may have signed the interval once while it was unfinished, and once in full.
		first := &m.billed[n]
		same = s.until == first.until && s.amounts == first.amounts ||
			s.until < first.until && s.unfinished && s.amounts[0] <= first.amounts[0] && s.amounts[1] <= first.amounts[1]
		if same {
			first.copies = append(first.copies, s.span)
		}
	}
	until := min(s.until, earlier.until)
	switch {
	case same && again:
		m.copies += int(s.windows)
	case same && m != earlier.meter:
		m.shared += int(s.windows)
	case same: // both copies repeat an interval that is not billed
	case m != earlier.meter:
		c.miss(s.from, until, owned{}, fmt.Sprintf("measured by both %s and %s, with different results; billed for %[1]s",
			earlier.meter.ID, m.ID))
	case overlaps(earlier.until, s.from, s.until):
		c.miss(s.from, until, s, measuredDifferently)
	default:
		c.miss(s.from, until, s, "measured twice")
		return true
	}
	return false
}

// checkInstalled reports a meter that may have replaced another within the period's first interval, if the other has
// signed nothing for that time. Later in the period, that would leave a gap.
func (c *closing) checkInstalled(meters []*named) {
	if len(meters) < 2 || len(c.covering) == 0 {
		return
	}
	if s := c.covering[0]; s.installed && s.windows > 0 &&
		slices.ContainsFunc(meters, func(m *named) bool { return len(m.billed)+len(m.edges) == 0 }) {
		c.miss(s.from, s.from, s, "this meter had no power for part of its first interval, and no other meter has "+
			"signed that part")
	}
}

// gap records a time without a span. The unbilled spans explain what they can, and the rest gets the given reason.
func (c *closing) gap(from, until int64, otherwise string) {
	at, slack := from, int64(0)
	for c.passed < len(c.unbilled) && c.unbilled[c.passed].until <= from {
		c.passed++
	}
	for i := c.passed; i < len(c.unbilled) && c.unbilled[i].from < until; i++ {
		s := c.unbilled[i]
		own := int64(s.slack)
		if s.until-own <= from || s.from+own >= until {
			continue
		}
		if s.from-at > max(slack, own) {
			c.miss(at, s.from, owned{}, otherwise)
		}
		why := s.why
		if s.guessed {
			why += " (its time is unknown)"
		}
		c.miss(max(from, s.from), min(until, s.until), s, why)
		c.reported[i], at, slack = true, max(at, s.until), own
	}
	if until-at > slack {
		c.miss(at, until, owned{}, otherwise)
	}
}
