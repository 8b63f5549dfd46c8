package browser_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/interop/browser"
)

// A series holds one meter's values, in steps of 10^-decimals.
type series struct {
	values   []int64 // ascending
	width    int64
	decimals int
}

func (s series) text(steps int64) string {
	return big.NewRat(steps, int64(math.Pow10(s.decimals))).FloatString(s.decimals)
}

// countIn counts the values in [from, until), which are numbers as the English page shows them.
func (s series) countIn(from, until string) (count int) {
	low, _ := new(big.Rat).SetString(strings.ReplaceAll(from, ",", ""))
	high, _ := new(big.Rat).SetString(strings.ReplaceAll(until, ",", ""))
	for _, steps := range s.values {
		value, _ := new(big.Rat).SetString(s.text(steps))
		if value.Cmp(low) >= 0 && value.Cmp(high) < 0 {
			count++
		}
	}
	return count
}

// figures returns the fields that a daily file of the given version has for the values. A bin ends after five values.
func (s series) figures(version int) map[string]any {
	edgeBelow := func(steps int64) int64 { return steps - (steps%s.width+s.width)%s.width }
	edges := []string{s.text(edgeBelow(s.values[0]))}
	var counts []int
	from := map[string]string{}
	until := map[string]string{}
	first := 0
	for i, value := range s.values {
		rest := s.values[i+1:]
		mayEnd := i+1-first >= 5 && len(rest) >= 5 && edgeBelow(rest[0]) > value
		if len(rest) > 0 && !mayEnd {
			continue
		}
		edges = append(edges, s.text(edgeBelow(value)+s.width))
		counts = append(counts, i+1-first)
		for _, percent := range []int{5, 25, 50, 75, 95} {
			if at := len(s.values) * percent / 100; first <= at && at <= i {
				from[fmt.Sprintf("p%02d", percent)] = edges[len(edges)-2]
				until[fmt.Sprintf("p%02d", percent)] = edges[len(edges)-1]
			}
		}
		first = i + 1
	}

	fields := map[string]any{"measured": len(s.values), "refused": 0, "missing": 0, "silent_minutes": 1, "unit": "km/h",
		"refusals": []any{}, "values": map[string]any{"unit": "km/h", "count": len(s.values), "width": s.text(s.width),
			"edges": edges, "counts": counts}}
	if version == 1 {
		fields["quantiles"] = from
	} else {
		fields["quantile_ranges"] = map[string]any{"from": from, "until": until, "estimate": from}
	}
	return fields
}

