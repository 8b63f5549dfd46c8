// Package campaign is the type test of the interval module. The module estimates nothing, so every value must equal
// the exact quotient, and every fault must be refused with the expected code.
//
// All samples are simulated. The test says nothing about the accuracy of a metering chip. Approvals refer to its
// reports, so its cases must never change.
package campaign

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/interval/sim"
)

const (
	defaultSeed = 20_261_226
	checkOneIn  = 20 // how often a sample also runs on the interpreter

	// The grids of samples without a fault.
	households = "households"
	industry   = "industry"
	year       = "year" // consecutive samples of one meter

	samplesInYear = 4 * 365
)

type report struct {
	Config struct {
		Seed  uint64 `json:"seed"`
		Grids []size `json:"grids"`
	} `json:"config"`
	Grids []grid `json:"grids"`
}

type size struct {
	Name   string `json:"name"`
	Passes int    `json:"passes_per_cell"`
}

type grid struct {
	Name     string   `json:"name"`
	Samples  int      `json:"samples"`
	AsWanted int      `json:"as_wanted"`
	Others   []string `json:"others,omitempty"` // names of the first samples with a wrong result
}

// trial is one sample with its result.
type trial struct {
	Name       string          `json:"pass"`
	Seed       uint64          `json:"seed"`
	Parameters []int64         `json:"parameters"`
	Sample     interval.Sample `json:"sample"`
	Wanted     uint32          `json:"wanted_code"`
	Code       uint32          `json:"code"`
	Values     []int64         `json:"values"` // in the order of the schema
	AsWanted   bool            `json:"as_wanted"`
}

// engines counts the sandbox's diagnostics.
type engines struct {
	calls, failed, checked, enginesDiffer, compared, twinsDiffer int
	largestFuel                                                  uint64
}

// Run runs the type test. It fails only if the context ends or measure fails.
func Run(ctx context.Context, o instrument.TestOptions, measure instrument.Measure) (*instrument.Findings, error) {
	passes := max(o.Passes, 1)
	if o.Full {
		passes = 1000
	}
	r, e := new(report), new(engines)
	r.Config.Seed = cmp.Or(o.Seed, defaultSeed)
	r.Grids = []grid{{Name: households, Samples: 100 * passes}, {Name: industry, Samples: 100 * passes},
		{Name: year, Samples: samplesInYear}}
	for _, fault := range Faults() {
		r.Grids = append(r.Grids, grid{Name: fault, Samples: 10 * passes})
	}
	f := &instrument.Findings{Report: r, Seed: r.Config.Seed, Good: 200*passes + samplesInYear,
		Faulty: 10 * passes * len(Faults()), Note: "the arithmetic was validated on simulated counts; the metering " +
			"chip was not tested, and no conformity with any legal requirement is claimed"}
	for at := range r.Grids {
		g := &r.Grids[at]
		r.Config.Grids = append(r.Config.Grids, size{g.Name, passes})
		next, counts, sum := trials(g.Name, f.Seed), uint64(0), int64(0)
		var t *trial
		for i := range g.Samples {
			t = next(i)
			if err := cmp.Or(ctx.Err(), t.run(measure, i%checkOneIn == 0, e)); err != nil {
				return nil, err
			}
			if t.AsWanted {
				g.AsWanted++
			} else if len(g.Others) < 10 {
				g.Others = append(g.Others, t.Name)
			}
			if g.Name == year && len(t.Values) == interval.ValueCount {
				for n, c := range t.Sample.Intervals {
					counts, sum = counts+uint64(c.Energy[interval.Import]), sum+t.Values[interval.ValueImports+n]
				}
			}
			if o.Progress != nil {
				o.Progress(e.calls, f.Good+f.Faulty)
			}
		}
		wanted := "every value is exact"
		if t.Wanted != interval.Valid {
			wanted = "every sample is refused with the fault's code"
		}
		f.Criteria = append(f.Criteria, instrument.Criterion{Grid: g.Name, Name: wanted, Held: g.AsWanted == g.Samples,
			Found: strings.TrimSpace(fmt.Sprintf("%d of %d %s", g.AsWanted, g.Samples, strings.Join(g.Others, ", ")))})
		if g.Name == year {
			want := exact(counts, t.Parameters)
			f.Criteria = append(f.Criteria, instrument.Criterion{Grid: year, Name: "the intervals add up to within 1 mWh",
				Held: sum == want || sum == want+1, Found: fmt.Sprintf("%d mWh; the counts give %d mWh", sum, want)})
		}
	}
	f.Criteria = append(f.Criteria, e.judge()...)
	return f, nil
}

// trials returns a function that simulates sample i of a grid. For the year, it must be called with 0, 1, 2 and so on.
func trials(grid string, seed uint64) func(i int) *trial {
	var m *sim.Meter
	return func(i int) *trial {
		rng := instrument.NewRand(seed, uint64(i))
		p, n, watts := interval.TypicalParameters(), 1+rng.IntN(interval.MaxIntervals), float64(rng.IntN(20_000))
		switch grid {
		case households:
			p[interval.ParameterConstant] = pick(rng, 1000, 3200, 10_000, 1_000_000, 3_600_000, 100_000_000)
			p[interval.ParameterCorrection], p[interval.ParameterLength] = rng.Int64N(40_001)-20_000, pick(rng, 5, 15, 30, 60)
		case industry:
			p[interval.ParameterConstant], p[interval.ParameterMaximumPower] = pick(rng, 1, 7, 1000, 3200), 1_000_000_000
			p[interval.ParameterCorrection], watts = rng.Int64N(200_001)-100_000, float64(rng.IntN(600_000_000))
		case year: // a count is not a whole number of mWh
			p[interval.ParameterConstant], p[interval.ParameterCorrection], n = 3200, 1234, interval.MaxIntervals
		}
		if m == nil || grid != year {
			m = sim.New(p, time.Unix(1_700_000_000+rng.Int64N(math.MaxInt32), 0), rng)
		}
		t := &trial{Name: fmt.Sprintf("%s/%d", grid, i), Seed: seed, Parameters: p, Sample: m.Sample(n, watts, rng)}
		if rng.IntN(10) == 0 {
			t.Sample.Intervals[rng.IntN(n)].Status = interval.PowerWasCut
		}
		if slices.Contains(Faults(), grid) {
			t.Wanted, _ = Inject(&t.Sample, grid, rng) // the fault exists
		}
		return t
	}
}

