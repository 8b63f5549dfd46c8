package api

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// guard wraps every handler of both services.
//
// Invariants:
//   - Once a read has found damaged bytes, no more calls are served, because the rest of the disk cannot be trusted
//     either.
//   - After stop, no submission is accepted and waiting calls are cancelled. Only the streams of cosignatures go on,
//     until closeStreams.
type guard struct {
	fatal func(error) // stops the node; called once

	mu       sync.Mutex
	damage   error // the first damage found
	stopping bool
	running  int           // submissions in flight
	idle     chan struct{} // closed when stopping and running is 0

	stopped context.Context //nolint:containedctx // cancelling it cancels the context of every waiting call.
	release context.CancelFunc

	closed       context.Context //nolint:containedctx // like stopped, for the streams of cosignatures.
	closeStreams context.CancelFunc
}

func newGuard(fatal func(error)) *guard {
	g := &guard{fatal: fatal, idle: make(chan struct{})}
	g.stopped, g.release = context.WithCancel(context.Background())
	g.closed, g.closeStreams = context.WithCancel(context.Background())
	return g
}

// wrap returns a copy of the service with guarded handlers.
func (g *guard) wrap(service grpc.ServiceDesc) *grpc.ServiceDesc {
	methods := make([]grpc.MethodDesc, len(service.Methods))
	for i, m := range service.Methods {
		methods[i] = grpc.MethodDesc{MethodName: m.MethodName, Handler: func(server any, ctx context.Context,
			decode func(any) error, outer grpc.UnaryServerInterceptor) (any, error) {
			return m.Handler(server, ctx, decode, func(ctx context.Context, request any, info *grpc.UnaryServerInfo,
				handle grpc.UnaryHandler) (any, error) {
				guarded := func(ctx context.Context, request any) (response any, err error) {
					err = g.call(ctx, func(ctx context.Context) error {
						response, err = handle(ctx, request)
						return err
					})
					return response, err
				}
				if outer == nil {
					return guarded(ctx, request)
				}
				return outer(ctx, request, info, guarded)
			})
		}}
	}
	streams := make([]grpc.StreamDesc, len(service.Streams))
	for i, s := range service.Streams {
		streams[i] = s
		end := g.stopped
		if s.StreamName == "Cosignatures" {
			end = g.closed
		}
		streams[i].Handler = func(server any, stream grpc.ServerStream) error {
			return g.callUntil(stream.Context(), end, func(ctx context.Context) error {
				return s.Handler(server, &boundStream{ServerStream: stream, ctx: ctx})
			})
		}
	}
	service.Methods, service.Streams = methods, streams
	return &service
}

// boundStream is a stream whose context is cancelled when the replica stops.
type boundStream struct {
	grpc.ServerStream
	ctx context.Context //nolint:containedctx // this is how gRPC passes a context to a stream's handler.
}

func (s *boundStream) Context() context.Context { return s.ctx }

func (g *guard) call(ctx context.Context, handle func(context.Context) error) error {
	return g.callUntil(ctx, g.stopped, handle)
}

// callUntil runs a handler, and cancels it when end is done.
func (g *guard) callUntil(ctx, end context.Context, handle func(context.Context) error) error {
	if err := g.damaged(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(end, func() { cancel(errStopping) })()
	err := handle(ctx)
	var lost *storage.DataLossError
	if errors.As(err, &lost) {
		return g.fail(lost)
	}
	if errors.Is(err, storage.ErrNoHistory) {
		// Keep only the error that wraps ErrNoHistory directly. The outer ones name internal keys of the state.
		for errors.Is(errors.Unwrap(errors.Unwrap(err)), storage.ErrNoHistory) {
			err = errors.Unwrap(err)
		}
		return rpcerror.With(reason.New(reason.NotReady, "%v; try another replica", err), rpcerror.RetryAfter(retryDelay))
	}
	if err != nil && errors.Is(context.Cause(ctx), errStopping) {
		return errStopping
	}
	return err
}

var errStopping = reason.New(reason.NotReady, "this replica is stopping")

func (g *guard) damaged() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.damage
}

// fail records the first damage found, which every later call returns as its error.
func (g *guard) fail(lost *storage.DataLossError) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.damage == nil {
		g.damage = reason.New(reason.DataLoss, "the disk of this replica is damaged, so it has stopped serving: %v", lost)
		g.fatal(g.damage)
	}
	return g.damage
}

// enter registers a submission as in flight, until leave is called.
func (g *guard) enter() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopping {
		return reason.New(reason.NotLeader, "this replica is stopping")
	}
	g.running++
	return nil
}

func (g *guard) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running--; g.stopping && g.running == 0 {
		close(g.idle)
	}
}

// stop rejects new submissions and waits until the pending ones are answered or ctx ends. It then cancels all calls
// that are still waiting.
func (g *guard) stop(ctx context.Context) {
	g.mu.Lock()
	if !g.stopping {
		g.stopping = true
		if g.running == 0 {
			close(g.idle)
		}
	}
	g.mu.Unlock()
	select {
	case <-g.idle:
	case <-ctx.Done():
	}
	g.release()
}
