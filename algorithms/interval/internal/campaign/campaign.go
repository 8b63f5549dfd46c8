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
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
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
	Grids []driver.Exact `json:"grids"`
}

type size struct {
	Name   string `json:"name"`
	Passes int    `json:"passes_per_cell"`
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

// Run runs the type test. It fails only if the context ends or measure fails.
func Run(ctx context.Context, o instrument.TestOptions, measure instrument.Measure) (*instrument.Findings, error) {
	passes := max(o.Passes, 1)
	if o.Full {
		passes = 1000
	}
	r, e := new(report), new(driver.Engines)
	r.Config.Seed = cmp.Or(o.Seed, defaultSeed)
	r.Grids = []driver.Exact{{Name: households, Samples: 100 * passes}, {Name: industry, Samples: 100 * passes},
		{Name: year, Samples: samplesInYear}}
	for _, fault := range Faults() {
		r.Grids = append(r.Grids, driver.Exact{Name: fault, Samples: 10 * passes})
	}
	f := &instrument.Findings{Report: r, Seed: r.Config.Seed, Good: 200*passes + samplesInYear,
		Faulty: 10 * passes * len(Faults()), Note: "the arithmetic was validated on simulated counts; the metering " +
			"chip was not tested, and no conformity with any legal requirement is claimed"}
	worker := &driver.Runner{Workers: 1, Total: f.Good + f.Faulty, Progress: o.Progress}
	for at := range r.Grids {
		g := &r.Grids[at]
		r.Config.Grids = append(r.Config.Grids, size{g.Name, passes})
		next := trials(g.Name, f.Seed)
		counts := uint64(0)
		sum := int64(0)
		var t *trial
		err := g.Run(ctx, worker, func(i int) (bool, error) {
			t = next(i)
			err := t.run(measure, i%checkOneIn == 0, e)
			if g.Name == year && len(t.Values) == interval.ValueCount {
				for n, c := range t.Sample.Intervals {
					counts, sum = counts+uint64(c.Energy[interval.Import]), sum+t.Values[interval.ValueImports+n]
				}
			}
			return t.AsWanted, err
		})
		if err != nil {
			return nil, err
		}
		wanted := "every value is exact"
		if t.Wanted != interval.Valid {
			wanted = "every sample is refused with the fault's code"
		}
		c := g.Judge(wanted)
		c.Found = strings.TrimSpace(c.Found)
		f.Criteria = append(f.Criteria, c)
		if g.Name == year {
			want := exact(counts, t.Parameters)
			f.Criteria = append(f.Criteria, instrument.Criterion{Grid: year, Name: "the intervals add up to within 1 mWh",
				Held: sum == want || sum == want+1, Found: fmt.Sprintf("%d mWh; the counts give %d mWh", sum, want)})
		}
	}
	f.Criteria = append(f.Criteria, e.Judge(driver.MostFuel)...)
	return f, nil
}

// trials returns a function that simulates sample i of a grid. For the year, it must be called with 0, 1, 2 and so on.
func trials(grid string, seed uint64) func(i int) *trial {
	var m *sim.Meter
	return func(i int) *trial {
		rng := instrument.NewRand(seed, uint64(i))
		p := interval.TypicalParameters()
		n := 1 + rng.IntN(interval.MaxIntervals)
		watts := float64(rng.IntN(20_000))
		switch grid {
		case households:
			p[interval.ParameterConstant] = pick(rng, 1000, 3200, 10_000, 1_000_000, 3_600_000, 100_000_000)
			p[interval.ParameterCorrection], p[interval.ParameterLength] = rng.Int64N(40_001)-20_000, pick(rng, 5, 15, 30, 60)
		case industry:
			p[interval.ParameterConstant], p[interval.ParameterMaximumPower] = pick(rng, 1, 7, 1000, 3200), 1_000_000_000
			p[interval.ParameterCorrection], watts = rng.Int64N(200_001)-100_000, float64(rng.IntN(600_000_000))
		case year: // a count is not a whole number of mWh
			p[interval.ParameterConstant] = 3200
			p[interval.ParameterCorrection] = 1234
			n = interval.MaxIntervals
		}
		if m == nil || grid != year {
			m = sim.New(p, time.Unix(1_700_000_000+rng.Int64N(math.MaxInt32), 0), rng)
		}
		t := &trial{Name: driver.Name(grid, i), Seed: seed, Parameters: p, Sample: m.Sample(n, watts, rng)}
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
func (t *trial) run(measure instrument.Measure, check bool, e *driver.Engines) error {
	in := abi.Input{SampleRateMillihertz: interval.RateMillihertz, Parameters: t.Parameters, Samples: t.Sample.Channels()}
	answer, result, err := driver.Call(measure, in, check, fmt.Sprintf("sample %s of seed %d", t.Name, t.Seed))
	if err != nil {
		return err
	}
	e.Add(answer)
	t.Code, t.Values = result.Code, result.Values
	t.AsWanted = t.Code == t.Wanted && (t.Code != interval.Valid || slices.Equal(t.Values, t.expected()))
	return nil
}

// expected returns the values that docs/energy.md specifies, without using the module or its twin.
func (t *trial) expected() []int64 {
	v := make([]int64, interval.ValueCount)
	s := &t.Sample
	p := t.Parameters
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

// Repeat runs the named sample, such as households/17. Seed 0 selects the default seed.
func Repeat(name string, seed uint64, measure instrument.Measure) (value any, text string, err error) {
	grid, i, ok := driver.ParseName(name)
	if !ok || grid == year && i >= samplesInYear ||
		!slices.Contains(append(Faults(), households, industry, year), grid) {
		return nil, "", fmt.Errorf("no sample of this test is called %q; want a name such as households/17", name)
	}
	next := trials(grid, cmp.Or(seed, defaultSeed))
	for earlier := 0; grid == year && earlier < i; earlier++ {
		next(earlier)
	}
	t := next(i)
	if err := t.run(measure, true, new(driver.Engines)); err != nil {
		return nil, "", err
	}
	return t, fmt.Sprintf("sample      %s, seed %d\nparameters  %v\ncounts      %+v\nresult      code %d, wanted %d, "+
		"values %v\n", t.Name, t.Seed, t.Parameters, t.Sample, t.Code, t.Wanted, t.Values), nil
}
