// Package fit runs a module on test vectors and checks its results against the schema of its approval,
// before the approval is signed.
//
// Source: Schema.CheckResult in core/approval, which endorsers and replicas also call. A result that fails
// this check can never be recorded, and its sample is refused.
//
// Invariants:
//   - The vectors are deterministic and independent of what the module measures. If none of them yields a
//     value, the number of values is unchecked and the report states this. A recording from the instrument
//     is then needed.
package fit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/sandbox"
)

// Vector is one input of a module.
type Vector struct {
	Name string // for messages
	abi.Input
}

// Report describes whether a module's results match the schema.
type Report struct {
	Verdict  receipt.Verdict `json:"verdict"`
	Runs     int             `json:"runs"`
	Measured int             `json:"measured"` // runs that gave a value
	Refused  int             `json:"refused"`  // runs that gave a refusal defined by the schema
	Failed   int             `json:"failed"`   // runs that trapped or used up their fuel
	Detail   string          `json:"detail"`
	// Recordings holds the schema's name for the result code of each recording.
	Recordings []string `json:"recordings,omitempty"`
}

// Malformed reports whether the module rejected all recordings as malformed, which means that it was built
// for other parameters or channels.
func (r *Report) Malformed() bool {
	return len(r.Recordings) > 0 && !slices.ContainsFunc(r.Recordings,
		func(code string) bool { return code != malformed })
}

// malformed is the first refusal code of every module built on algorithms/abi/lacre.h.
const malformed = "MALFORMED_INPUT"

// Check runs a module on the recordings and on Vectors. It returns an error only if the module cannot be
// run, for example because it violates the sandbox profile.
func Check(ctx context.Context, module []byte, schema *approval.Schema, fuelLimit uint64,
	recordings []Vector) (r *Report, err error) {
	engine, err := sandbox.NewEngine(ctx, sandbox.Config{}) // as an endorser runs it
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, engine.Close(context.WithoutCancel(ctx))) }()
	program, err := engine.Load(ctx, module)
	if err != nil {
		return nil, err
	}
	r = &Report{Verdict: receipt.Verified}
	outcomes := map[sandbox.Outcome]int{}
	for i, v := range append(recordings, Vectors(len(schema.Parameters))...) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if have, want := len(v.Parameters), len(schema.Parameters); have != want {
			return nil, fmt.Errorf("%s has %d parameters, but the schema has %d", v.Name, have, want)
		}
		code, outcome, err := r.run(program, schema, fuelLimit, v)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.Name, err)
		}
		outcomes[outcome]++
		if i < len(recordings) {
			r.Recordings = append(r.Recordings, schema.CodeName(code))
		}
		if r.Verdict == receipt.Refuted {
			return r, nil
		}
	}
	switch {
	case r.Measured > 0:
		r.Detail = fmt.Sprintf("%s gave %s and %s, all defined by the schema",
			plural.Count(r.Measured+r.Refused, "run"), plural.Count(r.Measured, "value"),
			plural.Count(r.Refused, "refusal"))
		if r.Failed > 0 {
			r.Detail += "; no result to compare for " + listFailures(outcomes)
		}
	case r.Failed == r.Runs:
		r.Verdict, r.Detail = receipt.Undecidable, fmt.Sprintf("all %d runs crashed or used up the fuel limit of %d",
			r.Runs, fuelLimit)
	default:
		r.Verdict, r.Detail = receipt.Undecidable, fmt.Sprintf("no value to compare with the schema: the module "+
			"refused all %d test signals", r.Runs)
	}
	return r, nil
}

// listFailures returns a text such as "39 inputs too long for the module, 1 input that caused a trap".
func listFailures(outcomes map[sandbox.Outcome]int) string {
	var texts []string
	add := func(outcome sandbox.Outcome, cause string) {
		if n := outcomes[outcome]; n > 0 {
			texts = append(texts, plural.Count(n, "input")+" "+cause)
		}
	}
	add(sandbox.InputTooLarge, "too long for the module")
	add(sandbox.OutOfFuel, "that used up the fuel limit")
	add(sandbox.Trapped, "that caused a trap")
	add(sandbox.MalformedOutput, "that gave a malformed output")
	return strings.Join(texts, ", ")
}

