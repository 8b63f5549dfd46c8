package account

import (
	"cmp"
	"fmt"
	"math"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// reader is the state of Read.
type reader struct {
	History

	items   []*item
	inParts bool     // the station has signed a session in several records
	last    *item    // the last valid session
	totals  [2]*item // the last rows with a reading of the running totals of import and export
}

// between records a finding between two items.
func (c *reader) between(kind Kind, a, b *item, format string, args ...any) {
	c.Findings = append(c.Findings,
		Finding{kind, a.low, b.high, a.at, max(a.at, b.begun()), -1, fmt.Sprintf(format, args...)})
}

// about records a finding about one item.
func (c *reader) about(kind Kind, it *item, format string, args ...any) {
	c.Findings = append(c.Findings,
		Finding{kind, it.low, it.high, it.begun(), it.at, it.index, fmt.Sprintf(format, args...)})
	if kind == Fault {
		c.widen(it.claimed)
	}
	if it.Code == ocmf2.Incomplete { // the session may have ended before its last reading
		c.widen(it.begun())
	}
}

// widen makes the last finding concern the given times too, unless they are 0.
func (c *reader) widen(times ...int64) {
	f := &c.Findings[len(c.Findings)-1]
	for _, at := range times {
		f.Low, f.High = min(f.Low, cmp.Or(at, f.Low)), max(f.High, at)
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

// step accounts for one item and for what lies between it and the one before.
func (c *reader) step(i int) {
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
	valid := false
	switch {
	case it.Code == ocmf2.NoSession:
	case it.Code == ocmf2.Incomplete:
		if !known {
			c.about(Fault, it, "%s: the session has no begin or no end, so its energy is unknown", it.Pages())
			c.widen(c.items[min(i+1, len(c.items)-1)].high) // it may have ended later
		}
	case it.Code != ocmf2.Valid, it.Late:
		c.about(Fault, it, "refused or late: %s", codeName(it.Code))
	case voided:
		c.about(Fault, it, "%s: an earlier page of this session is refused: %s", it.Pages(), codeName(before.Code))
	default:
		valid, c.last = true, it
		c.remark(it)
	}
	if it.Session() {
		c.Sessions = append(c.Sessions, it.session(valid))
	}
}

func (it *item) session(valid bool) Session {
	s := Session{Row: it.index, Pages: it.Pages(), Begun: it.begun(), Low: it.low, At: it.at, High: it.high,
		Undated: !it.believed(), Claimed: it.claimed, Valid: valid,
		Extract: it.Values[ocmf2.ValueSignatures] == 0 || it.filled}
	for i, d := range []direction{imported, exported} {
		code := ocmf2.Register(it.Values[d.register])
		s.Readings[i] = Reading{code, code.PerSession() || d == imported && it.perSession, it.Values[d.begin],
			it.Values[d.energy]}
	}
	return s
}

// copied reports a session that repeats energy of an earlier one, and is therefore not billed.
func (c *reader) copied(it *item) {
	first, v := it.copyOf, &it.Values
	same := it.agrees(&first.Entry, ocmf2.ValueEnergy, ocmf2.ValueExportEnergy) && it.SameBegin(&first.Entry)
	switch {
	case it.Repeats(&first.Entry) && (v[ocmf2.ValueEndedAt] != 0 || it.End().Total != 0):
	case same && (it.End().Total > 0 || it.Begin().Clock == synchronised && first.Begin().Clock == synchronised):
		c.between(Note, first, first, "%s repeats session %s, which is billed once", it.Pages(), first.Pages())
	case same:
		c.between(Fault, first, it, "%s has the energy of %s and no reliable time, so it may or may not repeat it",
			it.Pages(), first.Pages())
	default:
		c.between(Fault, first, it, "%s overlaps session %s, with different readings; only %[2]s is billed", it.Pages(),
			first.Pages())
		// The earlier session may pair pages from both sides of a restart, and then contains other sessions.
		c.widen(first.begun(), it.time())
	}
}

// repeated reports whether the item only repeats readings of the session before or after it.
func (c *reader) repeated(i int) bool {
	it := c.items[i]
	if it.Code == ocmf2.Incomplete && i+1 < len(c.items) && c.items[i+1].Code == ocmf2.Valid &&
		it.SameBegin(&c.items[i+1].Entry) {
		return true
	}
	if it.copyOf != nil {
		c.copied(it)
		return true
	}
	last, v := c.last, &it.Values
	if last == nil {
		return false
	}
	// Version 1.0.0 refuses a reading between sessions as INCOMPLETE too. It still shows the last session's energy.
	idle := it.filler() && it.First() == it.Last() && v[ocmf2.ValueRegisterEnd] > 0 && last.perSession
	return it.Code == ocmf2.Incomplete && v[ocmf2.ValueRegisterBegin] == v[ocmf2.ValueRegisterEnd] &&
		it.agrees(&last.Entry, ocmf2.ValueRegisterEnd) && (idle || it.agrees(&last.Entry, ocmf2.ValueEndedAt))
}

func (it *item) inParts() bool { return it.First() < it.Last() || it.Code == ocmf2.Incomplete }

// still reports whether running totals show that no energy flowed from the end of a to the begin of b.
func still(a, b *item) bool {
	equal := func(d direction) bool {
		return d.running(&a.Entry) && d.running(&b.Entry) && a.agrees(&b.Entry, d.register) &&
			a.Values[d.end] == b.Values[d.begin]
	}
	return equal(total) && a.End().Total > 0 &&
		(equal(exported) || a.Values[exported.register] == 0 && b.Values[exported.register] == 0)
}

// pages checks that item b starts on the page after the last page of item a.
func (c *reader) pages(a, b *item) {
	missing := func(first, last int64) {
		text := pages('T', first, last)
		c.MissingPages = append(c.MissingPages, text)
		if text = "page " + text + " is"; first != last {
			text = "pages " + pages('T', first, last) + " are"
		}
		// The pages can belong to another meter that shares the page counter. But if b is one record, and the station
		// signs sessions in several, they can be earlier pages of b, and one of them can report an error.
		if still(a, b) && (!c.inParts || b.inParts()) {
			c.between(Note, a, b, "%s not on the ledger, but the running total did not move", text)
		} else {
			c.between(Fault, a, b, "%s not on the ledger", text)
		}
	}
	if b.First() > a.Last()+1 {
		missing(a.Last()+1, b.First()-1)
	}
	if b.First() > a.Last() {
		return
	}
	if a.First() == b.First() && a.agrees(&b.Entry, ocmf2.ValueBegunAt) && a.Begin().Time > 0 {
		c.between(Fault, a, b, "page T%d is there twice", b.First())
		return
	}
	// The last page before a restart is unknown, so only running totals can show that no energy is missing.
	restart := fmt.Sprintf("the page counter restarted: T%d follows T%d", b.First(), a.Last())
	switch export := b.Values[exported.register] != 0; {
	case !total.running(&a.Entry) || !total.running(&b.Entry) || export && !exported.running(&b.Entry):
		c.between(Fault, a, b, "%s, and no running total shows that no session is missing", restart)
	default:
		c.between(Note, a, b, "%s", restart)
	}
	if b.First() > 1 {
		missing(1, b.First()-1)
	}
}

// follow checks that a running total rose only within sessions. It reports whether the item has a reading of it.
func (c *reader) follow(n int, d direction, it *item, voided bool) bool {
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
		c.about(Fault, it, "%s counted %s without a session, in %s", d.name, Energy(own), it.Pages())
	}
	if last == nil || voided {
		return true
	}
	switch step := it.Values[d.begin] - last.Values[d.end]; {
	case changed && last.Code == ocmf2.Valid:
		c.between(Fault, last, it, "the station reports another register from T%d on", it.First())
	case changed:
	case step > 0:
		c.between(Fault, last, it, "%s counted %s without a session", d.name, Energy(step))
	case step < 0:
		c.between(Fault, last, it, "%s fell by %s from T%d to T%d", d.name, Energy(-step), last.Last(), it.First())
	}
	return true
}

// remark records the findings about a valid session.
func (c *reader) remark(it *item) {
	v := &it.Values
	if it.Old && it.Last()-it.First() > 1 && !it.filled {
		c.about(Fault, it, "module 1.0.0 did not read %s, so %s may be two sessions or a void one: import the records again",
			pages('T', it.First()+1, it.Last()-1), it.Pages())
	}
	if n := v[ocmf2.ValueAssignmentError]; n > 0 && n <= int64(len(ocmf2.AssignmentErrors)) {
		c.about(Note, it, "%s: the station reports %s for the driver's identification", it.Pages(),
			ocmf2.AssignmentErrors[n-1])
	}
}

// ends records the times before and after which the rows do not show all sessions. The pages at the ends set these
// times, and a fiscal reading extends them if the running totals had not moved. Nothing precedes a station's first
// page if its running totals are at zero.
func (c *reader) ends(fiscal []*item) {
	if len(c.items) == 0 {
		c.Findings = append(c.Findings, Finding{Kind: End, High: math.MaxInt64, Text: "the ledger has no page"})
		return
	}
	first, last := c.items[0], c.items[len(c.items)-1]
	c.Earliest, c.Latest = first.at, last.at
	start, end := first.limit(), last.signedAfter(last.low)
	for _, reading := range fiscal {
		if reading.vouches(first) && still(reading, first) {
			start = min(start, reading.time())
		}
		if c.totals[0] == last && reading.vouches(last) && still(last, reading) {
			end = max(end, reading.signedAfter(reading.time()))
		}
	}
	if v := &first.Values; first.First() > 1 || !total.running(&first.Entry) || v[total.begin]+v[exported.begin] > 0 {
		c.Findings = append(c.Findings, Finding{Kind: Start, High: start, Text: fmt.Sprintf(
			"the ledger has no page before T%d, and the station may have signed earlier ones", first.First())})
	}
	c.Findings = append(c.Findings, Finding{Kind: End, Low: end, High: math.MaxInt64, Text: fmt.Sprintf(
		"the ledger has no page after T%d, and the station may have signed more", last.Last())})
}

// vouches reports whether a fiscal reading can extend what a page shows. If it has the better clock, the page's own
// time is unconfirmed.
func (it *item) vouches(page *item) bool { return page.Old || it.End().Clock <= page.End().Clock }

// signedAfter limits a time that the row claims: a record cannot show what happened after its import.
func (r *Row) signedAfter(at int64) int64 { return min(at, cmp.Or(r.ImportedAt, at)) }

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
