// Package runhooks lets an endorser attach callbacks to one run of the sandbox. They travel in the run's context, as
// those of net/http/httptrace do, which keeps them out of the sandbox's public API.
//
// Source: sandbox/DESIGN.md.
//
// Invariant: a hook can delay or stop a run, but never changes its result.
package runhooks

import "context"

// Hooks are the callbacks of one run. Each may be nil.
type Hooks struct {
	// Pause is called between two slices of fuel, on the run's goroutine. It may block. If it returns an error, the
	// run stops and returns that error.
	Pause func() error
	// Diverged is called if the compiler and the interpreter disagree about the run. If late is true, the run has
	// returned the compiler's result, and Diverged is called on another goroutine.
	Diverged func(late bool)
}

type key struct{}

// With returns a context that carries hooks.
func With(ctx context.Context, hooks Hooks) context.Context {
	return context.WithValue(ctx, key{}, hooks)
}

// From returns the hooks that ctx carries, or the zero value.
func From(ctx context.Context) Hooks {
	hooks, _ := ctx.Value(key{}).(Hooks)
	return hooks
}
