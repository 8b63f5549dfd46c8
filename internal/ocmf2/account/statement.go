package account

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/internal/ocmf2"
)

// Statement is the account of one period. Rows are identified by their index in the slice passed to Close.
type Statement struct {
	Sessions []int // the period's sessions, billed or not, in the station's order
	Billed   []int
	// Unchecked counts the billed sessions with a signature that only the importer has checked.
	Unchecked int
	// From and Until are the start of the first billed session and the end of the last, in Unix seconds.
	From, Until    int64
	Import, Export Sum
	Issues         []Issue  // why the readings do not add up
	Open           string   // why more sessions might belong to the period; "" if none can
	Notes          []string // remarks that do not affect the sums
	MissingPages   []string // pages missing from the whole history, as in "T5 to T6"

	// Outside reports that the period is before or after all rows. Earliest and Latest are then the times of the first
	// and the last row.
	Outside          bool
	Earliest, Latest int64
}

// Complete reports whether the readings add up.
func (s *Statement) Complete() bool { return len(s.Issues) == 0 && s.Open == "" && !s.Outside }

// Sum is the energy of one direction, in mWh. For a register that restarts with each session, the opening and the
// closing reading are sums of all earlier sessions.
type Sum struct {
	Opening, Closing, Energy int64
	// the registers that were read; nil if the station has none for this direction
	Registers  []ocmf2.Register
	PerSession bool
}

// Issue is something that is not accounted for.
type Issue struct {
	From, Until int64 // Unix seconds
	Row         int   // -1 if the issue is between rows
	Why         string
}

// direction names the values of a register.
type direction struct {
	energy, begin, end, register int
	name                         string
}

var (
	imported = direction{ocmf2.ValueEnergy, ocmf2.ValueRegisterBegin, ocmf2.ValueRegisterEnd, ocmf2.ValueRegister,
		"the register"}
	exported = direction{ocmf2.ValueExportEnergy, ocmf2.ValueExportBegin, ocmf2.ValueExportEnd,
		ocmf2.ValueExportRegister, "the export register"}
	total = direction{0, ocmf2.ValueTotalBegin, ocmf2.ValueTotalEnd, ocmf2.ValueTotalRegister, "the register"}
)

// running reports whether the row has a running total of this direction.
func (d direction) running(e *Entry) bool {
	code := ocmf2.Register(e.Values[d.register])
	return code != ocmf2.None && !code.PerSession()
}

// closer is the state of Close.
type closer struct {
	Statement

	from, until int64
	items       []*item
	billable    []*item  // billable items of all periods
	totals      [2]*item // the last rows with a reading of the running totals of import and export
}

// Close returns the account of the sessions that ended in the period [from, until). Both bounds are Unix seconds, and
// 0 means no bound. The rows must be sorted by counter.
func Close(rows []Row, from, until int64) *Statement {
	c := closer{from: from, until: cmp.Or(until, math.MaxInt64), items: order(current(rows))}
	date(c.items)
	for i, row := range rows {
		if !row.HasPages() && c.within(row.ImportedAt) {
			c.Sessions = append(c.Sessions, i)
			c.Issues = append(c.Issues, Issue{row.ImportedAt, row.ImportedAt, i, "refused or late: " + codeName(row.Code)})
		}
	}
	for i := range c.items {
		c.step(i)
	}
	c.Import, c.Export = c.sum(imported), c.sum(exported)
	closed := until == 0 || c.closed(rows)
	if len(c.items) > 0 {
		last := c.items[len(c.items)-1]
		c.Earliest, c.Latest = c.items[0].at, last.at
		if !closed {
			c.Open = fmt.Sprintf("the ledger has no page after T%d, and the station may have signed more", last.Last())
		}
	}
	enclosed := len(c.items) > 0 && c.Earliest < from && until != 0 && closed
	c.Outside = len(c.Sessions) == 0 && len(c.Issues) == 0 && !enclosed
	return &c.Statement
}

func (c *closer) within(at int64) bool { return at >= c.from && at < c.until }

// touches reports whether an event between the end of item a and the end of item b might belong to the period.
func (c *closer) touches(a, b *item) bool { return b.high >= c.from && a.low < c.until }

// between records an issue between two items, if the issue might belong to the period.
func (c *closer) between(a, b *item, format string, args ...any) {
	if c.touches(a, b) {
		c.Issues = append(c.Issues, Issue{a.at, max(a.at, b.begun()), -1, fmt.Sprintf(format, args...)})
	}
}

// about records an issue with one item, if the issue might belong to the period.
func (c *closer) about(it *item, format string, args ...any) {
	if c.touches(it, it) {
		c.Issues = append(c.Issues, Issue{it.begun(), it.at, it.index, fmt.Sprintf(format, args...)})
	}
}

// begun returns when the item began. If the item's own time is unusable, it returns the estimated end time.
func (it *item) begun() int64 {
	if at := it.Values[ocmf2.ValueBegunAt]; at >= schema.Earliest && at <= it.at &&
		it.at == it.Values[ocmf2.ValueEndedAt] {
		return at
	}
	return it.at
}

