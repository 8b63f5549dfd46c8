package account

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// The meter stalls on day 4, after a restart. The page T2 of day 5 can follow either page T1.
func TestARefusalWithoutEnergyMayBeOnEitherSideOfARestart(t *testing.T) {
	for _, claimedDay := range []int64{-20, 4, 6, 20} {
		stalled := onDay(1, claimedDay, stateI, 910, 910)
		stalled.Code = ocmf2.MeterError
		findings := Read([]Row{
			onDay(1, 0, stateS, 900, 910), stalled, readingOnDay(2, 5, 910), readingOnDay(3, 9, 910),
			onDay(4, 12, stateS, 910, 920),
		}).Findings
		coversStall := func(f Finding) bool {
			return f.Kind == Fault && f.Earliest <= start+4*day && start+4*day <= f.Latest
		}
		if !slices.ContainsFunc(findings, coversStall) {
			t.Errorf("with a clock that shows day %d, the findings are %v, want a fault on day 4", claimedDay, findings)
		}
	}
}

// The total stands still across a restart, so two pages T2 have the total at which T3 begins. T3 raises it, and thus
// follows the later one, whatever its unchecked clock shows.
func TestASessionFollowsTheLastReadingOfItsTotal(t *testing.T) {
	for _, claimedDay := range []int64{-20, 2, 6, 20} {
		rows := []Row{
			onDay(1, 0, stateS, 900, 910), readingOnDay(2, 1, 910),
			readingOnDay(1, 4, 910), readingOnDay(2, 5, 910),
			onDay(3, claimedDay, stateI, 910, 920), onDay(4, 30, stateS, 920, 930),
		}
		findings := Read(rows).Findings
		if slices.ContainsFunc(findings, func(f Finding) bool { return f.Kind == End && f.Earliest < start+30*day }) {
			t.Errorf("with a clock that shows day %d, the findings are %v, want T4 to be last", claimedDay, findings)
		}
	}
}

// readingOnDay returns a reading between sessions, with a synchronised time.
func readingOnDay(page, days, total int64) Row {
	r := onDay(page, days, stateS, total, total)
	r.Code = ocmf2.NoSession
	return r
}
