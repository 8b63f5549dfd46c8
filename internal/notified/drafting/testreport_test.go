package drafting

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
)

func TestFuelLimitIsComparedWithTheTestedInputs(t *testing.T) {
	long := &labtest.Run{Samples: 6000, RateMillihertz: 10_000, Fuel: 1000}
	costly := &labtest.Run{Samples: 20, RateMillihertz: 10_000, Fuel: 2000}
	for _, c := range []struct {
		found      labtest.Finding
		limit      uint64
		objections int
		want       string
	}{
		{labtest.Finding{}, 1000, 0, "does not show how long"},
		{labtest.Finding{Longest: long}, 1000, 0, "covers the longest tested input: 6000 samples per channel (600 s)"},
		{labtest.Finding{Longest: long}, 999, 1, "too low for the longest"},
		{labtest.Finding{Longest: long}, 250, 1, "beyond about 1500 samples per channel (150 s)"},
		{labtest.Finding{Longest: long, Costliest: costly}, 1999, 1, "20 samples per channel (2 s) used 2000"},
		{labtest.Finding{Longest: long, Costliest: costly}, 2000, 0, "covers"},
		{labtest.Finding{Longest: costly, Exhausted: long}, 8000, 1, "6000 samples per channel (600 s) ran out of"},
	} {
		var got ReportCheck
		got.checkFuel(c.found, &approval.Approval{FuelLimit: c.limit})
		text := fmt.Sprint(got.Findings, got.Objections)
		if len(got.Objections) != c.objections || !strings.Contains(text, c.want) {
			t.Errorf("limit %d: got %+v, want %d objections and %q", c.limit, got, c.objections, c.want)
		}
		if c.found.Exhausted != nil && strings.Contains(text, "covers") {
			t.Errorf("the limit is said to cover an input that ran out of fuel: %s", text)
		}
	}
}
