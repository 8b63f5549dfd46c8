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
	index        int // position in the caller's list
	begins, ends bool
	taken        bool // the page belongs to a run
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

// whole reports whether the run has both a begin and an end.
func (r *run) whole() bool { return r.first().begins && r.last().ends }

func (r *run) entry() account.Entry { return entryOf(&r.result) }

func (r *run) records() []*Record {
	records := make([]*Record, len(r.pages))
	for i, p := range r.pages {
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

// grouping groups the pages that one key signed into runs.
type grouping struct {
	byNumber map[int64][]*page // transaction pages; a restarted counter repeats numbers
	marks    []*account.SessionStarts
}

// group returns the runs of pages, ordered by their first page. The given marks show where the sessions on the ledger
// begin.
func group(pages []*page, known *account.SessionStarts) ([]*run, *grouping) {
	g := &grouping{byNumber: map[int64][]*page{}, marks: []*account.SessionStarts{known, new(account.SessionStarts)}}
	slices.SortStableFunc(pages, func(a, b *page) int { return cmp.Compare(a.FirstPage(), b.FirstPage()) })
	for _, p := range pages {
		if !p.IsFiscal() {
			g.byNumber[p.FirstPage()] = append(g.byNumber[p.FirstPage()], p)
		}
		if p.begins {
			g.marks[1].Add(p.Begin())
		}
	}
	var runs []*run
	for _, p := range pages {
		if p.taken {
			continue
		}
		r := &run{pages: []*page{p}}
		for p.begins && !r.last().ends {
			next := g.next(r)
			if next == nil || !r.continuedBy(next) {
				break
			}
			next.taken, r.pages = true, append(r.pages, next)
		}
		r.result = ocmf2.Result{Code: p.Code, Values: p.Values}
		if len(r.pages) > 1 {
			r.result = resultOf(r.records())
		}
		runs = append(runs, r)
	}
	return runs, g
}

// next returns the page that the station signed directly after the run, or nil if that page is absent.
func (g *grouping) next(r *run) *page {
	begin, last := r.first(), r.last()
	distance := func(from, to *page) account.Distance {
		if from == last && to.begins && to.SameBegin(&begin.Entry) {
			return account.Distance{}
		}
		return from.End().DistanceTo(to.Begin())
	}
	var best *page
	for _, p := range g.byNumber[last.FirstPage()+1] {
		if p.taken || !r.sameMeter(p) || g.separate(begin, p) {
			continue
		}
		if best == nil || distance(last, p).Less(distance(last, best)) ||
			distance(last, p) == distance(last, best) && !r.continuedBy(best) {
			best = p
		}
	}
	// After a counter restart, two pages can have the same number, and the other one may be the better predecessor.
	if best != nil && slices.ContainsFunc(g.byNumber[last.FirstPage()], func(rival *page) bool {
		fits := func(p *page) bool { return !g.separate(rival, p) }
		return !rival.ends && rival.Begin().Comparable(best.Begin()) && distance(rival, best).Less(distance(last, best)) &&
			fits(best) && !slices.ContainsFunc(g.byNumber[best.FirstPage()], func(own *page) bool {
			return distance(rival, own).Less(distance(rival, best)) && fits(own)
		})
	}) {
		return nil
	}
	return best
}

// separate reports whether a page cannot belong to the session with the given first page. An end with the same total
// but another state of the clock is more likely that of the previous session than of one without energy.
func (g *grouping) separate(first, p *page) bool {
	a, b := first.Begin(), p.Begin()
	return a.RulesOutSameSession(b, g.marks...) || p.ends && !p.begins && a.Total > 0 && a.Total == b.Total && a.Clock != b.Clock
}

// sameMeter reports whether p is from the run's meter. A record that reports an error may name another meter, or no
// meter.
func (r *run) sameMeter(p *page) bool {
	return p.Code == ocmf2.MeterError || r.first().Code == ocmf2.MeterError ||
		p.Values[ocmf2.ValueMeter] == r.first().Values[ocmf2.ValueMeter]
}

// continuedBy reports whether the page after the run belongs to the run's session.
func (r *run) continuedBy(p *page) bool {
	if p.begins && !p.SameBegin(&r.first().Entry) {
		return false
	}
	// A station that was stopped with another card reports that as an error of the assignment.
	before, now := r.first().record.member("ID"), p.record.member("ID")
	return before == "" || now == "" || before == now || p.Values[ocmf2.ValueAssignmentError] != 0
}
