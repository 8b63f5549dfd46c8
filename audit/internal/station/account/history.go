package account

import (
	"math/big"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// History is what a station's rows show, for all periods. Times are in Unix seconds, and rows are identified by their
// index in the slice passed to Read.
type History struct {
	Sessions         []Session // in the station's order, without repetitions
	Findings         []Finding
	MissingPages     []string // as in "T5 to T6"
	Earliest, Latest int64    // the times of the first and the last page
}

// Session is a charging session. It ended between Low and High, and At determines the period in which it is billed.
type Session struct {
	Row                  int
	Pages                string
	Begun, Low, At, High int64
	Undated              bool  // its own time is not usable
	Claimed              int64 // its own time, if that is not usable but no better clock refutes it; otherwise 0
	Valid                bool  // it has energy to bill; otherwise a finding gives the reason
	Extract              bool  // only the importer has checked a signature
	Readings             [2]Reading
}

// Reading is the imported or the exported energy of a session, in mWh.
type Reading struct {
	Register      ocmf2.Register // None if the station has no register for this direction
	PerSession    bool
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

// A Finding concerns every period that contains a time from Low to High.
type Finding struct {
	Kind        Kind
	Low, High   int64
	From, Until int64 // the best estimate of its time
	Row         int   // -1 if it lies between rows
	Text        string
}

// direction names the values of a register.
type direction struct {
	energy, begin, end, register int
	name                         string
}

var (
	imported = direction{ocmf2.ValueEnergy, ocmf2.ValueRegisterBegin, ocmf2.ValueRegisterEnd, ocmf2.ValueRegister,
		"the register"}
	exported = direction{ocmf2.ValueExportEnergy, ocmf2.ValueExportBegin, ocmf2.ValueExportEnd,
		ocmf2.ValueExportRegister, "the export register"}
	total = direction{0, ocmf2.ValueTotalBegin, ocmf2.ValueTotalEnd, ocmf2.ValueTotalRegister, "the register"}
)

// running reports whether the row has a running total of this direction.
func (d direction) running(e *Entry) bool {
	code := ocmf2.Register(e.Values[d.register])
	return code != ocmf2.None && !code.PerSession()
}

// Read puts rows in the station's order, and checks that their pages and readings add up. The rows must be sorted by
// counter.
func Read(rows []Row) *History {
	c := reader{items: order(current(rows))}
	c.inParts = slices.ContainsFunc(c.items, (*item).inParts)
	findCopies(c.items)
	var fiscal []*item // the readings with a usable time
	for i, row := range rows {
		if row.Fiscal() && row.Code == ocmf2.NoSession && row.time() != 0 && row.End().Clock != unsynchronised {
			fiscal = append(fiscal, &item{Row: row})
		}
		if at := row.ImportedAt; !row.HasPages() {
			c.Sessions = append(c.Sessions, Session{Row: i, Begun: at, Low: at, At: at, High: at})
			c.Findings = append(c.Findings, Finding{Fault, at, at, at, at, i, "refused or late: " + codeName(row.Code)})
		}
	}
	date(c.items, fiscal)
	for i := range c.items {
		c.step(i)
	}
	c.ends(fiscal)
	return &c.History
}

// Energy formats mWh as kWh.
func Energy(mWh int64) string {
	return strings.TrimSuffix(strings.TrimRight(big.NewRat(mWh, 1_000_000).FloatString(6), "0"), ".") + " kWh"
}
