package charging

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/internal/station/account"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// This file decides what to import of each run of pages. Package account defines the terms.

// planner is the state of one call of Ledger.Plan.
type planner struct {
	ledger   *Ledger
	key      *Key
	version1 bool      // the station is registered with version 1.0.0 of the module
	grouping *grouping // of the pages that are being planned

	summary // of the ledger and of batch.Import

	batch          Batch
	plannedEntries []*account.Entry        // the results of batch.Import
	planned        account.Index           // of plannedEntries
	unrecordedRuns []*run                  // the runs that wait, and were not hidden when they were planned
	hiddenPages    map[int64][]*page       // the pages that are recorded and still wait, by number
	knownSessions  map[*account.Entry]bool // measured sessions to which some of the records belong
}

// genuinePages returns the records that the station's key signed and that have a page number. It leaves out the others.
func (p *planner) genuinePages(records []*Record) []*page {
	var genuine []*Record
	for _, c := range checkAll(records, p.key) {
		if c.Verdict == receipt.Verified {
			genuine = append(genuine, c.Record)
		} else {
			p.leaveOut(c.Record, "%s: %s", c.headline(), c.Why)
		}
	}
	pages, unnumbered := pagesOf(genuine)
	for _, r := range unnumbered {
		p.leaveOut(r, "%s", Refusal(ocmf2.MalformedRecord))
	}
	return pages
}

// dropOtherMeters leaves out the pages that name another meter than the ledger or, if the ledger names none, than the
// first page that does. A record that reports a meter error may name any meter.
func (p *planner) dropOtherMeters(pages []*page) []*page {
	expected := p.ledger.meter
	return slices.DeleteFunc(pages, func(pg *page) bool {
		meter := pg.Values[ocmf2.ValueMeter]
		if meter == 0 || pg.Code == ocmf2.MeterError {
			return false
		}
		if expected == 0 {
			expected = meter
		}
		if meter == expected {
			return false
		}
		p.leaveOut(pg.record,
			"%s: the key is the same, but the record is from %s; register a separate meter for that station",
			otherStation, pg.record.Station())
		return true
	})
}

// dropKnownSessions drops the pages of the sessions that version 2 has measured. Pages that are on the ledger as
// fragments stay, because they may turn out to be part of a session. So do the pages of a session whose extract lacks
// their running total.
func (p *planner) dropKnownSessions(pages []*page) []*page {
	return slices.DeleteFunc(pages, func(pg *page) bool {
		return p.recognise(&pg.Entry, func(e *account.Entry) bool {
			if e.Version1 || !e.IsSession() || !pg.belongsTo(e) {
				return false
			}
			canAddTotal := e.IsValid() && !e.Total().Present() && pg.Total().Present()
			return !canAddTotal
		})
	})
}

// planRun decides whether a run is known, is imported or must wait.
func (p *planner) planRun(r *run) {
	if !r.isWhole() && p.isHidden(r) && !p.staysIncomplete(r) {
		p.recordPages(r)
		p.batch.Waiting = append(p.batch.Waiting, recordsOf(r.pages)...)
		return
	}
	entry := r.entry()
	if p.recognise(&entry, entry.Equal) {
		return
	}
	if r.isWhole() {
		p.planSession(r, &entry)
		return
	}

	var unmeasured []*page
	for _, pg := range r.pages {
		if !p.recognisePage(pg) {
			unmeasured = append(unmeasured, pg)
		}
	}
	allNew := len(unmeasured) == len(r.pages)
	if allNew && p.staysIncomplete(r) {
		p.addImport(p.measurementOf(r))
		return
	}
	// If a session's begin is new, all of its pages wait. After a counter restart with an unset clock, a later page can
	// resemble one that is on the ledger.
	waiting := unmeasured
	if r.first().begins && slices.Contains(unmeasured, r.first()) {
		waiting = r.pages
	}
	p.batch.Waiting = append(p.batch.Waiting, recordsOf(waiting)...)
	p.unrecordedRuns = append(p.unrecordedRuns, r)
}

