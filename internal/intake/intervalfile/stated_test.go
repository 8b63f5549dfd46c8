package intervalfile

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestStatementsOfIntervalTables(t *testing.T) {
	local, err := os.ReadFile("testdata/interval-local-time.csv")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		string(local):                                                     "10 from 10-24 23:45, 10000 counts",
		head + "2026-01-31 00:00:00+00,1\n":                               "1 from 01-31 00:00, 1 counts",
		"start;import\nMar 1, 2026 1:00 AM;7\n":                           "1 from 03-01 00:00, 7 counts",
		head + "1 Mar 26 1:00,7\nMar 1 26 1:15,2\n":                       "2 from 03-01 00:00, 9 counts",
		",kWh\n" + head + first:                                           "1 from 01-31 00:00, 1000 counts",
		"start (UTC),import\n" + first:                                    "1 from 01-31 00:00, 1 counts",
		"start (UTC+1),import\n2026-07-01 01:00,1\n":                      "1 from 07-01 00:00, 1 counts",
		"start             import\n2026-01-31 01:00       4\n\nTotal 4\n": "1 from 01-31 00:00, 4 counts",

		"start (UTC),import\n2026-01-31 00:00,1\n":                   "in UTC, but --zone is Europe/Berlin",
		"Time zone,America/Sao_Paulo\n" + head + "2026-01-31 0:00,1": "in America/Sao_Paulo, but --zone is Europe/Berlin",
		"Unit,kW\n" + head + first:                                   "the unit is kW",
		"Unit: BTU\n" + head + first:                                 "the unit is BTU",
	} {
		table, err := read(text, Options{Zone: berlin, Energy: "amounts"})
		got := fmt.Sprint(err)
		if err == nil {
			sum := uint32(0)
			for _, s := range table.Rows {
				sum += s.Intervals[0].Energy[0]
			}
			got = fmt.Sprintf("%d from %s, %d counts", len(table.Rows), table.Rows[0].Start().Format("01-02 15:04"), sum)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