// writeSeries writes a day of March 2026 for each series, with meter-01 as its only meter. The first day has version 1.
func writeSeries(t *testing.T, list []series) string {
	type object = map[string]any
	dir := t.TempDir()
	write := func(name, format string, file object) {
		file["format"] = "lacre/daily-" + format
		name = filepath.Join(dir, name+".json")
		content, err := json.Marshal(file)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(name), 0o750)
		}
		if err == nil {
			err = os.WriteFile(name, content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	none := []object{}
	for i, s := range list {
		day := marchDay(i)
		version := min(i+1, 2)
		row := s.figures(version)
		row["meter"] = "meter-01"
		row["instrument"] = "speed"
		write("days/"+day+"/meters/meter-01", fmt.Sprint("meter/v", version), row)

		instrument := s.figures(version)
		instrument["name"] = "speed"
		instrument["totals"] = object{"measured": len(s.values), "refused": 0}
		write("days/"+day+"/summary", fmt.Sprint("summary/v", version), object{"meters": []object{row},
			"instruments": []object{instrument}, "computed": none, "objections": none,
			"checkpoint": object{"size": 9000, "block_time": "2026-04-01T00:00:00Z"}})
		write("days/"+day+"/outliers", "outliers/v1", object{"outliers": none, "compared": none})
		write("inspections/"+day, "inspections/v1", object{"flags": none})
	}
	write("index", "index/v1", object{"spans": []object{{"first": marchDay(0), "last": marchDay(len(list) - 1)}}})
	write("months/2026-03", "month/v1", object{"days": none})
	return dir
}

func marchDay(index int) string { return fmt.Sprintf("2026-03-%02d", index+1) }

func anySeries(t *testing.T) []series {
	five := series{[]int64{30, 50, 80, 110, 140}, 1, 0}
	list := []series{five, five, {slices.Repeat([]int64{-7}, 9), 1, 3}}
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, centre := range []int64{80_000, 0, -80_000, math.MaxInt64 - 1e6, math.MinInt64 + 1e6} {
		for _, count := range []int{12, 2000} {
			s := series{width: []int64{100, 1000}[random.IntN(2)], decimals: []int{3, 9, 0}[(len(list)-1)%3]}
			for range count {
				s.values = append(s.values, centre+int64(15_000*random.NormFloat64()))
			}
			slices.Sort(s.values)
			list = append(list, s)
		}
	}
	return list
}

var (
	barText   = regexp.MustCompile(`^(\S+) to (\S+) km/h: (\S+)$`)
	rowText   = regexp.MustCompile(`^(\S+) km/h\|(\S+) km/h\|(\S+)$`)
	rangeText = regexp.MustCompile(`(\S+) to (\S+) km/h`)
)

// textsOf returns the text of each element that matches a selector. A bar separates the cells of a row.
func textsOf(page *browser.Page, selector string) []string {
	return browser.Value[[]string](page, fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) =>
		[...(e.cells || [e])].map((cell) => cell.textContent).join("|").replaceAll("\u00a0", " "))`, selector))
}

// checkBins compares bars or rows with the values.
func checkBins(t *testing.T, s series, texts []string, form *regexp.Regexp) {
	t.Helper()
	sum := 0
	for _, text := range texts {
		bin := form.FindStringSubmatch(text)
		if bin == nil {
			t.Fatalf("%q does not match %s", text, form)
		}
		want := s.countIn(bin[1], bin[2])
		if strings.ReplaceAll(bin[3], ",", "") != fmt.Sprint(want) {
			t.Errorf("the page shows %q, want %d", text, want)
		}
		sum += want
	}
	if sum != len(s.values) {
		t.Errorf("%q have %d of %d values", texts, sum, len(s.values))
	}
}

// checkPercentiles checks that a text has a range for each percentage, which contains that percentile.
func checkPercentiles(t *testing.T, s series, text string, percentages ...int) {
	t.Helper()
	ranges := rangeText.FindAllStringSubmatch(strings.ReplaceAll(text, "|", " "), -1)
	if len(ranges) != len(percentages) {
		t.Fatalf("%q has %d ranges, want %d", text, len(ranges), len(percentages))
	}
	for i, percent := range percentages {
		only := s
		only.values = []int64{s.values[len(s.values)*percent/100]}
		if only.countIn(ranges[i][1], ranges[i][2]) != 1 {
			t.Errorf("percentile %d is %s, but the page shows %q", percent, s.text(only.values[0]), ranges[i][0])
		}
	}
}

func TestPagesShowTheFiguresOfTheValues(t *testing.T) {
	list := anySeries(t)
	site := browser.Network(t).WithDaily(t, writeSeries(t, list))
	page := browser.Open(t, site.URL+"?lang=en", browser.Desk)
	visit := func(path, selector string) {
		page.Do(chromedp.Navigate(site.URL+path), chromedp.WaitReady(chromedp.CSS(selector)))
	}
	page.Expect("api/meters") // until the site has read the ledger
	browser.Value[bool](page, `(async () => {
		while (!(await lacre.get("/api/meters?q=meter-01").catch(() => ({}))).found) {
			await new Promise((wait) => setTimeout(wait, 200));
		}
		return true;
	})()`)

	for i := 1; i < len(list); i++ {
		for _, filter := range []string{"", "&site=meter-01"} {
			visit("statistics/?lang=en&day="+marchDay(i)+filter, "#values .chart")
			checkBins(t, list[i], textsOf(page, "#values .bar title"), barText)
			checkBins(t, list[i], textsOf(page, "#values details tbody tr"), rowText)
			checkPercentiles(t, list[i], textsOf(page, "#values .chart + p")[0], 50, 5, 95)
			checkPercentiles(t, list[i], textsOf(page, "tr:has(a[href*=meters])")[0], 50)
			if notes := textsOf(page, ".estimated"); len(notes) > 0 {
				t.Errorf("%s has exact figures, but the page says %q", marchDay(i), notes)
			}
		}
		page.Shot("histogram-" + marchDay(i))
	}

	for path, percentages := range map[string][]int{"trends/?meter=": {5, 50, 95}, "meters/?id=": {50}} {
		visit(path+"meter-01&lang=en", "details:has(.estimated)")
		rows := textsOf(page, "details:has(.estimated) tbody tr")
		slices.Reverse(rows)
		if len(rows) != len(list) || strings.Count(rows[0], "≈") != len(percentages) {
			t.Fatalf("%s has the rows %q, want %d, with estimates on the first day", path, rows, len(list))
		}
		for i := 1; i < len(list); i++ {
			checkPercentiles(t, list[i], rows[i], percentages...)
		}
	}

	visit("statistics/?lang=en&day="+marchDay(0), "#values .chart")
	has(t, page, "These bars are estimates", "≈ marks an estimate")
	page.Shot("histogram-estimated")

	page = browser.Open(t, site.URL+"statistics/?lang=pt-BR&day="+marchDay(0), browser.Phone)
	page.Text("#values .chart")
	has(t, page, "Estas barras são estimativas", "≈ indica uma estimativa")
	page.Fits()
	page.Shot("histogram-estimated-phone")
	visit("statistics/?lang=pt-BR&day="+marchDay(4), "#values .chart")
	page.Fits()
	page.Shot("histogram-phone")
}
