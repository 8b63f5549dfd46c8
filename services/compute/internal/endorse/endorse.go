// Package endorse is the core of an endorser. It turns a batch of signed samples into claims and one endorsement.
//
// Source: architecture, "The life of a measurement"; the paper,
// section VI-C (endorsers) and VI-E.
//
// Invariants:
//
//   - Parameters never come from the sample. They are the parameters in force at the capture time, according to the
//     meter's certified registration and later statements. The module is the one whose digest the approval names.
//   - The ledger checks counters and times. This package keeps no state about samples.
//   - Every claim is a result that the sandbox produced. If the sandbox produces none, the endorser abstains.
//   - Only the caller's context and the fuel limit bound the duration of a run.
package endorse

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	"github.com/lacre-metrology/lacre/internal/node/runcost"
	"github.com/lacre-metrology/lacre/internal/node/runhooks"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/sandbox"
)

// Programs looks up loaded modules. Program returns nil if this endorser does not hold the module.
type Programs interface {
	Program(module digest.Digest) *sandbox.Program
}

// Endorser computes and signs for one node. It is safe for concurrent use.
type Endorser struct {
	NetworkID digest.Digest
	NodeID    string
	Signer    crypto.Signer // the key of the node's registration
	Programs  Programs
	Scheduler *Scheduler
	Log       *slog.Logger
	Ran       func(Run)       // called for every result, from any goroutine; may be nil
	Traces    *tracing.Traces // may be nil

	undefined moduleCounter // counts results that their approval does not define
	batches   atomic.Int32  // batches in progress
}

// Run is one run of a module that gave a result within its schema.
type Run struct {
	Code     uint32
	FuelUsed uint64
}

// job holds one sample while its claim is computed.
type job struct {
	sample     *sample.Sample
	parameters *claim.Parameters // the parameters in force at the capture time
	key        signature.Key
	raw        []byte
	claim      []byte
	err        error
}

// Endorse computes one batch against a snapshot of certified state. Outcomes are in the order of the samples. The
// error is a *reason.Error that concerns the whole batch, ctx's error, or a failure of this node.
func (e *Endorser) Endorse(ctx context.Context, view state.View, algorithm digest.Digest,
	samples []*computev1.SignedSample) (*computev1.EndorseResponse, error) {
	terms, err := state.GetTerms(view, algorithm)
	if err != nil {
		return nil, err
	}
	program := e.Programs.Program(algorithm)
	if program == nil {
		return nil,
			reason.New(reason.NotInstalled, "algorithm %s is approved but not installed at endorser %s",
				algorithm.Short(), e.NodeID)
	}
	if runs := digest.Digest(program.Module().Digest); runs != algorithm {
		return nil, reason.New(reason.DataLoss, "the program stored as %s is %s", algorithm.Short(), runs.Short())
	}
	cores := Cores() / int(e.batches.Add(1)) // share the cores with the other batches
	defer e.batches.Add(-1)
	count := attribute.Int("lacre.samples", len(samples))
	_, span := e.Traces.Below(ctx, "endorse.admit", count)
	jobs, err := e.admitAll(ctx, view, algorithm, samples, cores)
	span.End(err)
	if err != nil {
		return nil, err
	}
	_, span = e.Traces.Below(ctx, "endorse.sandbox", count)
	began := time.Now()
	e.Scheduler.each(ctx, len(jobs), func(w *worker, i int) {
		jobs[i].err = e.compute(ctx, w, program, terms, &jobs[i])
	})
	span.End(ctx.Err())
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	response := &computev1.EndorseResponse{
		NodeId: e.NodeID, Outcomes: make([]*computev1.SampleOutcome, len(jobs)),
		ComputingNano: uint64(time.Since(began)), Workers: uint32(e.Scheduler.cores),
	}
	var hashes []digest.Digest
	for i := range jobs {
		j := &jobs[i]
		if j.err == nil {
			response.Outcomes[i] = &computev1.SampleOutcome{Claim: j.claim}
			hashes = append(hashes, claim.Hash(j.claim))
			continue
		}
		var refused *reason.Error
		if !errors.As(j.err, &refused) {
			return nil, j.err // a failure of this node, not a problem with the sample
		}
		response.Outcomes[i] = &computev1.SampleOutcome{Reason: string(refused.Reason), Detail: refused.Detail}
	}
	if len(hashes) == 0 {
		return response, nil
	}
	kind, err := sample.KindOf(e.Signer.Public())
	if err != nil {
		return nil, err
	}
	_, span = e.Traces.Below(ctx, "endorse.sign", attribute.Int("lacre.claims", len(hashes)))
	response.Signature, err = signature.Sign(e.Signer, kind, claim.EndorsementMessage(e.NetworkID, algorithm, hashes))
	span.End(err)
	if err != nil {
		return nil, fmt.Errorf("sign endorsement: %w", err)
	}
	return response, nil
}

