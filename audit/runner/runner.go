// Package runner lets a verifier run modules in the sandbox.
//
// Source: core/receipt, Runner; architecture, "The sandbox". A bundle can contain
// any module, so only the interpreter is used.
package runner

import (
	"context"
	"errors"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/sandbox"
)

// Sandbox runs modules for package receipt. Create one with New and close it
// after use.
type Sandbox struct {
	engine *sandbox.Engine
}

var _ receipt.Runner = (*Sandbox)(nil)

// New starts the interpreter.
func New(ctx context.Context) (*Sandbox, error) {
	engine, err := sandbox.NewEngine(ctx, sandbox.Config{InterpreterOnly: true})
	if err != nil {
		return nil, err
	}
	return &Sandbox{engine: engine}, nil
}

// Run implements receipt.Runner. It returns an error for a module that violates
// the profile, which no endorser can have run.
func (s *Sandbox) Run(module, input []byte, fuelLimit uint64) (result []byte, fuelUsed uint64, err error) {
	ctx := context.Background() // only fuel may limit a call
	program, err := s.engine.Load(ctx, module)
	if err != nil {
		return nil, 0, err
	}
	r, err := program.Run(input, fuelLimit)
	return r.Output, r.FuelUsed, errors.Join(err, program.Close(ctx))
}

// Close releases the interpreter.
func (s *Sandbox) Close() error { return s.engine.Close(context.Background()) }
