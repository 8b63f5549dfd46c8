package gateway

// This file admits a sample: Submit makes the cheap checks and passes the sample to the scheduler. The path continues
// in package schedule, and then in submit.go.

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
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
		Parsed:    parsed,
		Signature: request.GetSignature(),
		Raw:       request.GetRawVector(),
		Submitter: source.submitter(parsed.MeterID),
		Size:      len(request.GetHeader()) + len(request.GetRawVector()) + schedule.Overhead,
	}
	now := time.Now()
	snapshot, err := g.admit(source, s, now)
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
		g.deliveries.answered(meter, parsed.Counter, a.Err == nil, time.Now())
		onAnswer(a)
	}

	if err = g.deferFuture(snapshot, s, now); err == nil {
		err = g.enter(s, request.GetTraceparent())
	}
	if err != nil {
		g.deliveries.answered(meter, parsed.Counter, false, now)
	}
	return id, err
}

// admit makes the cheap checks: form, size, network, meter, the source's rate, and the raw vector's digest. On
// success, it sets the algorithm that the meter's parameters name for the sample.
func (g *Gateway) admit(source Source, s *Sample, now time.Time) (*follower.Snapshot, error) {
	h := &s.Parsed.Header
	if h.NetworkID != g.networkID {
		return nil, reason.New(reason.WrongNetwork, "sample is for network %s, this is %s", h.NetworkID.Short(),
			g.networkID.Short())
	}
	if len(s.Raw) > record.MaxRawVectorBytes {
		return nil, reason.New(reason.TooLarge, "raw vector has %d bytes, the limit is %d", len(s.Raw),
			record.MaxRawVectorBytes)
	}

	snapshot, err := g.ledger.Snapshot()
	if err != nil {
		return nil, withoutDelay(err)
	}
	meter, err := state.GetEnrolled(snapshot, h.MeterID)
	if err != nil {
		return nil, withoutDelay(err)
	}
	if meter == nil {
		return nil, reason.New(reason.UnknownMeter, "meter %q is not registered", h.MeterID)
	}

	if err := g.limits.take(source, h.MeterID); err != nil {
		g.scheduler.Restraints.Note(s.Submitter, "it exceeds its rate limit", now)
		return nil, err
	}
	g.mu.Lock()
	err = g.scheduler.CheckRoom(s.Size) // before hashing the vector, to keep refusals cheap
	g.mu.Unlock()
	if err != nil {
		return nil, withReason(err)
	}
	if got := sample.DigestRaw(s.Raw); got != h.RawDigest {
		return nil, reason.New(reason.DigestMismatch, "raw vector has digest %s, the header names %s", got.Short(),
			h.RawDigest.Short())
	}
	parameters, err := state.GetParameters(snapshot, meter, h.CapturedAtUnixNano)
	if err != nil {
		return nil, withoutDelay(err)
	}
	s.Algorithm = parameters.Algorithm
	return snapshot, nil
}

// withoutDelay removes the retry delay that another service put into an error. That delay is a guess for a caller that
// does not back off, and would keep a meter from backing off.
func withoutDelay(err error) error {
	if rpcerror.Delay(err) == 0 {
		return err
	}
	return rpcerror.With(err, rpcerror.RetryAfter(0))
}

// enter passes an admitted sample to the scheduler, unless the gateway is stopping.
func (g *Gateway) enter(s *Sample, traceparent string) (err error) {
	if !g.drain.take() {
		return stopping()
	}
	s.Payload = s
	g.drive(func() {
		if err = g.scheduler.Add(&s.Sample); err != nil {
			g.drain.answered()
			return
		}
		// These steps need the lock, because the sample can be answered as soon as that is released.
		g.counts.taken.Add(1)
		g.trace(s, traceparent)
	})
	return withReason(err)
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
