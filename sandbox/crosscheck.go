package sandbox

import (
	"bytes"
	"time"
)

// crossCheck repeats a compiled call on the interpreter if the mode and the budget allow it, and returns the call's
// result. Whether a call is repeated depends on load and time.
func (p *Program) crossCheck(input []byte, fuelLimit uint64, compiled Result) (Result, error) {
	config := p.engine.config
	switch {
	case config.CrossCheck == CrossCheckAlways:
		return p.compare(input, fuelLimit, compiled)
	case config.CrossCheck == CrossCheckNever, !p.engine.budget.admit(compiled.Refused()):
		return compiled, nil
	case config.CrossCheckWait > 0:
		return p.compareInBackground(input, fuelLimit, compiled)
	}
	done := p.engine.budget.start(compiled.Refused())
	defer done()
	return p.compare(input, fuelLimit, compiled)
}

// compareInBackground is like compare, but returns the compiler's result if the check outlasts Config.CrossCheckWait.
//
// The budget is charged only when a check ends. A program whose checks are not known to be quick is therefore checked
// one call at a time, and only after the earlier slow checks are paid for.
func (p *Program) compareInBackground(input []byte, fuelLimit uint64, compiled Result) (Result, error) {
	budget := p.engine.budget
	wait := p.engine.config.CrossCheckWait
	if p.alone.Load() {
		return compiled, nil
	}
	alone := !p.quick.Load()
	if alone && (budget.indebted() || p.alone.Swap(true)) {
		return compiled, nil
	}
	type outcome struct {
		result Result
		err    error
	}
	checked := make(chan outcome, 1)
	// The check may outlive the call, after which the caller owns these bytes.
	input = bytes.Clone(input)
	expected := compiled
	expected.Output = bytes.Clone(compiled.Output)
	p.background.Go(func() {
		began := budget.now()
		result, err := p.compare(input, fuelLimit, expected)
		took := budget.now().Sub(began)
		if took > wait {
			budget.borrow(took)
		} else {
			budget.charge(expected.Refused(), took)
		}
		p.quick.Store(took <= wait)
		if alone {
			p.alone.Store(false)
		}
		checked <- outcome{result, err}
	})
	select {
	case o := <-checked:
		return o.result, o.err
	case <-time.After(wait):
		p.quick.Store(false)
		return compiled, nil
	}
}

// compare repeats a compiled call on the interpreter, whose result is authoritative. Calls already in flight on the
// compiler when the first difference appears still return the compiler's result, because only some calls are checked.
func (p *Program) compare(input []byte, fuelLimit uint64, compiled Result) (Result, error) {
	interpreted, err := p.authority.execute(input, fuelLimit)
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
