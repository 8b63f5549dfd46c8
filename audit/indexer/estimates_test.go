package indexer

import (
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/daily"
)

// unevenLedger has ten closed days. Meter m-2 is faster than m-1, and faster still from the eighth day on. Meter m-3
// has five values far apart, and m-4 has results that are not values.
func unevenLedger(t *testing.T) *client {
	n := dictatedNetwork(t, []byte("a module"), -1, "m-1", "m-2", "m-3", "m-4")
	traffic := func(slowest int64) (results []result) {
		for i := range int64(100) {
			results = append(results, result{number: slowest + i})
		}
		return results
	}
	n.NowUnix += 3600
	for day := 1; day <= 10; day++ {
		dictate(n, "m-1", traffic(500))
		if day < 8 {
			dictate(n, "m-2", traffic(720))
		} else {
			dictate(n, "m-2", traffic(880))
		}
		if day == 1 || day == 9 {
			dictate(n, "m-3", []result{{number: 300}, {number: 500}, {number: 800}, {number: 1100}, {number: 1400}})
			dictate(n, "m-4", []result{{number: math.MinInt64}, {number: -15}, {number: 0}, {number: 15},
				{number: math.MaxInt64}})
		}
		n.NowUnix += secondsOfDay
	}
	closeDays(n)
	return &client{n: n}
}

// bothVersions returns a directory whose first eight days release 0.6.0 wrote from unevenLedger. The current code has
// written the rest.
func bothVersions(t *testing.T, c *client) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/estimates")); err != nil {
		t.Fatal(err)
	}
	if err := write(t, dir, c, Options{}); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDirectoryWithDaysOfBothVersions(t *testing.T) {
	c := unevenLedger(t)
	dir := bothVersions(t, c)
	if different, _ := differences(t, dir, c); len(different) > 0 {
		t.Errorf("different: %v", different)
	}
	before := tree(t, dir)
	if err := rewrite(t, dir, c); err != nil {
		t.Fatal(err)
	}
	after := tree(t, dir)
	if !maps.Equal(before, after) {
		t.Error("writing again changed the files")
	}

	// Version 2 is compared byte by byte too, so a change to what makes a result invalid needs another version.
	pinned, err := os.ReadFile("testdata/summary-v2.json")
	if err != nil {
		t.Fatal(err)
	}
	if got := after[filepath.FromSlash("/days/2026-01-09/summary.json")]; got != string(pinned) {
		t.Errorf("the summary of version 2 is\n%s\nwant\n%s", got, pinned)
	}

	d, err := OpenDirectory(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	if days, err := d.Estimated(); err != nil || len(days) != 8 || days[7] != "2026-01-08" {
		t.Errorf("days with estimates: %v, %v; want the first eight", days, err)
	}
	for name, want := range map[string]string{
		"days/2026-01-08/summary.json":    daily.SummaryFormat,
		"days/2026-01-09/meters/m-4.json": daily.MeterFormat2,
		"inspections/2026-01-09.json":     daily.InspectionsFormat2,
	} {
		if content := after[filepath.FromSlash("/"+name)]; !strings.Contains(content, want) {
			t.Errorf("%s has %.60q, want the format %s", name, content, want)
		}
	}
}

func TestOutliersCompareDaysOfBothVersions(t *testing.T) {
	c := unevenLedger(t)
	dir := t.TempDir()
	if err := write(t, dir, c, Options{}); err != nil {
		t.Fatal(err)
	}
	const old = "testdata/estimates"
	released, err := daily.Open(os.DirFS(old)).Outliers("2026-01-08")
	if err != nil {
		t.Fatal(err)
	}
	want := released.Outliers[len(released.Outliers)-1].What + ". The figures are estimated from histograms"

	mixed := t.TempDir()
	if err := os.CopyFS(mixed, os.DirFS(old)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"days/2026-01-08", "inspections/2026-01-08.json"} {
		if err := os.RemoveAll(filepath.Join(mixed, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := rewrite(t, mixed, c); err != nil {
		t.Fatal(err)
	}

	for earlier, dir := range map[string]string{"version 1": mixed, "version 2": dir} {
		got, err := daily.Open(os.DirFS(dir)).Outliers("2026-01-08")
		if err != nil {
			t.Fatal(err)
		}
		if got.Format != daily.OutliersFormat3 || got.Outliers[len(got.Outliers)-1].What != want {
			t.Errorf("after days of %s: %+v, want %q", earlier, got, want)
		}
	}
}

func TestChangedFileOfEitherVersionIsFound(t *testing.T) {
	c := unevenLedger(t)
	for name, change := range map[string][2]string{
		"days/2026-01-01/summary.json":    {`"format"`, `damaged`},
		"days/2026-01-01/meters/m-3.json": {daily.MeterFormat, daily.MeterFormat2},
		"days/2026-01-09/meters/m-3.json": {daily.MeterFormat2, daily.MeterFormat},
		"days/2026-01-10/summary.json":    {`,"objections":[]`, ``}, // only version 1 may lack them
	} {
		dir := bothVersions(t, c)
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		changed := strings.Replace(string(content), change[0], change[1], 1)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(changed), 0o600); err != nil {
			t.Fatal(err)
		}
		if different, _ := differences(t, dir, c); !slices.Equal(different, []string{name}) {
			t.Errorf("different: %v, want %s", different, name)
		}
	}
}
