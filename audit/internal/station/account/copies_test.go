package account

import (
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// twoRecords returns a session on a page and the next. Its running total and its synchronised clock both rise from
// begin to end.
func twoRecords(page, begin, end int64) Row {
	const start = 1_800_000_000
	var row Row
	row.Values[ocmf2.ValueFirstPage] = page
	row.Values[ocmf2.ValueLastPage] = page + 1
	row.Values[ocmf2.ValueBegunAt] = start + 3600*begin
	row.Values[ocmf2.ValueEndedAt] = start + 3600*end
	row.Values[ocmf2.ValueBegunClock] = stateSynchronised
	row.Values[ocmf2.ValueEndedClock] = stateSynchronised
	row.Values[ocmf2.ValueRegister] = int64(ocmf2.Unnamed)
	row.Values[ocmf2.ValueRegisterBegin] = begin
	row.Values[ocmf2.ValueRegisterEnd] = end
	row.Values[ocmf2.ValueEnergy] = end - begin
	row.setTotal(row.Import())
	return row
}

// T4 is from before a restart and T5 from after it, so their session includes the energy of T1 to T2.
func TestASessionAcrossARestartIsNotBilledWithThoseInsideIt(t *testing.T) {
	var billed int64
	for _, s := range Read([]Row{twoRecords(4, 100, 140), twoRecords(6, 140, 150), twoRecords(1, 110, 120)}).Sessions {
		if s.Valid {
			billed += s.Readings[0].Energy
		}
	}
	if billed != 50 {
		t.Errorf("%d mWh are billed, and the register counted 50", billed)
	}
}
