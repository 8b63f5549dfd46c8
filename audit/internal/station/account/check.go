package account

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// A checker walks through a station's items, once they are ordered and dated, and writes the History.
type checker struct {
	history History

	items                    []*item
	multiPageStation         bool  // the station has signed a session in several records
	lastBilled               *item // the latest billed session
	importTotal, exportTotal totalTracker
	standstills              map[int64]standstill     // by running total
	unbillable               map[beginReading][]*item // the refused and late sessions so far whose begin has a time
}

// A totalTracker follows one running total from item to item.
type totalTracker struct {
	name     string // for findings
	register func(*Entry) Register
	last     *item // the latest item with a reading to compare with, or nil
}

func newChecker(items []*item) *checker {
	return &checker{
		items:            items,
		multiPageStation: slices.ContainsFunc(items, (*item).isMultiPage),
		standstills:      standstillsOf(items),
		unbillable:       map[beginReading][]*item{},
		importTotal:      totalTracker{name: "the register", register: (*Entry).Total},
		exportTotal:      totalTracker{name: "the export register", register: (*Entry).Export},
	}
}

// reportRowsWithoutPages lists each row that has no place in the order as a refused session, at the time of its import.
func (c *checker) reportRowsWithoutPages(rows []Row) {
	for i := range rows {
		row := &rows[i]
		if row.HasPages() {
			continue
		}
		at := row.ImportedAt
		c.history.Sessions = append(c.history.Sessions, Session{Row: i, Begun: at, Earliest: at, At: at, Latest: at})
		text := row.whyUnbillable()
		c.report(Finding{Kind: Fault, Earliest: at, Latest: at, From: at, Until: at, Row: i, Text: text})
	}
}

// checkItem accounts for item i, and for the pages and the energy between it and the previous item.
func (c *checker) checkItem(i int) {
	it := c.items[i]
	var previous, next *item
	if i > 0 {
		previous = c.items[i-1]
	}
	if i+1 < len(c.items) {
		next = c.items[i+1]
	}

	if previous != nil {
		c.checkPages(previous, it)
	}
	c.assumeAboutClock(previous, it, next)
	c.assumeAboutRecords(previous, it)

	// An item that repeats another's readings accounts for its pages, and for nothing else.
	if it.copyOf != nil {
		c.reportCopy(it, next)
		return
	}
	if it.isFragment() && (it.repeatsBeginOf(next) || it.repeatsEndOf(c.lastBilled)) {
		return
	}

	voided := it.continuesRefusedSession(previous)
	hasTotal := c.checkTotal(&c.importTotal, it, voided)
	c.checkTotal(&c.exportTotal, it, voided)

	billed := false
	switch {
	case it.Code == ocmf2.NoSession:
		// A reading between sessions has nothing to bill.
	case it.isFragment():
		// checkTotal reports any energy that running totals show.
		// A total of zero proves nothing, because a reset may have followed.
		if !hasTotal || !it.HasRunningTotals() || it.Total().End == 0 {
			c.reportUnknownEnergy(it, next)
		}
	case !it.IsValid() || it.Late:
		c.reportUnbillable(it, next)
		if it.Begin().Time != 0 {
			begin := it.beginReading()
			c.unbillable[begin] = append(c.unbillable[begin], it)
		}
	case voided:
		c.report(findingAbout(Fault, it, "%s: an earlier page of this session is refused: %s",
			it.Pages(), codeName(previous.Code)))
	default:
		billed = true
		c.lastBilled = it
		c.checkBilledSession(it)
	}
	if it.IsSession() {
		c.history.Sessions = append(c.history.Sessions, it.toSession(billed))
	}
}

// checkPages checks that b starts on the page after the last page of a, the item before it.
func (c *checker) checkPages(a, b *item) {
	expected := a.LastPage() + 1
	if b.FirstPage() != expected && noEnergyBetween(&a.Entry, &b.Entry) {
		c.assumeAmount(NoHiddenError, b, b, a.earliestEnd, b.latestEnd)
	}
	if b.FirstPage() > expected {
		c.reportMissingPages(a, b, expected)
	}
	if b.FirstPage() > a.LastPage() {
		return
	}

	// The page number did not rise: either one page is in two items, or the page counter restarted.
	samePage := a.FirstPage() == b.FirstPage() && a.BegunAt() == b.BegunAt() && a.Begin().Time > 0
	if samePage {
		c.report(findingBetween(Fault, a, b, "page T%d is there twice", b.FirstPage()))
		return
	}
	c.reportRestart(a, b)
	if b.FirstPage() > 1 {
		c.reportMissingPages(a, b, 1)
	}
}

