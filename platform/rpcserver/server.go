// Package rpcserver is the gRPC server that all services share: mutual TLS, an allow-list of roles for each method,
// limits, errors, logs, metrics, traces, health and reflection.
//
// Source: architecture, rule N1; gRPC core concepts (deadlines), gRPC health checking protocol, gRFC A6 (retry
// pushback), gRFC A8/A9 (keepalive).
//
// Invariants:
//   - a method without an entry in the allow-list is never served, and the server does not start with such a
//     method;
//   - the caller's role is looked up in the registry for each call and each message of a stream, so that a
//     revocation also affects established connections;
//   - a caller is authorised before its message is read, and no message is decoded before its bytes and its elements
//     have been counted;
//   - a caller without a registered key has lower limits, on each message and on its connection;
//   - every error sent to a caller has passed through package rpcerror.
package rpcserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	grpcprometheus "github.com/grpc-ecosystem/go-grpc-middleware/providers/prometheus"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/recovery"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/tracing"
)

// Config holds the operator's settings. The zero value of every field except Listen is usable.
type Config struct {
	Listen            string        `yaml:"listen" doc:"host:port to listen on; port 0 takes a free one"`
	MaxMessageBytes   int           `yaml:"max_message_bytes" doc:"largest request or answer; 0 means the service's own default"`
	MaxStreams        uint32        `yaml:"max_streams" doc:"concurrent calls on one connection; 0 means 1024"`
	UnaryTimeout      time.Duration `yaml:"unary_timeout" doc:"deadline of a unary call that sets none; 0 means 30s"`
	StopGrace         time.Duration `yaml:"stop_grace" doc:"time for calls in flight when stopping; 0 means 10s"`
	WithoutReflection bool          `yaml:"without_reflection" doc:"true hides the list of methods (gRPC reflection)"`
}

// DefaultMaxMessageBytes is the message size limit if neither the configuration nor the service sets one. It fits a
// submission of a few hundred records with their raw vectors.
const DefaultMaxMessageBytes = 16 << 20

// maxHeaderBytes limits the headers of a call, which gRPC decodes before the caller can be authorised.
const maxHeaderBytes = 64 << 10

// Validate reports every invalid field.
func (c Config) Validate() error {
	var failures []error
	if err := config.CheckListen(c.Listen); err != nil {
		failures = append(failures, fmt.Errorf("listen: %w", err))
	}
	if c.MaxMessageBytes < 0 {
		failures = append(failures, fmt.Errorf("max_message_bytes: %d, must not be negative", c.MaxMessageBytes))
	}
	if c.UnaryTimeout < 0 || c.StopGrace < 0 {
		failures = append(failures,
			fmt.Errorf("unary_timeout %s, stop_grace %s: must not be negative", c.UnaryTimeout, c.StopGrace))
	}
	return errors.Join(failures...)
}

func (c Config) withDefaults() Config {
	c.MaxMessageBytes = cmp.Or(c.MaxMessageBytes, DefaultMaxMessageBytes)
	c.MaxStreams = cmp.Or(c.MaxStreams, 1024)
	c.UnaryTimeout = cmp.Or(c.UnaryTimeout, 30*time.Second)
	c.StopGrace = cmp.Or(c.StopGrace, 10*time.Second)
	return c
}

// Options holds the settings that the program supplies.
type Options struct {
	Node     *identity.Node        // required: the server's key
	Registry identity.Registry     // identifies callers; nil treats all as unregistered
	Allow    Allow                 // required: who may call what; health and reflection are always public
	Logger   *slog.Logger          // nil means slog.Default()
	Metrics  prometheus.Registerer // nil means that metrics are not exported
	Traces   *tracing.Traces       // calls join the trace that they carry; nil disables tracing
	// WindowBytes is the flow-control window of a stream and of a connection. With 0, gRPC sizes the window
	// dynamically, up to 16 MiB, using pings. The pings cost nothing on a few busy connections. With 600 meters on one
	// gateway, however, disabling them saves a tenth of the CPU time.
	WindowBytes int32
	// MobileClients suits clients on slow, metered links: a silent connection is pinged after 5 minutes instead of 30
	// seconds, TCP keepalives are off, and handshakes and acknowledgements may take longer.
	MobileClients bool
}