func (c *closer) note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

// step accounts for one item and for what lies between it and the one before.
func (c *closer) step(i int) {
	it := c.items[i]
	var before *item
	if i > 0 {
		before = c.items[i-1]
		c.pages(before, it)
	}
	if c.repeated(i) {
		return
	}
	// A record that repeats the first reading of a voided fragment belongs to the same session.
	voided := it.Code == ocmf2.Valid && before != nil && before.Code != ocmf2.Valid && before.Session() &&
		it.SameBegin(&before.Entry) && it.Values[ocmf2.ValueBegunAt] > 0
	known := c.follow(0, total, it, voided)
	c.follow(1, exported, it, voided)
	if it.Session() && c.within(it.at) {
		c.Sessions = append(c.Sessions, it.index)
	}
	switch {
	case it.Code == ocmf2.NoSession:
	case it.Code == ocmf2.Incomplete:
		if !known {
			c.about(it, "%s: the session has no begin or no end, so its energy is unknown", it.Pages())
		}
	case it.Code != ocmf2.Valid, it.Late:
		c.about(it, "refused or late: %s", codeName(it.Code))
	case voided:
		c.about(it, "%s: an earlier page of this session is refused: %s", it.Pages(), codeName(before.Code))
	default:
		c.bill(it)
	}
}

// repeated reports whether the item only repeats readings of the session before or after it.
func (c *closer) repeated(i int) bool {
	it := c.items[i]
	if it.Code == ocmf2.Incomplete && i+1 < len(c.items) && c.items[i+1].Code == ocmf2.Valid &&
		it.SameBegin(&c.items[i+1].Entry) {
		return true
	}
	if len(c.billable) == 0 {
		return false
	}
	last := c.billable[len(c.billable)-1]
	v := &it.Values
	if it.Repeats(&last.Entry) {
		if v[ocmf2.ValueEndedAt] == 0 && it.End().Total == 0 {
			c.about(it, "%s has the energy of %s and no time, so it may or may not repeat it", it.Pages(), last.Pages())
		}
		return true
	}
	// Version 1.0.0 refuses a reading between sessions as INCOMPLETE too. It still shows the last session's energy.
	idle := it.filler() && it.First() == it.Last() && v[ocmf2.ValueRegisterEnd] > 0 && last.perSession
	return it.Code == ocmf2.Incomplete && v[ocmf2.ValueRegisterBegin] == v[ocmf2.ValueRegisterEnd] &&
		it.agrees(&last.Entry, ocmf2.ValueRegisterEnd) && (idle || it.agrees(&last.Entry, ocmf2.ValueEndedAt))
}

// pages checks that item b starts on the page after the last page of item a.
func (c *closer) pages(a, b *item) {
	missing := func(first, last int64) {
		text := pages('T', first, last)
		c.MissingPages = append(c.MissingPages, text)
		if first == last {
			c.between(a, b, "page %s is not on the ledger", text)
		} else {
			c.between(a, b, "pages %s are not on the ledger", text)
		}
	}
	if b.First() > a.Last()+1 {
		missing(a.Last()+1, b.First()-1)
	}
	if b.First() > a.Last() {
		return
	}
	if a.First() == b.First() && a.agrees(&b.Entry, ocmf2.ValueBegunAt) && a.Begin().Time > 0 {
		c.between(a, b, "page T%d is there twice", b.First())
		return
	}
	// The last page before a restart is unknown, so only running totals can show that no energy is missing.
	restart := fmt.Sprintf("the page counter restarted: T%d follows T%d", b.First(), a.Last())
	switch export := b.Values[exported.register] != 0; {
	case !total.running(&a.Entry) || !total.running(&b.Entry) || export && !exported.running(&b.Entry):
		c.between(a, b, "%s, and no running total shows that no session is missing", restart)
	case c.touches(a, b):
		c.note("%s", restart)
	}
	if b.First() > 1 {
		missing(1, b.First()-1)
	}
}

// follow checks that a running total rose only within sessions. It reports whether the item has a reading of it.
func (c *closer) follow(n int, d direction, it *item, voided bool) bool {
	last, valid := c.totals[n], it.Code == ocmf2.Valid
	if !d.running(&it.Entry) {
		if valid {
			c.totals[n] = nil
		}
		return false
	}
	changed := last != nil && !last.Old && !it.Old && !it.agrees(&last.Entry, d.register)
	if changed && !valid {
		return false // readings outside sessions may list fewer registers
	}
	c.totals[n] = it
	if own := it.Values[d.end] - it.Values[d.begin]; own != 0 && !it.Session() {
		c.about(it, "%s counted %s without a session, in %s", d.name, energy(own), it.Pages())
	}
	if last == nil || voided {
		return true
	}
	switch step := it.Values[d.begin] - last.Values[d.end]; {
	case changed && last.Code == ocmf2.Valid:
		c.between(last, it, "the station reports another register from T%d on", it.First())
	case changed:
	case step > 0:
		c.between(last, it, "%s counted %s without a session", d.name, energy(step))
	case step < 0:
		c.between(last, it, "%s fell by %s from T%d to T%d", d.name, energy(-step), last.Last(), it.First())
	}
	return true
}