// reportMissingPages reports the pages between a and b, which start at the number first.
func (c *checker) reportMissingPages(a, b *item, first int64) {
	last := b.FirstPage() - 1
	pages := formatPages('T', first, last)
	c.history.MissingPages = append(c.history.MissingPages, pages)

	text := "pages " + pages + " are not on the ledger"
	if first == last {
		text = "page " + pages + " is not on the ledger"
	}
	// Equal totals show that the pages have no energy, as when another meter shares the page counter, so a note is
	// enough. But if b is one record, and the station signs sessions in several, they may be earlier pages of b. One
	// of them could then void b, so their absence is a fault.
	mayBelongToB := c.multiPageStation && !b.isMultiPage()
	if noEnergyBetween(&a.Entry, &b.Entry) && !mayBelongToB {
		c.report(findingBetween(Note, a, b, "%s, but the running total did not move", text))
	} else {
		c.report(findingBetween(Fault, a, b, "%s", text))
	}
}

// reportRestart reports that the page counter restarted between a and b. The last page before a restart is unknown, so
// only running totals can show that no energy is missing; checkTotal compares them.
func (c *checker) reportRestart(a, b *item) {
	text := fmt.Sprintf("the page counter restarted: T%d follows T%d", b.FirstPage(), a.LastPage())
	importCovered := a.Total().isRunningTotal() && b.Total().isRunningTotal()
	exportCovered := !b.Export().Present() || b.Export().isRunningTotal()
	if importCovered && exportCovered {
		c.report(findingBetween(Note, a, b, "%s", text))
	} else {
		c.report(findingBetween(Fault, a, b, "%s, and no running total shows that no session is missing", text))
	}
}

// noEnergyBetween reports whether running totals show that no energy flowed from the end of a to the begin of b.
func noEnergyBetween(a, b *Entry) bool {
	unchanged := func(before, after Register) bool {
		return before.Code == after.Code && before.End == after.Begin && before.isRunningTotal()
	}
	if a.Total().End <= 0 || !unchanged(a.Total(), b.Total()) {
		return false
	}
	exports := a.Export().Present() || b.Export().Present()
	return !exports || unchanged(a.Export(), b.Export())
}

// reportCopy reports a session that repeats energy of another one, and is therefore not billed. next is nil at
// the end of the history.
func (c *checker) reportCopy(it, next *item) {
	original := it.copyOf
	hasTimeOrTotal := it.EndedAt() != 0 || it.Total().End != 0
	if hasTimeOrTotal && it.Repeats(&original.Entry) {
		return // an exact repetition is normal
	}

	sameEnergy := it.ImportEnergy() == original.ImportEnergy() && it.ExportEnergy() == original.ExportEnergy()
	bothSynchronised := it.Begin().Clock == synchronised && original.Begin().Clock == synchronised
	switch {
	case !sameEnergy || !it.SameBegin(&original.Entry):
		f := findingBetween(Fault, original, it,
			"%s overlaps session %s, with different readings; only %[2]s is billed", it.Pages(), original.Pages())
		// The original may pair pages from both sides of a restart, and then contains other sessions.
		f.extendTo(original.estimatedBegin())
		f.extendTo(it.ownTime())
		f.Earliest = min(f.Earliest, it.earliestEnd) // the item may precede the original
		f.Latest = max(f.Latest, original.latestEnd)
		if next != nil && !it.SameBegin(&original.Entry) {
			f.extendTo(next.latestBegin()) // the original may follow the item, and a reset of the register
		}
		c.report(f)
	case it.Total().End > 0 || bothSynchronised:
		c.report(findingBetween(Note, original, original,
			"%s repeats session %s, which is billed once", it.Pages(), original.Pages()))
	default:
		c.report(findingBetween(Fault, original, it,
			"%s has the energy of %s and no reliable time, so it may or may not repeat it",
			it.Pages(), original.Pages()))
	}
}

