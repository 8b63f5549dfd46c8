package meter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/reach"
)

// sender sends the outbox's samples to a gateway and processes the answers. It runs a loop of sessions. A session
// is one stream to one gateway.
type sender struct {
	meter  *Meter
	timing timing
	// settled carries verified receipts to the one goroutine that stores them, so that one fsync of the directory
	// covers many receipts.
	settled   chan settlement
	demands   chan chan<- error // requests from Meter.Heartbeat; the beat method receives them
	ended     chan struct{}     // closed when sending has stopped
	captured  chan struct{}     // capacity 1; signals that a sample was recorded
	beatEvery int               // number of heartbeat intervals between heartbeats while the meter stays idle
	// for each endpoint, the number of consecutive silent sessions; used only by the run method
	misses map[string]int32
	link   *uplink   // the current session's link; set before the session's goroutines start
	idle   idleSince // used only by beatIfMissed, once in each session

	mu       sync.Mutex        // guards the rest
	endpoint string            // the gateway in use
	last     error             // why the last session ended
	path     *reach.Path       // network path to the gateway in use; nil between sessions
	blocked  *GatewayError     // why the last session ended; see reached() and served()
	alarmed  map[string]string // text of the last alarm, by endpoint

	// refreshTrust asks the current gateway who certifies the ledger now. The session sets it, on the goroutine that
	// receives the answers.
	refreshTrust func()
}

type settlement struct {
	item    *item
	sample  digest.Digest
	receipt []byte
}

// maxSettle bounds the receipts stored at once.
const maxSettle = 64

func newSender(m *Meter, t timing) *sender {
	return &sender{meter: m, timing: t, settled: make(chan settlement, maxSettle), demands: make(chan chan<- error),
		ended: make(chan struct{}), alarmed: make(map[string]string), captured: make(chan struct{}, 1),
		misses: make(map[string]int32)}
}

// run sends until ctx ends, and returns once all received receipts are stored.
func (s *sender) run(ctx context.Context) {
	var storing sync.WaitGroup
	storing.Go(s.store)
	defer storing.Wait()
	defer close(s.settled)
	defer close(s.ended)
	for turn, failures := 0, 0; ctx.Err() == nil; {
		endpoints, begun := s.endpoints(), time.Now()
		turn %= len(endpoints)
		endpoint := endpoints[turn]
		s.link = new(uplink)
		s.link.misses.Store(s.misses[endpoint])
		useful, err := s.session(ctx, endpoint)
		s.remember(endpoint, s.link, err)
		s.disconnected(ctx, endpoint, err)
		if turn++; turn >= len(endpoints) {
			s.meter.started() // every gateway has been tried
		}
		// An idle meter gets no answers to samples, so a long session also counts as evidence that the gateway works.
		if failures++; useful || time.Since(begun) > 2*s.timing.progress {
			failures = 0
		}
		_ = sleep.For(ctx, s.timing.reconnect.delay(failures)) // the loop ends with ctx
	}
}

// hiddenDeadline is a context that still ends at its deadline, but does not report it. gRPC would send the deadline to
// the gateway, which could then end the stream a moment early. The meter would report that as the gateway's fault.
type hiddenDeadline struct{ context.Context }

func (hiddenDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

func (s *sender) endpoints() []string { return s.meter.network.endpoints(s.meter.config.Endpoints) }

// windowBytes is the flow-control window for a gateway's answers.
const windowBytes = 64 << 10

// TransportOptions returns the dial options that a Meter uses for a gateway, except for credentials. It is for
// programs that send for many meters.
func TransportOptions() []grpc.DialOption {
	return []grpc.DialOption{
		// Receipts are small, so gRPC need not send a ping for each to estimate a larger window.
		grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes),
		// TLS already buffers a partly read record. A second buffer would only add a copy.
		grpc.WithReadBufferSize(0),
		// A name server that ignores service config queries would delay every connection by ten seconds.
		grpc.WithDisableServiceConfig(),
	}
}

// The reasons for which the meter itself ends a session.
var (
	errSilent     = errors.New("gateway does not answer")
	errNoProgress = errors.New("gateway sends no receipts; reconnecting")
	errProtocol   = errors.New("gateway violates the protocol")
)

