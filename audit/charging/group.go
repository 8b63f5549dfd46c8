package charging

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/internal/station/account"
)

// page is a record with the module's result for that record alone.
type page struct {
	account.Entry

	record       *Record
	index        int  // position in the caller's list
	begins, ends bool // the record has the begin reading of a session, or the end reading
	taken        bool // the page continues a run
}

// pagesOf reads records and drops copies. It returns records without a valid pagination separately.
func pagesOf(records []*Record) (pages []*page, unnumbered []*Record) {
	seen := make(map[string]bool, len(records))
	for i, r := range records {
		if seen[r.Payload] {
			continue
		}
		seen[r.Payload] = true
		result := ocmf2.Read(r.Payload)
		p := &page{Entry: entryOf(&result), record: r, index: i, begins: result.Begins, ends: result.Ends}
		if p.HasPages() {
			pages = append(pages, p)
		} else {
			unnumbered = append(unnumbered, r)
		}
	}
	return pages, unnumbered
}

func entryOf(result *ocmf2.Result) account.Entry {
	return account.Entry{Code: result.Code, Values: result.Values}
}

// run is a sequence of consecutive pages: a session, the start of one, or a single page outside any.
type run struct {
	pages  []*page
	result ocmf2.Result
}

func (r *run) first() *page { return r.pages[0] }
func (r *run) last() *page  { return r.pages[len(r.pages)-1] }

// isWhole reports whether the run has both a begin and an end.
func (r *run) isWhole() bool { return r.first().begins && r.last().ends }

func (r *run) entry() account.Entry { return entryOf(&r.result) }

func recordsOf(pages []*page) []*Record {
	records := make([]*Record, len(pages))
	for i, p := range pages {
		records[i] = p.record
	}
	return records
}

func resultOf(records []*Record) ocmf2.Result {
	payloads := make([]string, len(records))
	for i, r := range records {
		payloads[i] = r.Payload
	}
	return ocmf2.Read(payloads...)
}

// A grouping is the pages that one key signed, grouped into runs.
type grouping struct {
	runs     []*run            // ordered by their first page
	byNumber map[int64][]*page // transaction pages; a restarted counter repeats numbers

	ledgerStarts *account.SessionStarts // of the sessions on the ledger
	pageStarts   account.SessionStarts  // of the sessions that begin among the pages
}

// groupPages sorts pages by number and groups them into runs. No run reaches across one of ledgerStarts.
func groupPages(pages []*page, ledgerStarts *account.SessionStarts) *grouping {
	g := &grouping{byNumber: map[int64][]*page{}, ledgerStarts: ledgerStarts}
	slices.SortStableFunc(pages, func(a, b *page) int { return cmp.Compare(a.FirstPage(), b.FirstPage()) })
	for _, p := range pages {
		if !p.IsFiscal() {
			g.byNumber[p.FirstPage()] = append(g.byNumber[p.FirstPage()], p)
		}
		if p.begins {
			g.pageStarts.Add(p.Begin())
		}
	}
	for _, p := range pages {
		if !p.taken {
			g.runs = append(g.runs, g.takeRun(p))
		}
	}
	return g
}

// takeRun returns the run that starts with first. Only the begin of a session is continued by other pages.
func (g *grouping) takeRun(first *page) *run {
	r := &run{pages: []*page{first}}
	for first.begins && !r.last().ends {
		next := g.nextPage(r)
		if next == nil || !r.continuedBy(next) {
			break
		}
		next.taken = true
		r.pages = append(r.pages, next)
	}
	if len(r.pages) == 1 {
		r.result = ocmf2.Result{Code: first.Code, Values: first.Values}
	} else {
		r.result = resultOf(recordsOf(r.pages))
	}
	return r
}