// repeatsBeginOf reports whether session, which may be nil, is valid and has the same first reading as the item.
// An item whose running total passes the session's end is no repetition: it has a page of another session.
func (it *item) repeatsBeginOf(session *item) bool {
	if session == nil || !session.IsValid() {
		return false
	}
	passesEnd := haveTotals(it.End(), session.End()) && it.End().Total > session.End().Total
	return it.SameBegin(&session.Entry) && !passesEnd
}

// repeatsEndOf reports whether the item only repeats the last reading of session, which may be nil.
func (it *item) repeatsEndOf(session *item) bool {
	if session == nil {
		return false
	}
	register := it.Import()
	if register.Begin != register.End || register.End != session.Import().End {
		return false
	}
	// Version 1.0.0 refuses a reading between sessions as INCOMPLETE too. It still shows the last session's energy.
	// A lone page of a session was recorded with a register of zero, so that it differs from such a reading.
	betweenSessions := it.isFiller() && it.FirstPage() == it.LastPage() && register.End > 0 && session.perSession
	return betweenSessions || it.EndedAt() == session.EndedAt()
}

// continuesRefusedSession reports whether a valid item repeats the first reading of previous, a refused session or
// nil. The item then belongs to that session, and is void too.
func (it *item) continuesRefusedSession(previous *item) bool {
	if previous == nil || !previous.IsRefusedSession() {
		return false
	}
	return it.IsValid() && it.BegunAt() > 0 && it.SameBegin(&previous.Entry)
}

// checkTotal checks that a running total moved only within sessions, and reports whether the item has a reading of it.
// If voided is set, the item starts over at the begin of the previous one, so the two are not compared.
func (c *checker) checkTotal(tracker *totalTracker, it *item, voided bool) bool {
	register := tracker.register(&it.Entry)
	if !register.isRunningTotal() {
		if it.IsValid() {
			tracker.last = nil // the session moved the total by an unknown amount
		}
		return false
	}
	last := tracker.last
	bothNameRegister := last != nil && !last.Version1 && !it.Version1
	registerChanged := bothNameRegister && tracker.register(&last.Entry).Code != register.Code
	if registerChanged && !it.IsValid() {
		return false // readings outside sessions may list fewer registers
	}
	tracker.last = it

	// Energy within the item.
	if register.End != register.Begin && !it.IsSession() {
		c.report(findingAbout(Fault, it, "%s counted %s without a session, in %s",
			tracker.name, Energy(register.End-register.Begin), it.Pages()))
	}

	// Energy between the last reading and the item.
	if last == nil || voided {
		return true
	}
	rise := register.Begin - tracker.register(&last.Entry).End
	switch {
	case registerChanged:
		if last.IsValid() {
			c.report(findingBetween(Fault, last, it,
				"the station reports another register from T%d on", it.FirstPage()))
		}
	case rise > 0:
		c.report(findingBetween(Fault, last, it, "%s counted %s without a session", tracker.name, Energy(rise)))
	case rise < 0:
		c.report(findingBetween(Fault, last, it, "%s fell by %s from T%d to T%d",
			tracker.name, Energy(-rise), last.LastPage(), it.FirstPage()))
	}
	return true
}

// reportUnknownEnergy reports a fragment whose energy no running total shows. Its session may have lasted until the
// item next, which is nil at the end of the history.
func (c *checker) reportUnknownEnergy(fragment, next *item) {
	f := findingAbout(Fault, fragment,
		"%s: the session has no begin or no end, so its energy is unknown", fragment.Pages())
	if next != nil {
		f.extendTo(next.latestEnd)
	}
	c.report(f)
}

// reportUnbillable reports a session that is refused or late. Version 1.0.0 may refuse one before it reads the end.
// That session may have lasted until the item next, which is nil at the end of the history.
func (c *checker) reportUnbillable(it, next *item) {
	f := findingAbout(Fault, it, "%s", it.whyUnbillable())
	lacksEnd := it.Version1 && !it.IsValid() && it.EndedAt() == it.BegunAt()
	if lacksEnd && next != nil {
		f.extendTo(next.latestBegin())
	}
	c.extendOverStandstill(&f, it)
	c.report(f)
}

