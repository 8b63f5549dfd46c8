package billing

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/approval"
)

// errNothing indicates that a period with an open end has no measurement, so that its end is unknown.
var errNothing = errors.New("there is no certified measurement in this period")

// named is a meter with its id.
type named struct {
	id string
	*meter
	before *pair // for a meter without its own readings: the sum of its earlier windows, if they were read
}

// owned is a run with its meter's id.
type owned struct {
	meter string
	*run
}

// closing is a bill under construction.
type closing struct {
	*Bill
	from, until int64
	billed      []owned // by their start
	unbilled    []owned // the runs that can explain a gap
	reported    []bool  // for each of unbilled
	passed      int     // number of unbilled runs that end before the current gap
}

// close returns the bill of the meters, without Against and Assessment.
func (t *tally) close(meters []named) (*Bill, error) {
	c := &closing{Bill: &Bill{zone: t.Zone}}
	var ids []string
	var sum, u pair
	for _, m := range meters {
		ids, c.Windows = append(ids, m.id), c.Windows+m.windows
		if err := cmp.Or(sum.add(m.sum), u.add(m.u)); err != nil {
			return nil, err
		}
		c.collect(m)
		c.Meters = append(c.Meters, t.part(m))
		if m.powerCuts > 0 {
			c.note("meter %s reports a power cut in %d of its intervals", m.id, m.powerCuts)
		}
	}
	c.Meter, c.Sum = strings.Join(ids, " "), withU(sumOf(t.fields, c.Windows, sum), u)
	if len(meters) == 1 {
		c.Sum, c.Meters = c.Meters[0].Sum, nil
	}
	if !c.bound(t.FromUnixNano, t.UntilUnixNano) {
		return nil, errNothing
	}
	for _, m := range meters {
		c.checkOpening(m)
	}
	c.sweep()
	if c.Complete = len(c.Missing) == 0; c.Complete && c.Windows == 0 {
		c.miss(c.from, c.until, owned{}, "no interval begins in this period")
		c.Complete = false
	}
	if t.Every != 0 {
		return c.Bill, t.listSteps(c)
	}
	return c.Bill, nil
}

func withU(s Sum, u pair) Sum {
	for i := range s.Registers {
		if u[i] > 0 {
			s.Registers[i].U = approval.Decimal(u[i], s.Registers[i].Scale)
		}
	}
	return s
}

// part returns a meter's share, with its readings if they are known.
func (t *tally) part(m named) Part {
	p := Part{Meter: m.id, Sum: withU(sumOf(t.fields, m.windows, m.sum), m.u)}
	var first, last *run
	for i := range m.runs {
		if r := &m.runs[i]; r.why == "" {
			if first == nil || r.from < first.from {
				first = r
			}
			if last == nil || r.until > last.until {
				last = r
			}
		}
	}
	if first == nil {
		return p
	}
	p.From, p.Until = utc(first.from), utc(last.until)
	opening, closing := first.opening, last.closing
	if !m.readings {
		if m.before == nil {
			return p
		}
		if opening, closing = *m.before, *m.before; closing.add(m.sum) != nil {
			return p
		}
	}
	for i := range p.Registers {
		r := &p.Registers[i]
		r.Opening, r.Closing = approval.Decimal(opening[i], r.Scale), approval.Decimal(closing[i], r.Scale)
	}
	return p
}

const absent = "not on the ledger"

// collect takes a meter's runs. It adds a run for each range of counters that is missing between two of them.
func (c *closing) collect(m named) {
	for i := range m.runs {
		r := &m.runs[i]
		if r.why == "" {
			c.billed = append(c.billed, owned{m.id, r})
		} else {
			c.unbilled = append(c.unbilled, owned{m.id, r})
		}
		if i == 0 || r.First == m.runs[i-1].Last+1 {
			continue
		}
		before := &m.runs[i-1]
		for _, gap := range (measurements.Counters{{First: before.Last + 1, Last: r.First - 1}}).Without(m.counters) {
			c.unbilled = append(c.unbilled, owned{m.id,
				&run{Span: gap, from: before.until, until: max(before.until, r.from), why: absent}})
		}
	}
}

// bound sets the period. An open end is that of the measurements. It returns false if there are none.
func (c *closing) bound(from, until int64) bool {
	first, last := int64(math.MaxInt64), int64(0)
	for _, r := range slices.Concat(c.billed, c.unbilled) {
		if last = max(last, r.until); !r.guessed || len(c.billed) == 0 {
			first = min(first, r.from)
		}
	}
	c.from, c.until = cmp.Or(from, first), cmp.Or(until, last)
	c.From, c.Until = utc(c.from), utc(c.until)
	return c.from < c.until
}

func (c *closing) note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

func (c *closing) local(unixNano int64) string {
	return time.Unix(0, unixNano).In(c.zone).Format(time.RFC3339Nano)
}

// miss records a fault, limited to the period. r has the counters that are involved, if there are any.
func (c *closing) miss(from, until int64, r owned, why string) {
	var counters measurements.Span
	if r.run != nil {
		counters = r.Span
	}
	within := func(at int64) int64 { return min(max(at, c.from), c.until) }
	c.Missing = append(c.Missing, missingOf(within(from), within(until), r.meter, counters, why))
}

