package billing

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
)

// ErrRough indicates that a meter's spans overlap or do not continue, so that only Read can bill them.
var ErrRough = errors.New("the bill needs each of the meter's measurements")

// named is a meter in a bill.
type named struct {
	*Meter
	ID       string
	thorough bool     // all of its measurements were read, and no spans were merged
	before   *pair    // for a meter without its own readings: the sum of its earlier spans, if they were read
	reached  int64    // the end of the last valid sample that was read
	counted  pair     // the readings at that time
	pages    *station // nil unless it is a charging station

	deliveries *deliveryLog // nil without Options.Deliveries

	billed   []owned // by their time
	edges    []*span // the copies of the interval that ends where the period begins
	copies   int     // number of intervals that repeat one of its billed intervals
	shared   int     // number of intervals that repeat one of another meter
	unjoined bool    // its readings come from different series
}

// owned is a span with its meter.
type owned struct {
	*span
	meter  *named
	copies []*span // spans of the same meter with the same time and energy
}

// closing is a bill under construction.
type closing struct {
	*Bill
	*Options
	fields      []approval.Field
	from, until int64   // the period, with any open end set to that of the spans
	covering    []owned // the intervals and windows, by their start
	unbilled    []owned // the spans that can explain a gap
	reported    []bool  // for each of unbilled
	passed      int     // number of unbilled spans that end before the current gap
}

// closePeriod returns the bill of the meters. With ErrNothing, only the bill's Station is valid.
func closePeriod(o *Options, fields []approval.Field, meters []*named) (*Bill, error) {
	c := &closing{Bill: &Bill{zone: o.zone(), Deliveries: o.Deliveries}, Options: o, fields: fields}
	var ids []string
	for _, m := range meters {
		ids = append(ids, m.ID)
		if m.pages != nil {
			c.sessions(m)
		}
		c.collect(m)
	}
	for _, m := range meters {
		if c.Station != nil && m.pages == nil {
			c.Open = append(c.Open, "the ledger has no page of meter "+m.ID)
			c.Station.unsettled = append(c.Station.unsettled, [2]int64{0, math.MaxInt64})
		}
	}
	c.Meter = strings.Join(ids, " ")
	if !c.bound(meters) {
		return c.Bill, ErrNothing
	}
	if o.Deliveries {
		for _, m := range meters {
			c.closeDeliveries(m)
		}
	}
	continuous := c.Station == nil && !o.Deliveries
	if continuous {
		if err := c.sweep(meters); err != nil {
			return nil, err
		}
	}
	var sum, u pair
	for _, m := range meters {
		if m.readings {
			if err := c.checkRegisters(m); err != nil {
				return nil, err
			}
		}
		own, ownU, err := c.part(m)
		if err := cmp.Or(err, sum.add(own), u.add(ownU)); err != nil {
			return nil, err
		}
	}
	if c.Sum = withU(sumOf(fields, c.Windows, sum), u); len(meters) == 1 {
		c.Sum, c.Meters = c.Meters[0].Sum, nil
	}
	if continuous && len(c.Missing) == 0 && c.Windows == 0 {
		c.miss(c.from, c.until, owned{}, "no interval begins in this period")
	}
	slices.SortStableFunc(c.Missing, func(a, b Missing) int { return a.From.Compare(b.From) })
	c.Complete = len(c.Missing)+len(c.Open)+len(c.Against) == 0
	if o.Every != 0 {
		return c.Bill, c.listSteps(meters)
	}
	return c.Bill, nil
}

const absent = "not on the ledger"

// collect sorts a meter's spans by their use. It adds a span for each range of counters that is missing.
func (c *closing) collect(m *named) {
	for i := range m.spans {
		switch s := (owned{span: &m.spans[i], meter: m}); {
		case s.why != "":
			c.unbilled = append(c.unbilled, s)
		case s.session:
			m.billed = append(m.billed, s)
		case s.from == s.until && s.windows == 0:
			m.edges = append(m.edges, s.span)
		default:
			c.covering = append(c.covering, s)
		}
	}
	for i := 1; i < len(m.seen); i++ {
		before, after := &m.seen[i-1], &m.seen[i]
		if until := max(before.until, after.from); until > c.FromUnixNano && before.until < c.end() {
			c.unbilled = append(c.unbilled, owned{meter: m, span: &span{counters: counters{before.last + 1, after.first - 1},
				from: before.until, until: until, remarks: &remarks{why: absent}}})
		}
	}
}

// bound sets the period. An open end is that of the spans. It returns false if there are none.
func (c *closing) bound(meters []*named) bool {
	first, last := int64(math.MaxInt64), int64(0)
	newest := map[*named]uint64{} // the last counter of each meter's intervals
	for _, s := range c.covering {
		newest[s.meter] = max(newest[s.meter], s.last)
	}
	for _, s := range slices.Concat(c.covering, c.unbilled) {
		if !s.guessed || len(c.covering) == 0 {
			first = min(first, s.from)
		}
		if !s.guessed || s.last > newest[s.meter] {
			last = max(last, s.until)
		}
	}
	for _, m := range meters {
		if m.pages != nil {
			first, last = min(first, m.pages.from), max(last, m.pages.until)
		}
		if m.deliveries != nil {
			first = min(first, m.deliveries.firstAt)
			last = max(last, m.deliveries.end())
		}
	}
	c.from, c.until = cmp.Or(c.FromUnixNano, first), cmp.Or(c.UntilUnixNano, last)
	c.From, c.Until = utc(c.from), utc(c.until)
	return c.from < c.until
}

