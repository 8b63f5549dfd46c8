package notifiedbody

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/internal/toolchain/funcnames"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/sandbox"
)

// This file explains the failures of a module in `module run` and `module test`. It decides nothing.

// failureHelp is the help text on explanations.
const failureHelp = `A failure is explained as a trap, exhausted fuel, a malformed result or an input
that is too long. For the first five traps, the command names the cause and the
function with its callers. It takes the names from NAME.names.json, which the
build writes beside NAME.wasm; without that file, it numbers the functions. A
function that the compiler has inlined appears as its caller.`

// readNames returns the names of the functions of the module in file, or nil.
func readNames(a *base.App, file string, module []byte) []string {
	names, err := funcnames.Read(file, module)
	if err != nil {
		a.Say("note: functions are shown by number until the module is built again: %v", err)
	}
	return names
}

// failureText formats a failure as indented lines.
func failureText(f *diagnose.Failure) string {
	text := escape.Sprintf("  %s: %s\n", f.Outcome, f.Cause)
	for i, function := range f.Calls {
		relation := "called by"
		if i == 0 {
			relation = "in"
		}
		text += escape.Sprintf("    %s %s\n", relation, function)
	}
	return text + "  Remedy: " + f.Remedy + "\n"
}

// An explainedResult is one result of `module run`.
type explainedResult struct {
	fit.Result
	Failure *diagnose.Failure `json:"failure,omitempty"`

	invalid bool // the module returned VALID, but with impossible values
}

// explainResults explains each result on which the module failed. results and vectors have the same order.
func explainResults(ctx context.Context, a *base.App, file string, module []byte, results []fit.Result,
	vectors []fit.Vector, fuelLimit uint64) ([]explainedResult, error) {
	explained := make([]explainedResult, len(results))
	var calls []diagnose.Call
	var positions []int // of calls in results
	for i, result := range results {
		explained[i].Result = result
		if result.Why == "" {
			continue
		}
		input, err := abi.EncodeInput(vectors[i].Input)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", result.Name, err)
		}
		calls = append(calls, diagnose.Call{Input: input, FuelLimit: fuelLimit})
		positions = append(positions, i)
	}

	for i, failure := range examine(ctx, a, file, module, calls) {
		explained[positions[i]].Failure = failure
	}
	return explained, nil
}

// examine is like diagnose.Failures, but only warns of an error, which must not hide the command's result.
func examine(ctx context.Context, a *base.App, file string, module []byte, calls []diagnose.Call) []*diagnose.Failure {
	if len(calls) == 0 {
		return nil
	}
	failures, err := diagnose.Failures(ctx, module, readNames(a, file, module), calls)
	if err != nil && ctx.Err() == nil {
		a.Say("warning: the module's failures cannot be explained: %v", err)
	}
	return failures
}

// maxSuspects bounds the failed inputs that `module test` keeps.
const maxSuspects = 16

// A suspect is an input on which the module may have failed.
type suspect struct {
	name     string
	call     diagnose.Call
	invented bool // it was not made for this module, so it may well be too long
}

// suspects collects inputs during a type test, and explains the failures afterwards.
type suspects struct {
	mu       sync.Mutex
	failed   []suspect // guarded by mu while the test runs
	possible []suspect // from the check of the schema, which only counts failures
}

// add keeps an input on which the module failed. It is safe for concurrent use.
func (s *suspects) add(name string, input []byte, fuelLimit uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.failed) < maxSuspects {
		call := diagnose.Call{Input: slices.Clone(input), FuelLimit: fuelLimit}
		s.failed = append(s.failed, suspect{name: name, call: call})
	}
}

// watch returns a function that measures a simulated pass, and keeps its input if the module fails.
func (s *suspects) watch(measure instrument.Measure) instrument.Measure {
	return func(input []byte, check bool) (instrument.Answer, error) {
		answer, err := measure(input, check)
		if answer.Failed {
			s.add("a simulated pass", input, answer.Fuel) // a failure uses the whole limit
		}
		return answer, err
	}
}

// addChecked keeps the inputs of a check of the schema, if the module failed on any.
func (s *suspects) addChecked(r *fit.Report, recordings []fit.Vector, schema *approval.Schema, fuelLimit uint64) {
	if r.Failed == 0 {
		return
	}
	vectors := slices.Concat(recordings, fit.Vectors(len(schema.Parameters)))
	for i, v := range vectors[:r.Runs] {
		input, _ := abi.EncodeInput(v.Input) // the check has encoded it before
		call := diagnose.Call{Input: input, FuelLimit: fuelLimit}
		s.possible = append(s.possible, suspect{name: v.Name, call: call, invented: i >= len(recordings)})
	}
}

// explain prints each distinct failure once, with the first input that caused it.
func (s *suspects) explain(ctx context.Context, a *base.App, file string, module []byte) {
	all := slices.Concat(s.failed, s.possible)
	var calls []diagnose.Call
	for _, one := range all {
		calls = append(calls, one.call)
	}

	var shown []*diagnose.Failure
	for i, failure := range examine(ctx, a, file, module, calls) {
		if failure == nil || slices.ContainsFunc(shown, failure.Repeats) {
			continue
		}
		if all[i].invented && failure.Outcome == sandbox.InputTooLarge.String() {
			continue
		}
		shown = append(shown, failure)
		a.Say("the module failed on %q:\n%s", all[i].name, escape.Block(strings.TrimSuffix(failureText(failure), "\n")))
	}
}
