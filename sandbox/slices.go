package sandbox

import (
	"context"
	"errors"
	"fmt"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/internal/node/runhooks"
	"github.com/lacre-metrology/lacre/sandbox/internal/metering"
)

// The fuel that a call gets at a time. Either slice takes about 0.2 ms in a built-in module.
const (
	compiledSlice    = 1 << 22
	interpretedSlice = 1 << 16
)

// errOutOfFuel stops a call whose charges exceed its limit.
var errOutOfFuel = errors.New("out of fuel")

// tank holds the fuel of a call that the module's counter has not yet received.
type tank struct {
	slice   int64
	reserve int64
	stopped error // why refuel stopped the call, or nil; the instance is then discarded
}

// tankKey is the context key of a call's *tank.
type tankKey struct{}

// next returns the counter for the next slice, or an error if the call must stop. The given counter is negative by
// the unpaid part of a charge.
func (t *tank) next(ctx context.Context, counter int64) (int64, error) {
	left := counter + t.reserve
	if left < 0 {
		return 0, errOutOfFuel
	}
	if pause := runhooks.From(ctx).Pause; pause != nil {
		if err := pause(); err != nil {
			return 0, err
		}
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	counter = min(left, t.slice)
	t.reserve = left - counter
	return counter, nil
}

// refuel implements metering.ImportRefuel. Because it is Go code, it is also where the runtime can preempt a
// compiled call, for another goroutine or for a garbage collection.
func refuel(ctx context.Context, stack []uint64) {
	t, _ := ctx.Value(tankKey{}).(*tank) // instance.call sets it for the sliced form
	counter, err := t.next(ctx, int64(stack[0]))
	if err != nil {
		t.stopped = err
		panic(err) // this is how a host function ends a call; wazero recovers
	}
	stack[0] = uint64(counter)
}

// provideRefuel makes refuel available to the modules of a runtime.
func provideRefuel(ctx context.Context, r wazero.Runtime) error {
	counter := []api.ValueType{api.ValueTypeI64}
	host := r.NewHostModuleBuilder(metering.ImportModule)
	host.NewFunctionBuilder().WithGoFunction(api.GoFunc(refuel), counter, counter).Export(metering.ImportRefuel)
	if _, err := host.Instantiate(ctx); err != nil {
		return fmt.Errorf("%w: providing fuel to modules: %w", ErrEngine, err)
	}
	return nil
}
