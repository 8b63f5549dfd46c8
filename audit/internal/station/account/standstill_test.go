package account

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// The meter stalls on day 4, after a restart. The page T2 of day 5 can follow either page T1.
func TestARefusalWithoutEnergyMayBeOnEitherSideOfARestart(t *testing.T) {
	reading := func(page, days int64) Row {
		r := onDay(page, days, stateS, 910, 910)
		r.Code = ocmf2.NoSession
		return r
	}
	for _, claimedDay := range []int64{-20, 4, 6, 20} {
		stalled := onDay(1, claimedDay, stateI, 910, 910)
		stalled.Code = ocmf2.MeterError
		findings := Read([]Row{
			onDay(1, 0, stateS, 900, 910), stalled, reading(2, 5), reading(3, 9), onDay(4, 12, stateS, 910, 920),
		}).Findings
		coversStall := func(f Finding) bool {
			return f.Kind == Fault && f.Earliest <= start+4*day && start+4*day <= f.Latest
		}
		if !slices.ContainsFunc(findings, coversStall) {
			t.Errorf("with a clock that shows day %d, the findings are %v, want a fault on day 4", claimedDay, findings)
		}
	}
}
