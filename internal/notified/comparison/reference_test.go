package comparison

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/walltime"
)

// lastRow returns the number of rows, the last row's time and value and the notes, or the error.
func lastRow(file string, o Options) string {
	o.Uncertainty = "0"
	rows, report, err := read(file, o)
	if err != nil {
		return err.Error()
	}
	last := rows[len(rows)-1]
	return fmt.Sprintf("%d: %s %s %s", len(rows), last.at.UTC().Format(time.RFC3339Nano), exact(last.value), report.Notes)
}

func TestInstrumentsTablesAreRead(t *testing.T) {
	for file, c := range map[string]struct{ unit, want string }{
		"time-short-offset.csv": {"", "4: 2026-12-26T13:47:51Z 98 []"},
		"time-us-counter.csv":   {"mph", "4: 2026-12-26T13:47:51Z 98.0090496 []"},
		"ref-lab.csv":           {"", "10: 2026-12-26T10:52:16.4Z 130 []"},
		"counter-report.txt": {"km/h", "4: 2026-12-26T13:47:51Z 98 [In the reference table, line 11 is left out as a " +
			`footer: "In profile: Vehicles = 4 / 4".]`},
	} {
		text, err := os.ReadFile("testdata/" + file)
		if err != nil {
			t.Fatal(err)
		}
		if got := lastRow(string(text), Options{Zone: time.UTC, Unit: c.unit}); got != c.want {
			t.Errorf("%s: got %s, want %s", file, got, c.want)
		}
	}
}

func TestStatementsOfReferenceTables(t *testing.T) {
	const head, row, bare = "time,speed (km/h)\n", "2026-03-01 12:00,50\n", "time,speed\n"
	utc := Options{Zone: time.UTC}
	for _, c := range []struct {
		file string
		o    Options
		want string
	}{
		{head + "1 de março de 2026 12:00,50\n", utc, "1: 2026-03-01T12:00:00Z 50"},
		{head + "13/02/2026 12:00,50\n01/03/2026 12:00,50\n", utc, "2: 2026-03-01T12:00:00Z"},
		{head + "13/02/2026 12:00,50\n02/14/2026 12:00,50\n", utc, "line 3, column 1"},
		{head + "01/03/2026 12:00,50\n", Options{Zone: time.UTC, DateOrder: walltime.MonthFirst}, "2026-01-03T12:00:00Z"},
		{"date (dd/mm/yyyy),time (UTC-3),speed (km/h)\n01/03/2026,12:00,50\n", Options{}, "2026-03-01T15:00:00Z"},
		{"Time zone: America/Sao_Paulo\n" + head + row, Options{}, "2026-03-01T15:00:00Z"},
		{"Time zone,-03:00\n" + head + row, utc, "in -03:00, but --zone is UTC"},
		{"Printed at 09:00 GMT+1\n" + head + row, utc, "2026-03-01T12:00:00Z"},
		{"time (UTC),speed (km/h)\n" + row, Options{Zone: time.FixedZone("B", -3*3600)}, "in UTC, but --zone is B"},
		{"Units: mph\n" + bare + row, utc, " 80.4672 "},
		{",mph\n" + bare + row, utc, " 80.4672 "},
		{"Speed limit,30 mph\n" + head + row, utc, " 50 "},
		{"time,speed,unit\n2026-03-01 12:00,50,mph\n", utc, " 80.4672 "},
		{"time,speed,unit\n2026-03-01 12:00,50,mph\n2026-03-01 12:01,50,kn\n", utc, `both "mph" and "kn"`},
		{"Speeds in mph\n" + bare + row, Options{Zone: time.UTC, Unit: "km/h"}, `both "km/h" and "mph"`},
		{head + row, Options{Zone: time.UTC, Unit: "mph"}, `both "km/h" and "mph"`},
		{head + row + "Mean,50\n", utc, `line 3 is left out as a footer: "Mean 50"`},
		{head + row + "noon,50\n", utc, `line 3, column 1: "noon" is not a date and time`},
	} {
		if got := lastRow(c.file, c.o); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.file, got, c.want)
		}
	}
}
