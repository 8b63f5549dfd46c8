package api

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/services/ingest/internal/gateway"
)

// SubmitStream receives samples as they arrive, and answers them in any order.
func (s *Server) SubmitStream(stream grpc.BidiStreamingServer[ingestv1.SubmitStreamRequest,
	ingestv1.SubmitStreamResponse]) error {
	ctx := stream.Context() // ends with this handler
	// A sample holds a slot from its arrival until its answer is sent. If no slot is in use, no answer is owed.
	slots := make(chan struct{}, s.maxInStream)
	out := &answers{changed: make(chan struct{}, 1)}
	go func() { out.end(s.receive(ctx, stream, slots, out)) }()
	// A sample that arrives just as the gateway stops may get no answer. The status then reports that the stream
	// was interrupted.
	defer context.AfterFunc(s.gateway.Taking(),
		func() { out.end(reason.New(reason.NotReady, "the gateway is stopping")) })()

	var ready []*ingestv1.SubmitResponse
	for {
		<-out.changed // avoids select, because waiting on several channels costs a microsecond per answer
		ready = out.take(ready)
		for _, response := range ready {
			if err := stream.Send(&ingestv1.SubmitStreamResponse{Submit: response}); err != nil {
				return err
			}
			<-slots
		}
		if ended, why := out.finished(); ended && ctx.Err() != nil {
			return ctx.Err()
		} else if ended && len(slots) == 0 {
			return why
		}
	}
}

// receive reads samples until the client is done, and submits each to the gateway. It starts no goroutine per
// sample, which would cost a tenth of a gateway's CPU time.
func (s *Server) receive(ctx context.Context,
	stream grpc.BidiStreamingServer[ingestv1.SubmitStreamRequest, ingestv1.SubmitStreamResponse], slots chan<- struct{},
	out *answers) error {
	source, done := sourceOf(ctx), ctx.Done()
	submit := func(request *ingestv1.SubmitRequest) {
		pendingAnswer := &pendingAnswer{out: out}
		id, err := s.gateway.Submit(source, request, func(a gateway.Answer) { pendingAnswer.settle(answer(a)) })
		if err != nil {
			pendingAnswer.settle(refusal(id, err))
			return
		}
		pendingAnswer.expireAfter(id, s.pendingAfter)
	}
	if source.Relays {
		ahead := newReadAhead(func(group []*ingestv1.SubmitRequest) { s.gateway.Prefetch(ctx, group) }, submit)
		defer ahead.finish()
		submit = ahead.add
	}
	for {
		request, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if request.GetSubmit() == nil {
			return reason.New(reason.Malformed, "a request of the stream has no sample")
		}
		select {
		case slots <- struct{}{}: // blocks while all slots are in use, so flow control slows the meter
		case <-done:
			return ctx.Err()
		}
		submit(request.GetSubmit())
	}
}

// answers queues the unsent answers of one stream. It holds at most one for each of the stream's slots.
type answers struct {
	changed chan struct{} // has capacity 1; signals that the fields below may have changed

	mu    sync.Mutex // guards the rest, and the fields of pendingAnswer
	ready []*ingestv1.SubmitResponse
	ended bool  // no more samples are read from the stream
	why   error // the stream's final status
}

// take returns the answers that are ready. It reuses the given slice, which the previous call returned.
func (a *answers) take(last []*ingestv1.SubmitResponse) []*ingestv1.SubmitResponse {
	clear(last)
	a.mu.Lock()
	defer a.mu.Unlock()
	ready := a.ready
	a.ready = last[:0]
	return ready
}

// finished reports whether the stream should end once no answer is owed, and with which error.
func (a *answers) finished() (ended bool, why error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ended, a.why
}

// end marks the stream as accepting no more samples. The first reason wins.
func (a *answers) end(why error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.ended {
		a.ended, a.why = true, why
	}
	a.wake()
}

// wake wakes the sender. It does not wait.
func (a *answers) wake() {
	select {
	case a.changed <- struct{}{}:
	default:
	}
}

// pendingAnswer is the answer to a sample of a stream; each sample gets exactly one.
type pendingAnswer struct {
	out     *answers
	settled bool
	late    *time.Timer // answers PENDING when it fires; nil before expireAfter is called
}

// settle queues the answer, unless the sample already has one. It does not block.
func (o *pendingAnswer) settle(response *ingestv1.SubmitResponse) {
	o.out.mu.Lock()
	defer o.out.mu.Unlock()
	if o.settled {
		return
	}
	o.settled = true
	if o.late != nil {
		o.late.Stop()
	}
	o.out.ready = append(o.out.ready, response)
	o.out.wake()
}

// expireAfter arranges to answer PENDING if the sample has no answer after the given time.
func (o *pendingAnswer) expireAfter(id digest.Digest, after time.Duration) {
	o.out.mu.Lock()
	defer o.out.mu.Unlock()
	if !o.settled {
		o.late = time.AfterFunc(after, func() { o.settle(pending(id)) })
	}
}
