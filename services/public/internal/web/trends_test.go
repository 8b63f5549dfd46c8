package web

import (
	"encoding/csv"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

const formulaSite = `=1+1;@x, "São José"`

// countingFS counts the files that are opened.
type countingFS struct {
	fs.FS
	opened int
}

func (c *countingFS) Open(name string) (fs.File, error) {
	c.opened++
	return c.FS.Open(name)
}

// trendSite has the lanes b and a at formulaSite, and more meters than a response can hold at the site "crowd".
func trendSite(t *testing.T) *bench {
	ledger := ledgerUnder(t, state.RegisterSince)
	ledger.Do(func(n *statetest.Network) {
		register := func(id, site string, lane uint32) {
			m := n.MeterRegistration(id, statetest.Key(id))
			m.Site.Name, m.Site.Lane = site, lane
			n.Accept(n.Sign(m, statetest.Body()))
		}
		register("a", formulaSite, 2)
		register("b", formulaSite, 1)
		for i := range maxTrendMeters + 2 {
			register(fmt.Sprint("c-", i), "crowd", 0)
		}
	})
	s, files := siteOf(t, ledger, nil), fstest.MapFS{}
	put := func(name string, file any) {
		content, err := daily.Encode(file)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = &fstest.MapFile{Data: content}
	}
	put(daily.IndexPath, daily.Index{Format: daily.IndexFormat,
		Spans: []daily.DaySpan{{First: "2016-01-01", Last: "2026-03-02"}}, Provisional: []string{"2026-03-03"}})
	day := func(day, meter, site string, values int) {
		m := daily.Meter{Head: daily.Head{Format: daily.MeterFormat, Day: day, Provisional: day == "2026-03-03"},
			Row: daily.Row{Meter: meter, Site: site, Measured: uint64(values), Refused: 1, Unit: "km/h"}}
		if values >= daily.SmallCell {
			m.Quantiles = &daily.Quantiles{P05: "-1.5", P25: "70", P50: "80", P75: "90", P95: "99"}
		}
		if m.Provisional { // the newest day has version 2
			m.Format = daily.MeterFormat2
			m.Quantiles = nil
			m.QuantileRanges = &daily.QuantileRanges{
				From:  daily.Quantiles{P05: "1", P25: "2", P50: "3", P75: "4", P95: "5"},
				Until: daily.Quantiles{P05: "11", P25: "12", P50: "13", P75: "14", P95: "15"},
			}
		}
		m.Hours[7] = daily.Hour{Measured: m.Measured, Refused: 1}
		put(daily.Folder(day, m.Provisional)+"/"+daily.MeterName(meter), m)
	}
	day("2026-02-01", "a", formulaSite, 50)
	day("2026-03-01", "a", "elsewhere", 60)
	day("2026-03-02", "a", formulaSite, 70)
	day("2026-03-03", "a", formulaSite, 8)
	day("2026-03-02", "b", formulaSite, 1)
	s.daily = files
	return s
}

func TestTrends(t *testing.T) {
	s, site := trendSite(t), "site="+url.QueryEscape(formulaSite)
	for query, want := range map[string]string{
		site:                               "2026-02-04 2026-03-03 b:1 a:70 a:8",
		site + "&weeks=5":                  "2026-01-28 2026-03-03 b:1 a:50 a:70 a:8",
		"meter=a":                          "2026-02-04 2026-03-03 a:60 a:70 a:8",
		"meter=a&weeks=1&until=2026-02-07": "2026-02-01 2026-02-07 a:50",
		"meter=a&weeks=1&until=9999-12-31": "9999-12-25 9999-12-31",
	} {
		answer := get[trends](s, "/api/trends?"+query)
		got := answer.From + " " + answer.Until
		for _, m := range answer.Meters {
			for _, d := range m.Days {
				got += fmt.Sprintf(" %s:%d", m.Meter, d.MeasuredByHour[7])
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	for query, want := range map[string]int{"": 400, "meter=a&site=crowd": 400, "meter=a&weeks=13": 400,
		"meter=a&weeks=0": 400, "meter=a&until=today": 400, "meter=a&until=0001-01-01": 400, "meter=../a": 400,
		"meter=z": 404, "site=nowhere": 404} {
		for _, path := range []string{"/api/trends?", "/api/trends/days.csv?"} {
			if got := s.ask(path + query).StatusCode; got != want {
				t.Errorf("%s%s: status %d, want %d", path, query, got, want)
			}
		}
	}

	counting := &countingFS{FS: s.daily}
	s.daily = counting
	crowd := get[trends](s, "/api/trends?site=crowd&weeks=12")
	// A file that is not among the closed days is also looked for among the provisional ones.
	if limit := 1 + 2*7*maxWeeks*maxTrendMeters; len(crowd.Meters) != maxTrendMeters || crowd.Omitted != 2 ||
		counting.opened > limit {
		t.Errorf("%d meters, %d omitted, %d files opened (limit %d)", len(crowd.Meters), crowd.Omitted, counting.opened,
			limit)
	}
	if got := s.ask("/api/trends/days.csv?site=crowd").StatusCode; got != http.StatusBadRequest {
		t.Errorf("an incomplete CSV file has status %d", got)
	}

	s.daily = nil
	if none := get[trends](s, "/api/trends?meter=b"); none.Available != nil || len(none.Meters[0].Days) != 0 {
		t.Errorf("without daily files: %+v", none)
	}
}

// A site's response is the list of its meters' responses, so no difference between them reveals anything.
func TestTrendsRevealNoMoreThanTheDailyFiles(t *testing.T) {
	s := trendSite(t)
	const period = "&until=2026-03-02&weeks=1"
	site := get[map[string]any](s, "/api/trends?site="+url.QueryEscape(formulaSite)+period)
	alone := get[map[string]any](s, "/api/trends?meter=b"+period)
	site["meters"] = site["meters"].([]any)[:1]
	if !reflect.DeepEqual(site, alone) {
		t.Errorf("without its other meter, the site has\n%v\nand the meter alone\n%v", site, alone)
	}
	if d := get[trends](s, "/api/trends?meter=b"+period).Meters[0].Days[0]; d.Quantiles != nil {
		t.Errorf("a single vehicle's speed is shown: %+v", d.Quantiles)
	}

	ledger, err := s.Server.ledger.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	m, err := registerOf(ledger).find("a")
	if err != nil {
		t.Fatal(err)
	}
	m.hidden = true
	private, err := readTrends(t.Context(), s.daily, trendQuery{meter: "a", weeks: 1}, []*registered{m})
	if err != nil {
		t.Fatal(err)
	}
	if one := private.Meters[0]; private.Site != "" || one.Lane != 0 || len(one.Days) != 3 ||
		slices.ContainsFunc(one.Days, func(d trendDay) bool { return d.Quantiles != nil || d.QuantileRanges != nil }) {
		t.Errorf("a private meter: %+v", private)
	}
}

// The routes copy a meter's quantiles from its files, which package indexer tests against the values.
func TestRoutesGiveTheQuantilesOfEitherVersion(t *testing.T) {
	s := trendSite(t)
	type day struct {
		Day       string
		Quantiles *daily.Quantiles
		Ranges    *daily.QuantileRanges `json:"quantile_ranges"`
	}
	type days struct{ Days []day }
	for route, answer := range map[string]days{
		"days":   get[days](s, "/api/meters/a/days"),
		"trends": get[struct{ Meters []days }](s, "/api/trends?meter=a&weeks=5").Meters[0],
	} {
		if len(answer.Days) != 4 {
			t.Errorf("%s: %d days, want 4", route, len(answer.Days))
		}
		for _, got := range answer.Days {
			file, err := daily.Open(s.daily).Meter(got.Day, "a")
			if err != nil {
				t.Fatal(err)
			}
			if want := (day{got.Day, file.Quantiles, file.QuantileRanges}); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %+v, want %+v", route, got, want)
			}
		}
	}
}

func TestTrendsAsCSV(t *testing.T) {
	s := trendSite(t)
	read := func(name string) [][]string {
		response := s.ask("/api/trends/" + name + ".csv?site=" + url.QueryEscape(formulaSite))
		rows, err := csv.NewReader(response.Body).ReadAll()
		if err != nil || !strings.Contains(response.Header.Get("Content-Disposition"), name+"-2026-02-04-2026-03-03.csv") {
			t.Fatal(response, err)
		}
		return rows
	}
	const site = `'=1+1;'@x, "São José"`
	if got, want := read("days"), [][]string{
		{"site", "lane", "meter", "day", "provisional", "measured", "refused", "unit", "p05", "p25", "p50", "p75", "p95",
			"estimated", "p05_from", "p25_from", "p50_from", "p75_from", "p95_from",
			"p05_until", "p25_until", "p50_until", "p75_until", "p95_until"},
		{site, "1", "b", "2026-03-02", "false", "1", "1", "", "", "", "", "", "",
			"false", "", "", "", "", "", "", "", "", "", ""},
		{site, "2", "a", "2026-03-02", "false", "70", "1", "km/h", "-1.5", "70", "80", "90", "99",
			"true", "", "", "", "", "", "", "", "", "", ""},
		{site, "2", "a", "2026-03-03", "true", "8", "1", "km/h", "", "", "", "", "",
			"false", "1", "2", "3", "4", "5", "11", "12", "13", "14", "15"},
	}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
	hours := read("hours")
	if want := []string{site, "2", "a", "2026-03-02", "false", "7", "70", "1"}; len(hours) != 1+3*24 ||
		!slices.Equal(hours[1+24+7], want) {
		t.Errorf("got %q\nwant 73 rows with %q", hours, want)
	}
}

func FuzzTrendQuery(f *testing.F) {
	f.Add("site=-1%2B1;%3B%3D2&weeks=12&until=2026-12-24")
	f.Add("site=a%3B%3B%22%40b%0A")
	f.Fuzz(func(t *testing.T, raw string) {
		values, _ := url.ParseQuery(raw) // like the server, use the parameters that can be parsed
		q, err := parseTrendQuery(values)
		if err != nil && reason.Of(err) != reason.Malformed || err == nil && (q.weeks < 1 || q.weeks > maxWeeks) {
			t.Errorf("%+v, %v", q, err)
		}
		cell := table.Format(nil, [][]any{{spreadsheetCell(q.site)}})
		for part := range strings.SplitSeq(strings.TrimPrefix(cell, `"`), ";") {
			if strings.IndexAny(part, "=+-@") == 0 && !negativeNumber.MatchString(q.site) {
				t.Errorf("%q contains the formula %q", q.site, part)
			}
		}
	})
}
