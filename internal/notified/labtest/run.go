package labtest

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/sandbox"
)

// A Reader returns the samples of a recording, by channel.
type Reader func(path string, setup *Setup, rateMillihertz uint64) ([][]int16, error)

// A Test is a type test that is ready to run.
type Test struct {
	Module []byte
	Setup
	Recordings []File
	Reference  *File // nil if accuracy is not tested
	Method     Method
	Read       Reader
	// OnFailure, if set, is called for each input on which the module does not complete.
	OnFailure func(name string, input []byte, fuelLimit uint64)

	rules           string // the format of the report that is repeated; empty for a new test
	interpreterOnly bool   // tests set it to act like a machine without the compiler
}

// A Result is a report together with the explanations that are not part of its file.
type Result struct {
	*Report
	Subject    string             // the module's name and version
	Comparison *comparison.Report // nil if accuracy was not tested
}

// A bench holds the state of a running test.
type bench struct {
	*Test
	program *sandbox.Program
	paths   map[string]string // of the recordings, by name
	done    map[string]Recording
}

// Run runs the test. The module's failures are results, not errors. A wrong or missing option is a
// *comparison.OptionError.
func (t *Test) Run(ctx context.Context) (_ *Result, err error) {
	b := &bench{Test: t, done: map[string]Recording{}}
	if b.paths, err = pathsByName(t.Recordings); err != nil {
		return nil, err
	}
	engine, err := sandbox.NewEngine(ctx,
		sandbox.Config{CrossCheck: sandbox.CrossCheckAlways, InterpreterOnly: t.interpreterOnly})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, engine.Close(context.WithoutCancel(ctx))) }()
	if b.program, err = engine.Load(ctx, t.Module); err != nil {
		return nil, err
	}
	r := &Result{Subject: b.program.Module().Name + " " + b.program.Module().Version,
		Report: &Report{Format: cmp.Or(t.rules, format3), Module: digest.Plain(t.Module).String(), Setup: t.Setup}}
	if t.Reference != nil {
		if err := b.compare(ctx, r); err != nil {
			return nil, err
		}
	}
	if r.Recordings, err = b.finishRecordings(ctx); err != nil {
		return nil, err
	}
	if r.Extremes, err = b.runExtremes(ctx, r.recorded()); err != nil {
		return nil, err
	}
	r.Criteria.Engines = judgeEngines(b.program.Stats())
	r.Criteria = r.judge()
	r.Verdict = r.Criteria.verdict()
	r.Format = r.oldestFormat()
	return r, nil
}

func judgeEngines(s sandbox.Stats) Status {
	switch {
	case s.Divergences > 0:
		return fail
	case s.CrossChecks == 0:
		return notCompared
	}
	return pass
}

// compare runs the recordings that the reference table names, and adds the comparison to r.
func (b *bench) compare(ctx context.Context, r *Result) error {
	file, err := userfile.Read(b.Reference.Path, comparison.MaxTableBytes)
	if err != nil {
		return err
	}
	content := contentOf(file)
	if b.Reading.Rerun {
		if file, err = AsTested(file); err != nil {
			return err
		}
	}
	m := b.Method
	table, err := comparison.ReadTable(b.Reference.Name, file, m.Sheet)
	if err != nil {
		return err
	}
	recordings := comparison.Bench{Module: b.Module, Schema: &b.Schema, Parameters: b.Parameters,
		FuelLimit: b.FuelLimit, RateMillihertz: b.RateMillihertz, Files: slices.Collect(maps.Keys(b.paths)),
		Read:       func(name string, rate uint64) ([][]int16, error) { return b.runRecording(ctx, name, rate) },
		StatedRate: func(name string) (uint64, error) { return StatedRate(b.paths[name]) },
		ValuesOnly: b.rules == format}
	c, err := comparison.Recordings(ctx, table, recordings, comparison.Options{Permissible: m.Permissible,
		Uncertainty: m.Uncertainty, Value: m.Value, Instrument: m.Instrument, Column: m.Column, KeyColumn: m.KeyColumn,
		UncertaintyColumn: m.UncertaintyColumn, Unit: m.Unit, DecimalMark: m.DecimalMark})
	if err != nil {
		return err
	}
	r.Comparison = c
	r.Refusals = c.Refusals
	r.Accuracy = &Accuracy{Table: b.Reference.Name, Content: content, Method: m, Value: c.Value, Unit: c.Unit,
		Points: c.Points, NotJudged: []Omission{}}
	for _, o := range c.Omissions[:c.Counts.NotJudged] {
		r.Accuracy.NotJudged = append(r.Accuracy.NotJudged, Omission{Line: o.Line, Key: o.Key, Kind: o.Kind})
	}
	return nil
}

