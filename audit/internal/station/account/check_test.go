package account

import (
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

func hasFaultOnDay(history *History, days int64) bool {
	at := start + days*day
	return slices.ContainsFunc(history.Findings, func(f Finding) bool {
		return f.Kind == Fault && f.Earliest <= at && at <= f.Latest
	})
}

// Page T2 begins a session on day 3, and T3 is signed on day 8. The session may have ended at any time in between.
func TestRecordsThatMayNotBeOneSessionAreAFaultFromTheirBegin(t *testing.T) {
	for name, test := range map[string]struct {
		code                uint32
		begunAt, begunClock int64
		firstFaultyDay      int64
	}{
		"no end":                              {ocmf2.Incomplete, start + 3*day, stateS, 3},
		"no end, and an unset clock":          {ocmf2.Incomplete, 3 * day, stateU, 0},
		"no end, and a worse clock":           {ocmf2.Incomplete, start + 7*day, stateI, 0},
		"a register runs backwards":           {ocmf2.RegisterBackwards, start + 3*day, stateS, 3},
		"the same, with an unset clock":       {ocmf2.RegisterBackwards, 3 * day, stateU, 0},
		"two sessions":                        {ocmf2.TwoSessions, start + 3*day, stateS, 3},
		"too much energy":                     {ocmf2.ImplausibleEnergy, start + 3*day, stateS, 3},
		"a meter error concerns the end only": {ocmf2.MeterError, start + 3*day, stateS, 8},
	} {
		t.Run(name, func(t *testing.T) {
			refused := onDay(2, 8, stateS, 910, 920)
			refused.Code = test.code
			refused.Values[ocmf2.ValueLastPage] = 3
			refused.Values[ocmf2.ValueBegunAt] = test.begunAt
			refused.Values[ocmf2.ValueBegunClock] = test.begunClock

			history := Read([]Row{onDay(1, 0, stateS, 900, 910), refused, onDay(4, 12, stateS, 920, 930)})
			for days := int64(-1); days <= 9; days++ {
				want := test.firstFaultyDay <= days && days <= 8
				if got := hasFaultOnDay(history, days); got != want {
					t.Errorf("a fault on day %d: got %t, want %t", days, got, want)
				}
			}
		})
	}
}

// The running total of the import does not show what the vehicle fed back.
func TestASessionWithoutAnEndIsAFaultIfItsExportHasNoRunningTotal(t *testing.T) {
	const exportPerSession = 0x0100_C208_00FF
	rows := []Row{onDay(1, 0, stateS, 900, 910), onDay(2, 3, stateS, 910, 910), onDay(3, 8, stateS, 910, 920)}
	rows[1].Code = ocmf2.Incomplete
	for i := range rows {
		rows[i].Values[ocmf2.ValueExportRegister] = exportPerSession
	}
	if history := Read(rows); !hasFaultOnDay(history, 4) {
		t.Errorf("the findings are %v, want a fault after the begin of T2", history.Findings)
	}
}

// Version 1.0.0 reads only T2 and T5. The pages between them may end one session and begin another.
func TestUnreadPagesAreAFaultFromTheBeginOfTheirSession(t *testing.T) {
	rows := []Row{onDay(1, 0, stateI, 900, 910), onDay(2, 8, stateI, 910, 920), onDay(6, 12, stateI, 920, 930)}
	rows[1].Version1 = true
	rows[1].Values[ocmf2.ValueLastPage] = 5
	rows[1].Values[ocmf2.ValueBegunAt] = start + 3*day
	if history := Read(rows); !hasFaultOnDay(history, 4) || hasFaultOnDay(history, 2) {
		t.Errorf("the findings are %v, want a fault from day 3", history.Findings)
	}
}

// The pages from before the restart may report that the meter stopped counting after the fiscal reading.
func TestAFiscalReadingBeforeT1AssumesNoErrorInEarlierPages(t *testing.T) {
	history := Read([]Row{fiscalOnDay(0, 900), onDay(1, 5, stateS, 900, 910)})
	coversGap := func(a Assumption) bool {
		return a.Premise == NoHiddenError && a.Earliest <= start && a.Latest >= start+4*day
	}
	if !slices.ContainsFunc(history.Assumptions, coversGap) {
		t.Errorf("the assumptions are %v, want one about errors before T1", history.Assumptions)
	}
}

// A station without a running total signs session T1 again, with an end on day 2.
func TestACopyOfAnUnbillableSessionIsAFault(t *testing.T) {
	late := row(1, start, stateS)
	late.Late = true
	refused := row(1, start, stateS)
	refused.Code = ocmf2.MeterError
	reading := row(2, start+day, stateS)
	reading.Code = ocmf2.NoSession
	copyOnPage := func(page int64) Row {
		r := row(page, start, stateS)
		r.Values[ocmf2.ValueEndedAt] = start + 2*day
		return r
	}

	for name, rows := range map[string][]Row{
		"late":                        {late, copyOnPage(2)},
		"late, and a page between":    {late, reading, copyOnPage(3)},
		"refused, and a page between": {refused, reading, copyOnPage(3)},
	} {
		if history := Read(rows); !hasFaultOnDay(history, 2) {
			t.Errorf("%s: the findings are %v, want a fault at the end of the copy", name, history.Findings)
		}
	}
}

// The register restarts with each session, and a wrong clock gives T1 to T3 the same begin.
func TestRunningTotalsDistinguishASessionFromAnUnbillableOne(t *testing.T) {
	late := withTotal(row(1, start, stateI), 1)
	late.Late = true
	other := withTotal(row(2, start, stateI), 2)
	hasSameBegin := func(f Finding) bool { return strings.Contains(f.Text, "the same begin as session T1") }
	if findings := Read([]Row{late, other}).Findings; slices.ContainsFunc(findings, hasSameBegin) {
		t.Errorf("the findings are %v, want T2 to be a separate session", findings)
	}

	other.Late = true
	repeated := withTotal(row(3, start, stateI), 1)
	if findings := Read([]Row{late, other, repeated}).Findings; !slices.ContainsFunc(findings, hasSameBegin) {
		t.Errorf("the findings are %v, want T3 to be a copy of T1", findings)
	}
}