// session runs one stream. The first result reports whether at least one sample got a final answer.
func (s *sender) session(running context.Context, endpoint string) (useful bool, err error) {
	path, err := reach.New(endpoint)
	if err != nil {
		return false, err
	}
	s.connecting(path)
	var gateway atomic.Pointer[identity.SPKI] // the key that the gateway presents
	conn, err := grpc.NewClient(endpoint, slices.Concat(TransportOptions(),
		path.DialOptions(observed{credentials.NewTLS(s.meter.network.recognise(s.meter.config.TLS, &gateway)), s.link}),
		[]grpc.DialOption{grpc.WithUserAgent("lacre-meter"), grpc.WithUnaryInterceptor(s.link.intercept)})...)
	if err != nil {
		return false, err
	}
	defer conn.Close() //nolint:errcheck // nothing is buffered that matters: answers were taken or will come again.
	ctx, cancel := context.WithCancelCause(running)
	client := ingestv1.NewIngestServiceClient(conn)
	var helpers sync.WaitGroup
	helpers.Go(func() { s.watch(ctx, cancel, conn, s.link) })
	s.link.calls.Add(1)
	stream, err := client.SubmitStream(ctx)
	s.link.calls.Add(-1)
	if err != nil {
		cancel(err)
		helpers.Wait()
		err = path.Explain(err)
		if errors.Is(context.Cause(ctx), errDead) {
			err = fmt.Errorf("%w: %w", errDead, err)
		}
		return false, err
	}
	s.connected(endpoint)
	asking := make(queryLock, 1) // guards unsupported
	unsupported := false         // see errUnable
	changed := func(admin digest.Digest, old bool) {
		asking.Lock()
		defer asking.Unlock()
		if unsupported {
			return
		}
		call, done := context.WithTimeout(ctx, s.timing.answer)
		defer done()
		err := s.meter.network.ask(call, client, gateway.Load(), admin, old)
		unsupported = errors.Is(err, errUnable)
		if err != nil {
			s.meter.alarm(Alarm{Kind: AlarmBadHead, Endpoint: endpoint, Err: err})
		}
	}
	s.refreshTrust = func() { changed(digest.Zero, true) }
	positionKnown := make(chan struct{}) // closed once the gateway has reported the meter's position
	helpers.Go(func() {
		if await(ctx, positionKnown) {
			s.send(ctx, stream)
		}
	})
	helpers.Go(func() { s.sendEvidence(ctx, conn, s.link, endpoint) })
	helpers.Go(func() { s.follow(ctx, cancel, client, endpoint, positionKnown, changed) })
	var intervals <-chan time.Time // never fires unless heartbeats are enabled
	if interval := s.meter.config.Heartbeat; interval > 0 {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		intervals = ticker.C
	}
	helpers.Go(func() {
		if await(ctx, positionKnown) { // wait for the position, because a heartbeat includes the newest counter
			s.beatIfMissed(ctx, client, time.Now())
			s.beat(ctx, client, intervals)
		}
	})
	for err == nil {
		var answer *ingestv1.SubmitStreamResponse
		if answer, err = stream.Recv(); err == nil {
			var settled bool
			settled, err = s.answer(ctx, endpoint, answer.GetSubmit())
			if settled {
				useful = true
				s.link.misses.Store(0)
			}
		}
	}
	cancel(err) // only the first cause is kept; the watch method may already have set one
	helpers.Wait()
	s.meter.schedule.requeueAll()
	return useful, s.refusedBecause(running, client, endpoint, path.Explain(context.Cause(ctx)))
}

// send keeps the window full. A failed Send ends the stream, and Recv returns the cause.
func (s *sender) send(ctx context.Context, stream ingestv1.IngestService_SubmitStreamClient) {
	for {
		it, err := s.meter.schedule.next(ctx)
		if err != nil {
			return
		}
		e, err := s.meter.box.Read(it.counter)
		switch {
		case errors.Is(err, outbox.ErrNotPending):
			s.meter.schedule.finish(it)
			continue
		case errors.Is(err, outbox.ErrDamaged) && !s.meter.box.Has(it.counter):
			s.meter.alarm(Alarm{Kind: AlarmDamaged, Counter: it.counter, Err: err})
			s.meter.schedule.finish(it)
			continue
		case err != nil:
			s.postpone(it, err)
			continue
		}
		span, traceparent := s.meter.trace(e.Sample)
		s.meter.schedule.launch(it, e.Sample.Digest, span)
		request := &ingestv1.SubmitRequest{Header: e.Sample.Bytes, Signature: e.Signature, RawVector: e.RawVector,
			Traceparent: traceparent}
		if stream.Send(&ingestv1.SubmitStreamRequest{Submit: request}) != nil {
			return
		}
	}
}

