// Package rpcclient opens gRPC connections to nodes of the network. It uses TLS 1.3 with the server's key pinned or
// looked up in the registry, converts statuses to refusals, and sets default deadlines and retries.
//
// Source: architecture, rule N1; gRFC A6 (client retries), gRFC A8 (client keepalive).
//
// Invariants:
//   - no request is sent before the server has proved that it holds a key that the check accepts;
//   - a unary call always has a deadline;
//   - the library retries only calls that the transport lost. The caller decides whether to retry a call that a
//     server answered.
package rpcclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"time"

	grpcprometheus "github.com/grpc-ecosystem/go-grpc-middleware/providers/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/reach"
	"github.com/lacre-metrology/lacre/platform/tracing"
)

// DefaultMaxMessageBytes is exactly rpcserver's default, because both sides must agree.
const DefaultMaxMessageBytes = 16 << 20

// DefaultUnaryTimeout is the deadline of a unary call whose context has none.
const DefaultUnaryTimeout = 30 * time.Second

// retryPolicy retries a call that the transport lost (UNAVAILABLE without a response). This project's servers
// forbid retries of calls that they answered; see rpcserver. Every request in this project is idempotent, because a
// submission is identified by its bytes. The throttle stops retries while most calls fail.
const retryPolicy = `{
	"methodConfig": [{
		"name": [{}],
		"retryPolicy": {
			"maxAttempts": 4,
			"initialBackoff": "0.05s",
			"maxBackoff": "1s",
			"backoffMultiplier": 2,
			"retryableStatusCodes": ["UNAVAILABLE"]
		}
	}],
	"retryThrottling": {"maxTokens": 10, "tokenRatio": 0.1}
}`

// Options configures the client and identifies the expected server.
type Options struct {
	Node            *identity.Node                // the client's key; nil calls anonymously, in the public role
	Server          identity.Check                // required: identity.Pin(...) or identity.Registered(...)
	MaxMessageBytes int                           // largest request or answer; 0 means DefaultMaxMessageBytes
	UnaryTimeout    time.Duration                 // 0 means DefaultUnaryTimeout
	Metrics         *grpcprometheus.ClientMetrics // nil means none; one set serves all connections of a process
	Logger          *slog.Logger                  // nil means slog.Default()
	Traces          *tracing.Traces               // propagates the trace context of calls; nil disables that
}

// Dial prepares a connection to target ("host:port") without connecting yet. gRPC connects on the first call and
// reconnects whenever the connection is lost. If the server is unreachable or fails the check, the UNAVAILABLE
// error explains why (see cause.Connection). The caller must close the connection.
func Dial(target string, options Options) (*grpc.ClientConn, error) {
	if options.Server == nil {
		return nil, fmt.Errorf("dial %s: no check of the server's key is configured", target)
	}
	options.MaxMessageBytes = cmp.Or(options.MaxMessageBytes, DefaultMaxMessageBytes)
	options.UnaryTimeout = cmp.Or(options.UnaryTimeout, DefaultUnaryTimeout)
	options.Logger = cmp.Or(options.Logger, slog.Default())
	path, err := reach.New(target)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", target, err)
	}
	unary := []grpc.UnaryClientInterceptor{mapUnary(path), boundUnary(options.UnaryTimeout)}
	stream := []grpc.StreamClientInterceptor{mapStream(path)}
	if options.Metrics != nil {
		unary = append(unary, options.Metrics.UnaryClientInterceptor())
		stream = append(stream, options.Metrics.StreamClientInterceptor())
	}
	connection, err := grpc.NewClient(target, append(path.DialOptions(options.credentials(target)),
		grpc.WithDefaultServiceConfig(retryPolicy),
		grpc.WithDefaultCallOptions(
			grpc.MaxCallRecvMsgSize(options.MaxMessageBytes),
			grpc.MaxCallSendMsgSize(options.MaxMessageBytes),
		),
		// As in rpcserver: TLS already buffers a partly read record.
		grpc.WithReadBufferSize(0),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2,
				MaxDelay: time.Second},
			MinConnectTimeout: 5 * time.Second,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 20 * time.Second, Timeout: 10 * time.Second,
			PermitWithoutStream: true}),
		options.Traces.DialOption(),
		grpc.WithChainUnaryInterceptor(unary...),
		grpc.WithChainStreamInterceptor(stream...),
	)...)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", target, err)
	}
	return connection, nil
}

// credentials returns TLS credentials with the client's key. Their connections close when that key changes.
func (o Options) credentials(target string) credentials.TransportCredentials {
	plain := credentials.NewTLS(o.tls(target))
	if o.Node == nil {
		return plain
	}
	return renewing{plain, o.Node}
}

// tls returns the TLS configuration. It logs a rejected server key, because gRPC's retries hide handshake errors.
func (o Options) tls(target string) *tls.Config {
	check := func(spki identity.SPKI) error {
		err := o.Server(spki)
		if err != nil {
			o.Logger.Warn("server refused", "target", target, "error", err) //nolint:noctx // a TLS callback has no context.
		}
		return err
	}
	if o.Node == nil {
		return identity.AnonymousTLS(check)
	}
	return o.Node.ClientTLS(check)
}

func mapUnary(path *reach.Path) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, request, reply any, connection *grpc.ClientConn,
		invoke grpc.UnaryInvoker, callOptions ...grpc.CallOption) error {
		return path.Explain(invoke(ctx, method, request, reply, connection, callOptions...))
	}
}

func boundUnary(timeout time.Duration) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, request, reply any, connection *grpc.ClientConn,
		invoke grpc.UnaryInvoker, callOptions ...grpc.CallOption) error {
		if _, ok := ctx.Deadline(); !ok {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, timeout)
			defer cancel()
		}
		return invoke(ctx, method, request, reply, connection, callOptions...)
	}
}

func mapStream(path *reach.Path) grpc.StreamClientInterceptor {
	return func(ctx context.Context, desc *grpc.StreamDesc, connection *grpc.ClientConn, method string,
		open grpc.Streamer, callOptions ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, connection, method, callOptions...)
		if err != nil {
			return nil, path.Explain(err)
		}
		return &mappedStream{stream, path}, nil
	}
}

// mappedStream converts a stream's errors to refusals; io.EOF passes unchanged.
type mappedStream struct {
	grpc.ClientStream
	path *reach.Path
}

func (s *mappedStream) RecvMsg(message any) error {
	return s.path.Explain(s.ClientStream.RecvMsg(message))
}

func (s *mappedStream) SendMsg(message any) error {
	return s.path.Explain(s.ClientStream.SendMsg(message))
}
