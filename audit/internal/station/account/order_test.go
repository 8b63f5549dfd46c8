package account

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

const day, stateU, stateI, stateS = 86_400, 1, 2, 4

var start = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC).Unix()

// row returns a session of one page, which lasts an hour and ends at the given time.
func row(page, at, state int64) Row {
	e := Entry{Code: ocmf2.Valid}
	v := &e.Values
	v[ocmf2.ValueFirstPage], v[ocmf2.ValueLastPage] = page, page
	v[ocmf2.ValueEnergy] = 1000
	v[ocmf2.ValueBegunAt], v[ocmf2.ValueEndedAt] = at-3600, at
	v[ocmf2.ValueBegunClock], v[ocmf2.ValueEndedClock] = state, state
	return Row{Entry: e}
}

// withTotal gives a row the running total that follows n sessions.
func withTotal(r Row, n int64) Row {
	r.Values[ocmf2.ValueTotalRegister] = int64(ocmf2.Unnamed)
	r.Values[ocmf2.ValueTotalBegin], r.Values[ocmf2.ValueTotalEnd] = 1000*n, 1000*(n+1)
	return r
}

// A station without a running total signs one session a day, and loses pages 2 and 8. Wherever one session has a worse
// and wrong clock, the pages stay in order and all other sessions keep their times.
func TestAWorseClockDoesNotReorderPagesAroundAGap(t *testing.T) {
	pages := []int64{1, 3, 4, 5, 6, 7, 9, 10, 11}
	for _, wrong := range pages[1:] {
		for _, state := range []int64{stateU, stateI} {
			for _, days := range []int64{-60, 60} {
				t.Run(fmt.Sprintf("T%d in state %d is off by %d days", wrong, state, days), func(t *testing.T) {
					var rows []Row
					for _, page := range pages {
						rows = append(rows, row(page, start+page*day, stateS))
						if page == wrong {
							rows[len(rows)-1] = row(page, start+(page+days)*day, state)
						}
					}
					var got []int64
					for _, s := range Read(rows).Sessions {
						page := pages[s.Row]
						if page == wrong {
							continue
						}
						got = append(got, page)
						if s.Undated || s.At != start+page*day {
							t.Errorf("T%d is billed at %d, want its own time %d", page, s.At, start+page*day)
						}
					}
					if !slices.IsSorted(got) || len(got) != len(pages)-1 {
						t.Errorf("the other sessions have the pages %v, want all of them in order", got)
					}
				})
			}
		}
	}
}

// After a restart, the page counter reaches the page before the oldest one on the ledger. That session's clock has
// jumped back, so only the running total shows that it is the later one.
func TestAClockThatJumpsBackDoesNotJoinPagesAcrossARestart(t *testing.T) {
	const wrong = 5
	var rows []Row
	for i, page := range []int64{4, 5, 6, 1, 2, 3, 1, 2} {
		at := start + int64(i)*day
		if i == wrong {
			at = start - 2*day
		}
		rows = append(rows, withTotal(row(page, at, stateI), int64(i+1)))
	}
	for n := wrong + 1; n <= len(rows); n++ {
		h := Read(rows[:n])
		for i, s := range h.Sessions {
			if s.Row != i {
				t.Errorf("of %d rows, row %d is session %d", n, s.Row, i)
			}
		}
		if len(h.Sessions) != n || slices.ContainsFunc(h.Findings, func(f Finding) bool { return f.Kind == Fault }) {
			t.Errorf("%d rows give %d sessions and the findings %v, want no fault", n, len(h.Sessions), h.Findings)
		}
	}
}

// The oldest session on the ledger decides which periods are complete. If an earlier one arrives without a usable
// time, it must not be billed in any of them.
func TestASessionEndedBeforeTheNextBegan(t *testing.T) {
	for name, test := range map[string]struct{ begunClock, want int64 }{
		"one clock":                       {stateS, start - 3600},
		"synchronised during the session": {stateI, start},
	} {
		t.Run(name, func(t *testing.T) {
			rows := []Row{withTotal(row(5, start, stateS), 5), withTotal(row(6, start+day, stateS), 6)}
			rows[0].Values[ocmf2.ValueBegunClock] = test.begunClock
			findings := Read(rows).Findings
			i := slices.IndexFunc(findings, func(f Finding) bool { return f.Kind == Start })
			if i < 0 || findings[i].Latest != test.want {
				t.Errorf("the findings are %v, want earlier sessions to end by %d", findings, test.want)
			}
			for _, late := range []Row{row(4, start+60*day, stateI), row(4, 3600, stateU)} {
				s := Read(append(rows, withTotal(late, 4))).Sessions[0]
				if !s.Undated || s.At != test.want || s.Latest != test.want {
					t.Errorf("the first session is %+v, want it undated and billed at %d", s, test.want)
				}
			}
		})
	}
}

