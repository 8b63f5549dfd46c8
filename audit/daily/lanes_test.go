package daily

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// laneRow returns the row of a meter whose speeds have the given median and a standard deviation of 12 %.
func laneRow(lane int, kmh float64, vehicles int) Row {
	text := func(factor float64) string { return strconv.FormatFloat(kmh*factor, 'f', 1, 64) }
	return Row{Meter: "lane-" + strconv.Itoa(lane+1), Site: "km 41", Instrument: "speed", Standing: "in service",
		Unit: "km/h", Measured: uint64(vehicles),
		Quantiles: &Quantiles{text(0.803), text(0.919), text(1), text(1.081), text(1.197)}}
}

// steady returns identical days with the given medians.
func steady(days int, medians ...float64) (list []*Summary) {
	for range days {
		s := new(Summary)
		for lane, kmh := range medians {
			s.Meters = append(s.Meters, laneRow(lane, kmh, 2000))
		}
		list = append(list, s)
	}
	return list
}

var laneNumbers = map[string]uint32{"lane-1": 1, "lane-2": 2, "lane-3": 3, "lane-4": 4}

func compareLast(days []*Summary) []Outlier {
	return CompareLanes(days[len(days)-1], days[:len(days)-1], laneNumbers)
}

func TestCompareLanes(t *testing.T) {
	edit := func(days []*Summary, change func(*Row)) []*Summary {
		for _, s := range days {
			for i := range s.Meters {
				change(&s.Meters[i])
			}
		}
		return days
	}
	high := func() []*Summary { return steady(1, 80, 100, 80, 80) }
	for name, c := range map[string]struct {
		days []*Summary
		want string
	}{
		"25 % high on the first day": {high(), "lane_level lane-2 25.0 higher"},
		"25 % low":                   {steady(1, 80, 60, 80, 80), "lane_level lane-2 25.0 lower"},
		"a fast lane":                {steady(29, 80, 80, 80, 96), ""},
		"a slope":                    {steady(29, 96, 90, 85, 80), ""},
		"the slow lane 25 % high":    {steady(1, 100, 85, 90, 96), "lane_order lane-1 17.6 higher"},
		"numbered from the left":     {steady(1, 96, 90, 85, 100), "lane_order lane-4 17.6 higher"},
		"an inner lane 15 % high":    {steady(1, 80, 92, 80, 80), "lane_order lane-2 15.0 higher"},
		"two lanes": {steady(1, 80, 104),
			"lane_level lane-2 30.0 higher; lane_level lane-1 23.1 lower"},
		"one lane": {steady(29, 80), ""},
		"a step": {slices.Concat(steady(9, 80, 85, 90), steady(2, 80, 85, 99)),
			"lane_change lane-3 10.0 higher"},
		"a single odd day":        {slices.Concat(steady(9, 80, 85, 90), steady(1, 60, 85, 90)), ""},
		"all lanes change":        {slices.Concat(steady(20, 80, 85, 90), steady(7, 64, 68, 72)), ""},
		"a lane stops reporting":  {slices.Concat(steady(20, 80, 85, 90, 96), steady(7, 80, 85, 90)), ""},
		"different sites":         {edit(high(), func(r *Row) { r.Site = r.Meter }), ""},
		"no site":                 {edit(high(), func(r *Row) { r.Site = "" }), ""},
		"not a speed":             {edit(high(), func(r *Row) { r.Unit = "Wh" }), ""},
		"too few vehicles":        {edit(high(), func(r *Row) { r.Measured = minVehicles - 1 }), ""},
		"no quantiles":            {edit(high(), func(r *Row) { r.Quantiles = nil }), ""},
		"damaged quantiles":       {edit(high(), func(r *Row) { r.Quantiles.P25 = "x" }), ""},
		"too many meters":         {steady(1, append(slices.Repeat([]float64{80}, maxLanes), 120)...), ""},
		"lanes without a number":  {edit(steady(1, 80, 92, 80), func(r *Row) { r.Meter += "x" }), ""},
		"days at an earlier site": {slices.Concat(edit(steady(20, 80, 85, 80), func(r *Row) { r.Site = "old" }), steady(3, 80, 85, 90)), ""},
	} {
		var got []string
		for _, f := range compareLast(c.days) {
			got = append(got, fmt.Sprint(f.Kind, " ", f.Meter, " ", f.Figures["percent"], " ", f.Figures["side"]))
		}
		if text := strings.Join(got, "; "); text != c.want {
			t.Errorf("%s: got %q, want %q", name, text, c.want)
		}
	}
}

// road describes the simulated sites. docs/operate/statistics.md explains the model.
type road struct {
	lanes    int
	vehicles float64 // for each lane on a weekday
	twoWay   bool    // the site has two lanes in each direction, each pair numbered from its slow lane
	works    bool    // road works slow one lane by 15 % for five days, on average once in 100 days
}

