package intervalfile

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// withLengths returns a table whose rows are written as "MINUTE=CELLS". Each row has one count.
func withLengths(headings, rows string) string {
	text := "start;import;" + headings + "\n"
	for row := range strings.SplitSeq(rows, "|") {
		minute, cells, _ := strings.Cut(row, "=")
		text += fmt.Sprintf("2026-01-31T00:%sZ;1;%s\n", minute, cells)
	}
	return text
}

// outcomeOf returns the minute and the counts of each interval, or the error.
func outcomeOf(text string, o Options) string {
	table, err := read(text, o)
	if err != nil {
		return err.Error()
	}
	var rows []string
	for _, s := range table.Rows {
		rows = append(rows, fmt.Sprintf("%s=%d", s.Start().Format("04"), s.Intervals[0].Energy[0]))
	}
	return fmt.Sprint(rows)
}

func TestColumnsOfLengths(t *testing.T) {
	const needsUnit = "add the unit to the heading"
	const unexplained = "has numbers of unknown meaning"
	for _, c := range []struct{ headings, rows, want string }{
		// The heading or the cell has a unit.
		{"Duration (s)", "00=900|15=300|30=900", "[00=1 30=1]"},
		{"Duration (s)", "00=899|15=901", "[00=1 15=1]"},
		{"Duration (s)", "00=900|15=450", `"450" as the length of line 3`},
		{"Duration (s)", "00=900|15=0", `"0" as the length of line 3`},
		{"Duration (s)", "00=900|15=-900", `"-900" as the length of line 3`},
		{"Duration (s)", "00=0|15=0", "[00=1 15=1]"},
		{"DurationSeconds", "00=3600", "covers 60 min"},
		{"duration_ms", "00=900000|15=300000", "[00=1]"},
		{"Interval length (min)", "00=10|10=5,0|15=5", "[00=2]"},
		{"Interval [min]", "00=15|15=5", "[00=1]"},
		{"Duração (h)", "00=0,25|15=0,08|20=0,1667|30=0,17", "[00=1 15=2]"},
		{"Dauer", "00=900 s|15=300 Sek", "[00=1]"},
		{"Duration", "00=00:15:00|15=00:05:00", "[00=1]"},
		{"Duration (hh:mm)", "00=00:15|15=00:05", "[00=1]"},
		{"Resolution", "00=1 hour", "covers 60 min"},
		{"Step", "00=PT15M|15=PT30S", `"PT30S" as the length of line 3`},
		{"Resolution;Duration (s)", "00=PT15M;900|15=PT15M;300", "state different lengths"},

		// A word states the length.
		{"Resolution", "00=quarter-hourly|15=Quarter hourly", "[00=1 15=1]"},
		{"Resolution", "00=quarter-hourly|15=hourly", "covers 60 min"},
		{"Resolution", "00=half-hourly|30=half-hourly", "covers 30 min"},
		{"Resolution", "00=Viertelstunde|15=Stunde", `"Viertelstunde" as the length of line 2`},
		{"Resolution", "00=Viertelstunde|15=Viertelstunde", "[00=1 15=1]"},
		{"Tariff", "00=hourly|15=hourly", unexplained},

		// Nothing states the unit.
		{"Duration", "00=900|15=900", "[00=1 15=1]"},
		{"Duration", "00=15:00|15=15:00", "[00=1 15=1]"},
		{"Resolution", "00=15|15=|30=15", "[00=1 15=1 30=1]"},
		{"Duration", "00=300|05=300|10=300|15=300", "[00=3]"},
		{"Duration", "00=15|15=15|30=5|35=5|40=5", "[00=1 15=1 30=3]"},
		{"Duration", "00=900|15=300|30=900", `"300" in line 3`},
		{"Duration", "00=900|15=15", needsUnit},
		{"Duration", "00=300|15=300", needsUnit},
		{"Duration", "00=450|15=450", needsUnit},
		{"Duration", "00=86400", needsUnit},
		{"IntervalLength", "00=30", needsUnit},
		{"Resolution;Duration", "00=PT15M;15|15=PT15M;5", needsUnit},

		// The heading does not say whether the cells are lengths.
		{"Mins", "00=5|15=5", unexplained},
		{"Span", "00=900|15=900", unexplained},
		{"Span", "00=900 s|15=5 Minuten", unexplained},
		{"Span", "00=00:15:00|15=00:05:00", unexplained},
		{"Span (h)", "00=0.25|15=0.1", unexplained},
		{"Kind", "00=quarter-hourly|15=monthly", unexplained},
		{"Interval", "00=1|15=2", unexplained},
		{"Outage duration (s)", "00=0|15=300", unexplained},
		{"Code", "00=0|15=0", unexplained},

		// The column is about something else.
		{"Temperature", "00=15|15=15|30=16", "[00=1 15=1 30=1]"},
		{"Reactive (kvarh)", "00=15|15=5", "[00=1 15=1]"},
		{"Resolution", "00=0,001|15=0,001", "[00=1 15=1]"},
		{"Resolution (Wh)", "00=1|15=10", "[00=1 15=1]"},
		{"Duration", "00=86400|15=86400", "[00=1 15=1]"},
		{"Duration (s)", "00=86400|15=86400", "[00=1 15=1]"},
		{"Period", "00=P1D|15=P1D", "[00=1 15=1]"},
		{"Period;Resolution", "00=P1M;PT15M|15=P1M;PT5M", "[00=1]"},

		// A row is the total of a day or a month.
		{"Period", "00=|15=P1D", "covers 1440 min"},
		{"Period", "00=PT15M|15=P1D", "covers 1440 min"},
		{"Period", "00=P1M", `"P1M" as the length of line 2`},
	} {
		text := withLengths(c.headings, c.rows)
		o := Options{Columns: columns("import"), TimeColumns: []int{1}}
		if got := outcomeOf(text, o); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", text, got, c.want)
		}
	}
}

