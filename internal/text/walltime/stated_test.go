package walltime

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestMonthNamesNeedNoOrder(t *testing.T) {
	for want, texts := range map[string][]string{
		"2026-03-01 00:00:00": {"1 Mar 2026", "Mar 1, 2026", "01-mar-26", "1 de março de 2026", "1º de Março de 2026",
			"March 1st, 2026", "2026-Mar-01", "01MAR2026", "1. März 2026", "01/mar./2026", "Sunday, March 1, 2026",
			"domingo, 1 de março de 2026"},
		"2026-10-12 13:05:00": {"12 out 2026 às 13:05", "Oct 12, 2026, 1:05 PM", "Mon, 12 Oct 2026 13:05:00 GMT",
			"12-Okt-26 13:05"},
		"invalid": {"1 Ma 2026", "1 jui 2026", "1 kWh 20", "Mar 2026", "31 Apr 2026", "1 Mar 6", "2026 Mar 2026", "Mon ",
			"1 Mar 13:05", "1 Mar 202"},
	} {
		for _, text := range texts {
			got := "invalid"
			s, ok := Parse(text)
			if wall, exists := s.Wall(Unknown); ok && exists {
				got = wall.Format(time.DateTime)
			}
			if got != want {
				t.Errorf("%q: got %s, want %s", text, got, want)
			}
		}
	}
}

func TestOrderIsDecidedForTheWholeFile(t *testing.T) {
	for _, c := range []struct {
		dates, headings string
		given           Order
		want            string
	}{
		{"01/03/2026;19/01/2026", "", Unknown, "day-first"},
		{"01/03/2026;12:00;12/26/2026", "", Unknown, "month-first"},
		{"2026-03-01;1 Mar 2026;03/03/2026;12:00", "", Unknown, "day-first"},
		{"03/03/2026;01/03/2026;02/03/2026", "", Unknown, "ask 01/03/2026"},
		{"26/01/25", "", Unknown, "ask 26/01/25"},
		{"01/03/2026", "", MonthFirst, "month-first"},
		{"01/03/2026", "Data (dd/mm/aaaa)", Unknown, "day-first"},
		{"01/03/2026", "MM/DD/YYYY", DayFirst, `--date-order is day-first, but the heading says "MM/DD/YY"`},
	} {
		var list []Stamp
		for text := range strings.SplitSeq(c.dates, ";") {
			s, _ := Parse(text)
			list = append(list, s)
		}
		order, err := OrderOf(list, c.headings, c.given)
		got := string(order)
		if question := (*OrderError)(nil); errors.As(err, &question) {
			got = "ask " + question.Example
		} else if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