// simulate returns the days of one site. From day start, the meter with index biased reads high by bias. It
// draws each day's median from its sampling distribution instead of drawing vehicles.
func (r road) simulate(random *rand.Rand, days, biased, start int, bias float64) []*Summary {
	base, slope := 50+60*random.Float64(), 0.2*random.Float64()
	reversed, weekday := random.IntN(2) == 0, random.IntN(7)
	position, own := make([]float64, r.lanes), make([]float64, r.lanes) // position: 0 for the slow lane, 1 for the fast
	for lane := range r.lanes {
		position[lane], own[lane] = float64(lane)/float64(r.lanes-1), 1+0.01*random.NormFloat64()
		if r.twoWay {
			position[lane] = float64(lane % 2)
		}
	}
	if reversed {
		slices.Reverse(position)
	}
	list, worksLane, worksUntil := make([]*Summary, days), 0, 0
	for day := range list {
		weekend, rain := (day+weekday)%7 >= 5, random.IntN(4) == 0
		common := base * (1 + 0.02*random.NormFloat64())
		if r.works && day >= worksUntil && random.IntN(100) == 0 {
			worksLane, worksUntil = random.IntN(r.lanes), day+5
		}
		list[day] = new(Summary)
		for lane, p := range position {
			kmh := common * own[lane] * (1 + slope*p) * (1 + 0.007*random.NormFloat64())
			vehicles := r.vehicles * math.Exp(0.15*random.NormFloat64())
			if weekend { // fewer lorries
				kmh, vehicles = kmh*(1.04-0.02*p), 0.6*vehicles
			}
			if rain {
				kmh *= 0.96 - 0.02*p
			}
			if day < worksUntil && lane == worksLane {
				kmh *= 0.85
			}
			if lane == biased && day >= start {
				kmh *= 1 + bias
			}
			kmh *= 1 + 1.253*0.12/math.Sqrt(vehicles)*random.NormFloat64()
			list[day].Meters = append(list[day].Meters, laneRow(lane, kmh, int(vehicles)))
		}
	}
	return list
}

const simulatedSites = 200

// detection returns the share of biased meters that are flagged as high within 14 days, and the median number of days
// that it takes. The bias begins after the given number of honest days.
func (r road) detection(start int, bias float64) string {
	random := rand.New(rand.NewPCG(41, 3))
	var delays []int
	for site := range simulatedSites {
		biased := site % r.lanes
		days := r.simulate(random, start+14, biased, start, bias)
		for day := start; day < len(days); day++ {
			if slices.ContainsFunc(compareLast(days[:day+1]), func(f Outlier) bool {
				return f.Meter == days[day].Meters[biased].Meter && f.Figures["side"] == "higher"
			}) {
				delays = append(delays, day-start+1)
				break
			}
		}
	}
	share := fmt.Sprintf("%.0f %%", 100*float64(len(delays))/simulatedSites)
	if 10*len(delays) < simulatedSites {
		return share
	}
	slices.Sort(delays)
	return fmt.Sprintf("%s, day %d", share, delays[len(delays)/2])
}

// falseFlags returns on how many of 1,000 days an honest meter is flagged, and the share of honest meters that are
// flagged at least once in 60 days. If bias is not 0, one meter of each site has that bias from day 30.
func (r road) falseFlags(bias float64) string {
	const length = 60
	random := rand.New(rand.NewPCG(41, 4))
	flaggedDays, flaggedMeters, honest := 0, 0, 0
	for site := range simulatedSites {
		days := r.simulate(random, length, site%r.lanes, length/2, bias)
		flagged := map[string]map[int]bool{}
		for lane, row := range days[0].Meters {
			if bias == 0 || lane != site%r.lanes {
				flagged[row.Meter] = map[int]bool{}
			}
		}
		for day := range days {
			for _, f := range compareLast(days[:day+1]) {
				if flagged[f.Meter] != nil {
					flagged[f.Meter][day] = true
				}
			}
		}
		for _, on := range flagged {
			honest, flaggedDays, flaggedMeters = honest+1, flaggedDays+len(on), flaggedMeters+min(1, len(on))
		}
	}
	return fmt.Sprintf("%.1f days, %.1f %%", 1000*float64(flaggedDays)/float64(honest*length),
		100*float64(flaggedMeters)/float64(honest))
}

// TestLaneTables reproduces the tables in the documentation. Its seeds are fixed, because the figures are published.
func TestLaneTables(t *testing.T) {
	testtier.Long(t)
	testshort.Slow(t)
	page, err := os.ReadFile("../../docs/operate/statistics.md")
	if err != nil {
		t.Fatal(err)
	}
	var detection, honest strings.Builder
	for _, start := range []int{0, BeforeAtMost} {
		for _, percent := range map[int][]int{0: {10, 15, 20, 25, 30, 40}, BeforeAtMost: {3, 5, 7, 10, 25}}[start] {
			fmt.Fprintf(&detection, "| +%d %% %s |", percent, map[bool]string{true: "from the start", false: "later"}[start == 0])
			for _, r := range []road{{lanes: 4, vehicles: 2000}, {lanes: 4, vehicles: 100}, {lanes: 2, vehicles: 2000}} {
				fmt.Fprintf(&detection, " %s |", r.detection(start, float64(percent)/100))
			}
			detection.WriteString("\n")
		}
	}
	for _, c := range []struct {
		name string
		road
		bias float64
	}{
		{"four lanes", road{lanes: 4}, 0},
		{"two lanes", road{lanes: 2}, 0},
		{"four lanes, one other meter 25 % high from day 30", road{lanes: 4}, 0.25},
		{"four lanes, one other meter 25 % low from day 30", road{lanes: 4}, -0.25},
		{"four lanes with road works", road{lanes: 4, works: true}, 0},
		{"both directions under one site name", road{lanes: 4, twoWay: true}, 0},
	} {
		fmt.Fprintf(&honest, "| %s |", c.name)
		for _, c.vehicles = range []float64{2000, 100} {
			fmt.Fprintf(&honest, " %s |", c.falseFlags(c.bias))
		}
		honest.WriteString("\n")
	}
	for _, table := range []string{detection.String(), honest.String()} {
		if !strings.Contains(string(page), table) {
			t.Errorf("docs/operate/statistics.md does not have these rows:\n%s", table)
		}
	}
}