// admitAll parses the samples and verifies the meters' signatures in one batch. It uses the given number of cores,
// and at least one.
func (e *Endorser) admitAll(ctx context.Context, view state.View, algorithm digest.Digest,
	samples []*computev1.SignedSample, cores int) ([]job, error) {
	jobs := make([]job, len(samples))
	for i, s := range samples {
		jobs[i].err = e.parse(s, &jobs[i])
	}
	if err := loadMeters(ctx, view, jobs); err != nil {
		return nil, err
	}
	checks := make([]signature.Check, 0, len(samples))
	checked := make([]*job, 0, len(samples))
	for i, s := range samples {
		j := &jobs[i]
		if j.err != nil {
			continue
		}
		if j.err = admit(view, algorithm, j); j.err == nil {
			checks = append(checks,
				signature.Check{Kind: j.key.Kind(), Key: j.key, Message: j.sample.Signed(),
					Signature: s.GetSignature()})
			checked = append(checked, j)
		}
	}
	for i, valid := range signature.VerifyBatchOn(cores, checks) {
		if j := checked[i]; !valid {
			j.err = reason.New(reason.BadSignature, "counter %d of meter %s does not verify under its %v%s",
				j.sample.Counter, j.sample.MeterID, j.key, signature.Hint(j.key.Kind(), checks[i].Signature))
		}
	}
	return jobs, nil
}

// loadMeters fetches the meters of a batch in one round trip if the view is one that fetches state on demand.
func loadMeters(ctx context.Context, view state.View, jobs []job) error {
	loader, ok := view.(interface {
		Load(ctx context.Context, ranges ...state.KeyRange) error
	})
	if !ok {
		return nil
	}
	keys := make([]state.KeyRange, 0, len(jobs))
	for i := range jobs {
		if jobs[i].err == nil {
			keys = append(keys, state.OneKey(state.MeterKey(jobs[i].sample.MeterID)))
		}
	}
	return loader.Load(ctx, keys...)
}

// parse makes the checks that need no ledger state, and sets the job's sample and raw vector.
func (e *Endorser) parse(s *computev1.SignedSample, j *job) error {
	if len(s.GetRawVector()) > record.MaxRawVectorBytes {
		return reason.New(reason.TooLarge, "raw vector has %d bytes, the limit is %d", len(s.GetRawVector()),
			record.MaxRawVectorBytes)
	}
	parsed, err := sample.Parse(s.GetHeader())
	if err != nil {
		return err
	}
	if err := sample.CheckSignatureForm(s.GetSignature()); err != nil {
		return err
	}
	if parsed.NetworkID != e.NetworkID {
		return reason.New(reason.WrongNetwork, "sample is for network %s, this is %s", parsed.NetworkID.Short(),
			e.NetworkID.Short())
	}
	j.sample, j.raw = parsed, s.GetRawVector()
	return nil
}

// admit sets the job's parameters and key from its meter. It does not check the signature.
func admit(view state.View, algorithm digest.Digest, j *job) error {
	parsed := j.sample
	meter, err := state.GetEnrolled(view, parsed.MeterID)
	if err != nil {
		return err
	}
	if meter == nil {
		return reason.New(reason.UnknownMeter, "meter %q is not registered", parsed.MeterID)
	}
	parameters, err := state.GetParameters(view, meter, parsed.CapturedAtUnixNano)
	if err != nil {
		return err
	}
	if parameters.Algorithm != algorithm {
		return reason.New(reason.WrongAlgorithm, "meter %s was assigned algorithm %s at capture time, but the batch is "+
			"for %s",
			parsed.MeterID, parameters.Algorithm.Short(), algorithm.Short())
	}
	key, ok := meter.KeyAt(parsed.Counter)
	if !ok {
		return reason.New(reason.CounterOutOfRange, "counter %d of meter %s is below the meter's first "+
			"counter", parsed.Counter,
			parsed.MeterID)
	}
	j.parameters, j.key = parameters, key
	return nil
}

