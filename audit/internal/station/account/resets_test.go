package account

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// onDay returns a session of one page that ends on the given day, and whose running total rises from begin to end.
func onDay(page, days, state, begin, end int64) Row {
	r := row(page, start+days*day, state)
	r.Values[ocmf2.ValueEnergy] = end - begin
	r.setTotal(Register{Code: ocmf2.Unnamed, Begin: begin, End: end})
	return r
}

// fiscalOnDay returns a fiscal reading with a synchronised clock.
func fiscalOnDay(days, total int64) Row {
	r := onDay(1, days, stateS, total, total)
	r.Code = ocmf2.NoSession
	r.Values[ocmf2.ValueFiscal] = 1
	return r
}

// The rows of each case are in the station's order.
func TestSynchronisedClocksOrderTheSessionsAroundAReset(t *testing.T) {
	for name, rows := range map[string][]Row{
		"a lost page": {
			onDay(3, 0, stateS, 900, 910), onDay(5, 1, stateS, 0, 10), onDay(6, 2, stateS, 10, 20)},
		"a restart": {
			onDay(7, 0, stateS, 900, 910), onDay(1, 1, stateS, 0, 10), onDay(2, 2, stateS, 10, 20)},
		"the counter reaches the page before the oldest": {
			onDay(3, 0, stateS, 900, 910), onDay(1, 1, stateS, 0, 10), onDay(2, 2, stateS, 10, 20)},
		"the totals overlap": {
			onDay(3, 0, stateS, 900, 910), onDay(4, 1, stateS, 5, 2000)},
		"a worse clock jumps back between gaps": {
			onDay(3, 0, stateS, 900, 910), onDay(5, 2, stateS, 0, 10), onDay(7, 1, stateI, 10, 20),
			onDay(9, 4, stateS, 20, 30)},
	} {
		t.Run(name, func(t *testing.T) {
			sessions := Read(rows).Sessions
			if len(sessions) != len(rows) {
				t.Errorf("%d rows give %d sessions", len(rows), len(sessions))
			}
			for i, s := range sessions {
				hasWrongTime := rows[s.Row].End().Clock == synchronised && s.At != rows[s.Row].EndedAt()
				if s.Row != i || !s.Valid || hasWrongTime {
					t.Errorf("session %d is %+v, want row %[1]d billed at its own time", i, s)
				}
			}
		})
	}
}

func TestOneWrongTimeAmongContinuousTotalsIsNoReset(t *testing.T) {
	history := Read([]Row{
		onDay(3, 0, stateS, 10, 20), onDay(4, 1, stateS, 20, 30), onDay(5, -9, stateS, 30, 40),
		onDay(6, 3, stateS, 40, 50),
	})
	if slices.ContainsFunc(history.Findings, func(f Finding) bool { return f.Kind == Fault }) {
		t.Errorf("the findings are %v, want no fault", history.Findings)
	}
}

func TestAnEarlierReadingShowsThatAFirstPageAtZeroFollowsAReset(t *testing.T) {
	for name, earlier := range map[string]Row{
		"a fiscal reading": fiscalOnDay(0, 900),
		"a session":        onDay(7, 0, stateI, 900, 910),
	} {
		t.Run(name, func(t *testing.T) {
			history := Read([]Row{earlier, onDay(1, 8, stateI, 0, 10), onDay(2, 9, stateI, 10, 20)})
			if !slices.ContainsFunc(history.Findings, func(f Finding) bool { return f.Kind == Start }) {
				t.Errorf("the findings are %v, want one that sessions may precede T1", history.Findings)
			}
		})
	}
}

// Only the first reading of T3 shows that the register was reset after the fiscal reading.
func TestAFiscalReadingDoesNotDateASessionIfALaterOneBeginsBelowIt(t *testing.T) {
	for name, code := range map[string]uint32{"a session": ocmf2.Valid, "a fragment": ocmf2.Incomplete} {
		t.Run(name, func(t *testing.T) {
			later := onDay(3, 9, stateS, 10, 2000)
			later.Code = code
			rows := []Row{onDay(1, 0, stateS, 900, 910), fiscalOnDay(1, 910), onDay(2, -9, stateU, 0, 10), later}
			sessions := Read(rows).Sessions
			i := slices.IndexFunc(sessions, func(s Session) bool { return s.Pages == "T2" })
			if sessions[i].Latest < start+8*day {
				t.Errorf("T2 is %+v, but may have ended just before T3", sessions[i])
			}
		})
	}
}

