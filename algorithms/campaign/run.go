package campaign

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
)

// Options control how a campaign runs. They do not affect its report.
type Options struct {
	Workers  int                   // default GOMAXPROCS
	Progress func(done, total int) // counts passes; calls are serialised
	// Checkpoint stores finished cells, so that an interrupted campaign can resume.
	Checkpoint *Checkpoint
}

// Run runs a campaign. It fails if the context ends, if the configuration, the checkpoint or measure fails, or if
// the module's output is outside the schema. Measurement errors are recorded in the report.
func Run(ctx context.Context, c Config, measure instrument.Measure, o Options) (Report, error) {
	if err := c.check(); err != nil {
		return Report{}, err
	}
	r := runner{Config: c, module: probe(measure), checkpoint: o.Checkpoint}
	workers := &driver.Runner{Workers: o.Workers, Progress: o.Progress}
	var units []unit
	for _, g := range c.Grids {
		for _, cell := range g.cells() {
			units = append(units, unit{Cell: cell, passes: g.Passes, checkAll: len(g.Faults) > 0, lot: number(cell.Name())})
			workers.Total += g.Passes
		}
	}
	// Shuffle the cells so that progress is even, because a cell's cost depends on its conditions.
	order := make([]*unit, len(units))
	for i := range units {
		order[i] = &units[i]
	}
	slices.SortFunc(order, func(a, b *unit) int { return cmp.Compare(a.lot, b.lot) })
	err := workers.Run(ctx, len(order), func(ctx context.Context, i int) (int, error) {
		return order[i].passes, r.unit(ctx, order[i])
	})
	if err != nil {
		return Report{}, err
	}
	report := newReport(c, units)
	report.ChannelDelays = r.module.takesDelay
	return report, nil
}

// unit is the work for one cell and, once finished, its result.
type unit struct {
	Cell
	passes   int
	checkAll bool
	lot      uint64 // cells run in the order of their lots
	tally    tally
}

type runner struct {
	Config
	module     module
	checkpoint *Checkpoint
}

// unit runs one cell, or takes it from the checkpoint.
func (r *runner) unit(ctx context.Context, u *unit) error {
	if r.checkpoint.load(u.Name(), u.passes, &u.tally) {
		return nil
	}
	for i := range u.passes {
		if err := ctx.Err(); err != nil {
			return err
		}
		pass := u.passName(i)
		conditions, rng := u.draw(r.Seed, r.Families, pass)
		check := u.checkAll || number("check/"+pass)%uint64(r.CheckOneIn) == 0
		recording := r.module.flaws(u.Cell, pass).Pass(conditions, rng)
		out, err := u.tally.one(u.Cell, pass, recording, check, r.module)
		if err != nil {
			return fmt.Errorf("pass %s of seed %d: %w", pass, r.Seed, err)
		}
		u.tally.addKind(conditions.Vehicle.String(), CodeName(out.Code), 1)
		u.tally.addKind(conditions.Family.String(), CodeName(out.Code), 1)
	}
	u.tally.finish()
	return r.checkpoint.save(u.Name(), &u.tally)
}

// The method measures a recording with the default parameters at the cell's spacing, and counts the result. An
// output has all values, except for the two outputs that do not come from a run of the module.
func (t *tally) one(cell Cell, pass string, r sim.Recording, check bool, m module) (abi.Output, error) {
	if 2*len(r.Samples)*len(r.Samples[0]) > maxVectorBytes {
		out := abi.Output{Code: speed.MalformedInput}
		t.add(pass, r.Truth, out)
		return out, nil
	}
	answer, out, err := driver.Call(m.measure, abi.Input{
		SampleRateMillihertz: uint64(math.Round(r.RateHz * 1000)),
		Parameters:           m.parameters(int64(math.Round(cell.SpacingM*1000)), m.channelDelayUs(cell, pass)),
		Samples:              r.Samples,
	}, check, "")
	if err != nil {
		return abi.Output{}, err
	}
	if len(out.Values) != speed.ValueCount && (out.Code != abi.CodeExecutionFailed || len(out.Values) != 0) {
		return abi.Output{}, fmt.Errorf("code %d came with %d values, the schema has %d", out.Code, len(out.Values),
			speed.ValueCount)
	}
	if t.Add(answer) {
		t.Differing = append(t.Differing, pass)
	}
	t.add(pass, r.Truth, out)
	return out, nil
}

// Repeated is the result of running a single pass.
type Repeated struct {
	Name       string     `json:"pass"`
	Seed       uint64     `json:"seed"`
	OneSample  float64    `json:"one_sample_error"`
	Conditions sim.Config `json:"conditions"`
	Truth      sim.Truth  `json:"truth"`
	Samples    int        `json:"samples_per_channel"`
	Code       string     `json:"code"`
	Values     []int64    `json:"values"` // in the order of the schema
	// The signed error and the stated expanded uncertainty of an accepted value.
	ErrorKmh float64           `json:"error_kmh"`
	UKmh     float64           `json:"expanded_uncertainty_kmh"`
	MPEKmh   float64           `json:"maximum_permissible_error_kmh"`
	Answer   instrument.Answer `json:"-"`
	// ChannelDelayUs is the channel delay that was simulated and declared.
	ChannelDelayUs int64 `json:"channel_delay_us,omitempty"`
}

// Repeat runs the named pass, on both engines if there are two.
func Repeat(c Config, name string, measure instrument.Measure) (Repeated, error) {
	cell, err := c.parsePass(name)
	if err != nil {
		return Repeated{}, err
	}
	conditions, rng := cell.draw(c.Seed, c.Families, name)
	module := probe(measure)
	recording := module.flaws(cell, name).Pass(conditions, rng)
	r := Repeated{
		Name: name, Seed: c.Seed, OneSample: cell.OneSample(), Conditions: conditions,
		Truth: recording.Truth, Samples: len(recording.Samples[0]), MPEKmh: MPE(recording.Truth.SpeedKmh),
		ChannelDelayUs: module.channelDelayUs(cell, name),
	}
	module.measure = func(input []byte, check bool) (instrument.Answer, error) {
		a, err := measure(input, check)
		r.Answer = a
		return a, err
	}
	var t tally
	out, err := t.one(cell, name, recording, true, module)
	if err != nil {
		return Repeated{}, err
	}
	r.Code, r.Values = CodeName(out.Code), out.Values
	if out.Code == speed.Valid {
		r.ErrorKmh, r.UKmh = speedError(recording.Truth, out), float64(out.Values[speed.ValueSpeedUncertainty])/1000
	}
	return r, nil
}
