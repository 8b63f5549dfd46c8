package gateway

// This file admits a sample. Submit makes the cheap checks and queues the sample with its algorithm's batcher
// (batch.go), unless it is a copy of another sample (copies.go). The path continues in submit.go.

import (
	"context"
	"fmt"
	"time"

	"go.opentelemetry.io/otel/attribute"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// Submit accepts a sample and returns its digest. It calls onAnswer exactly once with the answer, possibly before
// Submit returns. onAnswer must not block, because that delays the answers to the rest of the batch. Each source is
// rate-limited. An error means that the sample was refused immediately, and onAnswer is not called.
func (g *Gateway) Submit(source Source, request *ingestv1.SubmitRequest,
	onAnswer func(Answer)) (digest.Digest, error) {
	parsed, err := sample.Parse(request.GetHeader())
	if err != nil {
		// Return a digest even for an invalid header, because a stream's answers are keyed by it.
		return digest.Of(digest.Sample, envelope.PAE(sample.PayloadType, request.GetHeader())), err
	}
	id := parsed.Digest
	if err := sample.CheckSignatureForm(request.GetSignature()); err != nil {
		return id, err
	}
	s := &Sample{
		Parsed: parsed, Signature: request.GetSignature(), Raw: request.GetRawVector(),
		key:       sampleKey{header: id, signature: [signature.Size]byte(request.GetSignature())},
		submitter: source.submitter(parsed.MeterID),
		size:      len(request.GetHeader()) + len(request.GetRawVector()) + overhead,
	}
	now := time.Now()
	snapshot, algorithm, err := g.admit(source, s, now)
	if err != nil {
		if !source.Relays { // a relay may name a meter that is not registered
			g.deliveries.answered(source.ID, parsed.Counter, false, now)
		}
		return id, err
	}

	meter := source.ID // use the source, so that a meter cannot make another one look stuck
	if source.Relays {
		meter = parsed.MeterID
	}
	g.deliveries.submitted(meter, now)
	s.onAnswer = func(a Answer) {
		now := time.Now()
		g.deliveries.answered(meter, parsed.Counter, a.Err == nil, now)
		if a.Err == nil {
			g.counts.certified.Add(1)
		}
		// These steps run first, because the meter may send again at once.
		if s.batcher != nil {
			s.batcher.answering(parsed.MeterID)
		}
		g.answerCopies(s, a, now)
		onAnswer(a)
	}

	if err = g.deferFuture(snapshot, s, now); err != nil {
		g.budget.free(s.size)
	} else {
		err = g.enter(s, algorithm, request.GetTraceparent())
	}
	if err != nil {
		g.deliveries.answered(meter, parsed.Counter, false, now)
	}
	return id, err
}

// admit makes the cheap checks: form, size, network, meter, the source's rate, and the raw vector's digest. On
// success, the sample's memory is reserved.
func (g *Gateway) admit(source Source, s *Sample, now time.Time) (*follower.Snapshot, digest.Digest, error) {
	h := &s.Parsed.Header
	if h.NetworkID != g.networkID {
		return nil, digest.Zero,
			reason.New(reason.WrongNetwork, "sample is for network %s, this is %s", h.NetworkID.Short(),
				g.networkID.Short())
	}
	if len(s.Raw) > record.MaxRawVectorBytes {
		return nil, digest.Zero,
			reason.New(reason.TooLarge, "raw vector has %d bytes, the limit is %d", len(s.Raw),
				record.MaxRawVectorBytes)
	}

	snapshot, err := g.ledger.Snapshot()
	if err != nil {
		return nil, digest.Zero, withoutDelay(err)
	}
	meter, err := state.GetEnrolled(snapshot, h.MeterID)
	if err != nil {
		return nil, digest.Zero, withoutDelay(err)
	}
	if meter == nil {
		return nil, digest.Zero, reason.New(reason.UnknownMeter, "meter %q is not registered", h.MeterID)
	}

	if err := g.limits.take(source, h.MeterID); err != nil {
		g.restraints.note(s.submitter, tooFast, now)
		return nil, digest.Zero, err
	}
	if err := g.budget.take(s.size, now); err != nil {
		return nil, digest.Zero, err // before hashing the vector, to keep refusals cheap
	}
	algorithm, err := algorithmOf(snapshot, meter, s)
	if err != nil {
		g.budget.free(s.size)
		return nil, digest.Zero, withoutDelay(err)
	}
	return snapshot, algorithm, nil
}

// withoutDelay removes the retry delay that another service put into an error. That delay is a guess for a caller that
// does not back off, and would keep a meter from backing off.
func withoutDelay(err error) error {
	if rpcerror.Delay(err) == 0 {
		return err
	}
	return rpcerror.With(err, rpcerror.RetryAfter(0))
}

// algorithmOf checks the digest of a sample's raw vector, and returns the algorithm that the meter's parameters
// name for the sample.
func algorithmOf(snapshot *follower.Snapshot, meter *state.Enrolled, s *Sample) (digest.Digest, error) {
	h := &s.Parsed.Header
	if got := sample.DigestRaw(s.Raw); got != h.RawDigest {
		return digest.Zero,
			reason.New(reason.DigestMismatch, "raw vector has digest %s, the header names %s", got.Short(),
				h.RawDigest.Short())
	}
	parameters, err := state.GetParameters(snapshot, meter, h.CapturedAtUnixNano)
	if err != nil {
		return digest.Zero, err
	}
	return parameters.Algorithm, nil
}

// enter queues an admitted sample, or lets it share the answer of another copy. After an error, the sample's memory is
// free.
func (g *Gateway) enter(s *Sample, algorithm digest.Digest, traceparent string) error {
	g.mu.Lock()
	now := time.Now()
	s.accepted = now
	known, remembered := g.open.outcomes.Get(s.key)
	settled := remembered && now.Before(known.until)
	var err error
	switch original := g.original(s, now); {
	case settled:
		err = g.accept(s)
	case original != nil:
		err = g.join(s, original)
	default:
		if s.batcher, err = g.begin(s, algorithm); err == nil {
			g.open.originals[s.key] = s
		}
	}
	if err == nil {
		g.trace(s, traceparent) // under the lock, because a copy can be answered as soon as that is released
	}
	g.mu.Unlock()

	switch {
	case err != nil:
		return err
	case settled:
		s.answer(known.answer(now))
	case s.batcher != nil:
		s.long = remembered && known.receipt == nil
		s.suspect = remembered
		s.alone = remembered
		s.overruns = known.overruns
		s.batcher.add(s)
	}
	return nil
}

// begin accepts the sample for its algorithm's batcher, unless the gateway is stopping or a queue is too long. The
// caller holds mu.
func (g *Gateway) begin(s *Sample, algorithm digest.Digest) (*batcher, error) {
	now := time.Now()
	b := g.batchers[algorithm]
	if b == nil {
		b = newBatcher(algorithm, g.Interval, g.process)
		b.lanes.start(g.processApart)
		g.batchers[algorithm] = b // the ledger's registrations bound the number of algorithms
	}

	free := g.budget.size() - int(g.budget.held())
	queue, blamed := b.overShare(s.submitter, now)
	if held := g.open.heldBy[s.submitter]; held > free {
		queue = fmt.Sprintf("samples from %s use %d bytes, and only %d are left for the others", s.submitter, held,
			free)
		blamed = b.work.steady(now)
	}
	if queue != "" {
		if blamed {
			g.restraints.note(s.submitter, overShare, now)
		}
		// This refusal gets no retry time, so that a flood does not postpone the retry times of other submitters.
		g.budget.free(s.size)
		return nil, rpcserver.Overloaded(queue, 0)
	}
	if queue := b.full(now, free); queue != "" {
		return nil, g.budget.refuse(queue, s.size, now)
	}
	return b, g.accept(s)
}

// accept counts a sample that must now be answered, unless the gateway is stopping. The caller holds mu.
func (g *Gateway) accept(s *Sample) error {
	if !g.drain.take() {
		g.budget.free(s.size)
		return stopping()
	}
	s.number = g.counts.taken.Add(1)
	g.open.heldBy[s.submitter] += s.size
	s.settle = func() {
		g.counts.answered.Add(1)
		took := time.Since(s.accepted)
		if g.Took != nil {
			g.Took(took)
		}
		if s.batcher == nil || s.apart {
			g.budget.free(s.size) // its latency says nothing about the shared queue
		} else {
			g.budget.release(s.size, took)
		}
		g.drain.answered()
	}
	return nil
}

// trace starts the span of an accepted sample, as a child of the meter's span if the meter sent one.
func (g *Gateway) trace(s *Sample, traceparent string) {
	if g.Traces == nil {
		return
	}
	_, s.span = g.Traces.Start(g.Traces.FromParent(context.Background(), traceparent), "gateway.sample")
	if s.span.Recording() {
		s.span.Set(attribute.String("lacre.meter", s.Parsed.MeterID),
			attribute.Int64("lacre.counter", int64(s.Parsed.Counter)),
			attribute.String("lacre.sample", s.Parsed.Digest.String()))
	}
}