// bill accounts for a valid session.
func (c *closer) bill(it *item) {
	c.billable = append(c.billable, it)
	v := &it.Values
	if it.Old && it.Last()-it.First() > 1 && !it.filled {
		c.about(it, "module 1.0.0 did not read %s, so %s may be two sessions or a void one: import the records again",
			pages('T', it.First()+1, it.Last()-1), it.Pages())
	}
	own, doubtful := v[ocmf2.ValueEndedAt], it.low != it.high || it.at != it.time()
	if doubtful && v[ocmf2.ValueEnergy]+v[ocmf2.ValueExportEnergy] > 0 {
		inside := it.low >= c.from && (it.high < c.until || c.until == math.MaxInt64)
		switch {
		case !inside && c.touches(it, it), own >= schema.Earliest && c.within(own) && !c.within(it.at):
			c.Issues = append(c.Issues, Issue{it.low, it.at, it.index, fmt.Sprintf(
				"%s has no usable time, so its %s may belong to another period", it.Pages(), energy(v[ocmf2.ValueEnergy]))})
		case inside:
			c.note("%s has no usable time, and is billed by its pages", it.Pages())
		}
	}
	if !c.within(it.at) {
		return
	}
	if len(c.Billed) == 0 {
		c.From = it.begun()
	}
	c.Billed, c.Until = append(c.Billed, it.index), it.at
	if v[ocmf2.ValueSignatures] == 0 || it.filled {
		c.Unchecked++
	}
	if n := v[ocmf2.ValueAssignmentError]; n > 0 && n <= int64(len(ocmf2.AssignmentErrors)) {
		c.note("%s: the station reports %s for the driver's identification", it.Pages(), ocmf2.AssignmentErrors[n-1])
	}
}

// sum adds up one direction. Its last check is the definition of a complete bill, regardless of what the other checks
// found.
func (c *closer) sum(d direction) (s Sum) {
	var earlier int64
	var billed, before []*item
	for _, it := range c.billable {
		switch {
		case it.Values[d.register] == 0:
		case c.within(it.at):
			billed = append(billed, it)
			s.Energy += it.Values[d.energy]
		case it.at < c.from:
			before = append(before[:0], it)
			earlier += it.Values[d.energy]
		}
	}
	read := billed
	if len(read) == 0 {
		read = before
	}
	for _, it := range read {
		code := ocmf2.Register(it.Values[d.register])
		if !slices.Contains(s.Registers, code) {
			s.Registers = append(s.Registers, code)
		}
		s.PerSession = s.PerSession || code.PerSession() || d == imported && it.perSession
	}
	switch {
	case s.PerSession:
		s.Opening, s.Closing = earlier, earlier+s.Energy
	case len(billed) > 0:
		s.Opening, s.Closing = billed[0].Values[d.begin], billed[len(billed)-1].Values[d.end]
	case len(before) > 0:
		s.Opening, s.Closing = before[0].Values[d.end], before[0].Values[d.end]
	}
	if s.Closing-s.Opening != s.Energy && len(c.Issues) == 0 {
		c.Issues = append(c.Issues, Issue{c.From, c.Until, -1, fmt.Sprintf("%s counted %s, and the sessions %s", d.name,
			energy(s.Closing-s.Opening), energy(s.Energy))})
	}
	return s
}

// closed reports whether a reading after the period shows that no further session belongs to the period. Such a
// reading is a later page, or a fiscal reading at which the running totals had not moved.
func (c *closer) closed(rows []Row) bool {
	if len(c.items) > 0 && c.items[len(c.items)-1].low >= c.until {
		return true
	}
	if c.totals[0] == nil || c.totals[0] != c.items[len(c.items)-1] {
		return false
	}
	last := c.totals[0]
	return slices.ContainsFunc(rows, func(r Row) bool {
		return r.Fiscal() && r.Code == ocmf2.NoSession && r.time() >= c.until && !r.End().Loose &&
			r.agrees(&last.Entry, total.register, total.end) && (last.Values[exported.register] == 0 ||
			exported.running(&last.Entry) && r.agrees(&last.Entry, exported.register, exported.end))
	})
}

// energy formats mWh as kWh.
func energy(mWh int64) string {
	return strings.TrimSuffix(strings.TrimRight(big.NewRat(mWh, 1_000_000).FloatString(6), "0"), ".") + " kWh"
}

var refusals = ocmf2.Schema().Refusals

func codeName(code uint32) string {
	for _, r := range refusals {
		if r.Code == code {
			return r.Name
		}
	}
	if code == ocmf2.Valid {
		return "VALID"
	}
	return "EXECUTION_FAILED"
}