// inputs pools the buffers for module input. A buffer is needed for only one call of compute: the sandbox copies
// its input, and a claim holds only the input's digest.
var inputs = sync.Pool{New: func() any { return new([]byte) }}

// compute runs the module on one sample. The claim names the module that ran.
func (e *Endorser) compute(ctx context.Context, w *worker, program *sandbox.Program, terms *approval.Approval,
	j *job) error {
	if j.err != nil {
		return j.err
	}
	buffer, _ := inputs.Get().(*[]byte) // the pool contains no other type
	defer inputs.Put(buffer)
	input, err := claim.AppendInput((*buffer)[:0], j.parameters, j.sample, j.raw)
	if err != nil {
		return err
	}
	*buffer = input
	algorithm := digest.Digest(program.Module().Digest)
	result, err := e.run(ctx, w, program, j.sample, input, terms.FuelLimit)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		e.Log.ErrorContext(ctx, "abstained: the sandbox gave no result", "algorithm", algorithm, "sample",
			j.sample.Digest, "error", err)
		return reason.New(reason.NotReady, "endorser %s abstains from sample %s: its sandbox gave no result", e.NodeID,
			j.sample.Digest.Short())
	}
	output, err := claim.ParseResult(result.Output)
	if err == nil {
		err = terms.Schema.CheckResult(output)
	}
	if mismatch, ok := errors.AsType[*reason.Error](err); ok {
		// The ledger would always refuse such a claim, because the module does not match its approval. The sample
		// is permanently refused if other endorsers agree.
		e.undefined.add(algorithm)
		e.Log.ErrorContext(ctx, "the module gives a result that its approval does not define", "algorithm", algorithm,
			"meter", j.sample.MeterID, "counter", j.sample.Counter, "error", err)
		return reason.New(reason.ResultUndefined, "module %s gives a result that its approval does not define: %s",
			algorithm, mismatch.Detail)
	}
	if err != nil {
		return err
	}
	if e.Ran != nil {
		e.Ran(Run{Code: output.Code, FuelUsed: result.FuelUsed})
	}
	j.claim, err = (&claim.Claim{
		NetworkID: e.NetworkID, Sample: j.sample.Digest, Algorithm: algorithm, Registration: j.parameters.Statement,
		ProfileVersion: claim.ProfileVersion, FuelLimit: terms.FuelLimit, FuelUsed: result.FuelUsed,
		Input: claim.InputDigest(input), Result: result.Output,
	}).Encode()
	return err
}

// run runs the module on a sample's input, and takes turns with other runs.
func (e *Endorser) run(ctx context.Context, w *worker, program *sandbox.Program, s *sample.Sample, input []byte,
	fuelLimit uint64) (result sandbox.Result, err error) {
	var simulated time.Duration
	if cost := runcost.Of(e.NetworkID); cost != nil {
		simulated = cost(e.NodeID, s.MeterID, s.Counter)
	}
	module := program.Module()
	diverged := func(late bool) { e.logDivergence(ctx, module.Digest, s, late) }
	err = w.run(ctx, int64(module.MemoryBytes), func(pause func() error) error {
		err := simulate(ctx, simulated, pause)
		if err != nil {
			return err
		}
		hooked := runhooks.With(ctx, runhooks.Hooks{Pause: pause, Diverged: diverged})
		result, err = program.RunContext(hooked, input, fuelLimit)
		return err
	})
	return result, err
}

// simulate spends the duration that a test gave a run, in slices as a real run does.
func simulate(ctx context.Context, duration time.Duration, pause func() error) error {
	for left := duration; left > 0; left -= quantum {
		if err := pause(); err != nil {
			return err
		}
		if err := sleep.For(ctx, min(left, quantum)); err != nil {
			return err
		}
	}
	return nil
}

// logDivergence names a sample on which the engines disagreed. Only the log may name it, because events are public.
func (e *Endorser) logDivergence(ctx context.Context, algorithm digest.Digest, s *sample.Sample, late bool) {
	log := e.Log.With("algorithm", algorithm, "meter", s.MeterID, "counter", s.Counter, "sample", s.Digest)
	if late {
		log.ErrorContext(ctx, "the engines differ on a sample, and the compiler's result may have been signed",
			"remedy", "audit the module: see \"The engines disagree\" in docs/operate/incidents.md")
		return
	}
	log.WarnContext(ctx, "the engines differ on a sample; the interpreter's result was used")
}
