package sandbox

import (
	"context"

	"github.com/lacre-metrology/lacre/internal/node/runhooks"
)

// crossCheck repeats a compiled call on the interpreter if the mode and the budget allow it, and returns the call's
// result. Whether a call is repeated depends on load and time.
func (p *Program) crossCheck(ctx context.Context, input []byte, fuelLimit uint64, compiled Result) (Result, error) {
	config := p.engine.config
	switch {
	case config.CrossCheck == CrossCheckAlways:
	case config.CrossCheck == CrossCheckNever, !p.engine.budget.admit(compiled.Refused()):
		return compiled, nil
	case config.CrossCheckWait > 0:
		return p.compareInBackground(ctx, input, fuelLimit, compiled)
	default:
		done := p.engine.budget.start(compiled.Refused())
		defer done()
	}
	result, err := p.compare(ctx, input, fuelLimit, compiled)
	if err == nil && !result.Equal(compiled) {
		notifyDiverged(ctx, false)
	}
	return result, err
}

// notifyDiverged calls the Diverged hook of a call's context, if it has one.
func notifyDiverged(ctx context.Context, late bool) {
	if diverged := runhooks.From(ctx).Diverged; diverged != nil {
		diverged(late)
	}
}

// compare repeats a compiled call on the interpreter, whose result is authoritative. Calls already in flight on the
// compiler when the first difference appears still return the compiler's result, because only some calls are checked.
func (p *Program) compare(ctx context.Context, input []byte, fuelLimit uint64, compiled Result) (Result, error) {
	interpreted, err := p.authority.execute(ctx, input, fuelLimit)
	if err != nil {
		return Result{}, err
	}
	p.checks.Add(1)
	if interpreted.Equal(compiled) {
		return compiled, nil
	}
	p.divergences.Add(1)
	p.distrusted.Store(true)
	if report := p.engine.config.OnDivergence; report != nil {
		report(Divergence{Module: p.module.Digest, Input: input, FuelLimit: fuelLimit, Compiled: compiled,
			Interpreted: interpreted})
	}
	return interpreted, nil
}
