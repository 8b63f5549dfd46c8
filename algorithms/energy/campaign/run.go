package campaign

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/energy/sim"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
)

// Report holds the results of a campaign.
type Report struct {
	Config  Config       `json:"config"`
	Grids   []GridReport `json:"grids"`
	Engines Engines      `json:"engines"`
}

// GridReport has the figures of a grid, and of its parts.
type GridReport struct {
	Name string `json:"name"`
	Kind Kind   `json:"kind"`
	Figures
	Parts []Part `json:"parts"` // by current, or by fault and severity
}

// Part holds the figures of the windows with one current, or with one fault at one severity.
type Part struct {
	Name string `json:"name"`
	Figures
}

// Figures summarises windows. Percentages are relative to the permissible error at the true energy.
type Figures struct {
	Windows     int            `json:"windows"`
	Accepted    int            `json:"accepted"`
	Refused     map[string]int `json:"refused_by_code,omitempty"`
	Counting    int            `json:"counting"` // accepted windows with a non-zero energy
	Within      int            `json:"within_limit"`
	WithinThird int            `json:"within_a_third_of_limit"`
	Covered     int            `json:"covered_by_u"`

	MeanErrorPercent    float64 `json:"mean_error_percent_of_limit"` // signed
	LargestErrorPercent float64 `json:"largest_error_percent_of_limit"`
	LargestErrorWindow  string  `json:"largest_error_window,omitempty"`
	MedianUPercent      float64 `json:"median_u_percent_of_limit"`

	uncertainties []float64
	sum, largest  float64
}

// Engines holds the engines' diagnostics.
type Engines struct {
	Calls         int      `json:"calls"`
	Failed        int      `json:"failed"`
	Checked       int      `json:"run_on_both"`
	EnginesDiffer int      `json:"engines_differ"`
	TwinCompared  int      `json:"compared_with_twin"`
	TwinsDiffer   int      `json:"twin_differs"`
	LargestFuel   uint64   `json:"largest_fuel"`
	Differing     []string `json:"differing,omitempty"`
}

// The type one is the outcome of a single window.
type one struct {
	cell    cell
	name    string
	truth   sim.Recording // without its samples
	out     abi.Output
	answer  instrument.Answer
	percent float64 // signed error, relative to the limit
	u       float64 // stated uncertainty, relative to the limit
}

// Options control how a campaign runs. They do not affect its report.
type Options struct {
	Workers  int                   // 0 means GOMAXPROCS
	Progress func(done, total int) // counts windows; calls are serialised
}

// Run runs a campaign. It fails if the context ends or measure fails. Measurement errors are recorded in the report.
func Run(ctx context.Context, c Config, measure instrument.Measure, o Options) (*Report, error) {
	type job struct {
		cell cell
		i    int
	}
	var jobs []job
	for g := range c.Grids {
		for _, cell := range c.Grids[g].cells() {
			for i := range c.Grids[g].Windows {
				jobs = append(jobs, job{cell, i})
			}
		}
	}
	results := make([]*one, len(jobs))
	workers := &driver.Runner{Workers: o.Workers, Total: len(jobs), Progress: o.Progress}
	err := workers.Run(ctx, len(jobs), func(_ context.Context, at int) (finished int, err error) {
		results[at], err = c.window(jobs[at].cell, jobs[at].cell.window(jobs[at].i), measure, false)
		return 1, err
	})
	if err != nil {
		return nil, err
	}
	return c.report(results), nil
}

// window simulates and measures one window. It uses both engines if that is required or the window's name is
// selected.
func (c Config) window(cell cell, name string, measure instrument.Measure, check bool) (*one, error) {
	conditions, rng := cell.draw(c.Seed, name)
	recording := sim.Window(conditions, rng)
	in := abi.Input{SampleRateMillihertz: uint64(math.Round(cell.rateHz * 1000)),
		Parameters: energy.TypicalParameters(), Samples: recording.Samples}
	check = check || number("check/"+name)%uint64(c.CheckOneIn) == 0
	answer, out, err := driver.Call(measure, in, check, fmt.Sprintf("window %s of seed %d", name, c.Seed))
	if err != nil {
		return nil, err
	}
	recording.Samples, answer.Output = nil, nil
	r := &one{cell: cell, name: name, truth: recording, out: out, answer: answer}
	if len(r.out.Values) == energy.ValueCount && r.out.Code == energy.Valid {
		r.judge(c.Class)
	}
	return r, nil
}

// judge computes the larger of the import and export errors, as a fraction of the permissible error of their sum.
func (r *one) judge(class energy.Class) {
	limit := (r.truth.ImportWh + r.truth.ExportWh) *
		float64(energy.PermissibleErrorPPM(class, r.cell.currentA >= transitionA)) / 1e6
	for _, way := range []struct {
		at    int
		truth float64
	}{{energy.ValueImport, r.truth.ImportWh}, {energy.ValueExport, r.truth.ExportWh}} {
		percent := 100 * (float64(r.out.Values[way.at])/1e6 - way.truth) / limit
		if math.Abs(percent) >= math.Abs(r.percent) {
			r.percent, r.u = percent, 100*float64(r.out.Values[way.at+1])/1e6/limit
		}
	}
}