// answer processes one answer. An error ends the session.
func (s *sender) answer(ctx context.Context, endpoint string, a *ingestv1.SubmitResponse) (settled bool, err error) {
	d, err := digest.FromBytes(a.GetSample())
	if err != nil {
		return false, errors.Join(errProtocol, err)
	}
	it := s.meter.schedule.removeInFlight(d)
	if it == nil {
		return false, nil // already answered or never sent, so ignore it
	}
	s.served(endpoint)
	s.meter.answered(endpoint, a)
	span := it.span // read the span before another goroutine takes over the item
	it.span = nil
	defer func() { endSpan(span, outcome(a, err)) }()
	switch answer := a.GetAnswer().(type) {
	case *ingestv1.SubmitResponse_Receipt:
		receipt := answer.Receipt.GetReceipt()
		_, err := s.meter.verifier.receipt(receipt, d)
		if err != nil && s.refreshTrust != nil && s.meter.verifier.outgrown(receipt) {
			s.refreshTrust()
			_, err = s.meter.verifier.receipt(receipt, d)
		}
		if err != nil {
			s.meter.counts.badReceipts.Add(1)
			s.meter.unverified(Alarm{Kind: AlarmBadReceipt, Counter: it.counter, Endpoint: endpoint,
				Err: errors.Join(err, s.meter.network.failure())})
			s.meter.schedule.postpone(it, s.timing.retry.delay(it.attempts))
			return false, err
		}
		s.meter.schedule.served()
		select {
		case s.settled <- settlement{item: it, sample: d, receipt: receipt}:
			return true, nil
		case <-ctx.Done():
			s.meter.schedule.postpone(it, 0)
			return false, ctx.Err()
		}
	case *ingestv1.SubmitResponse_Refusal:
		if answer.Refusal.GetPermanent() {
			return s.refuse(it, d, endpoint, answer.Refusal), nil
		}
		switch reason.Reason(answer.Refusal.GetReason()) {
		case reason.Overloaded:
			s.meter.schedule.overloaded(it)
		case reason.FutureDated:
			if it.attempts == 0 {
				s.meter.alarm(Alarm{Kind: AlarmClock, Counter: it.counter, Endpoint: endpoint, Err: reason.New(reason.FutureDated,
					"%s: the sample will be resent once its capture time is reached; set the meter's clock; new captures are "+
						"still recorded",
					answer.Refusal.GetDetail())})
			}
		}
		delay := min(time.Duration(answer.Refusal.GetRetryAfterMillis())*time.Millisecond, s.timing.maxRetryAfter)
		if delay == 0 {
			delay = s.timing.retry.delay(it.attempts)
		}
		s.meter.schedule.postpone(it, delay)
		return false, nil
	case *ingestv1.SubmitResponse_Pending:
		s.meter.schedule.postpone(it, s.timing.retry.delay(it.attempts))
		return false, nil
	}
	s.meter.schedule.postpone(it, s.timing.retry.delay(it.attempts))
	return false, errors.Join(errProtocol, errors.New("the answer is not a receipt, a refusal or pending"))
}

// refuse moves a sample to the refused store (rule N2).
func (s *sender) refuse(it *item, d digest.Digest, endpoint string, r *ingestv1.Refusal) bool {
	if r.GetReason() == string(reason.UnknownBlock) {
		if s.refreshTrust != nil { // a recovery may have abandoned the block
			s.refreshTrust()
			s.meter.followRecovery()
		}
		if e, err := s.meter.box.Read(it.counter); err == nil {
			s.meter.known.drop(e.Sample.KnownHeight, e.Sample.KnownBlock)
		}
	}
	refusal := outbox.Refusal{
		Counter: it.counter, Sample: d.String(), Reason: r.GetReason(), Detail: r.GetDetail(),
		Endpoint: endpoint, RefusedAtUnixMilli: time.Now().UnixMilli(),
	}
	switch err := s.meter.box.Refuse(refusal); {
	case errors.Is(err, outbox.ErrNotPending): // the sample left the queue in the meantime
		s.meter.schedule.finish(it)
		return false
	case err != nil:
		s.postpone(it, err)
		return false
	}
	s.meter.counts.refused.Add(1)
	s.meter.schedule.finish(it)
	s.meter.alarm(s.meter.refusedAlarm(refusal))
	return true
}

// postpone raises an alarm for a disk error and schedules the sample for a retry.
func (s *sender) postpone(it *item, err error) {
	s.meter.alarm(Alarm{Kind: AlarmStorage, Counter: it.counter, Err: err})
	s.meter.schedule.postpone(it, s.timing.retry.delay(it.attempts))
}

// store writes verified receipts, batching those that have already arrived.
func (s *sender) store() {
	for first := range s.settled {
		batch := append(make([]settlement, 0, maxSettle), first)
		for len(batch) < maxSettle {
			select {
			case next, ok := <-s.settled:
				if ok {
					batch = append(batch, next)
					continue
				}
			default:
			}
			break
		}
		s.storeBatch(batch)
	}
}

func (s *sender) storeBatch(batch []settlement) {
	list := make([]outbox.Settlement, len(batch))
	for i, b := range batch {
		list[i] = outbox.Settlement{Counter: b.item.counter, Receipt: b.receipt}
	}
	err := s.meter.box.Settle(list)
	for _, b := range batch {
		if err != nil && s.meter.box.Has(b.item.counter) {
			s.postpone(b.item, err)
			continue
		}
		s.meter.counts.certified.Add(1)
		s.meter.schedule.finish(b.item)
		if s.meter.config.OnReceipt != nil {
			s.meter.config.OnReceipt(Receipt{Counter: b.item.counter, Sample: b.sample, Text: b.receipt,
				Path: s.meter.receiptPath(b.item.counter)})
		}
	}
	s.meter.pruneReceipts()
}

func (s *sender) connected(endpoint string) {
	s.meter.counts.sessions.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endpoint = endpoint
}

// connection returns the current gateway and the error that ended the last session, for Stats.
func (s *sender) connection() (endpoint, last string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last != nil {
		last = s.last.Error()
	}
	return s.endpoint, last
}