func TestLengthsWithOtherFlags(t *testing.T) {
	const ends = "end (UTC),import\n2026-01-30 23:55,1\n2026-01-31 00:00,1\n"
	var evenRows strings.Builder
	for minute := 5; minute <= 23*60+50; minute += 5 {
		fmt.Fprintf(&evenRows, "2026-01-31 %02d:%02d,1\n", minute/60, minute%60)
	}
	for name, c := range map[string]struct {
		text    string
		options Options
		want    string
	}{
		"too many columns": {withLengths(strings.Repeat("Duration;", maxSeries)+"Duration",
			"00="+strings.Repeat("900;", maxSeries)+"900"), Options{}, "more than 100 columns"},
		"a title in ISO 8601": {"Resolution: PT5M\n" + head + first, Options{}, "line 3 covers 5 min"},
		"a title in seconds": {"Interval length (s),3600\n" + head + first, Options{},
			"line 3 covers 60 min"},
		"a title with the document's period": {"Duration: P1D\n" + head + first, Options{}, "[00=1]"},
		"no flags":                           {withLengths("Duration", "00=900|15=900"), Options{}, "[00=1 15=1]"},
		"an ignored column": {withLengths("Duration", "00=900|15=300"),
			Options{IgnoredColumns: []string{"3"}}, "[00=1 15=1]"},
		"an ignored column of unknown meaning": {withLengths("Span", "00=900|15=300"),
			Options{IgnoredColumns: []string{"3"}}, "[00=1 15=1]"},
		"a declared column": {withLengths("Mins", "00=15|15=5|30=15"),
			Options{LengthColumns: []string{"Mins=min"}}, "[00=1 30=1]"},
		"a declared unit": {withLengths("Duration", "00=900|15=300|30=900"),
			Options{LengthColumns: []string{"3=s"}}, "[00=1 30=1]"},
		"a declared unit that the heading contradicts": {withLengths("Duration (s)", "00=15"),
			Options{LengthColumns: []string{"3=min"}}, "states another unit"},
		"a declared column without a unit": {withLengths("Mins", "00=15"),
			Options{LengthColumns: []string{"Mins"}}, "want a column and the unit"},
		"the energy as lengths": {withLengths("Mins", "00=15"),
			Options{LengthColumns: []string{"2=min"}}, "neither the energy nor the time"},
		"day numbers": {"start,import\n46372,1\n46372.0104166667,1", Options{Zone: time.UTC},
			`"46372" looks like a spreadsheet's day number`},
		"readings": {withLengths("Duration (s)", "00=3600|15=7"),
			Options{Columns: columns("2"), Energy: readings}, "[00=0]"},
		"ends in descending order": {"end,import,Duration\n2026-01-31T01:30Z,1,300\n2026-01-31T01:15Z,1,900",
			Options{Energy: "amounts"}, `"300" in line 2`},
		"rows of two registers": {withLengths("Register;Duration", "00=in;900|00=out;300"),
			Options{Columns: columns("2 where 3=in", "2 where 3=out")}, "add the unit"},
		"a day of 23 hours": {lengths + "2026-03-29 00:00,2,P1D\n2026-03-30 00:00,1,P1D",
			Options{Zone: berlin, Minutes: 60}, "covers 1440 min"},
		"a day of 25 hours": {lengths + "2025-10-26 00:00,2,P1D\n2025-10-27 00:00,1,P1D",
			Options{Zone: berlin, Minutes: 60}, "covers 1440 min"},
		"a document's period says nothing about numbered rows": {
			"date,interval,import,span\n2026-01-31,1,2,P1D\n2026-01-31,2,1,P1D",
			Options{Zone: time.UTC, Times: numbered}, "--numbered-minutes"},
		"even rows that stop before midnight": {ends + evenRows.String(), Options{Energy: "amounts"}, "[00=3 15=3"},
	} {
		if got := outcomeOf(c.text, c.options); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %.200s, want %s", name, got, c.want)
		}
	}
}
