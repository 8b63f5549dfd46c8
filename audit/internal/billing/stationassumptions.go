package billing

import (
	"cmp"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/station/account"
)

// The assumptions of a charging station's bill.
const (
	UncheckedClockRight   AssumptionID = "uncheckedClockRight"
	NoHiddenRestart       AssumptionID = "noHiddenRestart"
	RecordsOfOneSession   AssumptionID = "recordsOfOneSession"
	NoErrorInMissingPages AssumptionID = "noErrorInMissingPages"
	ImportRegisterRead    AssumptionID = "importRegisterRead"
)

// stationPremises has the name and the text of each premise. A text takes the pages, and then the meter.
var stationPremises = [...]struct {
	id     AssumptionID
	format string
}{
	account.RightClock: {UncheckedClockRight,
		"the clock was right for %s of meter %s, although it is not known to have been synchronised"},
	account.NoHiddenRestart: {NoHiddenRestart,
		"no restart of the page counter hides a session within %s of meter %s; there is no running total to check"},
	account.OneSession: {RecordsOfOneSession,
		"no session within %s of meter %s joins records from both sides of a restart of the page counter"},
	account.NoHiddenError: {NoErrorInMissingPages,
		"the pages that may be missing before %s of meter %s show no error, no reset and no earlier end of a session"},
	account.ImportRegister: {ImportRegisterRead,
		"module ocmf 1.0.0 read the import register in %s of meter %s, and no energy was exported"},
	account.NoHiddenReset: {NoHiddenRestart,
		"no restart of the page counter with a reset of the register hides a session before %s of meter %s"},
}

// addStationAssumptions records those assumptions of a station's history on which the amounts depend (stage 1).
// Assumptions of one kind become one if their times overlap.
func (b *billBuilder) addStationAssumptions(m *billedMeter, all []account.Assumption) {
	relevant := slices.DeleteFunc(all, func(a account.Assumption) bool { return !b.options.dependsOn(a) })
	slices.SortStableFunc(relevant, func(x, y account.Assumption) int {
		return cmp.Or(cmp.Compare(x.Premise, y.Premise), cmp.Compare(x.Earliest, y.Earliest))
	})

	var merged []account.Assumption
	for _, a := range relevant {
		if len(merged) > 0 {
			last := &merged[len(merged)-1]
			if last.Premise == a.Premise && a.Earliest <= last.Latest {
				last.Latest = max(last.Latest, a.Latest)
				last.FirstPage = min(last.FirstPage, a.FirstPage)
				last.LastPage = max(last.LastPage, a.LastPage)
				continue
			}
		}
		merged = append(merged, a)
	}

	for _, a := range merged {
		premise := stationPremises[a.Premise]
		until := min(nanos(a.Latest), math.MaxInt64-nanosPerSecond) + nanosPerSecond // the last second counts
		b.assume(premise.id, m, nanos(a.Earliest), until, premise.format, a.Pages(), m.id)
	}
}

// dependsOn reports whether the amount of the period, or of one of its steps, can be wrong if a is false.
func (o *Options) dependsOn(a account.Assumption) bool {
	earliest := nanos(a.Earliest)
	latest := nanos(a.Latest)
	if !o.touches(earliest, latest) {
		return false
	}
	if a.Premise == account.NoHiddenReset && earliest == 0 && o.FromUnixNano == 0 {
		return false // the period begins with the first page
	}
	if !a.OnlyTime || !o.contains(earliest) || !o.contains(latest) {
		return true
	}
	if o.Every == 0 {
		return false
	}
	_, stepEnd := o.Every.around(earliest, o.zone())
	return stepEnd <= latest
}