// run runs one vector, counts the result, and returns its code and how the run ended.
func (r *Report) run(program *sandbox.Program, schema *approval.Schema, fuelLimit uint64,
	v Vector) (uint32, sandbox.Outcome, error) {
	input, err := abi.EncodeInput(v.Input)
	if err != nil {
		return 0, 0, err
	}
	result, err := program.Run(input, fuelLimit)
	if err != nil {
		return 0, 0, err
	}
	r.Runs++
	output, err := claim.ParseResult(result.Output)
	if err == nil {
		err = schema.CheckResult(output)
	}
	var unfit *reason.Error
	switch {
	case errors.As(err, &unfit):
		r.Verdict, r.Detail = receipt.Refuted, fmt.Sprintf("for %s, the module's result is not in the schema: %s",
			v.Name, unfit.Detail)
	case err != nil:
		return 0, 0, err
	case output.Code == abi.CodeValid:
		r.Measured++
	case output.Code == abi.CodeExecutionFailed:
		r.Failed++
	default:
		r.Refused++
	}
	return output.Code, result.Outcome, nil
}

const seed = 1 // seed of the simulated recordings

// Vectors returns simulated recordings of all instruments, silence, steps and a single sample, each with
// several settings of the given number of parameters.
func Vectors(parameters int) []Vector {
	type signal struct {
		name string
		abi.Input
	}
	var signals []signal
	for _, i := range instrument.All() {
		typical := typicalOf(i, parameters)
		for n, part := range []float64{0.1, 0.5, 0.9} { // fractions of the range
			for channels := i.Channels; channels <= i.Channels+1; channels++ {
				s := i.Simulator
				c := instrument.Conditions{Parameters: typical, Channels: channels,
					SampleRateMillihertz: i.SampleRateMillihertz, Varied: s.Least + part*(s.Most-s.Least)}
				r, err := s.Record(c, instrument.NewRand(seed, uint64(n)))
				if err != nil {
					continue // this number of channels is not supported
				}
				signals = append(signals, signal{fmt.Sprintf("a simulated %s of %g %s on %d channels", s.Varied.Name, c.Varied,
					s.Varied.Unit, channels), abi.Input{SampleRateMillihertz: i.SampleRateMillihertz, Samples: r.Samples}})
			}
		}
	}
	step := make([]int16, 512)
	for i := range step {
		step[i] = int16(i / 64 % 2 * 20_000)
	}
	plain := func(name string, samples ...[]int16) {
		signals = append(signals, signal{name, abi.Input{SampleRateMillihertz: 1_000_000, Samples: samples}})
	}
	plain("silence", make([]int16, 512), make([]int16, 512))
	plain("steps", step, step)
	plain("a single sample", []int16{1}, []int16{1})
	var list []Vector
	for _, values := range Settings(parameters) {
		for _, s := range signals {
			s.Parameters = values
			list = append(list, Vector{fmt.Sprintf("%s with the parameters %v", s.name, values), s.Input})
		}
	}
	return list
}

// typicalOf returns the typical parameters of the instrument's newest module that takes the given number of
// parameters. If there is no such module, it returns those of the current module.
func typicalOf(i *instrument.Instrument, parameters int) []int64 {
	for _, m := range i.Modules {
		if len(m.Typical) == parameters {
			return m.Typical
		}
	}
	return i.Current().Typical
}

// Settings returns test values for the given number of parameters: those of typical meters with that many
// parameters, and some arbitrary ones.
func Settings(parameters int) [][]int64 {
	var list [][]int64
	for _, i := range instrument.All() {
		if typical := typicalOf(i, parameters); len(typical) == parameters && parameters > 0 {
			list = append(list, typical)
		}
	}
	for _, all := range []int64{0, 1, 1000} {
		values := make([]int64, parameters)
		for i := range values {
			values[i] = all
		}
		list = append(list, values)
		if parameters == 0 {
			break
		}
	}
	return list
}