// Server is a listening gRPC server. Register services on it, then Run it.
type Server struct {
	config   Config
	options  Options
	allow    Allow
	listener net.Listener
	grpc     *grpc.Server
	health   *health.Server
	draining chan struct{} // closed when Run begins to stop
	metrics  *grpcprometheus.ServerMetrics
	refused  *prometheus.CounterVec
	heavy    *rate.Limiter // paces the heavy messages of anonymous callers
}

// New returns a server that is already listening, so that Addr is known before Run. It serves nothing until Run.
// Call Close if Run is never called.
func New(config Config, options Options) (*Server, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("rpc server: %w", err)
	}
	if options.Node == nil {
		return nil, errors.New("rpc server: no node key")
	}
	options.Logger = cmp.Or(options.Logger, slog.Default())
	s := &Server{config: config.withDefaults(), options: options, allow: options.Allow.clone(),
		health: health.NewServer(), draining: make(chan struct{}),
		heavy: rate.NewLimiter(heavyWeightPerSecond, heavyWeightBurst)}
	s.metrics = grpcprometheus.NewServerMetrics(grpcprometheus.WithServerHandlingTimeHistogram())
	s.refused = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "lacre_rpc_refusals_total", Help: "Calls refused since the start, by reason.",
	}, []string{"reason"})
	if options.Metrics != nil {
		if err := errors.Join(options.Metrics.Register(s.metrics), options.Metrics.Register(s.refused)); err != nil {
			return nil, fmt.Errorf("rpc server: %w", err)
		}
	}
	s.grpc = grpc.NewServer(s.serverOptions()...)
	var listen net.ListenConfig
	if options.MobileClients {
		listen.KeepAlive = -1
	}
	listener, err := sockets.Listen(listen, config.Listen)
	if err != nil {
		return nil, fmt.Errorf("rpc server: %w", err)
	}
	s.listener = listener
	return s, nil
}

// serverOptions returns the gRPC options. The interceptors are, from the outermost: identification, metrics,
// logging, error mapping, panic recovery and authorisation. For a unary call, guardUnary does the last.
func (s *Server) serverOptions() []grpc.ServerOption {
	logger := callLogger(s.options.Logger)
	loggingOptions := []logging.Option{
		logging.WithLogOnEvents(logging.FinishCall),
		logging.WithLevels(levelOf),
		logging.WithFieldsFromContext(callerFields),
	}
	onPanic := recovery.WithRecoveryHandlerContext(s.recovered)
	var window []grpc.ServerOption
	if n := s.options.WindowBytes; n > 0 {
		window = []grpc.ServerOption{grpc.StaticStreamWindowSize(n), grpc.StaticConnWindowSize(n)}
	}
	handshake, pings := 10*time.Second, keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}
	if s.options.MobileClients { // gRPC also uses Timeout as TCP_USER_TIMEOUT
		handshake, pings = 30*time.Second, keepalive.ServerParameters{Time: 5 * time.Minute, Timeout: time.Minute}
	}
	return append(window,
		grpc.Creds(boundedCredentials{credentials.NewTLS(s.options.Node.ServerTLS()), s}),
		grpc.ForceServerCodecV2(rawCodec{encoding.GetCodecV2(protocodec.Name)}),
		//nolint:staticcheck // SA1019: its successor applies to the whole process, including clients.
		grpc.RPCDecompressor(keepCompressed{}),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		// TLS already buffers a partly read record. A second buffer for each connection would only add a copy.
		grpc.ReadBufferSize(0),
		grpc.MaxRecvMsgSize(s.config.MaxMessageBytes),
		grpc.MaxSendMsgSize(s.config.MaxMessageBytes),
		grpc.MaxConcurrentStreams(s.config.MaxStreams),
		grpc.ConnectionTimeout(handshake),
		grpc.KeepaliveParams(pings),
		// rpcclient pings every 20 s; much more frequent pings are rejected.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 10 * time.Second,
			PermitWithoutStream: true}),
		s.options.Traces.ServerOption(),
		grpc.ChainUnaryInterceptor(
			s.identifyUnary,
			s.metrics.UnaryServerInterceptor(),
			logging.UnaryServerInterceptor(logger, loggingOptions...),
			s.mapUnary,
			recovery.UnaryServerInterceptor(onPanic),
		),
		grpc.ChainStreamInterceptor(
			s.identifyStream,
			perCall(s.metrics.StreamServerInterceptor()),
			perCall(logging.StreamServerInterceptor(logger, loggingOptions...)),
			s.mapStream,
			recovery.StreamServerInterceptor(onPanic),
			s.admitStream,
		),
	)
}