func (c Config) report(results []*one) *Report {
	report := &Report{Config: c}
	for g := range c.Grids {
		grid := &c.Grids[g]
		part := GridReport{Name: grid.Name, Kind: grid.Kind}
		names := map[string]int{}
		for _, r := range results {
			if r.cell.grid != grid {
				continue
			}
			name := fmt.Sprintf("%g A", r.cell.currentA)
			if grid.Kind == Faulty {
				name = fmt.Sprintf("%s %g", r.cell.fault, r.cell.severity)
			}
			at, known := names[name]
			if !known {
				at = len(part.Parts)
				names[name], part.Parts = at, append(part.Parts, Part{Name: name})
			}
			part.add(r)
			part.Parts[at].add(r)
		}
		part.finish()
		for i := range part.Parts {
			part.Parts[i].finish()
		}
		report.Grids = append(report.Grids, part)
	}
	var e driver.Engines
	var differing []string
	for _, r := range results {
		if e.Add(r.answer) {
			differing = append(differing, r.name)
		}
	}
	report.Engines = Engines{e.Calls, e.Failed, e.Checked, e.EnginesDiffer, e.TwinCompared, e.TwinsDiffer, e.LargestFuel,
		differing}
	return report
}

func (f *Figures) add(r *one) {
	f.Windows++
	if r.out.Code != energy.Valid {
		if f.Refused == nil {
			f.Refused = map[string]int{}
		}
		f.Refused[codeName(r.out.Code)]++
		return
	}
	f.Accepted++
	if r.out.Values[energy.ValueImport]+r.out.Values[energy.ValueExport] > 0 {
		f.Counting++
	}
	if r.cell.currentA == 0 {
		return // no energy, so the relative error is undefined
	}
	size := math.Abs(r.percent)
	f.Within += driver.One(size <= 100)
	f.WithinThird += driver.One(size <= 100./3)
	f.Covered += driver.One(size <= r.u)
	f.sum += r.percent
	f.uncertainties = append(f.uncertainties, r.u)
	if size > f.largest || f.LargestErrorWindow == "" {
		f.largest, f.LargestErrorWindow = size, r.name
	}
}

func (f *Figures) finish() {
	if n := len(f.uncertainties); n > 0 {
		slices.Sort(f.uncertainties)
		f.MeanErrorPercent, f.LargestErrorPercent = hundredths(f.sum/float64(n)), hundredths(f.largest)
		f.MedianUPercent = hundredths(f.uncertainties[(n-1)/2])
	}
}

func codeName(code uint32) string { return driver.CodeName(energy.Schema(), code) }

// Repeated is the result of running a single window.
type Repeated struct {
	Name       string     `json:"pass"`
	Seed       uint64     `json:"seed"`
	Conditions sim.Config `json:"conditions"`
	ImportWh   float64    `json:"true_import_wh"`
	ExportWh   float64    `json:"true_export_wh"`
	Code       string     `json:"code"`
	Values     []int64    `json:"values"` // in the order of the schema
	// Error and U are percentages of the permissible error.
	ErrorPercent float64 `json:"error_percent_of_limit"`
	UPercent     float64 `json:"expanded_uncertainty_percent_of_limit"`
}

// Repeat runs the named window, on both engines if there are two, and returns its conditions and result. Seed 0
// selects the campaign's default seed.
func Repeat(name string, seed uint64, measure instrument.Measure) (value any, text string, err error) {
	c := Full()
	c.Seed = cmp.Or(seed, c.Seed)
	cell, err := c.find(name)
	if err != nil {
		return nil, "", err
	}
	r, err := c.window(cell, name, measure, true)
	if err != nil {
		return nil, "", err
	}
	conditions, _ := cell.draw(c.Seed, name)
	out := &Repeated{Name: name, Seed: c.Seed, Conditions: conditions,
		ImportWh: r.truth.ImportWh, ExportWh: r.truth.ExportWh, Code: codeName(r.out.Code), Values: r.out.Values,
		ErrorPercent: hundredths(r.percent), UPercent: hundredths(r.u)}
	text = fmt.Sprintf(`window      %s, seed %d
conditions  %.1f V, %.3f Hz, %g A, power factor %g, %s, %d steps, %d reversals, export %v, fault %s of severity %g
truth       %.6f Wh import, %.6f Wh export
result      %s, error %+.2f %%, stated U %.2f %% of the permissible error
`,
		name, c.Seed, conditions.VoltageV, conditions.FrequencyHz, conditions.CurrentA, conditions.PowerFactor,
		conditions.Waveform, conditions.Steps, conditions.Reversals, conditions.Export, conditions.Fault,
		conditions.Severity, out.ImportWh, out.ExportWh, out.Code, out.ErrorPercent, out.UPercent)
	return out, text + driver.Values(energy.Schema(), out.Values, 35), nil
}
