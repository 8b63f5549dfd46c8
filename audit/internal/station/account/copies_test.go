package account

import (
	"slices"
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

func billedEnergy(history *History) (energy int64) {
	for _, s := range history.Sessions {
		if s.Valid {
			energy += s.Readings[0].Energy
		}
	}
	return energy
}

// T4 is from before a restart and T5 from after it, so their session includes the energy of T1 to T2.
func TestASessionAcrossARestartIsNotBilledWithThoseInsideIt(t *testing.T) {
	history := Read([]Row{twoRecords(4, 100, 140), twoRecords(6, 140, 150), twoRecords(1, 110, 120)})
	if billed := billedEnergy(history); billed != 50 {
		t.Errorf("%d mWh are billed, and the register counted 50", billed)
	}
}

// T5 to T6 joins records from both sides of a restart, and contains T1 to T2. A clock that is ahead makes T3, from
// before the restart, seem to follow T2. The inner session then comes first, and the register seems to have been reset.
func TestASessionAcrossARestartIsNotBilledWithEarlierOnesInsideIt(t *testing.T) {
	for name, clock := range map[string]int64{"synchronised": stateSynchronised, "unchecked": stateI} {
		t.Run(name, func(t *testing.T) {
			inner := twoRecords(1, 110, 120)
			ahead := twoRecords(3, 90, 100)
			ahead.Values[ocmf2.ValueBegunAt] += 3600 * 1000
			ahead.Values[ocmf2.ValueEndedAt] += 3600 * 1000
			joined := twoRecords(5, 100, 140)
			setClock(&inner, stateI)
			setClock(&ahead, stateI)
			setClock(&joined, clock)

			history := Read([]Row{inner, ahead, joined})
			if billed := billedEnergy(history); billed != 50 {
				t.Errorf("%d mWh are billed, and the register counted 50", billed)
			}
			for _, s := range history.Sessions {
				concerns := func(f Finding) bool { return f.Kind == Fault && f.Earliest <= s.At && s.At <= f.Latest }
				if s.Pages != ahead.Pages() && !slices.ContainsFunc(history.Findings, concerns) {
					t.Errorf("no fault concerns the period of %s", s.Pages)
				}
			}
		})
	}
}

func setClock(row *Row, state int64) {
	row.Values[ocmf2.ValueBegunClock] = state
	row.Values[ocmf2.ValueEndedClock] = state
}

// aroundAReset returns 2n sessions, one an hour by an unchecked clock. After n of them, the register is reset and the
// page number changes by pageStep. The sessions differ in size, so that the totals of some contain those of others.
func aroundAReset(n, pageStep int64) (rows []Row, energy int64) {
	page, total := int64(1), int64(1)
	for i := range 2 * n {
		if i == n {
			page += pageStep
			total = 3
		}
		amount := 2 + i*i%23
		row := twoRecords(page, total, total+amount)
		row.Values[ocmf2.ValueBegunAt] = start + 3600*i
		row.Values[ocmf2.ValueEndedAt] = start + 3600*i + 1800
		setClock(&row, stateI)
		rows = append(rows, row)
		page += 2
		total += amount
		energy += amount
	}
	return rows, energy
}

func TestAResetOfTheRegisterSpoilsOnlyItsOwnTime(t *testing.T) {
	const n = 50
	for name, pageStep := range map[string]int64{"no gap": 0, "lost pages": 2, "a restart": -2 * n} {
		t.Run(name, func(t *testing.T) {
			rows, energy := aroundAReset(n, pageStep)
			history := Read(rows)
			if billed := billedEnergy(history); billed != energy {
				t.Errorf("%d mWh are billed, want %d", billed, energy)
			}
			for _, f := range history.Findings {
				if f.Kind == Fault && (f.Earliest < start+3600*(n-1) || f.Latest > start+3600*(n+1)) {
					t.Fatalf("a fault concerns other times: %s", f.Text)
				}
			}
		})
	}
}

// The lone session is within the totals of a session from before the reset.
func TestASessionBetweenGapsAfterAResetIsBilled(t *testing.T) {
	for lone := 60; lone < 90; lone++ {
		rows, energy := aroundAReset(50, 2)
		energy -= rows[lone-1].ImportEnergy() + rows[lone+1].ImportEnergy()
		rows = slices.Concat(rows[:lone-1], rows[lone:lone+1], rows[lone+2:])
		if billed := billedEnergy(Read(rows)); billed != energy {
			t.Errorf("session %d is alone: %d mWh are billed, want %d", lone, billed, energy)
		}
	}
}

func BenchmarkReadAroundAReset(b *testing.B) {
	rows, _ := aroundAReset(8000, 0)
	for b.Loop() {
		Read(rows)
	}
}