// The register is reset after a fiscal reading, and the next session has no time. Its total is below that of the
// reading, although it ended later.
func TestAFiscalReadingDoesNotDateASessionAcrossAReset(t *testing.T) {
	fiscal := withTotal(row(1, start+day, stateS), 100)
	fiscal.Code = ocmf2.NoSession
	fiscal.Values[ocmf2.ValueFiscal] = 1
	fiscal.Values[ocmf2.ValueTotalBegin] = fiscal.Total().End
	history := Read([]Row{
		withTotal(row(1, start, stateS), 100),
		fiscal,
		withTotal(row(2, 3600, stateU), 1),
		withTotal(row(3, start+9*day, stateS), 2),
	})
	i := slices.IndexFunc(history.Sessions, func(s Session) bool { return s.Pages == "T2" })
	if latest := history.Sessions[i].Latest; latest < start+8*day {
		t.Errorf("T2 is said to have ended by %v, but may have ended just before T3", time.Unix(latest, 0).UTC())
	}
}

// Version 1.0.0 stops reading at an error, so its refusal has only the time of the begin.
func TestASessionThatVersion1RefusedMayHaveLastedUntilTheNext(t *testing.T) {
	refused := row(2, start, stateI)
	refused.Version1 = true
	refused.Code = ocmf2.MeterError
	refused.Values[ocmf2.ValueEndedAt] = refused.BegunAt()
	findings := Read([]Row{refused, row(3, start+2*day, stateI)}).Findings
	if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Kind == Fault && f.Latest >= start+day }) {
		t.Errorf("the findings are %v, want a fault until the next session", findings)
	}
}

// The clock of the second T2 jumps back to the very second at which T3 began. The import register restarts with
// each session, so only the running totals tell the two readings apart.
func TestEqualTimesDoNotJoinPagesWithDifferentTotals(t *testing.T) {
	rows := []Row{
		onDay(1, 0, stateS, 10, 20), onDay(2, 1, stateS, 20, 30), onDay(3, 2, stateS, 30, 40),
		onDay(1, 3, stateS, 40, 50), onDay(2, 2, stateI, 50, 60),
	}
	for i, s := range Read(rows).Sessions {
		if s.Row != i || !s.Valid {
			t.Errorf("session %d is %+v, want row %[1]d", i, s)
		}
	}
}

// Two meters share the page counter, which restarts once. By chance, the last session's page follows the second one's.
// Its clock is unset, so only the running totals show that the third session is between the two.
func TestPagesAreNotJoinedAroundAnotherSession(t *testing.T) {
	unset := row(5, 3600, stateU)
	unset.setTotal(Register{Code: ocmf2.Unnamed, Begin: 40, End: 1040})
	rows := []Row{onDay(3, 0, stateS, 10, 20), onDay(4, 1, stateS, 20, 30), onDay(1, 9, stateS, 30, 40), unset}
	for i, s := range Read(rows).Sessions {
		if s.Row != i || !s.Valid {
			t.Errorf("session %d is %+v, want row %[1]d", i, s)
		}
	}
}

// A station without a running total restarts its page counter twice. The pages between the restarts end at T5, and the
// oldest page on the ledger is T6. The times after the second restart do not show that a clock recovered.
func TestTimesAfterAnotherRestartDoNotJoinPagesAgainstTheClock(t *testing.T) {
	for name, afterSecondRestart := range map[string][][2]int64{
		"a session covers T5 and T6":  {{1, 4}, {5, 6}, {7, 8}},
		"a session covers T4 to T7":   {{1, 3}, {4, 7}, {8, 9}},
		"only later pages are shared": {{8, 8}, {9, 9}},
	} {
		t.Run(name, func(t *testing.T) {
			var rows []Row
			pages := [][2]int64{{6, 7}, {8, 10}, {11, 21}, {1, 3}, {4, 5}}
			for i, span := range append(pages, afterSecondRestart...) {
				session := row(span[0], start+int64(i)*day, stateI)
				session.Values[ocmf2.ValueLastPage] = span[1]
				rows = append(rows, session)
			}
			for _, s := range Read(rows).Sessions {
				if want := rows[s.Row].EndedAt(); s.At != want {
					t.Errorf("%s is billed at %d, want its own time %d", s.Pages, s.At, want)
				}
			}
		})
	}
}

// After a restart, session T1 is signed again as T2, with a higher end. The next page has an unset clock, and begins
// where T1 ended. The copy must not hide that T1 is between that page and the T2 from before the restart.
func TestADifferingCopyDoesNotHideTheSessionBetweenTwoPages(t *testing.T) {
	unset := row(3, 3600, stateU)
	unset.setTotal(Register{Code: ocmf2.Unnamed, Begin: 40, End: 50})
	history := Read([]Row{
		onDay(1, 0, stateS, 10, 20), onDay(2, 1, stateS, 20, 30),
		onDay(1, 5, stateS, 30, 40), onDay(2, 5, stateS, 30, 41), unset, onDay(4, 9, stateS, 50, 60),
	})
	var order []int
	for _, s := range history.Sessions {
		order = append(order, s.Row)
	}
	if want := []int{0, 1, 2, 4, 5}; !slices.Equal(order, want) {
		t.Errorf("the sessions have the rows %v, want %v", order, want)
	}
	if hasFaultOnDay(history, 2) || !hasFaultOnDay(history, 5) {
		t.Errorf("the findings are %v, want faults only from the copy on", history.Findings)
	}
}