// RegisterService makes Server a grpc.ServiceRegistrar: pb.RegisterXServer(server, impl).
func (s *Server) RegisterService(desc *grpc.ServiceDesc, implementation any) {
	s.grpc.RegisterService(s.guarded(*desc), implementation)
}

// Addr returns the address on which the server listens.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// SetServing tells the health service whether a service ("" for the server as a whole) is ready. A service that was
// never set is unknown to health checks. The server as a whole is serving once Run starts, unless it was set
// earlier.
func (s *Server) SetServing(service string, ready bool) {
	status := healthv1.HealthCheckResponse_NOT_SERVING
	if ready {
		status = healthv1.HealthCheckResponse_SERVING
	}
	s.health.SetServingStatus(service, status)
}

// Ready reports for each service whether it is serving, from the same data that health checks use. The key "" is
// the server as a whole.
func (s *Server) Ready() map[string]bool {
	list, err := s.health.List(context.Background(), &healthv1.HealthListRequest{})
	if err != nil {
		return map[string]bool{"": false} // more services than the library lists: report not ready rather than guess
	}
	ready := make(map[string]bool, len(list.GetStatuses()))
	for service, status := range list.GetStatuses() {
		ready[service] = status.GetStatus() == healthv1.HealthCheckResponse_SERVING
	}
	return ready
}

// Close releases the port of a server that was never run.
func (s *Server) Close() error {
	s.grpc.Stop()
	if err := s.listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// Run serves until ctx is cancelled. It then refuses new calls, gives calls in flight the grace period to finish,
// cancels the rest and returns nil. If handlers keep running even then, it returns an error. Run fails immediately
// if the allow-list does not match the registered services.
func (s *Server) Run(ctx context.Context) error {
	if err := s.allow.check(s.grpc.GetServiceInfo()); err != nil {
		return errors.Join(fmt.Errorf("rpc server: %w", err), s.Close())
	}
	s.registerBuiltIn()
	s.metrics.InitializeMetrics(s.grpc)
	s.options.Logger.InfoContext(ctx, "serving", "address", s.Addr().String(), "spki",
		identity.Short(s.options.Node.SPKI()))

	served := make(chan error, 1)
	go func() { served <- s.grpc.Serve(s.listener) }()
	select {
	case err := <-served:
		return fmt.Errorf("rpc server: %w", err)
	case <-ctx.Done():
	}
	s.health.Shutdown()
	close(s.draining)
	return s.stop(ctx)
}

// registerBuiltIn adds health and reflection, and opens them to everybody. They are serving until the server stops.
func (s *Server) registerBuiltIn() {
	before := s.grpc.GetServiceInfo()
	healthv1.RegisterHealthServer(s, &watchedHealth{Server: s.health, draining: s.draining})
	if !s.config.WithoutReflection {
		reflection.Register(s.grpc) // it has only streams, which the interceptors guard
	}
	for service, info := range s.grpc.GetServiceInfo() {
		if _, own := before[service]; own {
			continue
		}
		s.SetServing(service, true)
		for _, m := range info.Methods {
			s.allow["/"+service+"/"+m.Name] = []identity.Role{identity.RolePublic}
		}
	}
}

// stop takes at most two grace periods: one for calls to finish, and one for handlers to notice that they were
// cancelled. A handler that ignores its context may outlive both, and stop then returns an error.
func (s *Server) stop(ctx context.Context) error {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.grpc.GracefulStop()
	}()
	grace := time.NewTimer(s.config.StopGrace)
	defer grace.Stop()
	select {
	case <-stopped:
		return nil
	case <-grace.C:
	}
	s.options.Logger.WarnContext(ctx, "calls were cancelled at the end of the grace period", "grace",
		s.config.StopGrace)
	go s.grpc.Stop()
	grace.Reset(s.config.StopGrace)
	select {
	case <-stopped:
		return nil
	case <-grace.C:
		return fmt.Errorf("rpc server: handlers still run %s after they were cancelled", s.config.StopGrace)
	}
}
