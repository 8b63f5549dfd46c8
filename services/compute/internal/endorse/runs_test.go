package endorse

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	"github.com/lacre-metrology/lacre/internal/node/runcost"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/sandbox"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// fixture is an endorser with one core, and a ledger on which modules can be approved.
type fixture struct {
	t        *testing.T
	network  *statetest.Network
	engine   *sandbox.Engine
	programs map[digest.Digest]*sandbox.Program
	endorser *Endorser
	log      strings.Builder
}

func (f *fixture) Program(module digest.Digest) *sandbox.Program { return f.programs[module] }

func newFixture(t *testing.T, interpreted bool) *fixture {
	t.Helper()
	scheduler := NewScheduler(1)
	engine, err := sandbox.NewEngine(t.Context(), sandbox.Config{
		MaxInstances: scheduler.MaxRuns(), InterpreterOnly: interpreted, CrossCheck: sandbox.CrossCheckNever,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = engine.Close(t.Context()) })
	f := &fixture{t: t, network: statetest.New(t, statetest.Options{}), engine: engine,
		programs: make(map[digest.Digest]*sandbox.Program)}
	node := f.network.Endorsers[0]
	f.endorser = &Endorser{NetworkID: f.network.ID, NodeID: node.ID, Signer: node.Key, Programs: f,
		Scheduler: scheduler, Log: slog.New(slog.NewTextHandler(&f.log, nil))}
	return f
}

// endorseFunc asks the endorser for one sample.
type endorseFunc func(context.Context) (*computev1.EndorseResponse, error)

// meter approves and loads a module with the given measure function, and registers a meter that uses it.
func (f *fixture) meter(id string, measure ...[]byte) endorseFunc {
	f.t.Helper()
	n := f.network
	n.Module = w.WithMeasure(nil, measure...).Encode()
	algorithm := digest.Plain(n.Module)
	n.Algorithm = algorithm
	terms := n.Terms()
	terms.FuelLimit = 1 << 52
	n.Accept(n.SignApproval(terms, statetest.Body(), statetest.Maker()))
	program, err := f.engine.Load(f.t.Context(), n.Module)
	if err != nil {
		f.t.Fatal(err)
	}
	f.programs[algorithm] = program
	c := n.Register(id).Capture()
	samples := []*computev1.SignedSample{{Header: c.Sample.Bytes, Signature: c.Signature, RawVector: c.Raw}}
	return func(ctx context.Context) (*computev1.EndorseResponse, error) {
		return f.endorser.Endorse(ctx, n.Store, algorithm, samples)
	}
}

// trap is a measure function whose result, code 100, every approval defines.
var trap = w.Cat(w.Op(0x00), w.End)

func TestAnEndlessRunSharesItsCoreAndEndsWithItsCall(t *testing.T) {
	for _, interpreted := range []bool{false, true} {
		f := newFixture(t, interpreted)
		broken := f.meter("broken", w.Block(0x03, w.Void, w.Idx(0x0c, 0)), trap)
		healthy := f.meter("healthy", trap)
		holdsTheCore := make(chan struct{})
		detach := runcost.Attach(f.network.ID, func(_, meter string, _ uint64) time.Duration {
			if meter == "broken" {
				close(holdsTheCore)
			}
			return 0
		})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			response, err := broken(ctx)
			if response != nil {
				t.Errorf("the endless run gave %v", response)
			}
			ended <- err
		}()

		<-holdsTheCore
		for range 3 {
			if response, err := healthy(t.Context()); err != nil || response.GetSignature() == nil {
				t.Errorf("beside the endless run: %v, %v", response, err)
			}
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) || f.log.Len() != 0 {
			t.Errorf("the cancelled call returned %v, and logged %q", err, f.log.String())
		}
		detach()
	}
}

func TestASimulatedRunBehavesLikeARealOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost = 2 * time.Minute
		f := newFixture(t, true)
		costly := f.meter("costly", w.Op(0x01), trap)
		healthy := f.meter("healthy", trap)
		var runs atomic.Int64
		defer runcost.Attach(f.network.ID, func(node, meter string, counter uint64) time.Duration {
			if node != f.endorser.NodeID || meter != "costly" || counter != 1 {
				return 0
			}
			runs.Add(1)
			return cost
		})()

		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := costly(ctx); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("with a deadline of 1s: %v after %v", err, time.Since(began))
		}

		go func() {
			_ = sleep.For(t.Context(), time.Second+quantum/2)
			asked := time.Now()
			if _, err := healthy(t.Context()); err != nil || time.Since(asked) != quantum/2 {
				t.Errorf("in the middle of a turn: %v after %v", err, time.Since(asked))
			}
		}()
		response, err := costly(t.Context())
		if err != nil || response.GetSignature() == nil || response.GetComputingNano() != uint64(cost) {
			t.Errorf("without a deadline: %v, %v", response, err)
		}
		if runs.Load() != 2 {
			t.Errorf("%d runs were counted, want 2", runs.Load())
		}
	})
}

func TestTheLogNamesTheSampleOfADivergence(t *testing.T) {
	s := &sample.Sample{Digest: digest.Plain([]byte("sample"))}
	s.MeterID = "meter-07"
	s.Counter = 41
	for late, want := range map[bool]string{true: "may have been signed", false: "interpreter's result was used"} {
		var log strings.Builder
		e := &Endorser{Log: slog.New(slog.NewTextHandler(&log, nil))}
		e.logDivergence(t.Context(), digest.Plain([]byte("module")), s, late)
		for _, part := range []string{want, "meter=meter-07 counter=41 sample=" + s.Digest.String()} {
			if !strings.Contains(log.String(), part) {
				t.Errorf("%q lacks %q", log.String(), part)
			}
		}
	}
}