// planSession plans the import of a whole run, whose result is session. If version 1.0.0 measured the session with a
// different result, the session is measured again, and the bill uses the later result.
func (p *planner) planSession(r *run, session *account.Entry) {
	earlier := p.findTransaction(session.LastPage(), func(e *account.Entry) bool {
		return isVersion1ResultOf(e, session) && sameOutcome(e, session)
	})
	if earlier != nil && p.isSufficient(earlier, session) {
		p.countKnown(earlier)
		return
	}
	p.addImport(p.measurementOf(r))
}

// isVersion1ResultOf reports whether e is a result of version 1.0.0, right or wrong, for session. That version may
// refuse a session before it has read a time.
func isVersion1ResultOf(e, session *account.Entry) bool {
	coversPages := e.FirstPage() <= session.FirstPage() && e.LastPage() == session.LastPage()
	refusedUnread := e.BegunAt() == 0 && !e.IsValid()
	return e.Version1 && e.IsSession() && coversPages && (e.BegunAt() == session.BegunAt() || refusedUnread)
}

// sameOutcome reports whether a and b are both refused, or give the same energy from the same begin.
func sameOutcome(a, b *account.Entry) bool {
	if a.IsValid() && b.IsValid() {
		return a.SameBegin(b) && a.ImportEnergy() == b.ImportEnergy()
	}
	return !a.IsValid() && !b.IsValid()
}

// isSufficient reports whether another measurement of session would add nothing to earlier, a result of version 1.0.0
// with the same outcome. That version reads neither the exported energy nor the inner pages. The exported energy is
// added only after the station has moved to version 2.
func (p *planner) isSufficient(earlier, session *account.Entry) bool {
	if !p.version1 && session.ExportEnergy() != 0 {
		return false
	}
	needsFiller := session.IsValid() && earlier.HasInnerPages() && earlier.FirstPage() == session.FirstPage()
	if !needsFiller {
		return true
	}
	filler := p.findTransaction(earlier.FirstPage()+1, func(e *account.Entry) bool { return e.Fills(earlier) })
	return filler != nil
}

// staysIncomplete reports whether a run without a begin or an end will never get one, so that it need not wait.
func (p *planner) staysIncomplete(r *run) bool {
	entry := r.entry()
	switch {
	case entry.IsFiscal(), p.disprovesSession(r.first()):
		return true
	case r.first().begins:
		return p.hasFollowingPage(r)
	default:
		return r.first().FirstPage() <= 1 || p.hasPrecedingPage(r.first())
	}
}

// disprovesSession reports whether a session on the ledger has the page's number and passes its running total.
// The caller has found that the page is not part of that session, which therefore joins records from both sides of a
// restart. A bill can notice that only if the page is on the ledger too.
func (p *planner) disprovesSession(pg *page) bool {
	total := pg.Total().Begin
	surrounds := func(e *account.Entry) bool {
		return e.SeemsOneSession() && e.Total().Begin < total && total < e.Total().End
	}
	return p.findTransaction(pg.FirstPage(), surrounds) != nil
}

// hasPrecedingPage reports whether a measurement ends with the page that the station signed directly before pg.
func (p *planner) hasPrecedingPage(pg *page) bool {
	number := pg.FirstPage() - 1
	// Only its number places a reading outside sessions that has neither a total nor a synchronised time.
	placedByNumber := pg.Code == ocmf2.NoSession && !pg.Begin().Reliable()
	precedes := func(e *account.Entry) bool {
		if e.LastPage() != number || p.isOfWaitingPage(e) {
			return false
		}
		return p.inSequence(e.Begin(), pg.Begin()) || (placedByNumber && e.IsSession())
	}
	return p.findTransaction(number, precedes) != nil
}

