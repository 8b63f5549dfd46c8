package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/sandbox"
)

// job is one measurement to re-execute.
type job struct {
	*measurement
	parameters *claim.Parameters  // parameters in force at the capture time
	raw        []byte             // as the meter signed it
	terms      *approval.Approval // the module's approval in force, or nil
}

// withheld reports whether the escrowed copy of the module is required, even if its bytes
// are available elsewhere.
func (j job) withheld() bool { return j.terms != nil && j.terms.Disclosure == approval.Withheld }

// describe formats result bytes with the field names from the approval.
func (j job) describe(result []byte) string {
	var schema *approval.Schema
	if j.terms != nil {
		schema = &j.terms.Schema
	}
	return schema.ResultText(result)
}

// runners is a worker pool that re-executes jobs from a bounded queue.
type runners struct {
	find    func(Finding)
	modules func(digest.Digest) ([]byte, bool) // looks up public modules
	escrow  func(digest.Digest) ([]byte, bool) // looks up withheld modules
	engine  *sandbox.Engine
	queue   chan job
	wait    sync.WaitGroup
	done    atomic.Uint64 // re-executions that were compared
	failure atomic.Pointer[error]

	interpreter     *sandbox.Engine          // has no compiler
	interpreterOnly func(digest.Digest) bool // selects the modules for that engine; may be nil

	mu       sync.Mutex
	programs map[lookup]*program // guarded by mu
	inputs   sync.Map            // maps the *byte of a running input to its *measurement, to report divergences
}

// lookup identifies a loaded module. It includes the disclosure, which can change
// when an approval is renewed.
type lookup struct {
	module   digest.Digest
	withheld bool
}

// program is a module, loaded once; sandboxed is nil when it cannot be run.
type program struct {
	once      sync.Once
	sandboxed *sandbox.Program
	lacks     *Finding      // why it cannot be run
	left      atomic.Uint64 // measurements skipped for that reason
}

// queuePerWorker keeps workers busy while a block is replayed; a job holds one
// raw vector.
const queuePerWorker = 16

