package rpcserver

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// replyMargin is subtracted from a caller's deadline, so that the handler's timeout can be reported before the call
// is cut off. At most a tenth of the remaining time is subtracted.
const replyMargin = 100 * time.Millisecond

// pushback tells the client's gRPC library not to retry a call that a handler answered (gRFC A6). Only the caller
// can decide whether to retry a refusal. The library retries only calls that the transport lost.
var pushback = metadata.Pairs("grpc-retry-pushback-ms", "-1")

func (s *Server) identifyUnary(ctx context.Context, request any, _ *grpc.UnaryServerInfo,
	next grpc.UnaryHandler) (any, error) {
	return next(context.WithValue(ctx, peerKey{}, identify(ctx, s.options.Registry)), request)
}

func (s *Server) identifyStream(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo,
	next grpc.StreamHandler) error {
	ctx := stream.Context()
	return next(server, &streamWithContext{ServerStream: stream,
		ctx: context.WithValue(ctx, peerKey{}, identify(ctx, s.options.Registry))})
}

func (s *Server) mapUnary(ctx context.Context, request any, info *grpc.UnaryServerInfo,
	next grpc.UnaryHandler) (any, error) {
	response, err := next(ctx, request)
	if err != nil {
		err = s.mapError(ctx, info.FullMethod, err)
		_ = grpc.SetTrailer(ctx, pushback)
		return nil, err
	}
	return response, nil
}

func (s *Server) mapStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo,
	next grpc.StreamHandler) error {
	err := next(server, stream)
	if err != nil {
		err = s.mapError(stream.Context(), info.FullMethod, err)
		stream.SetTrailer(pushback)
	}
	return err
}

// mapError converts err to a gRPC status. An error without a reason is hidden from the caller, so mapError logs it.
func (s *Server) mapError(ctx context.Context, method string, err error) error {
	mapped := rpcerror.ToStatus(err)
	if entry, ok := rpcerror.Lookup(reason.Of(err)); ok { // a reason from another server may not be in the table
		s.refused.WithLabelValues(string(entry.Reason)).Inc()
	}
	if status.Code(mapped) == codes.Internal {
		s.options.Logger.ErrorContext(ctx, "internal error", "method", method, "error", err)
	}
	return mapped
}

func (s *Server) admitStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo,
	next grpc.StreamHandler) error {
	admitted, err := s.admit(stream.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	return next(server, &admittedStream{ServerStream: stream, server: s, admitted: admitted})
}

// admit authorises a call that has just begun.
func (s *Server) admit(ctx context.Context, method string) (*admission, error) {
	registry := s.options.Registry
	caller := PeerFrom(ctx)
	if err := s.allow.authorise(method, caller, registry); err != nil {
		return nil, err
	}
	if s.allow.isPublic(method) {
		return &admission{}, nil
	}
	a := &admission{authorise: func() error {
		return s.allow.authorise(method, holder(registry, caller.SPKI, true), registry)
	}}
	a.versioned, _ = registry.(identity.Versioned)
	return a, nil
}

// boundUnary gives every unary call a deadline a little before the caller's.
func (s *Server) boundUnary(ctx context.Context, request any, _ *grpc.UnaryServerInfo,
	next grpc.UnaryHandler) (any, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(s.config.UnaryTimeout)
	}
	left := time.Until(deadline)
	if left <= 0 {
		return nil, context.DeadlineExceeded
	}
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(-min(replyMargin, left/10)))
	defer cancel()
	return next(ctx, request)
}

// recovered turns a handler's panic into an internal error. A panic must not corrupt state that is shared with
// other calls. Code that cannot guarantee this runs outside handlers, where a panic ends the process.
func (s *Server) recovered(ctx context.Context, cause any) error {
	s.options.Logger.ErrorContext(ctx, "handler panicked", "panic", fmt.Sprint(cause), "stack", string(debug.Stack()))
	return status.Error(codes.Internal, "internal error; see the server's log")
}

// streamWithContext replaces the context of a stream.
type streamWithContext struct {
	grpc.ServerStream
	ctx context.Context //nolint:containedctx // this is how gRPC passes a context to a stream's handler.
}

func (s *streamWithContext) Context() context.Context { return s.ctx }

// perCall wraps an interceptor so that it does not see the individual messages of a stream. The interceptor can
// still change the context and see the end of the call.
func perCall(intercept grpc.StreamServerInterceptor) grpc.StreamServerInterceptor {
	return func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		return intercept(server, stream, info, func(server any, changed grpc.ServerStream) error {
			return next(server, &streamWithContext{ServerStream: stream, ctx: changed.Context()})
		})
	}
}

// admission authorises every message of a call again, because a registration may end while the call is open. With a
// versioned registry it does so only when the version has changed.
type admission struct {
	authorise func() error       // nil if the method is public
	versioned identity.Versioned // nil if the registry is not versioned

	received, sent digest.Digest // registry version at the last authorisation; one for each direction's goroutine
}

func (a *admission) renew(under *digest.Digest) error {
	if a.authorise == nil {
		return nil
	}
	if a.versioned == nil {
		return a.authorise()
	}
	now := a.versioned.Version()
	if now == *under {
		return nil
	}
	if err := a.authorise(); err != nil {
		return err
	}
	*under = now
	return nil
}

// admittedStream checks every message of a stream.
type admittedStream struct {
	grpc.ServerStream
	server   *Server
	admitted *admission
}

func (s *admittedStream) RecvMsg(message any) error {
	return s.server.receive(s.Context(), s.admitted, s.ServerStream.RecvMsg, message)
}

func (s *admittedStream) SendMsg(message any) error {
	if err := s.admitted.renew(&s.admitted.sent); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(message)
}

// callLogger adapts slog to the middleware, which uses the same level values.
func callLogger(logger *slog.Logger) logging.Logger {
	return logging.LoggerFunc(func(ctx context.Context, level logging.Level, message string, fields ...any) {
		logger.Log(ctx, slog.Level(level), message, fields...)
	})
}

// levelOf returns the log level for a status code. To keep the hot path quiet, it logs successes and ordinary
// refusals at debug level, and server faults as errors.
func levelOf(code codes.Code) logging.Level {
	switch code {
	case codes.Internal, codes.DataLoss, codes.Unknown, codes.Unimplemented:
		return logging.LevelError
	case codes.PermissionDenied, codes.Unauthenticated:
		return logging.LevelWarn
	default:
		return logging.LevelDebug
	}
}

func callerFields(ctx context.Context) logging.Fields {
	caller := PeerFrom(ctx)
	fields := logging.Fields{"peer.role", string(caller.Role)}
	if caller.ID != "" {
		fields = append(fields, "peer.id", caller.ID, "peer.organisation", caller.Organisation)
	}
	if caller.SPKI != (identity.SPKI{}) {
		fields = append(fields, "peer.spki", identity.Short(caller.SPKI))
	}
	return fields
}

// Overloaded returns the error for a handler whose queue is full: RESOURCE_EXHAUSTED with the delay after which the
// caller may retry. queue names the queue and its limit, such as "proposals, 256 of 256".
func Overloaded(queue string, retryAfter time.Duration) error {
	return rpcerror.With(reason.New(reason.Overloaded, "queue full: %s", queue), rpcerror.RetryAfter(retryAfter))
}
