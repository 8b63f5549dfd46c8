package indexer

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// A result is what the module of dictatedNetwork returns for one recording.
type result struct {
	number  int64
	refused bool
}

func (r result) isValue() bool {
	return !r.refused && r.number != math.MinInt64 && r.number != math.MaxInt64
}

// dictatedNetwork returns a network whose module returns the result that dictate has put into the recording.
func dictatedNetwork(t *testing.T, module []byte, scale int, meters ...string) *receipttest.Network {
	algorithm := receipttest.Height(0)
	algorithm.Module = module
	algorithm.Schema.Values[0].Scale = scale
	algorithm.Run = func(input []byte, _ uint64) ([]byte, uint64) {
		in, err := abi.DecodeInput(input)
		if err != nil {
			t.Fatal(err)
		}
		samples := in.Samples[0]
		out := abi.Output{Code: uint32(samples[0]), Values: make([]int64, 1)}
		for i := range 4 {
			out.Values[0] |= int64(uint16(samples[1+i])) << (16 * i)
		}
		encoded, err := abi.EncodeOutput(out)
		if err != nil {
			t.Fatal(err)
		}
		return encoded, 1
	}
	n := receipttest.FoundUnder(t, algorithm, 3)
	for _, meter := range meters {
		n.Register(meter)
	}
	return n
}

// dictate records the results of a meter in one block.
func dictate(n *receipttest.Network, meter string, results []result) {
	var captures []receipttest.Capture
	for _, r := range results {
		samples := receipttest.Pulse(100, 5)
		if r.refused {
			samples[0][0] = 8
		}
		for i := range 4 {
			samples[0][1+i] = int16(r.number >> (16 * i))
		}
		captures = append(captures, receipttest.Capture{Meter: meter, Samples: samples})
	}
	if len(captures) > 0 {
		n.Measure([]int{0, 1}, captures...)
	}
}

// anyResults returns the results of one meter's day.
func anyResults(random *rand.Rand) []result {
	centre := []int64{0, 80_000, -80_000, math.MaxInt64 - 50_000, math.MinInt64 + 50_000}[random.IntN(5)]
	if random.IntN(2) == 0 {
		centre = 80_000 // meters often overlap
	}
	spread := []int64{0, 3, 2_000, 50_000}[random.IntN(4)]
	results := make([]result, []int{0, 1, 4, 5, 6, 11, 40, 90}[random.IntN(8)])
	for i := range results {
		results[i].number = centre + random.Int64N(2*spread+1) - spread
		switch random.IntN(40) {
		case 0:
			results[i].number = math.MinInt64
		case 1:
			results[i].number = math.MaxInt64
		case 2:
			results[i].refused = true
		}
	}
	return results
}

type totals struct{ Measured, Refused int }

// figures is what a reader takes from a meter's file, a row or an instrument. It follows docs/reference/daily.md.
type figures struct {
	totals
	Values *struct {
		Count  int
		Width  string
		Edges  []string
		Counts []int
	}
	Quantiles map[string]string
	Ranges    *struct{ From, Until, Estimate map[string]string } `json:"quantile_ranges"`
	Totals    *totals
	Hours     []totals
	Days      []totals

	Instruments, Meters []figures
}

func readFigures(t *testing.T, dir, name string) figures {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	var f figures
	if err := json.Unmarshal(content, &f); err != nil {
		t.Fatal(err)
	}
	return f
}

// truth holds the results that some figures describe.
type truth struct {
	*testing.T
	name    string
	scale   int
	width   int64 // 0 if bins go by the first two digits
	results []result
	values  []int64 // those that the histogram covers
}

// steps converts decimal text to steps of the scale.
func (t truth) steps(text string) int64 {
	number, ok := new(big.Rat).SetString(fmt.Sprintf("%se%d", text, -t.scale))
	if !ok || !number.IsInt() || !number.Num().IsInt64() {
		t.Fatalf("%s: %q is not a number of scale %d", t.name, text, t.scale)
	}
	return number.Num().Int64()
}

const lowestValue = math.MinInt64 + 1

// roundedDown returns a value at the resolution of the histogram, but not less than lowestValue.
func (t truth) roundedDown(value int64) int64 {
	width := t.width
	if width == 0 {
		digits := len(fmt.Sprint(max(value, -(value + 1))))
		width = int64(math.Pow10(max(0, digits-2)))
	}
	remainder := new(big.Int).Mod(big.NewInt(value), big.NewInt(width)).Int64()
	return max(value, lowestValue+remainder) - remainder
}

func (t truth) checkTotals(f totals) {
	refused := 0
	for _, r := range t.results {
		if !r.isValue() {
			refused++
		}
	}
	if measured := len(t.results) - refused; f.Measured != measured || f.Refused != refused {
		t.Errorf("%s: %d measured and %d refused, want %d and %d", t.name, f.Measured, f.Refused, measured, refused)
	}
}