func (c *closing) note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

func (c *closing) local(unixNano int64) string { return c.Bill.local(time.Unix(0, unixNano)) }

// miss records a fault, limited to the period. s has the counters that are involved, if there are any.
func (c *closing) miss(from, until int64, s owned, why string) {
	within := func(at int64) time.Time { return utc(min(max(at, c.from), c.until)) }
	m := Missing{From: within(from), Until: within(until), Why: why}
	if s.span != nil {
		m.Meter, m.FirstCounter, m.LastCounter = s.meter.ID, s.first, s.last
	}
	if n := len(c.Missing) - 1; n >= 0 && from < until {
		if last := &c.Missing[n]; last.Why == why && last.Meter == m.Meter && last.Until.Equal(m.From) &&
			m.FirstCounter-last.LastCounter <= 1 {
			last.Until, last.LastCounter = m.Until, m.LastCounter
			return
		}
	}
	c.Missing = append(c.Missing, m)
}

// part adds a meter's share to the bill, and returns its amounts and their uncertainties.
func (c *closing) part(m *named) (sum, u pair, err error) {
	var windows, powerCuts uint64
	stated := map[uint64]bool{} // the samples whose uncertainty was added
	for _, s := range m.billed {
		if s.windows == 0 {
			continue
		}
		windows, powerCuts = windows+uint64(s.windows), powerCuts+uint64(s.powerCuts)
		if err = cmp.Or(err, sum.add(s.amounts)); !stated[s.first] {
			stated[s.first], err = true, cmp.Or(err, u.add(s.u))
		}
		c.assess(s)
	}
	if powerCuts > 0 {
		c.note("meter %s reports a power cut in %d of its intervals", m.ID, powerCuts)
	}
	if m.copies > 0 {
		c.note("meter %s delivered %d intervals again; the copies agree, and are billed once", m.ID, m.copies)
	}
	if m.shared > 0 {
		c.note("meter %s has %d intervals that another meter measured with the same results; they are billed for that "+
			"meter", m.ID, m.shared)
	}
	p := Part{Meter: m.ID, Sum: withU(sumOf(c.fields, windows, sum), u)}
	var opening, closing pair
	known := m.before != nil && !m.readings
	if known {
		opening, closing = *m.before, *m.before
		known = closing.add(sum) == nil
	}
	if n := len(m.billed); n > 0 {
		p.From, p.Until = utc(m.billed[0].from), utc(m.billed[n-1].until)
		if m.readings {
			opening, closing, known = m.billed[0].opening, m.billed[n-1].closing(), !m.unjoined
		}
	}
	for i := range p.Registers {
		r := &p.Registers[i]
		if m.pages != nil {
			opening[i], closing[i] = c.stationRegister(m, i, r, opening[i])
		}
		if known && !r.Absent {
			r.Opening, r.Closing = approval.Decimal(opening[i], r.Scale), approval.Decimal(closing[i], r.Scale)
		}
	}
	c.Meters, c.Windows = append(c.Meters, p), c.Windows+windows
	return sum, u, err
}

func withU(s Sum, u pair) Sum {
	for i := range s.Registers {
		if u[i] > 0 {
			s.Registers[i].U = approval.Decimal(u[i], s.Registers[i].Scale)
		}
	}
	return s
}

// checkRegisters checks that each of a meter's billed intervals continues the readings of the one before it. The first
// must continue from the previous period, whose bill ends before any jump.
func (c *closing) checkRegisters(m *named) error {
	before := m.edges
	for _, s := range m.billed {
		own := append([]*span{s.span}, s.copies...)
		continues := func(end *span) bool {
			return slices.ContainsFunc(own, func(start *span) bool { return start.opening == end.closing() })
		}
		switch {
		case len(before) == 0 || before[0].until != s.from || before[0].closing() == s.opening:
		case slices.ContainsFunc(before, continues):
			m.unjoined = m.unjoined || s.from > c.from
		case before[0].calibration[1] != s.calibration[0]:
			c.note("the parameters of meter %s changed at %s, so its readings before and after cannot be compared",
				m.ID, c.local(s.from))
		case before[0].last > s.first && s.carried:
			m.unjoined = m.unjoined || s.from > c.from
			c.note("meter %s filled a gap that ends at %s, so its readings before and after cannot be compared", m.ID,
				c.local(s.from))
		case !m.apart, before[0].last > s.first && !m.thorough: // a merged or an earlier sample may explain it
			return ErrRough
		default:
			c.miss(s.from, s.from, owned{meter: m, span: &span{counters: counters{s.first, s.first}}},
				"the registers do not continue from the previous interval")
		}
		before = own
	}
	return nil
}