// hasFollowingPage reports whether the page that the station signed directly after r is among the records or starts a
// measurement. That page did not continue the run, so no other will.
func (p *planner) hasFollowingPage(r *run) bool {
	number := r.last().FirstPage() + 1
	begin := r.first().Begin()
	follows := func(e *account.Entry) bool {
		if e.FirstPage() != number {
			return false
		}
		if e.Code == ocmf2.NoSession && totalFalls(r.last().End(), e.Begin()) {
			return false // that reading is from before a restart
		}
		if e.Version1 && 0 < e.Import().Begin && e.Import().Begin < r.first().Import().Begin {
			return false // so is that session, for which version 1.0.0 may report no total
		}
		if e.SameBegin(&r.first().Entry) {
			return true
		}
		if e.Version1 && !p.hasRunningTotals(r.last()) && e.BegunAt() < r.last().End().Time {
			return false // inSequence would ignore that time, because version 1.0.0 reports no state of the clock
		}
		return begin.Comparable(e.Begin()) && p.inSequence(begin, e.Begin())
	}
	if next := p.grouping.nextPage(r); next != nil && follows(&next.Entry) {
		return true
	}
	return p.findTransaction(number, follows) != nil
}

// inSequence reports whether reading b can come after reading a without another session between them.
func (p *planner) inSequence(a, b account.Point) bool {
	return !totalFalls(a, b) && !p.grouping.rulesOutSameSession(a, b)
}

// totalFalls reports whether b has a running total below that of a.
func totalFalls(a, b account.Point) bool { return b.Total != 0 && b.Total < a.Total }

// measurementOf returns what to submit for a run: its signed records if possible, and otherwise an extract.
func (p *planner) measurementOf(r *run) Measurement {
	records := recordsOf(r.pages)
	entry := r.entry()
	m := Measurement{
		Records: records,
		Why:     driverIn(records),
		Result:  abi.Output{Code: entry.Code, Values: entry.Values[:]},
		Session: entry.IsSession(),
	}
	signed := joinRecords(records, func(r *Record) string {
		return ocmf2.Signed(r.Payload, p.key.Point().Curve.Raw(r.r, r.s))
	})
	tooLarge := len(records) > ocmf2.MaxPages || len(signed) > ocmf2.MaxText
	if m.Why == "" && tooLarge {
		m.Why = fmt.Sprintf("it has %d pages and %d bytes, but the module checks at most %d pages and %d bytes",
			len(records), len(signed), ocmf2.MaxPages, ocmf2.MaxText)
	}
	if m.Why != "" {
		m.Text = r.result.Extract()
		m.Sealed = signed
		return m
	}
	m.Text = signed
	m.Result.Values[ocmf2.ValueSignatures] = int64(len(records))
	return m
}

// joinRecords returns the texts of records, one to a line.
func joinRecords(records []*Record, text func(*Record) string) string {
	var b strings.Builder
	for _, r := range records {
		b.WriteString(text(r) + "\n")
	}
	return b.String()
}

func (p *planner) addImport(m Measurement) {
	entry := account.EntryOf(m.Result)
	p.plannedEntries = append(p.plannedEntries, &entry)
	p.planned.Add(&entry)
	p.note(&entry)
	p.batch.Import = append(p.batch.Import, m)
}

func (p *planner) leaveOut(r *Record, format string, args ...any) {
	p.batch.Left = append(p.batch.Left, Left{Record: r, Cause: fmt.Sprintf(format, args...)})
}

// countKnown counts e towards Batch.Known if it is a session.
func (p *planner) countKnown(e *account.Entry) {
	if e.IsSession() {
		p.knownSessions[e] = true
	}
}

// recognise reports whether a measurement has the first page of entry and satisfies match, and counts it as known.
func (p *planner) recognise(entry *account.Entry, match func(*account.Entry) bool) bool {
	found := p.find(entry.IsFiscal(), entry.FirstPage(), match)
	if found == nil {
		return false
	}
	p.countKnown(found)
	return true
}

// recognisePage is like recognise, for a measurement that includes the page.
func (p *planner) recognisePage(pg *page) bool {
	return p.recognise(&pg.Entry, func(e *account.Entry) bool { return p.includes(e, pg) && !p.disguises(e, pg) })
}

// includes reports whether the measurement e has the page. The filler of a session does not count: it has no end, so
// it would match any later page with its numbers. The session itself has those numbers too.
func (p *planner) includes(e *account.Entry, pg *page) bool {
	return pg.belongsTo(e) && p.findTransaction(e.FirstPage(), e.Fills) == nil
}