func newRunners(ctx context.Context, options *Options, find func(Finding)) (*runners, error) {
	r := &runners{
		find: find, modules: orNone(options.Modules), escrow: orNone(options.Escrow),
		queue: make(chan job, queuePerWorker*options.Workers), programs: make(map[lookup]*program),
	}
	ctx = context.WithoutCancel(ctx) // finish queued jobs, so that an interrupted audit can resume after them
	config := options.Engine
	own := config.OnDivergence
	config.OnDivergence = func(d sandbox.Divergence) {
		r.diverged(d)
		if own != nil {
			own(d)
		}
	}
	engine, err := sandbox.NewEngine(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	r.engine = engine
	r.interpreterOnly = options.InterpreterOnly
	config.InterpreterOnly = true
	if r.interpreter, err = sandbox.NewEngine(ctx, config); err != nil {
		return nil, errors.Join(fmt.Errorf("audit: %w", err), engine.Close(ctx))
	}
	for range options.Workers {
		r.wait.Go(func() {
			for j := range r.queue {
				if err := r.run(ctx, j); err != nil {
					r.failure.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	return r, nil
}

func orNone(find func(digest.Digest) ([]byte, bool)) func(digest.Digest) ([]byte, bool) {
	if find == nil {
		return func(digest.Digest) ([]byte, bool) { return nil, false }
	}
	return find
}

// submit queues a job. It blocks while the queue is full; the fuel limit bounds the
// wait.
func (r *runners) submit(j job) error {
	if err := r.failure.Load(); err != nil {
		return *err
	}
	r.queue <- j
	return nil
}

// finish waits for the queued jobs, reports the modules that could not be run, and
// returns the first failure.
func (r *runners) finish(ctx context.Context) error {
	close(r.queue)
	r.wait.Wait()
	for _, p := range r.programs { // findings are sorted later
		if p.lacks != nil {
			p.lacks.Measurements = p.left.Load()
			r.find(*p.lacks)
		}
	}
	ctx = context.WithoutCancel(ctx)
	err := errors.Join(r.engine.Close(ctx), r.interpreter.Close(ctx))
	if failure := r.failure.Load(); failure != nil {
		err = errors.Join(*failure, err)
	}
	return err
}

// run re-executes one job and compares the result with the claim. It returns an
// error only if the engine fails.
func (r *runners) run(ctx context.Context, j job) error {
	wrong := func(kind Kind, claimed, found string, detail string) {
		f := j.finding(kind, "%s", detail)
		f.Endorsers = j.endorsers
		f.Claimed = claimed
		f.Found = found
		r.find(f)
	}
	input, err := claim.Input(j.parameters, j.Sample, j.raw)
	if err != nil {
		wrong(WrongInput, j.Claim.Input.String(), "none", "sample and parameters do not give a valid input: "+err.Error())
		return nil //nolint:nilerr // it is the claim's fault, and it is reported as a finding.
	}
	if got := claim.InputDigest(input); got != j.Claim.Input {
		wrong(WrongInput, j.Claim.Input.String(), got.String(),
			"raw vector and parameters give a different input for the module")
		return nil
	}
	program, err := r.program(ctx, j)
	if err != nil || program == nil {
		return err
	}
	r.inputs.Store(&input[0], j.measurement)
	result, err := program.Run(input, j.Claim.FuelLimit)
	r.inputs.Delete(&input[0])
	if err != nil {
		return fmt.Errorf("audit: run module %s on record %d: %w", j.Claim.Algorithm.Short(), j.index, err)
	}
	r.done.Add(1)
	if !bytes.Equal(result.Output, j.Claim.Result) {
		wrong(WrongResult, j.describe(j.Claim.Result), j.describe(result.Output),
			"the module gives a different result than the endorsers signed")
	} else if result.FuelUsed != j.Claim.FuelUsed {
		wrong(WrongFuel, fmt.Sprint(j.Claim.FuelUsed), fmt.Sprint(result.FuelUsed),
			"the module uses a different amount of fuel than the endorsers signed")
	}
	return nil
}

// program loads a module once. It returns nil if the module is unavailable or the
// sandbox rejects it; finish then reports a finding.
func (r *runners) program(ctx context.Context, j job) (*sandbox.Program, error) {
	want := j.Claim.Algorithm
	r.mu.Lock()
	at := lookup{want, j.withheld()}
	p := r.programs[at]
	if p == nil {
		p = new(program)
		r.programs[at] = p
	}
	r.mu.Unlock()
	var failed error
	p.once.Do(func() {
		undecidable := func(kind Kind, format string, args ...any) {
			p.lacks = &Finding{
				Kind: kind, Verdict: receipt.Undecidable, Detail: fmt.Sprintf("module %s: ", want) + fmt.Sprintf(format, args...),
			}
		}
		unavailable := func(format string, args ...any) { undecidable(ModuleUnavailable, format, args...) }
		find := r.modules
		if j.withheld() {
			find = r.escrow
		}
		module, ok := find(want)
		if !ok && j.withheld() {
			undecidable(ModuleWithheld, "withheld by its approval; ask the notified body for a copy, to compute its measurements again")
			return
		}
		if !ok {
			unavailable("not available, so its measurements were not computed again: give its file (lacre audit --module FILE)")
			return
		}
		if got := digest.Plain(module); got != want {
			unavailable("the available module has SHA-256 %s", got)
			return
		}
		engine := r.engine
		if r.interpreterOnly != nil && r.interpreterOnly(want) {
			engine = r.interpreter
		}
		sandboxed, err := engine.Load(ctx, module)
		switch {
		case errors.Is(err, sandbox.ErrEngine) || errors.Is(err, sandbox.ErrClosed):
			failed = fmt.Errorf("audit: load module %s: %w", want.Short(), err)
		case err != nil:
			unavailable("the sandbox refuses it: %v", err)
		default:
			p.sandboxed = sandboxed
		}
	})
	if p.lacks != nil {
		p.left.Add(1)
	}
	return p.sandboxed, failed
}

// diverged is called by the engine on the goroutine that runs the input.
func (r *runners) diverged(d sandbox.Divergence) {
	f := Finding{Kind: EngineDivergence}
	if known, ok := r.inputs.Load(&d.Input[0]); ok {
		if m, ok := known.(*measurement); ok {
			f = m.finding(EngineDivergence, "")
		}
	}
	f.Verdict = receipt.Undecidable
	f.Detail = fmt.Sprintf("compiler and interpreter differ on module %s; the interpreter's result was compared",
		digest.Digest(d.Module).Short())
	f.Claimed, f.Found = "compiler "+d.Compiled.String(), "interpreter "+d.Interpreted.String()
	r.find(f)
}