// Sessions, a reset and a restart may lie between the two pages.
func TestEqualTotalsOfZeroDoNotProveThatNoSessionIsMissing(t *testing.T) {
	history := Read([]Row{onDay(1, 0, stateS, 0, 0), onDay(2, 9, stateS, 0, 10)})
	coversGap := func(a Assumption) bool {
		return a.Premise == NoHiddenReset && a.Earliest <= start && a.Latest >= start+8*day
	}
	if !slices.ContainsFunc(history.Assumptions, coversGap) {
		t.Errorf("the assumptions are %v, want one about a reset between the pages", history.Assumptions)
	}
}

// The fiscal reading has the total at which T2 ended, and refutes the time that T2 claims.
func TestALaterResetLeavesASessionDatedByItsFiscalReading(t *testing.T) {
	sessions := Read([]Row{
		onDay(1, 0, stateS, 900, 910), onDay(2, 5, stateI, 910, 920), fiscalOnDay(2, 920),
		onDay(3, 6, stateS, 920, 930), onDay(4, 7, stateS, 0, 10),
	}).Sessions
	if s := sessions[1]; s.Latest != start+2*day {
		t.Errorf("T2 is %+v, want it to end by the fiscal reading", s)
	}
}

// T1 follows a reset that no synchronised clock shows. T7 is taken for its copy, but T1 may have ended after T7.
func TestASessionThatOverlapsAnotherLeavesTheTimeUntilTheNextUnsettled(t *testing.T) {
	findings := Read([]Row{
		onDay(7, 2, stateS, 1, 40), fiscalOnDay(3, 40), onDay(1, 0, stateI, 0, 80), onDay(1, 9, stateS, 80, 90),
	}).Findings
	if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Kind == Fault && f.Latest >= start+8*day }) {
		t.Errorf("the findings are %v, want a fault until the last session", findings)
	}
}

// The counter restarts after the first T5. The pages suggest that T4 of day 8 follows T3, which puts the session of
// day 1 after it.
func TestASynchronisedSessionKeepsItsTimeIfARestartConfusesTheOrder(t *testing.T) {
	rows := []Row{
		onDay(3, 0, stateS, 1, 2), onDay(5, 1, stateS, 2, 5),
		onDay(4, 8, stateS, 900, 910), onDay(5, 9, stateS, 910, 920), onDay(9, 12, stateS, 920, 930),
	}
	rows[0].Code = ocmf2.MeterError // otherwise its total would show that the second session follows it
	for _, s := range Read(rows).Sessions {
		if own := rows[s.Row].EndedAt(); s.At != own || s.Earliest > own || s.Latest < own {
			t.Errorf("the session is %+v, want it billed at its own time, %d", s, own)
		}
	}
}

// The importer has paired T2 from after a reset with T3 from before it, so pages and totals continue throughout.
func TestASessionThatEndsBeforeItBeginsDoesNotBridgeAReset(t *testing.T) {
	for _, code := range []uint32{ocmf2.Valid, ocmf2.RegisterBackwards} {
		joined := onDay(2, 0, stateS, 10, 900)
		joined.Code = code
		joined.Values[ocmf2.ValueLastPage] = 3
		joined.Values[ocmf2.ValueBegunAt] = start + 12*day
		joined.Values[ocmf2.ValueTimeError] = 1
		afterReset := onDay(1, 9, stateS, 0, 10)
		rows := []Row{afterReset, joined, onDay(4, 1, stateS, 900, 910), onDay(5, 2, stateS, 910, 920)}

		sessions := Read(rows).Sessions
		i := slices.IndexFunc(sessions, func(s Session) bool { return s.Pages == "T1" })
		if sessions[i].At != afterReset.EndedAt() {
			t.Errorf("with code %d, T1 is %+v, want it billed at its own time", code, sessions[i])
		}
	}
}

// A reset after the session would leave the same totals.
func TestEqualTotalsOfZeroDoNotProveThatASessionWithoutAnEndWasEmpty(t *testing.T) {
	begin := onDay(1, 0, stateS, 0, 0)
	begin.Code = ocmf2.Incomplete
	history := Read([]Row{begin, onDay(2, 9, stateS, 0, 10), onDay(3, 10, stateS, 10, 20)})
	if !hasFaultOnDay(history, 4) {
		t.Errorf("the findings are %v, want a fault between T1 and T2", history.Findings)
	}
}

// The page counter restarts, and T5 keeps a time that is later than that of the last page.
func TestTheTimesOfAHistoryIncludeASessionThatKeepsItsTime(t *testing.T) {
	history := Read([]Row{
		onDay(4, 0, stateS, 900, 910), onDay(5, 5, stateS, 910, 920), onDay(4, 2, stateS, 920, 930),
	})
	if history.Earliest != start || history.Latest != start+5*day {
		t.Errorf("the history is from %d to %d, want days 0 to 5", history.Earliest, history.Latest)
	}
}