// checkBilledSession reports the defects that do not keep a session from being billed.
func (c *checker) checkBilledSession(it *item) {
	if it.hasUnreadPages() {
		c.report(findingAbout(Fault, it,
			"module 1.0.0 did not read %s, so %s may be two sessions or a void one: move the station to "+
				"ocmf 2.0.0, and import the records again",
			formatPages('T', it.FirstPage()+1, it.LastPage()-1), it.Pages()))
	}
	for _, original := range slices.Backward(c.unbillable[it.beginReading()]) {
		if beginTogether(original, it) {
			c.report(findingAbout(Fault, it, "%s has the same begin as session %s, which cannot be billed",
				it.Pages(), original.Pages()))
			break
		}
	}
	if n := it.Values[ocmf2.ValueAssignmentError]; n > 0 && n <= int64(len(ocmf2.AssignmentErrors)) {
		c.report(findingAbout(Note, it, "%s: the station reports %s for the driver's identification",
			it.Pages(), ocmf2.AssignmentErrors[n-1]))
	}
}

func (it *item) toSession(billed bool) Session {
	imported := Reading{
		Register:   it.Import().Code,
		PerSession: it.perSession,
		Begin:      it.Import().Begin,
		Energy:     it.ImportEnergy(),
	}
	exported := Reading{
		Register:   it.Export().Code,
		PerSession: it.Export().Code.PerSession(),
		Begin:      it.Export().Begin,
		Energy:     it.ExportEnergy(),
	}
	return Session{
		Row:         it.rowIndex,
		Pages:       it.Pages(),
		Begun:       it.estimatedBegin(),
		Earliest:    it.earliestEnd,
		At:          it.billedAt,
		Latest:      it.latestEnd,
		StatedEnd:   it.EndedAt(),
		Undated:     !it.isBelieved(),
		DisputedEnd: it.disputedEnd,
		Valid:       billed,
		Extract:     it.Values[ocmf2.ValueSignatures] == 0 || it.filled,
		Readings:    [2]Reading{imported, exported},
	}
}

// reportEnds reports the times before and after which the ledger may lack sessions. The pages at the ends set these
// times, and a fiscal reading extends them if the running totals had not moved.
func (c *checker) reportEnds(fiscalReadings []*Row) {
	if len(c.items) == 0 {
		c.report(Finding{Kind: End, Latest: unbounded, Text: "the ledger has no page"})
		return
	}
	first, last := c.items[0], c.items[len(c.items)-1]
	c.history.Earliest = first.billedAt
	for _, it := range c.items {
		c.history.Earliest = min(c.history.Earliest, it.billedAt)
		c.history.Latest = max(c.history.Latest, it.billedAt)
	}

	coveredFrom, coveredUntil := c.coveredTime(fiscalReadings, unchecked)
	provenFrom, provenUntil := c.coveredTime(fiscalReadings, synchronised)
	if coveredUntil > provenUntil {
		c.assumeTime(RightClock, last, provenUntil, coveredUntil)
	}

	if first.isFirstEver() && !c.hasEarlierReading(first, fiscalReadings) {
		c.assumeNothingBefore(first)
	} else {
		if coveredFrom < first.latestBegin() { // even T1 can have earlier pages, from before a restart
			c.assumeAmount(NoHiddenError, first, first, coveredFrom, first.latestEnd)
		}
		if coveredFrom < provenFrom {
			c.assumeTime(RightClock, first, coveredFrom, provenFrom)
		}
		text := fmt.Sprintf("the ledger has no page before T%d, and the station may have signed earlier ones",
			first.FirstPage())
		c.report(Finding{Kind: Start, Latest: coveredFrom, Text: text})
	}
	text := fmt.Sprintf("the ledger has no page after T%d, and the station may have signed more", last.LastPage())
	c.report(Finding{Kind: End, Earliest: coveredUntil, Latest: unbounded, Text: text})
}

// coveredTime returns the times between which the ledger has all sessions. It uses the fiscal readings whose clocks
// are at least as good as worst.
func (c *checker) coveredTime(fiscalReadings []*Row, worst ClockRank) (from, until int64) {
	first, last := c.items[0], c.items[len(c.items)-1]
	from = first.latestBegin()
	until = last.limitToImport(last.earliestEnd)
	lastHasCheckedTotal := c.importTotal.last == last
	for _, reading := range fiscalReadings {
		if reading.End().Clock < worst {
			continue
		}
		if mayExtend(reading, first) && noEnergyBetween(&reading.Entry, &first.Entry) {
			from = min(from, reading.ownTime())
		}
		if lastHasCheckedTotal && mayExtend(reading, last) && noEnergyBetween(&last.Entry, &reading.Entry) {
			until = max(until, reading.limitToImport(reading.ownTime()))
		}
	}
	return from, until
}

