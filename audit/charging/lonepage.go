package charging

import (
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/internal/station/account"
)

// Version 1.0.0 of the module gives the same refusal for a lone page of a session as for a reading between sessions.
// If the register restarts with each session, a bill takes such a filler for a reading if it has the last session's
// energy. A filler with a register of zero is known to be a lone page. For any other filler, only the importer sees
// the difference.

// mayPassForReading reports whether pg continues a session whose begin is missing, and a bill could overlook that in
// a filler with the page's register.
func (p *planner) mayPassForReading(pg *page) bool {
	registerMayRestart := pg.Import().Code.PerSession() || !p.beginsAboveZero
	if !registerMayRestart || !pg.continuesSession() {
		return false
	}
	if !pg.ends {
		return !p.hasPrecedingPage(pg) // otherwise it is a reading, as it is for version 2
	}
	hasSameEnd := func(e *account.Entry) bool {
		return e.IsValid() && e.EndedAt() == pg.BegunAt() && e.Import().End == pg.Import().Begin
	}
	return p.findTransaction(pg.FirstPage()-1, hasSameEnd) == nil // a repeated end has no energy to overlook
}

// disguises reports whether e, a measurement that includes pg, could make it pass for a reading. Earlier importers
// recorded such fillers, so the page must be recorded again.
func (p *planner) disguises(e *account.Entry, pg *page) bool {
	return isSinglePageFiller(e) && e.Import().Begin > 0 && p.mayPassForReading(pg)
}

// continuesSession reports whether the page has a reading of a session, but neither its begin nor an error. A reading
// outside sessions gives no reason (TX).
func (p *page) continuesSession() bool {
	hasNoError := p.Code == ocmf2.Incomplete || p.Code == ocmf2.NoSession
	if !hasNoError || p.begins || p.IsFiscal() {
		return false
	}
	return slices.ContainsFunc(ocmf.Readings(p.record.Payload), func(r ocmf.Reading) bool { return r.Reason != "" })
}

// isLonePageIn reports whether e is the filler that records the page with a register of zero.
func (p *page) isLonePageIn(e *account.Entry) bool {
	return isSinglePageFiller(e) && e.Import().Begin == 0 && e.BegunAt() == p.BegunAt() && p.continuesSession()
}

func isSinglePageFiller(e *account.Entry) bool {
	return e.Version1 && !e.IsSession() && e.FirstPage() == e.LastPage()
}
