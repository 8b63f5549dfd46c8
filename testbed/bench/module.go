package bench

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/sandbox"
	wasm "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// module is a module that a run approves and installs.
type module struct {
	*instrument.Module
	cost *ModuleCost // nil for a built-in module
}

// ModuleCost describes one call of a generated module on this machine.
type ModuleCost struct {
	Time      time.Duration `json:"time_ns"` // the fastest of several calls
	Fuel      uint64        `json:"fuel"`
	FuelLimit uint64        `json:"fuel_limit"`
}

func (c ModuleCost) text() string {
	return fmt.Sprintf("generated; a call takes %s and %d fuel, with a limit of %d", c.Time.Round(time.Microsecond),
		c.Fuel, c.FuelLimit)
}

// chooseModules selects the modules of the clients and of the neighbours.
func (r *run) chooseModules(ctx context.Context) (err error) {
	r.module = &module{Module: r.of().Current()}
	if r.ModuleCost > 0 {
		if r.module, err = r.calibrate(ctx, "bench", r.ModuleCost); err != nil {
			return fmt.Errorf("generate the clients' module: %w", err)
		}
	}
	if r.NeighbourCost > 0 {
		if r.neighbours.module, err = r.calibrate(ctx, "neighbour", r.NeighbourCost); err != nil {
			return fmt.Errorf("generate the neighbours' module: %w", err)
		}
	}
	return nil
}

const (
	// The probe is short, so that some of its calls are not preempted even on a busy machine.
	probeProducts = 500_000
	probeCalls    = 200
	finalCalls    = 10

	moduleVersion = "1.0.0"
)

// calibrate generates a module whose calls take about the given time on this machine.
func (o Options) calibrate(ctx context.Context, name string, cost time.Duration) (*module, error) {
	pass, err := o.simulate(0)
	if err != nil {
		return nil, err
	}
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: o.sampleRateMillihertz(), Samples: pass})
	if err != nil {
		return nil, err
	}
	lags := max(probeProducts/(o.Channels*o.Samples), 1)
	probe, err := timeCalls(ctx, correlator(name, len(input), lags), input, probeCalls)
	if err != nil {
		return nil, err
	}
	lags = max(int(math.Round(float64(lags)*cost.Seconds()/probe.Time.Seconds())), 1)
	code := correlator(name, len(input), lags)
	measured, err := timeCalls(ctx, code, input, finalCalls)
	if err != nil {
		return nil, err
	}
	measured.FuelLimit = measured.Fuel + measured.Fuel/4 // the fuel depends only on the length of the input
	definition := schema.Definition{Name: name, Version: moduleVersion,
		Values: []schema.Field{{Name: "correlation", Unit: "1"}}}
	return &module{cost: &measured, Module: &instrument.Module{Definition: definition, Digest: sha256.Sum256(code),
		Bytes: func() []byte { return slices.Clone(code) }, FuelLimit: measured.FuelLimit}}, nil
}

// timeCalls calls a module repeatedly without cross-checks, and returns the fuel and the time of the fastest call.
func timeCalls(ctx context.Context, code, input []byte, calls int) (cost ModuleCost, err error) {
	engine, err := sandbox.NewEngine(ctx, sandbox.Config{CrossCheck: sandbox.CrossCheckNever})
	if err != nil {
		return cost, err
	}
	defer func() { err = errors.Join(err, engine.Close(ctx)) }()
	program, err := engine.Load(ctx, code)
	if err != nil {
		return cost, err
	}
	cost.Time = math.MaxInt64
	for range calls {
		began := time.Now()
		result, err := program.Run(input, sandbox.MaxFuel)
		if err != nil {
			return cost, err
		}
		cost.Time = min(cost.Time, time.Since(began))
		cost.Fuel = result.FuelUsed
		if result.Refused() {
			return cost, fmt.Errorf("the call has no value: %s", result)
		}
	}
	return cost, nil
}

// correlator returns a module that computes the circular autocorrelation of all samples at the given number of lags.
// Its one value is the sum of the correlations, in which each lag has twice the weight of the previous one.
func correlator(name string, inputBytes, lags int) []byte {
	// The opcodes of WebAssembly 1.0.
	const (
		loop, brIf, choose              = 0x03, 0x0d, 0x1b
		load32, load16, store64         = 0x28, 0x32, 0x37
		below, add, subtract            = 0x49, 0x6a, 0x6b
		add64, multiply64, shiftRight64 = 0x7c, 0x7e, 0x87
	)
	// The parameter and the locals. first, at and shifted are offsets in the input.
	const length, first, at, shifted, left, sum = 0, 1, 2, 3, 4, 5
	const pageBytes, oneValue = 1 << 16, 1 << 32
	sample := func(offset int) []byte { return wasm.Cat(wasm.Get(offset), wasm.Store(load16, 1, wasm.InputPtr)) }
	next := func(offset int) []byte {
		return wasm.Cat(wasm.Get(offset), wasm.I32Const(2), wasm.Op(add), wasm.Tee(offset))
	}
	inside := wasm.Cat(wasm.Get(length), wasm.Op(below))
	rotate := wasm.Cat(next(shifted), wasm.Get(first), wasm.Get(shifted), inside, wasm.Op(choose), wasm.Set(shifted))
	m := wasm.WithMeasure([]byte{wasm.I32, wasm.I32, wasm.I32, wasm.I32, wasm.I64},
		// The samples follow the header, whose size is at offset 4.
		wasm.I32Const(4), wasm.Store(load32, 2, wasm.InputPtr), wasm.Tee(first), wasm.Set(shifted),
		wasm.I32Const(int32(lags)), wasm.Set(left),
		wasm.Block(loop, wasm.Void,
			wasm.Get(sum), wasm.I64Const(1), wasm.Op(shiftRight64), wasm.Set(sum),
			wasm.Get(first), wasm.Set(at),
			wasm.Block(loop, wasm.Void,
				wasm.Get(sum), sample(at), sample(shifted), wasm.Op(multiply64, add64), wasm.Set(sum),
				rotate,
				next(at), inside, wasm.Idx(brIf, 0)),
			rotate,
			wasm.Get(left), wasm.I32Const(1), wasm.Op(subtract), wasm.Tee(left), wasm.Idx(brIf, 0)),
		wasm.I32Const(wasm.OutputPtr), wasm.I64Const(oneValue), wasm.Store(store64, 3, 0),
		wasm.I32Const(wasm.OutputPtr), wasm.Get(sum), wasm.Store(store64, 3, 8),
		wasm.I32Const(16), wasm.End)
	m.Identity = name + " " + moduleVersion
	m.SetGetter("input_cap", int32(inputBytes))
	m.MemoryMin = uint64(wasm.InputPtr+inputBytes)/pageBytes + 1
	m.MemoryMax = m.MemoryMin
	return m.Encode()
}