// hasEarlierReading reports whether a running total above zero has an earlier time than first, by a clock that is no
// worse. If first begins at zero, the register may then have been reset.
func (c *checker) hasEarlierReading(first *item, fiscalReadings []*Row) bool {
	isEarlier := func(r *Row) bool {
		isDated := r.ownTime() != 0 && r.End().Clock >= first.End().Clock
		return isDated && r.End().Total > 0 && r.ownTime() < first.ownTime()
	}
	return slices.ContainsFunc(fiscalReadings, isEarlier) ||
		slices.ContainsFunc(c.items, func(it *item) bool { return isEarlier(&it.Row) })
}

// isFirstEver reports whether only a reset can hide energy before the item. Page T1 may follow a restart, so the
// running totals must be at zero too.
func (it *item) isFirstEver() bool {
	return it.FirstPage() <= 1 && it.Total().isRunningTotal() && it.Total().Begin+it.Export().Begin <= 0
}

// mayExtend reports whether fiscalReading can extend the time that outermost, the first or the last item, covers. It
// cannot if it has the better clock, because pages that have not arrived could then have such a clock too, and refute
// the item's own time.
func mayExtend(fiscalReading *Row, outermost *item) bool {
	return outermost.Version1 || fiscalReading.End().Clock <= outermost.End().Clock
}

// limitToImport returns the earlier of t and the row's import: a record cannot show what happened after its import.
func (r *Row) limitToImport(t int64) int64 {
	if r.ImportedAt == 0 {
		return t
	}
	return min(t, r.ImportedAt)
}

func (c *checker) report(f Finding) { c.history.Findings = append(c.history.Findings, f) }

// findingBetween returns a finding about the time from item a to item b.
func findingBetween(kind Kind, a, b *item, format string, args ...any) Finding {
	return Finding{
		Kind:     kind,
		Earliest: a.earliestEnd,
		Latest:   b.latestEnd,
		From:     a.billedAt,
		Until:    max(a.billedAt, b.estimatedBegin()),
		Row:      noRow,
		Text:     fmt.Sprintf(format, args...),
	}
}

// findingAbout returns a finding about one item.
func findingAbout(kind Kind, it *item, format string, args ...any) Finding {
	f := Finding{
		Kind:     kind,
		Earliest: it.earliestEnd,
		Latest:   it.latestEnd,
		From:     it.estimatedBegin(),
		Until:    it.billedAt,
		Row:      it.rowIndex,
		Text:     fmt.Sprintf(format, args...),
	}
	if kind == Fault {
		f.extendTo(it.disputedEnd) // that time may be right after all
	}
	if kind == Fault && it.mayHideEarlierEnd() {
		f.Earliest = min(f.Earliest, it.earliestBegin)
		f.extendTo(it.estimatedBegin())
	}
	return f
}

// mayHideEarlierEnd reports whether a session may have ended between the item's first and last reading. That is so if
// the end was never signed, or if the records may be those of several sessions.
func (it *item) mayHideEarlierEnd() bool {
	if it.isFragment() || it.Code == ocmf2.TwoSessions || it.hasUnreadPages() {
		return true
	}
	return it.isMultiPage() && it.IsRefusedSession() && !it.SeemsOneSession()
}

// hasUnreadPages reports whether the item has inner pages that neither the module nor the importer has checked.
func (it *item) hasUnreadPages() bool {
	return it.Version1 && it.IsValid() && it.HasInnerPages() && !it.filled
}

// extendTo makes the finding concern the time t too, unless t is 0.
func (f *Finding) extendTo(t int64) {
	if t != 0 {
		f.Earliest = min(f.Earliest, t)
		f.Latest = max(f.Latest, t)
	}
}

// whyUnbillable returns the reason for not billing a row that is refused or late.
func (r *Row) whyUnbillable() string {
	if r.IsValid() {
		return "recorded too late to count"
	}
	return "refused: " + codeName(r.Code)
}

var refusals = ocmf2.Schema().Refusals

// codeName returns the name of the code of a refusal.
func codeName(code uint32) string {
	for _, r := range refusals {
		if r.Code == code {
			return r.Name
		}
	}
	return "EXECUTION_FAILED"
}
