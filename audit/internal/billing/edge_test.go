package billing

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// Beyond a zone's listed transitions, Time.ZoneBounds ends a leap year one day early.
func TestStepsCrossTheEndOfALeapYear(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/New_York", "Australia/Sydney"} {
		zone := zoneNamed(t, name)
		for _, year := range []int{2028, 2040} {
			want := time.Date(year+1, 1, 1, 0, 0, 0, 0, zone).UnixNano()
			for _, every := range []Every{Every(quarter), Day, Month} {
				_, until := every.around(want-1, zone)
				if from, _ := every.around(want, zone); from != want || until != want {
					t.Errorf("%s: %d ends at %v, and the next year begins at %v", name, year, utc(until), utc(from))
				}
			}
		}
	}
}

// Samples usually end at midnight, where periods do too.
func TestRegistersMustContinueFromThePreviousPeriod(t *testing.T) {
	list, cut := hours("a", 0, 2), at(time.Hour)
	if b := mustBill(t, Options{FromUnixNano: cut}, list); !b.Complete || len(b.Notes) > 0 {
		t.Errorf("want a complete bill without notes:\n%s", b)
	}
	list[1].Result.Values[interval.ValueImportRegister] += 1_000_000
	if b := mustBill(t, Options{UntilUnixNano: cut}, list); !b.Complete {
		t.Errorf("the period before the jump is incomplete:\n%s", b)
	}
	want := []string{"incomplete: 2026-01-31T01:00:00Z, counter 2: " +
		"the registers do not continue from the previous interval"}
	for range 2 {
		if b := mustBill(t, Options{FromUnixNano: cut}, list); b.Complete || !slices.Equal(b.Problems(), want) {
			t.Errorf("1 kWh is in neither bill: want %q\n%s", want, b)
		}
		slices.Reverse(list)
	}
	list[1].Claim.Registration[0]++
	if b := mustBill(t, Options{FromUnixNano: cut}, list); !b.Complete ||
		!strings.Contains(b.String(), "note: the parameters of meter a changed at 2026-01-31T01:00:00Z") {
		t.Errorf("want a complete bill that notes the new parameters:\n%s", b)
	}
}