// sweep goes through the period, and records every time that the billed runs do not cover exactly once.
func (c *closing) sweep() {
	byStart := func(a, b owned) int { return cmp.Compare(a.from, b.from) }
	slices.SortStableFunc(c.billed, byStart)
	slices.SortStableFunc(c.unbilled, byStart)
	c.reported = make([]bool, len(c.unbilled))
	const outer = "no measurement on the ledger"
	var reach owned // the run that reaches furthest so far
	for _, r := range c.billed {
		switch {
		case reach.run == nil && r.from < c.from:
			c.note("an interval that began at %s extends into this period; it belongs to the previous one", c.local(r.from))
		case reach.run == nil && r.from-c.from > r.slack:
			c.gap(c.from, r.from, outer)
		case reach.run == nil:
		case r.from-reach.until > reach.slack && r.meter == reach.meter:
			c.gap(reach.until, r.from, "not measured")
		case r.from-reach.until > reach.slack:
			c.gap(reach.until, r.from, fmt.Sprintf("not measured, between meters %s and %s", reach.meter, r.meter))
		case reach.until-r.from > reach.slack && r.meter == reach.meter:
			c.miss(r.from, min(r.until, reach.until), r, "measured twice, and billed twice")
		case reach.until-r.from > reach.slack:
			c.miss(r.from, min(r.until, reach.until), owned{},
				fmt.Sprintf("measured by both %s and %s, and billed for both", reach.meter, r.meter))
		case r.meter == reach.meter:
			c.checkRegisters(r, reach.closing, reach.calibration[1])
		}
		if reach.run == nil || r.until > reach.until {
			reach = r
		}
	}
	switch {
	case reach.run == nil:
		c.gap(c.from, c.until, outer)
	case c.until-reach.until > reach.slack:
		c.gap(reach.until, c.until, outer)
	case reach.until > c.until:
		c.note("the last interval ends at %s, after this period; it is billed in full", c.local(reach.until))
	}
	for i, r := range c.unbilled {
		switch {
		case c.reported[i]:
		case r.why == absent:
			c.miss(r.from, r.until, r, absent)
		default:
			c.note("meter %s, %s: not billed (%s), but that leaves no gap in this period", r.meter, r.Span, r.why)
		}
	}
	slices.SortStableFunc(c.Missing, func(a, b Missing) int { return a.From.Compare(b.From) })
}

// checkRegisters compares the opening readings of a run with the closing readings of the interval before it.
func (c *closing) checkRegisters(r owned, readings pair, calibration uint32) {
	switch {
	case r.opening == readings:
	case r.calibration[0] != calibration:
		c.note("the parameters of meter %s changed at %s, so its readings before and after cannot be compared",
			r.meter, c.local(r.from))
	default:
		c.miss(r.from, r.from, owned{r.meter, &run{Span: measurements.Span{First: r.First, Last: r.First}}},
			"the registers do not continue from the previous interval")
	}
}

// checkOpening checks that a meter's readings continue from the previous period, whose bill ends before any jump.
func (c *closing) checkOpening(m named) {
	first := slices.IndexFunc(m.runs, func(r run) bool { return r.why == "" && r.from == c.from })
	if first >= 0 && m.previous.counter != 0 {
		c.checkRegisters(owned{m.id, &m.runs[first]}, m.previous.closing, m.previous.calibration)
	}
}

// gap records a time without a billed interval. The unbilled runs explain what they can, and the rest gets the given
// reason.
func (c *closing) gap(from, until int64, otherwise string) {
	at, slack := from, int64(0)
	for c.passed < len(c.unbilled) && c.unbilled[c.passed].until <= from {
		c.passed++
	}
	for i := c.passed; i < len(c.unbilled) && c.unbilled[i].from < until; i++ {
		r := c.unbilled[i]
		if r.until-r.slack <= from || r.from+r.slack >= until {
			continue
		}
		if r.from-at > max(slack, r.slack) {
			c.miss(at, r.from, owned{}, otherwise)
		}
		why := r.why
		if r.guessed {
			why += " (its time is unknown)"
		}
		c.miss(max(from, r.from), min(until, r.until), r, why)
		c.reported[i], at, slack = true, max(at, r.until), r.slack
	}
	if until-at > slack {
		c.miss(at, until, owned{}, otherwise)
	}
}

// listSteps lists every step of the period, including those without an interval.
func (t *tally) listSteps(c *closing) error {
	for at := c.from; at < c.until; {
		if len(c.Steps) == maxSteps {
			return errSteps
		}
		from, until := t.Every.around(at, t.Zone)
		s := cmp.Or(t.steps[from], new(step))
		until = min(until, c.until)
		c.Steps = append(c.Steps, Step{From: utc(at), Until: utc(until), Local: c.local(at),
			Sum: sumOf(t.fields, s.windows, s.sum), Straddling: s.straddling, Complete: !s.objected,
			objected: s.objected})
		at = until
	}
	for _, m := range c.Missing {
		first := sort.Search(len(c.Steps)-1, func(i int) bool { return c.Steps[i].Until.After(m.From) })
		for i := first; i == first || i < len(c.Steps) && c.Steps[i].From.Before(m.Until); i++ {
			c.Steps[i].Missing++
			c.Steps[i].Complete = false
		}
	}
	return nil
}
