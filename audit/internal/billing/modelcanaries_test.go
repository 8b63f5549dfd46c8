package billing

import (
	"fmt"
	"iter"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/station/account"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// duringTest changes sources so that the later measurements follow the commitment to a test, and returns sources.
func duringTest(sources []Source, later []*receipt.Measurement) []Source {
	for i, source := range sources {
		sources[i].Rows = func(from int64) iter.Seq2[Row, error] {
			return func(yield func(Row, error) bool) {
				for row, err := range source.Rows(from) {
					if slices.Contains(later, row.Measurement) {
						row.CanaryRisk = CanaryUnrevealed
					}
					if !yield(row, err) {
						return
					}
				}
			}
		}
	}
	return sources
}

// checkHiddenTest commits to a test at some point of the delivery, so that every later measurement may be a signal.
// The bill must name that if revealing one of them changes its amount. It must not if they all belong to other
// periods, and none can have moved a session into the period or out of it.
func (v *variants) checkHiddenTest() {
	later := v.ledger[v.intN(len(v.ledger)):]
	b, err := Read(v.options, duringTest(sourcesOf(v.ledger, v.canaries, v.meters...), later)...)
	if err != nil {
		v.Fatal(err)
	}
	v.want(b, "the verdict during a test", b.Complete, v.plain.Complete)
	named := slices.Contains(b.Assumptions.IDs(), NoHiddenTest)

	signal := later[v.intN(len(later))]
	revealed := v.billWith(v.options, v.ledger, map[*receipt.Measurement]receipt.Assessment{
		signal: assessed(receipt.Objection{ID: receipt.CanaryRevealed})})
	// Without a page of another period, a station's pages can lose their order. That bill has no reliable amount.
	isComparable := revealed.Complete || v.mayBeBilled(signal)
	falls := isComparable && revealed.Registers[0].Amount < b.Registers[0].Amount
	rises := revealed.Complete && revealed.Registers[0].Amount > b.Registers[0].Amount
	if b.Complete && (falls || rises) {
		v.quirks["a complete bill includes a hidden test"] = true
		v.want(b, fmt.Sprint("the assumption if counter ", signal.Sample.Counter, " is a signal"), named, true)
	}

	if !slices.ContainsFunc(later, v.mayBeBilled) && !slices.ContainsFunc(v.ledger, v.isMoved) {
		v.want(b, "the assumption if the test began after the period's measurements", named, false)
	}
}

// mayBeBilled reports whether m is one of the period's sessions, or covers a part of the period.
func (v *variants) mayBeBilled(m *receipt.Measurement) bool {
	if v.length > 0 {
		return v.extent(m).overlaps(v.period)
	}
	isOwn := func(s Session) bool { return s.Counter == m.Sample.Counter }
	return v.plain.Station != nil && slices.ContainsFunc(v.plain.Station.Sessions, isOwn)
}

// isMoved reports whether m is a session that the bill does not show at the time that the station gave it, although
// that time or the billed one is in the period.
func (v *variants) isMoved(m *receipt.Measurement) bool {
	entry := account.EntryOf(m.Result)
	if v.plain.Station == nil || !entry.IsValid() || entry.ImportEnergy()+entry.ExportEnergy() == 0 {
		return false
	}
	stated := nanos(entry.EndedAt())
	showsAsStated := func(other *receipt.Measurement) bool { // m itself, or a copy
		copied := account.EntryOf(other.Result)
		isShown := func(s Session) bool { return s.Counter == other.Sample.Counter && s.Until.UnixNano() == stated }
		return copied.ImportEnergy() == entry.ImportEnergy() && slices.ContainsFunc(v.plain.Station.Sessions, isShown)
	}
	return (v.has(stated) || v.mayBeBilled(m)) && !slices.ContainsFunc(v.ledger, showsAsStated)
}
