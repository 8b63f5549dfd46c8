// Package campaign runs an energy module on simulated windows of known energy and reports its accuracy. It produces
// the test report for a type approval.
//
// Source: package energy, PermissibleErrorPPM, for the limit. The range is that of a direct-connected meter of class
// B: 0.25 to 80 A, 0.9 to 1.1 of the nominal voltage, 0.98 to 1.02 of the nominal frequency, power factors from 0.5
// inductive to 0.8 capacitive. All windows are simulated (package sim); no conformity is claimed.
//
// Invariants:
//   - A report depends on the Config and the module only, not on the number of workers.
//   - A window has a name that encodes its conditions, and uses a generator seeded by the seed and that name: any
//     window can be repeated alone.
package campaign

import (
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/energy/sim"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// TestSeed is the seed of the windows whose figures are reported.
const TestSeed uint64 = 20_261_224

// The currents of the meter under test, in A.
const (
	startingA   = 0.02
	smallestA   = 0.25
	transitionA = 0.5
	largestA    = 80
)

// Config describes a campaign.
type Config struct {
	Seed  uint64       `json:"seed"`
	Class energy.Class `json:"class"`
	// CheckOneIn selects one in this many windows to be repeated on the interpreter.
	CheckOneIn int    `json:"interpreter_checks_one_pass_in"`
	Grids      []Grid `json:"grids"`
}

// Kind selects the bounds that apply to a grid.
type Kind string

// The kinds of grids.
const (
	Load     Kind = "load"     // bounds apply to errors, uncertainties and refusals
	Starting Kind = "starting" // the register must advance
	NoLoad   Kind = "no load"  // the register must not advance
	Faulty   Kind = "faulty"   // a wrong value is not allowed
)

// Grid is a set of cells: every combination of its lists.
type Grid struct {
	Name       string      `json:"name"` // first part of the windows' names
	Kind       Kind        `json:"kind"`
	Phases     []int       `json:"phases"`
	RatesHz    []float64   `json:"rates_hz"`
	Seconds    float64     `json:"seconds"`
	CurrentsA  []float64   `json:"currents_a"`
	Loads      []string    `json:"loads"`               // names of loads
	Reversals  int         `json:"reversals,omitempty"` // number of times that the current reverses in each window
	Faults     []sim.Fault `json:"faults,omitempty"`
	Severities []float64   `json:"severities,omitempty"`
	Windows    int         `json:"passes_per_cell"`
}

// loads are the kinds of load, by the name that reports use.
var loads = map[string]sim.Config{
	"1":              {PowerFactor: 1},
	"0.5-inductive":  {PowerFactor: 0.5},
	"0.8-capacitive": {PowerFactor: 0.8, Leading: true},
	"charger":        {PowerFactor: 1, Waveform: sim.Charger},
	"rectifier":      {PowerFactor: 1, Waveform: sim.Rectifier},
}

var (
	sines    = []string{"1", "0.5-inductive", "0.8-capacitive"}
	currents = []float64{smallestA, transitionA, 1, 5, 20, 40, largestA}
)

// TypeTest returns the short campaign, with the given number of good windows in each cell.
func TypeTest(windows int) Config {
	return config(50, windows, []float64{4000}, []float64{0, 0.1, 0.5, 1})
}

// Full is the whole campaign.
func Full() Config {
	c := config(50, 200, []float64{2000, 4000, 8000, 16_000, 32_000},
		[]float64{0, 0.02, 0.05, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 1})
	c.Grids = append(c.Grids, Grid{Name: "long", Kind: Load, Phases: []int{1, 3}, RatesHz: []float64{4000}, Seconds: 10,
		CurrentsA: currents, Loads: append(slices.Clone(sines), "charger"), Windows: 20})
	return c
}

func config(checkOneIn, windows int, rates, severities []float64) Config {
	phases := []int{1, 3}
	return Config{Seed: TestSeed, Class: energy.ClassB, CheckOneIn: checkOneIn, Grids: []Grid{
		{Name: "load", Kind: Load, Phases: phases, RatesHz: rates, Seconds: 1, CurrentsA: currents,
			Loads: append(slices.Clone(sines), "charger"), Windows: windows},
		{Name: "rectifier", Kind: Load, Phases: phases, RatesHz: rates, Seconds: 1, CurrentsA: []float64{smallestA, 1, 20},
			Loads: []string{"rectifier"}, Windows: windows},
		{Name: "reversing", Kind: Load, Phases: phases, RatesHz: []float64{4000}, Seconds: 10,
			CurrentsA: []float64{5, largestA}, Loads: []string{"1", "charger"}, Reversals: 3, Windows: windows},
		{Name: "starting", Kind: Starting, Phases: phases, RatesHz: rates, Seconds: 1, CurrentsA: []float64{startingA},
			Loads: []string{"1"}, Windows: windows},
		{Name: "no-load", Kind: NoLoad, Phases: phases, RatesHz: rates, Seconds: 1, CurrentsA: []float64{0},
			Loads: []string{"1", "charger"}, Windows: windows},
		{Name: "faults", Kind: Faulty, Phases: phases, RatesHz: rates[:1], Seconds: 1, CurrentsA: []float64{1, 20, largestA},
			Loads: sines, Faults: sim.Faults, Severities: severities, Windows: (windows + 3) / 4},
	}}
}

// cell is one combination of a grid's lists.
type cell struct {
	grid     *Grid
	phases   int
	rateHz   float64
	currentA float64
	load     string
	fault    sim.Fault
	severity float64
}

func (g *Grid) cells() (list []cell) {
	faults, severities := g.Faults, g.Severities
	if len(faults) == 0 {
		faults, severities = []sim.Fault{sim.NoFault}, []float64{0}
	}
	for _, phases := range g.Phases {
		for _, rate := range g.RatesHz {
			for _, current := range g.CurrentsA {
				for _, load := range g.Loads {
					for _, fault := range faults {
						for _, severity := range severities {
							list = append(list, cell{g, phases, rate, current, load, fault, severity})
						}
					}
				}
			}
		}
	}
	return list
}

// window returns the name of one of the cell's windows.
func (c cell) window(i int) string {
	name := fmt.Sprintf("%s/%dph/%gHz/%gA/%s", c.grid.Name, c.phases, c.rateHz, c.currentA, c.load)
	if c.fault != sim.NoFault {
		name += fmt.Sprintf("/%s-%g", c.fault, c.severity)
	}
	return fmt.Sprintf("%s/%d", name, i)
}

// number returns the second word of the generator's seed for a name.
func number(name string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // it never fails
	return h.Sum64()
}

// draw returns the conditions of a window. The same generator then produces the recording.
func (c cell) draw(seed uint64, name string) (sim.Config, *rand.Rand) {
	rng := instrument.NewRand(seed, number(name))
	between := func(low, high float64) float64 { return low + (high-low)*rng.Float64() }
	s := loads[c.load]
	s.Phases = c.phases
	s.RateHz = c.rateHz
	s.Seconds = c.grid.Seconds
	s.CurrentA = c.currentA
	s.VoltageV, s.FrequencyHz = between(0.9, 1.1)*230, between(0.98, 1.02)*50
	s.Export, s.Reversals = rng.IntN(4) == 0, c.grid.Reversals
	if c.grid.Kind == Load && c.currentA >= 5*smallestA { // a step never goes below the smallest current
		s.Steps = rng.IntN(3)
	}
	s.Sensor = Good(energy.TypicalParameters(), rng)
	s.Fault, s.Severity = c.fault, c.severity
	return s, rng
}

// Good returns a fault-free sensor for a meter with these parameters. Its scale error and delay are uniformly
// distributed, such that the stated uncertainties are twice their standard deviations (JCGM 100:2008, 4.3.7). Its
// noise is at most what the module's uncertainty allows for one second at 2 kHz.
func Good(p []int64, rng *rand.Rand) sim.Sensor {
	within := func(expanded int64) float64 { return float64(expanded) * math.Sqrt(3) / 2 * (2*rng.Float64() - 1) }
	delay := float64(p[energy.ParameterCurrentDelay]) + within(p[energy.ParameterCurrentDelayUncertainty])
	return sim.Sensor{
		VoltageFullScaleV: float64(p[energy.ParameterVoltageFullScale]) / 1000,
		CurrentFullScaleA: float64(p[energy.ParameterCurrentFullScale]) / 1000,
		ScaleError:        within(p[energy.ParameterPowerUncertainty]) / 1e6,
		CurrentDelayS:     delay / 1e9,
		OffsetCounts:      50, NoiseCounts: 1 + 0.8*rng.Float64(), Crosstalk: 3e-6 * (2*rng.Float64() - 1),
	}
}

// find returns the cell of the named window.
func (c Config) find(name string) (cell, error) {
	for g := range c.Grids {
		for _, cell := range c.Grids[g].cells() {
			if prefix, _ := strings.CutSuffix(cell.window(0), "0"); strings.HasPrefix(name, prefix) &&
				!strings.Contains(name[len(prefix):], "/") {
				return cell, nil
			}
		}
	}
	return cell{}, fmt.Errorf("no window of this test is called %q; see a report for valid names", name)
}

// hundredths rounds to two decimal places.
func hundredths(x float64) float64 { return math.Round(x*100) / 100 }
