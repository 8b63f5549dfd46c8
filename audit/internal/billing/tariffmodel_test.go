package billing

// The model of tariff periods is a grid with a name for each minute of each kind of day. It reads the local clock at
// every minute of every interval. The product gets the grid as a file.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// tariffDates are days on which the clocks change, or which are unusual in another way.
var tariffDates = []struct{ zone, date string }{
	{"Europe/Berlin", "2026-03-29"}, {"Europe/Berlin", "2026-10-25"},
	{"America/Sao_Paulo", "2018-11-04"}, {"America/Sao_Paulo", "2019-02-17"}, // at midnight
	{"America/St_Johns", "2010-11-07"},                                           // back to the day before
	{"Australia/Lord_Howe", "2026-04-05"}, {"Australia/Lord_Howe", "2026-10-04"}, // by half an hour
	{"Pacific/Chatham", "2026-04-05"}, {"Pacific/Chatham", "2026-09-27"},
	{"Asia/Kolkata", "2026-06-03"}, {"Asia/Kathmandu", "2026-06-03"},
	{"Pacific/Apia", "2011-12-30"},  // a skipped day
	{"Europe/Madrid", "2040-12-31"}, // the end of a leap year
}

type tariffGrid struct {
	names    map[string][]string // by day and minute
	holidays []string
	file     string
}

func drawTariffGrid(rng *rand.Rand, around time.Time) tariffGrid {
	grid := tariffGrid{names: map[string][]string{}}
	clock := func(minute int) string {
		layout := []string{"15:04", "15:04:05", "3:04 PM"}[rng.IntN(3)]
		return time.Unix(int64(minute)*60, 0).UTC().Format(layout)
	}
	var lines []string
	for weekday := range strings.FieldsSeq("Mon Tue Wed Thu Fri Sat Sun holiday") {
		for from := 0; from < 24*60; {
			until := drawTariffBoundary(rng, from)
			name := fmt.Sprint("P", rng.IntN(4))
			lines = append(lines, strings.Join([]string{name, weekday, clock(from), clock(until)}, ","))
			grid.names[weekday] = append(grid.names[weekday], slices.Repeat([]string{name}, until-from)...)
			from = until
		}
	}
	for range rng.IntN(3) {
		date := around.AddDate(0, 0, rng.IntN(3)-1).Format(time.DateOnly)
		grid.holidays = append(grid.holidays, date)
		lines = append(lines, "holiday,"+date)
	}
	rng.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	grid.file = "name,days,from,until\n" + strings.Join(lines, "\n")
	return grid
}

// drawTariffBoundary returns a minute after from. It prefers the night, when the clocks change, and quarter hours.
func drawTariffBoundary(rng *rand.Rand, from int) int {
	quarters := 30
	if from < 4*60 || from >= 22*60 {
		quarters = 4
	}
	until := (from/15 + 1 + rng.IntN(quarters)) * 15
	if rng.IntN(100) == 0 {
		until += rng.IntN(15)
	}
	return min(until, 24*60)
}

func (g tariffGrid) nameAt(t time.Time) string {
	weekday := t.Format("Mon")
	if slices.Contains(g.holidays, t.Format(time.DateOnly)) {
		weekday = "holiday"
	}
	return g.names[weekday][t.Hour()*60+t.Minute()]
}

// tariffAmounts has the number of intervals, the import and the export of each period that has an interval.
type tariffAmounts map[string][3]int64

func (a tariffAmounts) add(name string, intervals, imported, exported int64) {
	if intervals != 0 || imported != 0 || exported != 0 {
		a[name] = [3]int64{a[name][0] + intervals, a[name][1] + imported, a[name][2] + exported}
	}
}

// divide returns the amounts of the intervals that begin in a period, or else the first boundary inside one of them.
func (g tariffGrid) divide(list []*receipt.Measurement, from, until time.Time) (_ tariffAmounts, boundary string) {
	amounts := tariffAmounts{}
	for _, m := range list {
		values := m.Result.Values
		for i := range int(values[interval.ValueIntervals]) {
			start := time.Unix(values[interval.ValueStart], 0).Add(time.Duration(i) * quarter).In(from.Location())
			if start.Before(from) || !start.Before(until) {
				continue
			}
			name := g.nameAt(start)
			for t := start; t.Sub(start) < quarter; t = t.Add(time.Minute) {
				if g.nameAt(t) != name {
					return nil, t.Format(time.RFC3339)
				}
			}
			amounts.add(name, 1, values[interval.ValueImports+i], values[interval.ValueExports+i])
		}
	}
	return amounts, ""
}

func checkTariffSums(t *testing.T, periods []TariffSum, total Sum, want tariffAmounts) {
	t.Helper()
	got := tariffAmounts{}
	rest := pair{total.Registers[0].Amount, total.Registers[1].Amount}
	for _, p := range periods {
		got.add(p.Name, int64(p.Windows), p.Registers[0].Amount, p.Registers[1].Amount)
		rest[0] -= p.Registers[0].Amount
		rest[1] -= p.Registers[1].Amount
	}
	if !maps.Equal(got, want) || rest != (pair{}) {
		t.Fatalf("got %v, and %v in no period; want %v", got, rest, want)
	}
}

func TestTariffPeriodsAgreeWithTheirModel(t *testing.T) {
	cases := testtier.Sample(t, 100, 650)
	refused := 0
	for seed := range cases {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if runTariffCase(t, seed) {
				refused++
			}
		})
	}
	if refused < cases/10 || refused > cases/3 {
		t.Errorf("%d of %d bills were refused, want a tenth to a third", refused, cases)
	}
}

func runTariffCase(t *testing.T, seed int) (refused bool) {
	rng := rand.New(rand.NewPCG(uint64(seed), 0))
	place := tariffDates[seed%len(tariffDates)]
	zone := zoneNamed(t, place.zone)
	date, _ := time.Parse(time.DateOnly, place.date)
	grid := drawTariffGrid(rng, date)
	from := date.Add(-24*time.Hour + time.Duration(5*rng.IntN(60))*time.Minute).In(zone)
	until := date.Add(36*time.Hour - time.Duration(5*rng.IntN(60))*time.Minute)
	truth := hours("a", date.Sub(day)-24*time.Hour, 60)
	if rng.IntN(4) == 0 {
		truth = slices.Delete(truth, 30, 31)
	}
	want, boundary := grid.divide(truth, from, until)

	check := func(b *Bill, err error) {
		t.Helper()
		if boundary != "" && strings.Contains(fmt.Sprint(err), "changes at "+boundary) {
			return
		}
		if boundary != "" || err != nil {
			t.Fatalf("got %v, want the boundary %q, for:\n%s", err, boundary, grid.file)
		}
		checkTariffSums(t, b.Tariffs, b.Sum, want)
		for _, step := range b.Steps {
			wantInStep, _ := grid.divide(truth, step.From.In(zone), step.Until)
			checkTariffSums(t, step.Tariffs, step.Sum, wantInStep)
		}
	}

	o := Options{FromUnixNano: from.UnixNano(), UntilUnixNano: until.UnixNano(), Zone: zone}
	o.Tariffs = mustParseTariffs(t, grid.file)
	shuffled := slices.Clone(truth)
	rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	check(passOf(o, shuffled))

	// A second meter takes over, and repeats some hours of the first.
	successor := hours("b", date.Sub(day)-24*time.Hour, 60)[35:]
	o.Tariffs = mustParseTariffs(t, o.Tariffs.String())
	o.Every = []Every{0, Every(time.Hour), Day}[rng.IntN(3)]
	check(billOf(o, slices.Concat(truth[:40], successor)))
	return boundary != ""
}