func (t truth) checkHistogram(f figures) {
	if f.Values == nil {
		if len(t.values) > 0 {
			t.Errorf("%s: no histogram of %d values", t.name, len(t.values))
		}
		return
	}
	sum := 0
	for i, count := range f.Values.Counts {
		from := t.steps(f.Values.Edges[i])
		until := t.steps(f.Values.Edges[i+1])
		within := slices.DeleteFunc(slices.Clone(t.values), func(v int64) bool { return v < from || v >= until })
		if count != len(within) {
			t.Errorf("%s: %d values from %d to %d, want %d", t.name, count, from, until, len(within))
		}
		sum += count
	}
	if f.Values.Count != len(t.values) {
		t.Errorf("%s: the count is %d, want %d", t.name, f.Values.Count, len(t.values))
	}
	if len(t.values) >= daily.SmallCell && sum != len(t.values) {
		t.Errorf("%s: the bins have %d of %d values", t.name, sum, len(t.values))
	}
}

func (t truth) checkQuantiles(f figures) {
	if len(t.values) < daily.SmallCell {
		if f.Quantiles != nil || f.Ranges != nil {
			t.Errorf("%s: quantiles of %d values", t.name, len(t.values))
		}
		return
	}
	sorted := slices.Sorted(slices.Values(t.values))
	for key, percent := range map[string]int{"p05": 5, "p25": 25, "p50": 50, "p75": 75, "p95": 95} {
		want := sorted[len(sorted)*percent/100]
		if f.Quantiles != nil && max(t.steps(f.Quantiles[key]), lowestValue) != t.roundedDown(want) {
			t.Errorf("%s: %s is %d, want %d rounded down", t.name, key, t.steps(f.Quantiles[key]), want)
		}
		if f.Ranges == nil {
			t.Errorf("%s: %s has no range", t.name, key)
			continue
		}
		from := t.steps(f.Ranges.From[key])
		until := t.steps(f.Ranges.Until[key])
		if want < from || want >= until {
			t.Errorf("%s: %s is from %d to %d, want %d", t.name, key, from, until, want)
		}
		if estimate := t.steps(f.Ranges.Estimate[key]); estimate < from || estimate > until {
			t.Errorf("%s: the estimate %d of %s is not from %d to %d", t.name, estimate, key, from, until)
		}
	}
}

// checkDay compares the files of a closed day with the results of each meter.
func (t truth) checkDay(dir, day string, results map[string][]result) {
	folder := daily.Folder(day, false) + "/"
	summary := readFigures(t.T, dir, folder+daily.SummaryName)
	all := t
	all.name = day
	for i, meter := range slices.Sorted(maps.Keys(results)) {
		one := t
		one.name = day + " " + meter
		one.results = results[meter]
		for _, r := range one.results {
			if r.isValue() {
				one.values = append(one.values, r.number)
			}
		}
		file := readFigures(t.T, dir, folder+daily.MeterName(meter))
		one.checkTotals(file.totals)
		one.checkTotals(file.Hours[1])
		one.checkHistogram(file)
		one.checkQuantiles(file)
		one.checkTotals(summary.Meters[i].totals)
		one.checkQuantiles(summary.Meters[i])

		all.results = append(all.results, one.results...)
		if len(one.values) >= daily.SmallCell {
			all.values = append(all.values, one.values...)
		}
	}
	all.checkTotals(*summary.Totals)
	all.checkTotals(*summary.Instruments[0].Totals)
	all.checkTotals(readFigures(t.T, dir, daily.MonthPath(day)).Days[date(day).Day()-1])
	all.checkHistogram(summary.Instruments[0])
	all.checkQuantiles(summary.Instruments[0])
}

func TestPublishedFiguresAreThoseOfTheValues(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	speed := instrument.Default().Current()
	meters := []string{"m-1", "m-2", "m-3", "m-4"}
	dayCount := testtier.Sample(t, 2, 6)
	for _, want := range []truth{{scale: -3, width: speed.HistogramWidth}, {scale: -9}, {scale: 0}, {scale: 3}} {
		want.T = t
		module := []byte("a module")
		if want.width > 0 {
			module = speed.Bytes()
		}
		n := dictatedNetwork(t, module, want.scale, meters...)
		n.NowUnix += 3600
		days := make([]map[string][]result, dayCount)
		for i := range days {
			days[i] = map[string][]result{}
			for _, meter := range meters {
				days[i][meter] = anyResults(random)
				dictate(n, meter, days[i][meter])
			}
			n.NowUnix += secondsOfDay
		}
		closeDays(n)

		dir := t.TempDir()
		if err := write(t, dir, &client{n: n}, Options{}); err != nil {
			t.Fatal(err)
		}
		for i, results := range days {
			want.checkDay(dir, fmt.Sprintf("2026-01-%02d", i+1), results)
		}
	}
}

// closeDays closes the days before the network's current one.
func closeDays(n *receipttest.Network) {
	n.NowUnix += secondsOfDay
	for range 2 {
		dictate(n, "m-1", []result{{refused: true}})
		n.NowUnix += 60
	}
}
