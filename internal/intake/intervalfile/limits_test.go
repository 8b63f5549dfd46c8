package intervalfile

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// minutes returns a table with one row for each minute. The rows alternate between two lists of cells.
func minutes(header string, rows int, even, odd string) string {
	text := []byte(header + "\n")
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for i := range rows {
		text = at.Add(time.Duration(i)*time.Minute).AppendFormat(text, time.RFC3339)
		text = append(text, [2]string{even, odd}[i%2]+"\n"...)
	}
	return string(text)
}

func TestATableCostsWhatItsSizeSuggests(t *testing.T) {
	testtier.Integration(t)
	const tenYearsOfQuarterHours = 350_000
	wide := "start" + strings.Repeat(",Wh", maxSeries)
	ones := strings.Repeat(",1", maxSeries)
	for name, c := range map[string]struct {
		text    string
		options Options
		want    string
	}{
		"many rows":     {text: minutes("start,import,length", tenYearsOfQuarterHours, ",7,PT1M", ",3,PT1M")},
		"too many rows": {text: minutes("start,import", maxRows+1, ",7", ",3"), want: "more than 600000 rows"},
		"too many values": {text: minutes(wide, 25_000, ones, ones), options: Options{Columns: columns("*")},
			want: "the chosen columns have more than"},
		"too many comments": {text: head + first + strings.Repeat("#\n", 500_000), want: "more than 10000 titles"},
	} {
		t.Run(name, func(t *testing.T) {
			testmemory.Check(t, len(c.text), c.want, func() error {
				_, err := read(c.text, c.options)
				return err
			})
		})
	}
}

func TestTheLongestTableMayHaveEightTariffsThatTakeTurns(t *testing.T) {
	const line = "2026-01-01 00:00,7,,,,,,,\n"
	r := reader{sources: slices.Repeat([]source{{where: -1}}, 8), body: make([]row, maxRows)}
	if err := r.checkDensity(maxRows * len(line)); err != nil {
		t.Error(err)
	}
}

func TestALongCellGivesAShortError(t *testing.T) {
	long := strings.Repeat("q", 60_000)
	for _, text := range []string{
		"Unit: " + long + "\n" + head + first,
		"start,import,quality\n2026-01-31T00:00Z,1,measured\n2026-01-31T00:15Z,1," + long,
	} {
		if _, err := read(text, Options{}); err == nil || len(err.Error()) > 2000 {
			t.Errorf("%.40q: got %.100v, want a short error", text, err)
		}
	}
}