// nextPage returns the page that the station signed directly after r, or nil if that page is absent. After a counter
// restart, several pages have the next number; the closest wins.
func (g *grouping) nextPage(r *run) *page {
	var closest *page
	for _, p := range g.byNumber[r.last().FirstPage()+1] {
		if p.taken || !r.sameMeter(p) || !g.mayShareSession(r.first(), p) || r.endsAfter(p) {
			continue
		}
		if closest == nil || r.prefers(p, closest) {
			closest = p
		}
	}
	if closest == nil {
		return nil
	}
	for _, rival := range g.byNumber[r.last().FirstPage()] {
		if rival != r.last() && g.isBetterPredecessor(rival, closest, r.distanceTo(closest)) {
			return nil
		}
	}
	return closest
}

// isBetterPredecessor reports whether next continues the page rival rather than a run at runDistance from next. That
// requires that rival is closer to next, and has no closer successor.
func (g *grouping) isBetterPredecessor(rival, next *page, runDistance account.Distance) bool {
	if rival.ends || !rival.Begin().Comparable(next.Begin()) {
		return false
	}
	distance := rival.distanceTo(next)
	if !distance.Less(runDistance) || !g.mayShareSession(rival, next) {
		return false
	}
	hasCloserSuccessor := slices.ContainsFunc(g.byNumber[next.FirstPage()], func(other *page) bool {
		return rival.distanceTo(other).Less(distance) && g.mayShareSession(rival, other)
	})
	return !hasCloserSuccessor
}

// mayShareSession reports whether the page later can belong to the session of the page earlier. An end, or a reading
// outside sessions, more likely precedes that session if it has the same total but another state of the clock.
func (g *grouping) mayShareSession(earlier, later *page) bool {
	a, b := earlier.Begin(), later.Begin()
	sameTotal := a.Total > 0 && a.Total == b.Total
	closesSession := (later.ends && !later.begins) || later.Code == ocmf2.NoSession
	precedesSession := closesSession && sameTotal && a.Clock != b.Clock
	return !precedesSession && !g.rulesOutSameSession(a, b)
}

func (g *grouping) rulesOutSameSession(a, b account.Point) bool {
	return a.RulesOutSameSession(plausibleAfter(a, b), g.ledgerStarts, &g.pageStarts)
}

func (p *page) distanceTo(next *page) account.Distance {
	return p.End().DistanceTo(plausibleAfter(p.End(), next.Begin()))
}

// plausibleAfter returns b, but without its total if no session can rise that far from a. Such a total is no evidence:
// it would follow the latest of several pages with one number, whatever their times.
func plausibleAfter(a, b account.Point) account.Point {
	if b.Total-a.Total > ocmf2.MaxEnergy {
		b.Total = 0
	}
	return b
}

// distanceTo returns how closely next follows the run. A page that repeats the run's begin is as close as can be.
func (r *run) distanceTo(next *page) account.Distance {
	if next.begins && next.SameBegin(&r.first().Entry) {
		return account.Distance{}
	}
	return r.last().distanceTo(next)
}

// endsAfter reports whether synchronised clocks rule out that p was signed after the run's last page. It compares the
// last readings, because p may repeat the session's begin.
func (r *run) endsAfter(p *page) bool { return r.last().End().IsProvenLater(p.End()) }

// prefers reports whether candidate is a better next page for the run than current.
func (r *run) prefers(candidate, current *page) bool {
	if r.distanceTo(candidate) == r.distanceTo(current) {
		return !r.continuedBy(current)
	}
	return r.distanceTo(candidate).Less(r.distanceTo(current))
}

// sameMeter reports whether p is from the run's meter. A record that reports an error may name another meter, or no
// meter.
func (r *run) sameMeter(p *page) bool {
	return p.Code == ocmf2.MeterError || r.first().Code == ocmf2.MeterError ||
		p.Values[ocmf2.ValueMeter] == r.first().Values[ocmf2.ValueMeter]
}

// continuedBy reports whether p, the page after the run, belongs to the run's session.
func (r *run) continuedBy(p *page) bool {
	if p.begins && !p.SameBegin(&r.first().Entry) {
		return false
	}
	firstDriver := r.first().record.member("ID")
	driver := p.record.member("ID")
	driverChanged := firstDriver != "" && driver != "" && driver != firstDriver
	// A station that was stopped with another card reports that as an error of the assignment.
	return !driverChanged || p.Values[ocmf2.ValueAssignmentError] != 0
}
