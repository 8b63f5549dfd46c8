package walltime

import (
	"strings"
	"testing"
	"time"
)

func TestTypedTimesAreInTheirZone(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		text  string
		order Order
		zone  *time.Location
		want  string
	}{
		{"2026-03-01", Unknown, nil, "2026-03-01T00:00:00Z"},
		{"2026-03-01", Unknown, berlin, "2026-02-28T23:00:00Z"},
		{"31/07/2026 2:30 PM", Unknown, berlin, "2026-07-31T12:30:00Z"},
		{"1 de março de 2026 10:00-03", Unknown, berlin, "2026-03-01T13:00:00Z"},
		{"01/03/2026", MonthFirst, nil, "2026-01-03T00:00:00Z"},
		{"01/03/2026", Unknown, berlin, "01/03/2026"},
		{"26-01-31", Unknown, berlin, "26-01-31"},
		{"12:00", DayFirst, berlin, "12:00"},
		{"31/01/2026 12:00", Unknown, nil, "2026-01-31T12:00:00"},
		{"01/31/2026", DayFirst, nil, "in one order"},
		{"2026-03-29 02:30", Unknown, berlin, "correct it, or add its offset"},
		{"2026-10-25 02:30", Unknown, berlin, "02:30:00+02:00 for the first, or 2026-10-25T02:30:00+01:00 for the second"},
	} {
		got, err := Resolve(c.text, c.order, c.zone)
		if got != c.want && (err == nil || !strings.HasSuffix(err.Error(), c.want)) {
			t.Errorf("%q: got %q, %v; want %q", c.text, got, err, c.want)
		}
	}
}

func FuzzResolve(f *testing.F) {
	f.Add("31/07/2026 2:30 PM")
	f.Add("1 mar 2026")
	f.Fuzz(func(t *testing.T, text string) {
		zone := time.FixedZone("", -3*3600)
		once, err := Resolve(text, DayFirst, zone)
		if twice, _ := Resolve(once, DayFirst, zone); err == nil && twice != once {
			t.Errorf("%q became %q, and then %q", text, once, twice)
		}
	})
}
