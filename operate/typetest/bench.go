// Package typetest runs the type test of a module. It runs the module in the sandbox on recordings with
// known true values, and compares the results with those values.
//
// Source: algorithms/instrument, which defines the type tests; docs/accuracy.md.
//
// Invariants:
//   - A module runs as it does in an endorser: if the two engines differ, the interpreter's result is used.
//   - Two runs of one campaign are compared byte by byte. Figures from different campaigns are never
//     compared.
package typetest

import (
	"bytes"
	"context"
	"errors"
	"strings"

	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/sandbox"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// ModuleError reports that the module itself cannot be run, for example because it violates the sandbox
// profile.
type ModuleError struct{ error }

// Unwrap returns the sandbox's error.
func (e *ModuleError) Unwrap() error { return e.error }

// Bench runs a module for a campaign. It uses the compiler and, if a cross-check is requested, also the
// interpreter and the Go twin.
type Bench struct {
	Name        string // sandbox or twin
	engines     []*sandbox.Engine
	compiler    *sandbox.Program // nil for the twin; interpreted if no compiler is available
	interpreter *sandbox.Program
	twin        func([]byte) []byte // nil if the module has no twin
	fuelLimit   uint64
}

// ErrTwin reports that the module has no Go twin. Only built-in modules have one.
var ErrTwin = errors.New("only a built-in module has a Go twin")

// unknownFuelLimit is the fuel limit for a module that is not built in, unless its instrument needs more.
const unknownFuelLimit = 100_000_000

// New loads a module. If twin is set, the module's Go twin runs instead, without a sandbox. An error in the
// module itself is a *ModuleError.
func New(ctx context.Context, module []byte, twin bool) (*Bench, error) {
	b := &Bench{Name: "sandbox", fuelLimit: unknownFuelLimit}
	if _, known := instrument.ByModule(digest.Plain(module)); known != nil {
		b.twin, b.fuelLimit = known.Twin, known.FuelLimit
	} else if i := Instrument(module); i != nil {
		b.fuelLimit = max(b.fuelLimit, i.Current().FuelLimit)
	}
	if twin {
		if b.twin == nil {
			return nil, ErrTwin
		}
		b.Name = "twin"
		return b, nil
	}
	load := func(config sandbox.Config) (*sandbox.Program, error) {
		engine, err := sandbox.NewEngine(ctx, config)
		if err != nil {
			return nil, err
		}
		b.engines = append(b.engines, engine)
		program, err := engine.Load(ctx, module)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, sandbox.ErrEngine) || errors.Is(err, sandbox.ErrClosed): // not the module's fault
			return nil, err
		case err != nil:
			return nil, &ModuleError{err}
		}
		return program, nil
	}
	var err error
	if b.compiler, err = load(sandbox.Config{CrossCheck: sandbox.CrossCheckNever}); err == nil {
		b.interpreter, err = load(sandbox.Config{InterpreterOnly: true})
	}
	if err != nil {
		return nil, errors.Join(err, b.Close(ctx))
	}
	return b, nil
}

// Of returns the type test of a module: that of its Instrument for its major version, or else the default one.
func Of(module []byte) instrument.TypeTest {
	i := Instrument(module)
	if i == nil {
		return instrument.Default().TypeTest
	}
	if file, err := profile.Check(module); err == nil {
		major, _, _ := strings.Cut(file.Version, ".")
		for _, m := range i.Modules {
			if m.TypeTest != nil && strings.HasPrefix(m.Version, major+".") {
				return *m.TypeTest
			}
		}
	}
	return i.TypeTest
}

// Instrument returns the built-in instrument that a module belongs to, by digest or else by the name in its
// file. It returns nil if there is none.
func Instrument(module []byte) *instrument.Instrument {
	if i, _ := instrument.ByModule(digest.Plain(module)); i != nil {
		return i
	}
	if m, err := profile.Check(module); err == nil {
		return instrument.Named(m.Name)
	}
	return nil
}

// Measure implements instrument.Measure. Where the engines differ, the
// interpreter's result counts, as it does in an endorser.
func (b *Bench) Measure(input []byte, check bool) (instrument.Answer, error) {
	if b.compiler == nil {
		return instrument.Answer{Output: b.twin(input)}, nil
	}
	r, err := b.compiler.Run(input, b.fuelLimit)
	if err != nil {
		return instrument.Answer{}, err
	}
	var a instrument.Answer
	if check && !b.compiler.Stats().Interpreted {
		interpreted, err := b.interpreter.Run(input, b.fuelLimit)
		if err != nil {
			return instrument.Answer{}, err
		}
		a.Checked, a.EnginesDiffer = true, !interpreted.Equal(r)
		r = interpreted
	}
	a.Output = r.Output
	a.Fuel = r.FuelUsed
	a.Failed = r.Outcome != sandbox.Completed
	if check && b.twin != nil && !a.Failed {
		a.TwinCompared, a.TwinsDiffer = true, !bytes.Equal(r.Output, b.twin(input))
	}
	return a, nil
}

// Close closes the engines.
func (b *Bench) Close(ctx context.Context) error {
	var errs []error
	for _, e := range b.engines {
		errs = append(errs, e.Close(ctx))
	}
	return errors.Join(errs...)
}