// find is like account.Index.Find, for the measurements that are planned or on the ledger.
func (p *planner) find(fiscal bool, number int64, match func(*account.Entry) bool) *account.Entry {
	if e := p.planned.Find(fiscal, number, match); e != nil {
		return e
	}
	return p.ledger.index.Find(fiscal, number, match)
}

func (p *planner) findTransaction(number int64, match func(*account.Entry) bool) *account.Entry {
	return p.find(false, number, match)
}

// belongsTo reports whether the page is part of e, an entry that has its page number, rather than from the other side
// of a counter restart.
func (p *page) belongsTo(e *account.Entry) bool {
	if e.Version1 && e.IsRefusedSession() {
		// Version 1.0.0 stops reading at an error, so at most the begin is known.
		if e.BegunAt() == 0 || e.BegunAt() == p.BegunAt() {
			return true
		}
		isLaterPage := !p.begins && e.FirstPage() < p.FirstPage()
		return isLaterPage && !e.Begin().RulesOutNext(p.Begin())
	}
	if p.isLonePageIn(e) {
		return true
	}
	if p.hasTotalOutside(e) {
		return false
	}
	if p.Code == ocmf2.MeterError && e.IsValid() && !e.Version1 {
		return false // the module would have refused a session with this page
	}

	otherRegister := !p.sharesRegisterWith(e) // then only the times can be compared
	sameBegin := p.BegunAt() == e.BegunAt() && (otherRegister || p.Import().Begin == e.Import().Begin)
	sameEnd := p.EndedAt() == e.EndedAt() && (otherRegister || p.Import().End == e.Import().End)
	switch {
	case p.begins:
		endMustMatch := p.ends && !e.Version1 && e.Code != ocmf2.TwoSessions
		return sameBegin && (sameEnd || !endMustMatch)
	case e.Version1 && !e.IsSession(): // a filler, which has only a begin reading
		mayBeLaterPage := e.FirstPage() < p.FirstPage() && !e.Begin().RulesOutNext(p.Begin())
		return sameBegin || mayBeLaterPage
	case p.ends || e.FirstPage() == e.LastPage():
		return sameEnd
	default:
		return p.isIntermediateReadingOf(e)
	}
}

// sharesRegisterWith reports whether the page and e take their energy from the same register. Version 1.0.0 names no
// register, and is assumed to have read the running total.
func (p *page) sharesRegisterWith(e *account.Entry) bool {
	return p.Import().Code == e.Import().Code || (e.Version1 && p.Total().Begin > 0)
}

// hasTotalOutside reports whether the running total shows that the page is from before or after the valid session e.
func (p *page) hasTotalOutside(e *account.Entry) bool {
	if e.Version1 || !e.IsValid() {
		return false
	}
	own, session := p.Total(), e.Total()
	if own.Code != session.Code || own.End <= 0 || session.Begin <= 0 {
		return false
	}
	return own.End < session.Begin || own.End > session.End
}

// isIntermediateReadingOf reports whether the page's time and register are within those of e, where those are usable.
func (p *page) isIntermediateReadingOf(e *account.Entry) bool {
	if p.FirstPage() <= e.FirstPage() {
		return false
	}
	if !e.Version1 && p.FirstPage() == e.LastPage() && p.EndedAt() != e.EndedAt() {
		return false // the last page has the last reading
	}
	timesUsable := e.Values[ocmf2.ValueTimeError] == 0
	if timesUsable && (p.EndedAt() < e.BegunAt() || p.EndedAt() > e.EndedAt()) {
		return false
	}
	if !p.sharesRegisterWith(e) || e.IsRefusedSession() {
		return true
	}
	// A session without an end can include the next reading between sessions, whose register may be back at zero.
	endsAtZero := e.Code == ocmf2.Incomplete && e.Import().End == 0
	if endsAtZero && timesUsable && p.EndedAt() < e.EndedAt() {
		return true
	}
	return e.Import().Begin <= p.Import().End && p.Import().End <= e.Import().End
}
