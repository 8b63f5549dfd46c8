package charging

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/internal/station/account"
)

// planner is the state of one call of Plan.
type planner struct {
	Batch
	*grouping

	ledger  *Ledger
	planned account.Index
	key     *Key
	old     bool                    // the station is registered with version 1.0.0
	known   map[*account.Entry]bool // sessions that the ledger already has
}

func (p *planner) leave(r *Record, format string, args ...any) {
	p.Left = append(p.Left, Left{r, fmt.Sprintf(format, args...)})
}

func (p *planner) recognise(e *account.Entry) {
	if e.IsSession() {
		p.known[e] = true
	}
}

// find searches the measurements that are planned or on the ledger.
func (p *planner) find(fiscal bool, page int64, match func(*account.Entry) bool) *account.Entry {
	return cmp.Or(p.planned.Find(fiscal, page, match), p.ledger.index.Find(fiscal, page, match))
}

// fresh drops the pages of other meters, and those of sessions that version 2 has measured. Pages that are on the
// ledger as fragments stay, because they may turn out to be part of a session. So do the pages of a
// session whose extract lacks their running total.
func (p *planner) fresh(pages []*page) []*page {
	const total = ocmf2.ValueTotalRegister
	meter := p.ledger.meter
	return slices.DeleteFunc(pages, func(page *page) bool {
		if own := page.Values[ocmf2.ValueMeter]; own != 0 && page.Code != ocmf2.MeterError {
			if meter = cmp.Or(meter, own); own != meter {
				p.leave(page.record, "%s: the key is the same, but the record is from %s; register a separate meter for that "+
					"station",
					otherStation, page.record.Station())
				return true
			}
		}
		e := p.find(page.IsFiscal(), page.FirstPage(), func(e *account.Entry) bool {
			return !e.Version1 && e.IsSession() && page.in(e) && (e.Values[total] != 0 || page.Values[total] == 0 ||
				e.Code != ocmf2.Valid || p.old)
		})
		if e != nil {
			p.recognise(e)
		}
		return e != nil || p.old && page.IsFiscal() // version 1.0.0 has no place for fiscal readings, and no bill needs them
	})
}

// in reports whether the page belongs to an entry with its page number, rather than to the other side of a counter
// restart.
func (p *page) in(e *account.Entry) bool {
	own, v := &p.Values, &e.Values
	if e.Version1 && e.Code != ocmf2.Valid && e.IsSession() { // version 1.0.0 stops reading at an error
		return v[ocmf2.ValueBegunAt] == 0 || own[ocmf2.ValueBegunAt] == v[ocmf2.ValueBegunAt] ||
			!p.begins && !e.Begin().RulesOutNext(p.Begin())
	}
	same := own[ocmf2.ValueRegister] == v[ocmf2.ValueRegister] || e.Version1 && own[ocmf2.ValueTotalBegin] > 0
	if begin := e.Begin().Total; !e.Version1 && e.Code == ocmf2.Valid && begin > 0 && p.End().Total > 0 &&
		own[ocmf2.ValueTotalRegister] == v[ocmf2.ValueTotalRegister] &&
		(p.End().Total < begin || p.End().Total > e.End().Total) {
		return false
	}
	equal := func(at, register int) bool { return own[at] == v[at] && (!same || own[register] == v[register]) }
	switch {
	case p.begins:
		return equal(ocmf2.ValueBegunAt, ocmf2.ValueRegisterBegin) &&
			(!p.ends || e.Version1 || equal(ocmf2.ValueEndedAt, ocmf2.ValueRegisterEnd) || e.Code == ocmf2.TwoSessions)
	case e.Version1 && !e.IsSession():
		return equal(ocmf2.ValueBegunAt, ocmf2.ValueRegisterBegin) || e.FirstPage() < p.FirstPage() && !e.Begin().RulesOutNext(p.Begin())
	case p.ends, e.FirstPage() == e.LastPage():
		return equal(ocmf2.ValueEndedAt, ocmf2.ValueRegisterEnd)
	}
	inside := func(at, begin, end int) bool { return v[begin] <= own[at] && own[at] <= v[end] }
	timely := inside(ocmf2.ValueEndedAt, ocmf2.ValueBegunAt, ocmf2.ValueEndedAt) || v[ocmf2.ValueTimeError] != 0
	counted := inside(ocmf2.ValueRegisterEnd, ocmf2.ValueRegisterBegin, ocmf2.ValueRegisterEnd)
	return p.FirstPage() > e.FirstPage() && timely && (counted || !same || e.IsSession() && e.Code != ocmf2.Valid)
}

// place decides whether a run is known, is imported or must wait.
func (p *planner) place(r *run) {
	own := r.entry()
	if e := p.find(own.IsFiscal(), own.FirstPage(), own.Equal); e != nil {
		p.recognise(e)
		return
	}
	if r.whole() {
		p.session(r, &own)
		return
	}
	unmeasured := slices.DeleteFunc(slices.Clone(r.pages), p.measured)
	if len(unmeasured) == len(r.pages) && (own.IsFiscal() || p.settled(r)) {
		p.add(p.measurement(r))
		return
	}
	// If a session's begin is new, all of its pages wait. After a counter restart with an unset clock, a later page can
	// resemble one that is on the ledger.
	if r.first().begins && slices.Contains(unmeasured, r.first()) {
		unmeasured = r.pages
	}
	p.Waiting = append(p.Waiting, (&run{pages: unmeasured}).records()...)
}

