package campaign

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// run runs a campaign on the twin.
func run(t *testing.T, c Config) Report {
	t.Helper()
	r, err := Run(t.Context(), c, instrument.Twin(speed.Measure), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestAccuracy is the acceptance of the built-in algorithm on simulated passes:
// all families, the held-out one included, under the test seed. The bounds are
// part of the specification and are not to be moved.
func TestAccuracy(t *testing.T) {
	testshort.Slow(t)
	holdsAccuracy(t, sim.Families)
}

// TestAccuracyOnTheHeldOutFamily asks the same of the one family of shapes that
// was written after the algorithm was finished.
func TestAccuracyOnTheHeldOutFamily(t *testing.T) {
	testtier.Long(t)
	testshort.Slow(t)
	holdsAccuracy(t, []sim.Family{sim.Rectangle})
}

func TestAModuleThatIgnoresTheChannelDelayFails(t *testing.T) {
	ignoring := func(input []byte) []byte {
		const delayAt = 32 + 8*speed.ParameterChannelDelay
		input = bytes.Clone(input)
		clear(input[delayAt : delayAt+8])
		return speed.Measure300(input)
	}
	c := Small(4)
	c.Grids = c.Grids[:1]
	for want, measure := range map[bool]func([]byte) []byte{true: speed.Measure300, false: ignoring} {
		r, err := Run(t.Context(), c, instrument.Twin(measure), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if criteria, held := Judge(r); held != want || !r.ChannelDelays {
			t.Errorf("passed %v, want %v; delays %v: %v", held, want, r.ChannelDelays, criteria)
		}
		worst := r.Grids[0].Worst[0]
		again, err := Repeat(c, worst.Name, instrument.Twin(measure))
		if err != nil || math.Abs(again.ErrorKmh-worst.ErrorKmh) > 0.001 {
			t.Errorf("%s alone is wrong by %g km/h, want %g: %v", worst.Name, again.ErrorKmh, worst.ErrorKmh, err)
		}
	}
}

func holdsAccuracy(t *testing.T, families []sim.Family) {
	t.Helper()
	c := TypeTest(100)
	c.Grids, c.Families = c.Grids[:1], families
	r := run(t, c)
	f := r.Grids[0].Bounded
	t.Logf("seed %d: %+v", c.Seed, f)
	if f.Passes != 29*2*100 {
		t.Errorf("%d passes, want 5800", f.Passes)
	}
	criteria, held := Judge(r)
	for _, x := range criteria {
		if !x.Held {
			t.Errorf("%s: %s", x.Name, x.Found)
		}
	}
	if !held || len(criteria) != 7 {
		t.Errorf("held %v with %d criteria", held, len(criteria))
	}
}

// TestNoCrosstalkIsAcceptedAboveTheLimit looks where crosstalk shows least: loops
// that overlap, 1 m apart. From 2.4 % on, two and a half times what the module
// tolerates, it must be seen in every pass, whatever the speed's error.
func TestNoCrosstalkIsAcceptedAboveTheLimit(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	for _, channels := range []int{2, 3} {
		r := run(t, Config{
			Seed: TestSeed, Families: sim.Families, CheckOneIn: 1,
			Grids: []Grid{{
				Name: fmt.Sprintf("overlapping-%dch", channels), Channels: channels, RatesHz: []float64{2000, 10_000},
				SpacingsM: []float64{1},
				SpeedsKmh: []float64{20, 60, 100, 150, 200}, Passes: 4, Faults: []sim.Fault{sim.Crosstalk},
				Severities: append(weakest(), severities()...),
			}},
		})
		for _, row := range r.Grids[0].Faults {
			f := row.Bounded
			t.Logf("%d channels, severity %.2f: accepted %d of %d, largest error %.0f %% of the MPE", channels, *row.Severity,
				f.Accepted, f.Passes, f.LargestErrorPercent)
			if f.AboveMPE() != 0 || *row.Severity >= 0.06 && f.Accepted != 0 || *row.Severity == 0 && f.Accepted == 0 {
				t.Errorf("%d channels, severity %.2f: %d accepted of %d, %d above the MPE: %s", channels, *row.Severity,
					f.Accepted, f.Passes, f.AboveMPE(), f.LargestErrorPass)
			}
		}
	}
}

// TestNoFaultyPassIsAcceptedAboveTheLimit runs every fault at every severity.
func TestNoFaultyPassIsAcceptedAboveTheLimit(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	c := TypeTest(1)
	c.Grids = c.Grids[1:]
	g := run(t, c).Grids[0]
	t.Logf("seed %d: %+v", c.Seed, g.Bounded)
	if g.Bounded.Passes != 11*11*8*2*2 || g.Beyond.Passes != 0 {
		t.Errorf("%d and %d passes", g.Bounded.Passes, g.Beyond.Passes)
	}
	for _, row := range g.Faults {
		f := row.Bounded
		t.Logf("%-13s %.2f accepted %d of %d, largest error %.0f %% of the MPE, refused %v", row.Fault, *row.Severity,
			f.Accepted, f.Passes, f.LargestErrorPercent, f.Refused)
		if f.AboveMPE() != 0 {
			t.Errorf("%s %.2f: %d accepted above the MPE: %s", row.Fault, *row.Severity, f.AboveMPE(), f.LargestErrorPass)
		}
	}
}

// TestFaultsHaveTheirCode: severity 0 is invisible, and a gross fault often gets
// its own name. Others are right too: who crosses a loop, turns, and crosses it
// again makes two pulses, as two vehicles do.
func TestFaultsHaveTheirCode(t *testing.T) {
	own := map[sim.Fault]uint32{
		sim.Saturation: speed.Saturation, sim.Clipping: speed.Clipping, sim.MissingEdge: speed.MissingEdge,
		sim.TwoVehicles: speed.TwoVehicles, sim.Reversal: speed.Reversal, sim.LaneChange: speed.LaneChange,
		sim.DeadChannel: speed.DeadChannel, sim.OutOfRange: speed.OutOfRange,
	}
	for fault, code := range own {
		c := TypeTest(1)
		c.Grids = c.Grids[1:]
		g := &c.Grids[0]
		g.Faults, g.Severities, g.SpeedsKmh, g.Passes = []sim.Fault{fault}, []float64{0, 1}, []float64{40, 80, 120}, 5
		rows := run(t, c).Grids[0].Faults
		invisible, gross := rows[0].Bounded, rows[1].Bounded
		if fault != sim.Saturation && invisible.Accepted < invisible.Passes*9/10 {
			t.Errorf("%v of severity 0: %d of %d accepted", fault, invisible.Accepted, invisible.Passes)
		}
		if n := gross.Refused[CodeName(code)]; n*4 < gross.Passes {
			t.Errorf("gross %v is named %s only %d times in %d: %v", fault, CodeName(code), n, gross.Passes, gross.Refused)
		}
	}
}

// TestOtherInstallations: other spacings, rates, channel counts; errors, coverage
// of U, and that most are accepted.
func TestOtherInstallations(t *testing.T) {
	for _, g := range []Grid{
		{RatesHz: []float64{200, 400}, SpacingsM: []float64{2}, Channels: 2, Passes: 4},
		{RatesHz: []float64{10_000}, SpacingsM: []float64{2}, Channels: 2, Passes: 1},
		{RatesHz: []float64{1000, 2000}, SpacingsM: []float64{1}, Channels: 2, Passes: 4},
		{RatesHz: []float64{1000}, SpacingsM: []float64{5}, Channels: 2, Passes: 4},
		{RatesHz: []float64{1000}, SpacingsM: []float64{3}, Channels: 3, Passes: 4},
		{RatesHz: []float64{2000}, SpacingsM: []float64{2}, Channels: 4, Passes: 4},
	} {
		g.Name, g.SpeedsKmh = "others", steps(10, 250, 15)
		r := run(t, Config{Seed: TestSeed + 1, Families: sim.Families, CheckOneIn: 1, Grids: []Grid{g}})
		for _, f := range []Figures{r.Grids[0].Bounded, r.Grids[0].Beyond} {
			t.Logf("%v Hz, %v m, %d channels: %+v", g.RatesHz, g.SpacingsM, g.Channels, f)
			if f.AboveMPE() != 0 || f.Accepted*10 < f.Passes*8 || !atLeast(f.CoveredByU, f.Accepted, 95) {
				t.Errorf("%v Hz, %v m, %d channels: %d accepted of %d, %d within the MPE, %d covered", g.RatesHz, g.SpacingsM,
					g.Channels, f.Accepted, f.Passes, f.WithinMPE, f.CoveredByU)
			}
		}
	}
}
