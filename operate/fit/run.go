package fit

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/sandbox"
)

// Result is a module's output for one input, interpreted with a schema.
type Result struct {
	Name   string           `json:"recording"`
	Code   string           `json:"code"`
	Values []approval.Value `json:"values"`
	Fuel   uint64           `json:"fuel"`
	Why    string           `json:"why,omitempty"` // why it failed: a trap, too little fuel or malformed output
	// Cause explains a refusal of a built-in module.
	Cause string `json:"cause,omitempty"`
}

// Malformed reports whether the module rejected its input as malformed.
func (r *Result) Malformed() bool { return r.Code == malformed }

// Run runs a module on recordings in the same way as an endorser. If schema is nil, the values have no
// names.
func Run(ctx context.Context, module []byte, schema *approval.Schema, fuelLimit uint64,
	recordings []Vector) (results []Result, err error) {
	engine, err := sandbox.NewEngine(ctx, sandbox.Config{CrossCheck: sandbox.CrossCheckAlways})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, engine.Close(context.WithoutCancel(ctx))) }()
	program, err := engine.Load(ctx, module)
	if err != nil {
		return nil, err
	}
	id := digest.Plain(module)
	for _, v := range recordings {
		input, err := abi.EncodeInput(v.Input)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.Name, err)
		}
		ran, err := program.Run(input, fuelLimit)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.Name, err)
		}
		output, err := claim.ParseResult(ran.Output)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.Name, err)
		}
		r := Result{Name: v.Name, Code: schema.CodeName(output.Code), Values: schema.Measured(output), Fuel: ran.FuelUsed}
		r.Cause = Cause(id, r.Code, Shape{len(v.Samples), len(v.Samples[0]), v.SampleRateMillihertz},
			append([]int64{}, v.Parameters...)) // not nil, which would mean unknown
		if ran.Outcome != sandbox.Completed {
			r.Why = ran.Outcome.String()
		} else if schema != nil {
			if err := schema.CheckResult(output); err != nil {
				r.Why = err.Error()
			}
		}
		results = append(results, r)
	}
	return results, nil
}

// FuelLimit suggests a fuel limit for an approval: four times the highest use in results, rounded up to two
// significant digits. The margin allows for longer recordings. If the result would overflow, it is the highest uint64.
func FuelLimit(results []Result) uint64 {
	const mostWithMargin = 18e18 / 4 // 18e18 is the highest uint64 with two significant digits
	most := uint64(1)
	for _, r := range results {
		if r.Fuel > mostWithMargin {
			return math.MaxUint64
		}
		most = max(most, 4*r.Fuel)
	}
	unit := uint64(1)
	for most/unit >= 100 {
		unit *= 10
	}
	return (most + unit - 1) / unit * unit
}