// measured reports whether a measurement accounts for the page.
func (p *planner) measured(page *page) bool {
	e := p.find(page.IsFiscal(), page.FirstPage(), page.in)
	if e != nil {
		p.recognise(e)
	}
	return e != nil
}

// session plans the import of a whole session. If version 1.0.0 measured the session with a different result, the
// session is measured again, and the bill uses the later result.
func (p *planner) session(r *run, own *account.Entry) {
	v, valid := &own.Values, own.Code == ocmf2.Valid
	sameSession := func(e *account.Entry) bool {
		begun := e.Values[ocmf2.ValueBegunAt]
		return e.Version1 && e.IsSession() && e.FirstPage() <= own.FirstPage() && e.LastPage() == own.LastPage() &&
			(begun == v[ocmf2.ValueBegunAt] || begun == 0 && e.Code != ocmf2.Valid)
	}
	e := p.find(false, own.LastPage(), func(e *account.Entry) bool {
		return sameSession(e) && (e.Code == ocmf2.Valid) == valid && (!valid || e.SameBegin(own) &&
			e.Values[ocmf2.ValueEnergy] == v[ocmf2.ValueEnergy])
	})
	filled := func(e *account.Entry) bool {
		return !valid || e.LastPage()-e.FirstPage() < 2 ||
			p.find(false, e.FirstPage()+1, func(f *account.Entry) bool { return f.Fills(e) }) != nil
	}
	switch {
	case e != nil && (e.FirstPage() < own.FirstPage() || filled(e)) && (p.old || v[ocmf2.ValueExportEnergy] == 0):
		p.recognise(e)
		return
	case e == nil && valid && p.old && p.find(false, own.LastPage(), func(e *account.Entry) bool {
		return sameSession(e) && e.Code == ocmf2.Valid && e.SameBegin(own) && v[ocmf2.ValueRegisterBegin] > 0
	}) != nil:
		p.leave(r.first().record, "page %s is already used by another session of this station", own.Pages())
		return
	}
	m := p.measurement(r)
	if e == nil || !p.old {
		p.add(m)
	} else {
		p.recognise(e)
	}
	if p.old && valid && len(r.pages) > 2 {
		m.Text, m.Session = filler(own.FirstPage()+1, own.LastPage()-1, v), false
		m.Result = measure(m.Text)
		p.add(m)
	}
}

// settled reports whether the neighbouring page shows that a run without a begin or an end will never get one.
func (p *planner) settled(r *run) bool {
	first := r.first()
	follows := func(a, b account.Point) bool {
		return !a.RulesOutSameSession(b, p.marks...) && (b.Total == 0 || a.Total <= b.Total)
	}
	if !first.begins {
		return first.FirstPage() <= 1 || p.find(false, first.FirstPage()-1, func(e *account.Entry) bool {
			return e.LastPage() == first.FirstPage()-1 && (follows(e.Begin(), first.Begin()) ||
				first.Code == ocmf2.NoSession && e.IsSession() && !first.Begin().Reliable())
		}) != nil
	}
	closes := func(e *account.Entry) bool {
		return e.FirstPage() == r.last().FirstPage()+1 &&
			(e.SameBegin(&first.Entry) || first.Begin().Comparable(e.Begin()) && follows(first.Begin(), e.Begin()))
	}
	next := p.next(r)
	return next != nil && closes(&next.Entry) || p.find(false, r.last().FirstPage()+1, closes) != nil
}

func (p *planner) add(m Measurement) {
	e := account.EntryOf(m.Result)
	p.planned.Add(&e)
	p.Import = append(p.Import, m)
}

func (p *planner) measurement(r *run) Measurement {
	records := r.records()
	if p.old {
		return oldMeasurement(records, &r.result)
	}
	own := r.entry()
	m := Measurement{Records: records, Session: own.IsSession(), Why: driverIn(records),
		Result: abi.Output{Code: own.Code, Values: own.Values[:]}}
	signed := joined(records, func(r *Record) string {
		return ocmf2.Signed(r.Payload, p.key.Point().Curve.Raw(r.r, r.s))
	})
	switch {
	case m.Why != "":
	case len(records) > ocmf2.MaxPages || len(signed) > ocmf2.MaxText:
		m.Why = fmt.Sprintf("it has %d pages and %d bytes, but the module checks at most %d pages and %d bytes",
			len(records),
			len(signed), ocmf2.MaxPages, ocmf2.MaxText)
	default:
		m.Text, m.Result.Values[ocmf2.ValueSignatures] = signed, int64(len(records))
		return m
	}
	m.Text, m.Sealed = r.result.Extract(), signed
	return m
}
