package account

import (
	"math/big"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// History is what a station's rows show, for all periods. Times are in Unix seconds, and rows are identified by their
// index in the slice passed to Read.
type History struct {
	Sessions         []Session // rows without pages, then sessions in the station's order, without repetitions
	Findings         []Finding
	Assumptions      []Assumption
	MissingPages     []string // as in "T5 to T6"
	Earliest, Latest int64    // the earliest and the latest time of a page
}

// Session is a charging session.
type Session struct {
	Row              int
	Pages            string
	Begun            int64
	Earliest, Latest int64      // the bounds of its end
	At               int64      // the time that determines the period in which it is billed
	StatedEnd        int64      // the time that the station gave its end, usable or not
	Undated          bool       // its own time is not usable
	DisputedEnd      int64      // its own time, if only clocks of the same rank contradict it; otherwise 0
	Valid            bool       // it is billed; otherwise a finding gives the reason
	Extract          bool       // only the importer has checked a signature
	Readings         [2]Reading // import, then export
}

// Reading is the imported or the exported energy of a session, in mWh.
type Reading struct {
	Register      ocmf2.Register // None if the station has no register for this direction
	PerSession    bool           // the register restarts with each session
	Begin, Energy int64
}

// Kind is the effect of a finding on the bills that it concerns.
type Kind int

// The kinds of finding.
const (
	Fault Kind = iota // energy is not accounted for
	Note              // the sums are not affected
	Start             // sessions may precede the first page
	End               // sessions may follow the last page
)

// A Finding concerns every period that contains a time from Earliest to Latest.
type Finding struct {
	Kind             Kind
	Earliest, Latest int64
	From, Until      int64 // the best estimate of its time
	Row              int   // -1 if it lies between rows
	Text             string
}

// noRow is the Row of a finding that lies between rows.
const noRow = -1

// Read puts rows in the station's order, and checks that their pages and readings add up. The rows must be sorted by
// counter, which is the order of their import.
func Read(rows []Row) *History {
	items := currentItems(rows)
	items = joinPeriodicReadings(items)
	markPerSessionRegisters(items)
	items = sortAsSigned(items)
	markCopies(items)
	fiscalReadings := datedFiscalReadings(rows)
	assignTimes(items, fiscalReadings)

	c := newChecker(items)
	c.reportRowsWithoutPages(rows)
	for i := range items {
		c.checkItem(i)
	}
	c.reportJoinedSessions()
	c.reportSessionsJoinedInTime()
	c.reportAmbiguousPlaces()
	c.reportEnds(fiscalReadings)
	c.assumeAboutGaps()
	return &c.history
}

// datedFiscalReadings returns the fiscal readings that have a usable time from a synchronised or unchecked clock.
func datedFiscalReadings(rows []Row) []*Row {
	var readings []*Row
	for i := range rows {
		row := &rows[i]
		isReading := row.IsFiscal() && row.Code == ocmf2.NoSession
		if isReading && row.ownTime() != 0 && row.End().Clock != unsynchronised {
			readings = append(readings, row)
		}
	}
	return readings
}

// Energy formats mWh as kWh, without trailing zeros.
func Energy(mWh int64) string {
	kWh := big.NewRat(mWh, 1_000_000).FloatString(6)
	kWh = strings.TrimRight(kWh, "0")
	return strings.TrimSuffix(kWh, ".") + " kWh"
}