func pick(rng *rand.Rand, from ...int64) int64 { return from[rng.IntN(len(from))] }

// run measures the sample and judges the result.
func (t *trial) run(measure instrument.Measure, check bool, e *engines) error {
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: interval.RateMillihertz, Parameters: t.Parameters,
		Samples: t.Sample.Channels()})
	if err != nil {
		return err
	}
	answer, err := measure(input, check)
	if err != nil {
		return fmt.Errorf("sample %s of seed %d: %w", t.Name, t.Seed, err)
	}
	e.add(&answer)
	result, err := abi.DecodeOutput(answer.Output)
	if err != nil {
		return err
	}
	t.Code, t.Values = result.Code, result.Values
	t.AsWanted = t.Code == t.Wanted && (t.Code != interval.Valid || slices.Equal(t.Values, t.expected()))
	return nil
}

// expected returns the values that docs/energy.md specifies, without using the module or its twin.
func (t *trial) expected() []int64 {
	v, s, p := make([]int64, interval.ValueCount), &t.Sample, t.Parameters
	next := s.Next(p[interval.ParameterLength])
	v[interval.ValueStart], v[interval.ValueEnd] = s.Start().Unix(), next.Start().Unix()
	v[interval.ValueIntervals] = int64(len(s.Intervals))
	for d, reading := range s.Registers {
		total := exact(next.Registers[d], p) - exact(reading, p)
		v[interval.ValueImport+2*d], v[interval.ValueImportRegister+d] = total, exact(reading, p)
		v[interval.ValueImportUncertainty+2*d] = (total*p[interval.ParameterUncertainty]+999_999)/1e6 + exact(1, p) + 2
		for i, c := range s.Intervals {
			v[interval.ValueImports+d*interval.MaxIntervals+i] = exact(reading+uint64(c.Energy[d]), p) - exact(reading, p)
			reading += uint64(c.Energy[d])
			if c.Status == interval.PowerWasCut {
				v[interval.ValuePowerCuts] |= 1 << i
			}
		}
	}
	return v
}

// exact converts counts to mWh with unbounded integers, and rounds down.
func exact(counts uint64, p []int64) int64 {
	n := new(big.Int).SetUint64(counts)
	n.Mul(n, big.NewInt(1_000_000+p[interval.ParameterCorrection]))
	return n.Div(n, big.NewInt(p[interval.ParameterConstant])).Int64()
}

func (e *engines) add(a *instrument.Answer) {
	count := func(counter *int, applies bool) {
		if applies {
			*counter++
		}
	}
	e.calls++
	count(&e.failed, a.Failed)
	count(&e.checked, a.Checked)
	count(&e.enginesDiffer, a.EnginesDiffer)
	count(&e.compared, a.TwinCompared)
	count(&e.twinsDiffer, a.TwinsDiffer)
	e.largestFuel = max(e.largestFuel, a.Fuel)
}

func (e *engines) judge() []instrument.Criterion {
	list := []instrument.Criterion{{Name: "no trap, no lack of fuel, no malformed output", Held: e.failed == 0,
		Found: fmt.Sprintf("%d of %d calls; the most fuel used was %d", e.failed, e.calls, e.largestFuel)}}
	if e.checked > 0 {
		list = append(list, instrument.Criterion{Name: "compiler and interpreter agree", Held: e.enginesDiffer == 0,
			Found: fmt.Sprintf("%d of %d calls on both differ", e.enginesDiffer, e.checked)})
	}
	if e.compared > 0 {
		list = append(list, instrument.Criterion{Name: "the Go twin gives the same bytes", Held: e.twinsDiffer == 0,
			Found: fmt.Sprintf("%d of %d results differ", e.twinsDiffer, e.compared)})
	}
	return list
}

// Repeat runs the named sample, such as households/17. Seed 0 selects the default seed.
func Repeat(name string, seed uint64, measure instrument.Measure) (value any, text string, err error) {
	grid, number, _ := strings.Cut(name, "/")
	i, err := strconv.Atoi(number)
	if err != nil || i < 0 || grid == year && i >= samplesInYear ||
		!slices.Contains(append(Faults(), households, industry, year), grid) {
		return nil, "", fmt.Errorf("no sample of this test is called %q; want a name such as households/17", name)
	}
	next := trials(grid, cmp.Or(seed, defaultSeed))
	for earlier := 0; grid == year && earlier < i; earlier++ {
		next(earlier)
	}
	t := next(i)
	if err := t.run(measure, true, new(engines)); err != nil {
		return nil, "", err
	}
	return t, fmt.Sprintf("sample      %s, seed %d\nparameters  %v\ncounts      %+v\nresult      code %d, wanted %d, "+
		"values %v\n", t.Name, t.Seed, t.Parameters, t.Sample, t.Code, t.Wanted, t.Values), nil
}
