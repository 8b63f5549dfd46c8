package charging

import (
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/station/account"
)

// A bill sees only the ledger, so a page may wait in the importer only while the ledger shows that something is missing
// at its time. A running total shows that. So does a gap in the page numbers, or the lack of any later page. But after
// a restart of the page counter, other pages can close that gap. This file finds such hidden pages, and records them.

// isHidden reports whether a bill may be complete although a page of r is not on the ledger. Further measurements do
// not change a result of true, unless they prove a running total. The run therefore keeps waiting once it is recorded.
func (p *planner) isHidden(r *run) bool {
	return slices.ContainsFunc(r.pages, func(pg *page) bool {
		if pg.IsFiscal() || p.hasRunningTotals(pg) {
			return false
		}
		isOwnSession := func(e *account.Entry) bool { return e.IsSession() && pg.belongsTo(e) }
		if p.findTransaction(pg.FirstPage(), isOwnSession) != nil {
			return false // the pages of a session that version 1.0.0 measured are planned again
		}
		return p.sharesNumberWithLaterPage(pg) || p.isOvertakenAcrossRestart(pg)
	})
}

// hasRunningTotals reports whether the page has a running total for each direction. Some stations give the code of a
// running total to a register that restarts with each session. Like a bill, the importer takes two sessions that rise
// from zero as evidence of that, unless another begins above zero.
func (p *planner) hasRunningTotals(pg *page) bool {
	restarts := p.risesFromZero >= 2 && !p.beginsAboveZero
	return pg.HasRunningTotals() && !restarts
}

// sharesNumberWithLaterPage reports whether a measurement has another page with the number of pg, and may be later.
func (p *planner) sharesNumberWithLaterPage(pg *page) bool {
	mayBeLater := func(e *account.Entry) bool {
		end := e.End().WithoutTotal() // the register may restart with each session
		isEarlier := end.Comparable(pg.Begin()) && end.Time <= pg.Begin().Time
		return !isEarlier && !p.includes(e, pg)
	}
	return p.findTransaction(pg.FirstPage(), mayBeLater) != nil
}

// isOvertakenAcrossRestart reports whether a measurement is later than pg, and the number of pg contradicts its time:
// an earlier measurement reaches that number, or a later one has a lower number. The ledger then need not have a gap at
// that time.
func (p *planner) isOvertakenAcrossRestart(pg *page) bool {
	at := pg.End().Time
	if at == 0 || at >= p.latestTime {
		return false
	}
	contradictsNumber := func(e *account.Entry) bool {
		endedAt := e.End().Time
		hasWorseClock := !e.Version1 && e.End().Clock < pg.End().Clock // version 1.0.0 does not report its state
		if e.IsFiscal() || endedAt == 0 || hasWorseClock {
			return false
		}
		if endedAt < at {
			return e.LastPage() >= pg.FirstPage()
		}
		return endedAt > at && e.LastPage() < pg.FirstPage()
	}
	entries := slices.Concat(p.ledger.entries, p.plannedEntries)
	return slices.ContainsFunc(entries, contradictsNumber) && !pg.fitsGap(entries)
}

// fitsGap reports whether no entry has the page's number, and the entries with the nearest numbers enclose its time. A
// bill then reports the gap at that time, even if a wrong clock elsewhere looks like a restart.
func (p *page) fitsGap(entries []*account.Entry) bool {
	var below, above *account.Entry
	for _, e := range entries {
		switch {
		case e.IsFiscal():
		case e.LastPage() < p.FirstPage():
			if below == nil || e.LastPage() > below.LastPage() {
				below = e
			}
		case e.FirstPage() > p.FirstPage():
			if above == nil || e.FirstPage() < above.FirstPage() {
				above = e
			}
		default:
			return false
		}
	}
	followsBelow := below == nil || below.End().Time <= p.End().Time
	return followsBelow && above != nil && p.End().Time <= above.End().Time
}

// recordPages imports each new page of r by itself, so that bills notice it. The whole session later supersedes those
// measurements.
func (p *planner) recordPages(r *run) {
	for _, pg := range r.pages {
		p.hiddenPages[pg.FirstPage()] = append(p.hiddenPages[pg.FirstPage()], pg)
		if !p.recognisePage(pg) {
			alone := &run{pages: []*page{pg}, result: resultOf([]*Record{pg.record})}
			p.addImport(p.measurementOf(alone))
		}
	}
}

// isOfWaitingPage reports whether e is the measurement of a single page that still waits for its session. The next page
// must then wait too.
func (p *planner) isOfWaitingPage(e *account.Entry) bool {
	isOwn := func(pg *page) bool { return pg.belongsTo(e) }
	return !e.IsSession() && e.FirstPage() == e.LastPage() && slices.ContainsFunc(p.hiddenPages[e.FirstPage()], isOwn)
}

// recordNewlyHiddenRuns records the waiting runs that are hidden by measurements which were planned after them. The
// importer may never plan again, if the station sends nothing more.
func (p *planner) recordNewlyHiddenRuns() {
	for planned := -1; planned < len(p.batch.Import); {
		planned = len(p.batch.Import)
		for _, r := range p.unrecordedRuns {
			if p.isHidden(r) {
				p.recordPages(r)
			}
		}
	}
}

// A summary holds the facts about a station's measurements that are needed to find hidden pages.
type summary struct {
	latestTime      int64 // of a transaction page, in Unix seconds
	beginsAboveZero bool  // a valid session began with a running total above zero
	risesFromZero   int   // the number of valid sessions in which the running total rose from zero
}

func (s *summary) note(e *account.Entry) {
	if !e.IsFiscal() {
		s.latestTime = max(s.latestTime, e.End().Time)
	}
	if !e.IsValid() {
		return
	}
	if total := e.Total(); total.Begin > 0 {
		s.beginsAboveZero = true
	} else if total.End > 0 {
		s.risesFromZero++
	}
}
