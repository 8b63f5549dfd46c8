// Package campaign runs a module on charging records with known true values. It produces the test report of a type
// approval. A record involves no estimation, so every energy must be exact and every fault must be refused with the
// expected code.
//
// Source: package ocmf. All records are simulated (package sim); no conformity is claimed.
package campaign

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
)

// TestSeed is the seed of the sessions whose figures are reported.
const TestSeed uint64 = 20_261_224

// Config describes a campaign.
type Config struct {
	Seed       uint64 `json:"seed"`
	CheckOneIn int    `json:"interpreter_checks_one_pass_in"`
}

// Grid has the figures of the sessions with one fault, or with none.
type Grid struct {
	Name     string   `json:"name"`
	Sessions int      `json:"passes_per_cell"`
	AsWanted int      `json:"as_wanted"`
	Others   []string `json:"others,omitempty"` // names of the first sessions with a wrong result
}

// Report holds the results of a campaign.
type Report struct {
	Config  Config  `json:"config"`
	Grids   []Grid  `json:"grids"`
	Engines Engines `json:"engines"`
}

// Engines holds the engines' diagnostics.
type Engines struct {
	Calls         int    `json:"calls"`
	Failed        int    `json:"failed"`
	Checked       int    `json:"run_on_both"`
	EnginesDiffer int    `json:"engines_differ"`
	TwinCompared  int    `json:"compared_with_twin"`
	TwinsDiffer   int    `json:"twin_differs"`
	LargestFuel   uint64 `json:"largest_fuel"`
}

const good = "good"

// suite is the set of grids for one version of the module. Approvals refer to the reports that a suite produces, so a
// suite must never change.
type suite struct {
	valid, faults []string // names of the grids
	simulate      func(grid string, i int, wh int64, rng *rand.Rand) (recording, error)
}

// recording is a simulated session.
type recording struct {
	parameters []int64
	text       string
	code       uint32 // the result code that the module must return
	slow       bool   // too slow for a campaign to run on the interpreter
}

var version1 = &suite{valid: []string{good}, faults: sim.Faults(), simulate: simulate1}

func simulate1(grid string, _ int, wh int64, rng *rand.Rand) (r recording, err error) {
	if grid == good {
		grid = ""
	}
	r.parameters = sim.Parameters(sim.Key(sim.Station))
	r.text, r.code, err = sim.Recording(wh, grid, rng)
	return r, err
}

// Run measures the given number of fault-free sessions, and a quarter as many for each fault. It fails if the
// context ends or measure fails. Wrong results are reported as findings.
func Run(ctx context.Context, o instrument.TestOptions, measure instrument.Measure) (*instrument.Findings, error) {
	return version1.run(ctx, o, measure)
}

func (s *suite) run(ctx context.Context, o instrument.TestOptions, measure instrument.Measure) (*instrument.Findings,
	error) {
	sessions := 10 * max(o.Passes, 1)
	if o.Full {
		sessions = 2000
	}
	r := &Report{Config: Config{Seed: cmp.Or(o.Seed, TestSeed), CheckOneIn: 20}}
	f := &instrument.Findings{Report: r, Seed: r.Config.Seed,
		Note: "validated on simulated records; no conformity with any legal requirement is claimed"}
	names := slices.Concat(s.valid, s.faults)
	others := (sessions + 3) / 4 // the size of every grid but the first
	worker := &driver.Runner{Workers: 1, Total: sessions + (len(names)-1)*others, Progress: o.Progress}
	var engines driver.Engines
	for at, name := range names {
		g := driver.Exact{Name: name, Samples: others}
		if at == 0 {
			g.Samples = sessions
		}
		err := g.Run(ctx, worker, func(i int) (bool, error) {
			one, err := s.one(r.Config, name, i, measure, &engines, false)
			return err == nil && one.AsWanted, err
		})
		if err != nil {
			return nil, err
		}
		r.Grids = append(r.Grids, Grid{g.Name, g.Samples, g.AsWanted, g.Others})
		if at < len(s.valid) {
			f.Good += g.Samples
			f.Criteria = append(f.Criteria, g.Judge("every energy is exact"))
		} else {
			f.Faulty += g.Samples
			f.Criteria = append(f.Criteria, g.Judge("every one is refused, by its own name"))
		}
	}
	r.Engines = Engines(engines)
	f.Criteria = append(f.Criteria, engines.Judge(driver.Dearest)...)
	return f, nil
}

// Repeated is the result of running a single session.
type Repeated struct {
	Name     string  `json:"pass"`
	Seed     uint64  `json:"seed"`
	Text     string  `json:"records"`
	TrueWh   int64   `json:"true_energy_wh"`
	Code     uint32  `json:"code"`
	Wanted   uint32  `json:"wanted_code"`
	Values   []int64 `json:"values"` // in the order of the schema
	AsWanted bool    `json:"as_wanted"`
}

// The method runs session i of a grid. A session that runs alone is always checked on the interpreter.
func (s *suite) one(c Config, grid string, i int, measure instrument.Measure, engines *driver.Engines,
	alone bool) (*Repeated, error) {
	out := &Repeated{Name: driver.Name(grid, i), Seed: c.Seed}
	rng := instrument.NewRand(c.Seed, uint64(i))
	out.TrueWh = rng.Int64N(100_000)
	if grid == "register-backwards" {
		out.TrueWh++ // with zero energy, either direction is correct
	}
	made, err := s.simulate(grid, i, out.TrueWh, rng)
	if err != nil {
		return nil, err
	}
	out.Text, out.Wanted = made.text, made.code
	samples, err := ocmf.Samples(out.Text)
	if err != nil {
		return nil, err
	}
	in := abi.Input{SampleRateMillihertz: ocmf.SampleRateMillihertz, Parameters: made.parameters, Samples: samples}
	check := alone || !made.slow && i%c.CheckOneIn == 0
	answer, result, err := driver.Call(measure, in, check, fmt.Sprintf("session %s of seed %d", out.Name, out.Seed))
	if err != nil {
		return nil, err
	}
	engines.Add(answer)
	out.Code, out.Values = result.Code, result.Values
	out.AsWanted = out.Code == out.Wanted && (out.Wanted != ocmf.Valid || out.Values[ocmf.ValueEnergy] == 1000*out.TrueWh)
	return out, nil
}

// Repeat runs the named session, such as good/17, on both engines if there are two. Seed 0 selects the campaign's
// default seed.
func Repeat(name string, seed uint64, measure instrument.Measure) (value any, text string, err error) {
	return version1.repeat(name, seed, measure)
}

func (s *suite) repeat(name string, seed uint64, measure instrument.Measure) (value any, text string, err error) {
	grid, i, ok := driver.ParseName(name)
	if !ok {
		return nil, "", fmt.Errorf("no session of this test is called %q; see a report for valid names", name)
	}
	out, err := s.one(Config{Seed: cmp.Or(seed, TestSeed)}, grid, i, measure, new(driver.Engines), true)
	if err != nil {
		return nil, "", err
	}
	return out, fmt.Sprintf("session  %s, seed %d\nrecords  %s\ntruth    %d Wh\nresult   code %d, wanted %d, values %v\n",
		out.Name, out.Seed, out.Text, out.TrueWh, out.Code, out.Wanted, out.Values), nil
}