// finishRecordings runs the recordings that have no reference value, and returns all results in order of name.
func (b *bench) finishRecordings(ctx context.Context) ([]Recording, error) {
	list := []Recording{}
	for _, name := range slices.Sorted(maps.Keys(b.paths)) {
		if _, ok := b.done[name]; !ok {
			if _, err := b.runRecording(ctx, name, b.RateMillihertz); err != nil {
				return nil, err
			}
		}
		list = append(list, b.done[name])
	}
	return list, nil
}

// runRecording runs the module on a recording, stores the result, and returns the samples. If rateMillihertz is 0,
// the file must state the rate.
func (b *bench) runRecording(ctx context.Context, name string, rateMillihertz uint64) (_ [][]int16, err error) {
	if rateMillihertz == 0 {
		if rateMillihertz, err = StatedRate(b.paths[name]); err != nil {
			return nil, err
		}
	}
	if rateMillihertz == 0 {
		return nil, &comparison.OptionError{Reason: fmt.Sprintf("the sample rate of %q is missing: give --rate", name)}
	}
	content, err := readContent(b.paths[name])
	if err != nil {
		return nil, err
	}
	samples, err := b.Read(b.paths[name], &b.Setup, rateMillihertz)
	if err != nil {
		return nil, err
	}
	run, err := b.measure(ctx, name, signal{samples, rateMillihertz}, b.FuelLimit)
	if err != nil {
		return nil, err
	}
	encoded, err := binary.Append(nil, binary.LittleEndian, slices.Concat(samples...))
	if err != nil {
		return nil, err
	}
	b.done[name] = Recording{Run: run, Content: content, SamplesSHA256: digest.Plain(encoded).String()}
	return samples, nil
}

// A signal is an input without its parameters.
type signal struct {
	channels       [][]int16
	rateMillihertz uint64
}

// measure runs the module once, on both engines if the machine has them.
func (b *bench) measure(ctx context.Context, name string, s signal, fuelLimit uint64) (Run, error) {
	if err := ctx.Err(); err != nil {
		return Run{}, err
	}
	input, err := abi.EncodeInput(
		abi.Input{SampleRateMillihertz: s.rateMillihertz, Parameters: b.Parameters, Samples: s.channels})
	if err != nil {
		return Run{}, fmt.Errorf("%s: %w", name, err)
	}
	result, err := b.program.RunContext(ctx, input, fuelLimit)
	if err != nil {
		return Run{}, fmt.Errorf("%s: %w", name, err)
	}
	if result.Outcome != sandbox.Completed && b.OnFailure != nil {
		b.OnFailure(name, input, fuelLimit)
	}
	output, parseErr := claim.ParseResult(result.Output)
	run := Run{Name: name, Channels: len(s.channels), Samples: len(s.channels[0]), RateMillihertz: s.rateMillihertz,
		Code: result.Code(), Values: output.Values, Fuel: result.FuelUsed}
	switch {
	case result.Outcome == sandbox.Trapped:
		run.Outcome = trapped
	case result.Outcome == sandbox.OutOfFuel:
		run.Outcome = outOfFuel
	case result.Outcome == sandbox.InputTooLarge:
		run.Outcome = tooLarge
	case result.Outcome != sandbox.Completed, parseErr != nil, b.Schema.CheckResult(output) != nil:
		run.Outcome = outsideSchema
	case result.Refused():
		run.Outcome = refused
	case b.isInvalid(run, b.rules):
		run.Outcome = invalidValue
	default:
		run.Outcome = measured
	}
	return run, nil
}
