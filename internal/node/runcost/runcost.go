// Package runcost lets a test give a module's runs a duration, because computation takes no time on the clock of a
// synctest bubble.
//
// Source: docs/testing.md, "Simulated time".
//
// Invariant: unless Attach was called, Of returns nil. Only tests call Attach.
package runcost

import (
	"sync"
	"time"
)

// Func returns how long an endorser's run on a sample takes. The endorser calls it once at the start of each run, from
// any goroutine, so it can also count runs. It must not block. The endorser spends the duration as it would compute:
// it occupies a core, takes turns with other runs, and stops when its caller has gone.
type Func func(node, meter string, counter uint64) time.Duration

var attached sync.Map // network id -> Func

// Attach applies cost to the runs that the endorsers of a network start until detach is called.
func Attach(network [32]byte, cost Func) (detach func()) {
	attached.Store(network, cost)
	return func() { attached.Delete(network) }
}

// Of returns the function that is attached to a network, or nil.
func Of(network [32]byte) Func {
	value, _ := attached.Load(network)
	cost, _ := value.(Func)
	return cost
}
