package account

import "github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"

// This file lists what the checks of a History take for granted, because the station's pages cannot decide it.

// Premise is a kind of assumption. Source: docs/reference/measurements.md, "Assumptions".
type Premise int

// The kinds of assumption.
const (
	RightClock      Premise = iota // a clock that is not signed as synchronised was right
	NoHiddenRestart                // page numbers without a running total were not repeated by a restart
	OneSession                     // the records of a session are not from both sides of a restart
	NoHiddenError                  // missing pages between equal totals show no error, reset or earlier end
	ImportRegister                 // version 1.0.0 read the import register, and nothing was exported
	NoHiddenReset                  // a page with a running total of zero does not follow a reset and a restart
)

// An Assumption concerns the energy of some pages, which was delivered at times from Earliest to Latest.
type Assumption struct {
	Premise             Premise
	FirstPage, LastPage int64
	Earliest, Latest    int64
	// OnlyTime reports that the energy is certain, and only its time is not. The assumption then does not concern a
	// period that contains both Earliest and Latest.
	OnlyTime bool
}

// Pages returns the assumption's pages, as in "T31 to T32".
func (a *Assumption) Pages() string { return formatPages('T', a.FirstPage, a.LastPage) }

// assume records an assumption about the items from a to b.
func (c *checker) assume(premise Premise, a, b *item, earliest, latest int64, onlyTime bool) {
	c.history.Assumptions = append(c.history.Assumptions, Assumption{
		Premise:   premise,
		FirstPage: a.FirstPage(),
		LastPage:  b.LastPage(),
		Earliest:  earliest,
		Latest:    latest,
		OnlyTime:  onlyTime,
	})
}

// assumeAmount records that the energy of the items from a to b may be wrong.
func (c *checker) assumeAmount(premise Premise, a, b *item, earliest, latest int64) {
	c.assume(premise, a, b, earliest, latest, false)
}

// assumeTime records that the energy of an item may belong to any time from earliest to latest.
func (c *checker) assumeTime(premise Premise, it *item, earliest, latest int64) {
	c.assume(premise, it, it, earliest, latest, true)
}

// assumeNothingBefore records that no session precedes first, which is page T1 and has a running total of zero.
func (c *checker) assumeNothingBefore(first *item) {
	premise := NoHiddenReset
	// Version 1.0.0 does not name its register, so its total of zero may be that of a session after a restart.
	if first.Version1 || !first.HasRunningTotals() {
		premise = NoHiddenRestart
	}
	c.assumeAmount(premise, first, first, 0, first.earliestBegin)
}

// assumeAboutClock records whether the times of the item rest on a clock that is not synchronised. That clock may be
// its own or that of another page. previous and next are nil at the ends of the history.
func (c *checker) assumeAboutClock(previous, it, next *item) {
	if it.copyOf != nil && !it.End().Reliable() {
		// Only its clock shows that the item is not another session with the same energy.
		c.assumeAmount(RightClock, it, it, it.provenEarliest, it.provenLatest)
		return
	}
	if it.earliestEnd == it.provenEarliest && it.latestEnd == it.provenLatest {
		return
	}
	if previous != nil && next != nil && it.isIdleBetween(previous, next) {
		return // no amount depends on its time
	}
	c.assumeTime(RightClock, it, min(it.provenEarliest, it.earliestEnd), max(it.provenLatest, it.latestEnd))
}

// isIdleBetween reports whether the item has no energy and no error, and no page or energy is missing around it.
func (it *item) isIdleBetween(previous, next *item) bool {
	noError := it.IsValid() || it.Code == ocmf2.NoSession
	consecutive := previous.LastPage()+1 == it.FirstPage() && it.LastPage()+1 == next.FirstPage()
	return noError && consecutive && noEnergyBetween(&previous.Entry, &next.Entry)
}

// assumeAboutRecords records what the item's own records leave open. previous is nil for the first item.
func (c *checker) assumeAboutRecords(previous, it *item) {
	begun := it.earliestBegin
	if it.Version1 && it.IsValid() {
		earliest := begun
		if previous == nil && it.isFirstEver() {
			earliest = 0 // only that register shows that no session precedes the item
		}
		c.assumeAmount(ImportRegister, it, it, earliest, it.latestEnd)
	}

	switch {
	case it.FirstPage() == it.LastPage():
		if previous == nil && it.IsValid() && it.FirstPage() > 1 { // it may repeat the begin of an earlier record
			c.assumeAmount(NoHiddenError, it, it, begun, it.latestEnd)
		}
	case !it.HasRunningTotals():
		c.assumeAmount(NoHiddenRestart, it, it, begun, it.latestEnd)
	case it.IsValid() && it.Import().Code.PerSession() && it.Total().rise() != it.ImportEnergy():
		// The difference can be the loss in the cable, or the energy of other sessions.
		c.assumeAmount(OneSession, it, it, begun, it.latestEnd)
	case it.Total().rise() != 0 || it.Export().rise() != 0:
		c.assumeTime(OneSession, it, begun, it.latestEnd)
	}
}

// assumeAboutGaps records where no running total shows that the ledger has all sessions between two items.
func (c *checker) assumeAboutGaps() {
	var a *item
	for i, b := range c.items {
		isInner := i > 0 && i < len(c.items)-1
		if isInner && b.Code == ocmf2.NoSession && !b.HasRunningTotals() {
			continue // the totals before and after this reading are compared
		}
		switch {
		case a == nil:
		case !a.HasRunningTotals() || !b.HasRunningTotals():
			c.assumeAmount(NoHiddenRestart, a, b, a.earliestEnd, b.latestEnd)
		case a.Version1 && b.Version1:
			c.assumeAmount(ImportRegister, a, b, a.earliestEnd, b.latestEnd)
		}
		if a != nil && isZeroBetween(a, b) {
			c.assumeAmount(NoHiddenReset, b, b, a.earliestEnd, b.latestEnd)
		}
		a = b
	}
}

// isZeroBetween reports whether the running total is zero at the end of a and at the begin of b. It would be so after a
// reset too, whatever the station had delivered since a.
func isZeroBetween(a, b *item) bool {
	return a.HasRunningTotals() && b.HasRunningTotals() && a.Total().End == 0 && b.Total().Begin == 0
}

// HasRunningTotals reports whether the entry has a running total for each direction that it measures.
func (e *Entry) HasRunningTotals() bool {
	return e.Total().isRunningTotal() && (!e.Export().Present() || e.Export().isRunningTotal())
}

func (r Register) rise() int64 { return r.End - r.Begin }
