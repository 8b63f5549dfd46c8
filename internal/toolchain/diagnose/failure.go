package diagnose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/sandbox"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// maxTraces is the number of calls with the same outcome that Failures repeats on the slow, tracing engine.
const maxTraces = 5

// A Call is one run of a module.
type Call struct {
	Input     []byte
	FuelLimit uint64
}

// A Failure explains a result with the code EXECUTION_FAILED.
type Failure struct {
	Outcome string `json:"outcome"` // the name of a sandbox.Outcome
	Cause   string `json:"cause"`
	// Calls has the function that trapped or failed a check, followed by its callers.
	Calls  []Function `json:"calls,omitempty"`
	Remedy string     `json:"remedy"`
}

// Repeats reports whether f adds nothing to an earlier failure: it has the same outcome, and is not another trap.
func (f *Failure) Repeats(earlier *Failure) bool {
	if f.Outcome != earlier.Outcome {
		return false
	}
	return f.Calls == nil || f.Cause == earlier.Cause && slices.Equal(f.Calls, earlier.Calls)
}

// Failures runs the calls, and returns an explanation for each, or nil for a call that completes. The sandbox decides
// each outcome. names has the names of the module's functions, and may be nil.
func Failures(ctx context.Context, module []byte, names []string, calls []Call) (failures []*Failure, err error) {
	engine, err := sandbox.NewEngine(ctx, sandbox.Config{CrossCheck: sandbox.CrossCheckNever})
	if err != nil {
		return nil, fmt.Errorf("starting the sandbox: %w", err)
	}
	defer func() { err = errors.Join(err, engine.Close(context.WithoutCancel(ctx))) }()
	program, err := engine.Load(ctx, module)
	if err != nil {
		return nil, fmt.Errorf("loading the module: %w", err)
	}

	e := &examiner{module: program.Module(), names: names, traces: map[sandbox.Outcome]int{}}
	for _, call := range calls {
		result, err := program.RunContext(ctx, call.Input, call.FuelLimit)
		if err != nil {
			return nil, fmt.Errorf("repeating a call: %w", err)
		}
		var failure *Failure
		if result.Outcome != sandbox.Completed {
			if failure, err = e.examine(ctx, call, result.Outcome); err != nil {
				return nil, err
			}
		}
		failures = append(failures, failure)
	}
	return failures, nil
}

// An examiner explains the failures of one module.
type examiner struct {
	module *profile.Module
	names  []string
	traces map[sandbox.Outcome]int // how many calls were traced
}

func (e *examiner) examine(ctx context.Context, call Call, outcome sandbox.Outcome) (*Failure, error) {
	var found explanation
	var calls []Function
	switch {
	case outcome == sandbox.InputTooLarge:
		input, err := abi.DecodeInput(call.Input)
		if err != nil {
			return nil, fmt.Errorf("decoding the input: %w", err)
		}
		shape := Shape{Parameters: len(input.Parameters), Channels: len(input.Samples), Samples: len(input.Samples[0])}
		found = explanation{TooLong(e.module, shape), "shorten the recording, or build with a larger SAMPLES"}

	case outcome == sandbox.OutOfFuel:
		found = explanation{fmt.Sprintf("the module needs more fuel than the limit of %d", call.FuelLimit),
			"raise --fuel-limit; if no limit is enough, look for a loop that does not end"}

	case e.traces[outcome] == maxTraces:
		found = explanation{fmt.Sprintf("only the first %d such failures are examined", maxTraces),
			`give this recording alone to "lacre module run"`}

	default:
		e.traces[outcome]++
		t, err := runTraced(ctx, e.module, e.names, call)
		if err != nil {
			return nil, fmt.Errorf("tracing a call: %w", err)
		}
		if found, err = t.explain(outcome); err != nil {
			return nil, err
		}
		calls = withoutHandlers(withoutRustPanic(t.calls))
	}
	return &Failure{Outcome: outcome.String(), Cause: found.cause, Calls: calls, Remedy: found.remedy}, nil
}

// A Shape has what determines the size of an input.
type Shape struct {
	Parameters int
	Channels   int
	Samples    int // per channel
}

func (s Shape) bytes() int { return abi.InputSize(s.Parameters, s.Channels, s.Samples) }

// String returns the size, as in "14048 bytes (7000 samples per channel)".
func (s Shape) String() string { return sizeText(s.bytes(), s.Samples) }

func sizeText(bytes, samples int) string {
	return fmt.Sprintf("%d bytes (%s per channel)", bytes, plural.Count(samples, "sample"))
}

// TooLong returns a text with both sizes if an input exceeds the module's capacity, and "" if it fits.
func TooLong(module *profile.Module, input Shape) string {
	const sampleBytes = 2
	capacity := int(module.InputCap)
	if input.bytes() <= capacity {
		return ""
	}
	room := max(0, capacity-abi.InputSize(input.Parameters, 0, 0))
	return fmt.Sprintf("the input is too long: it has %s, but the module's capacity is %s",
		input, sizeText(capacity, room/sampleBytes/max(1, input.Channels)))
}
