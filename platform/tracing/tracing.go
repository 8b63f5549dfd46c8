// Package tracing sends OpenTelemetry traces of measurements to a collector. A trace shows where a measurement
// spent its time, from the meter's SDK through the gateway, the endorsers and the leader.
//
// Source: OpenTelemetry specification, Trace SDK and OTLP/gRPC; W3C Trace Context.
//
// Invariants:
//   - A nil *Traces disables tracing: every method works, records nothing, and adds no handler to any call.
//   - A slow or unreachable collector costs only a bounded queue. No call waits for the collector, and spans are
//     dropped when the queue is full.
//   - A trace affects no decision. Its sender chooses only its id. Each node samples by its own ratio, and nodes
//     with the same ratio select the same ids, so no caller makes a node export more than that.
//   - Only measurements are traced: a call that belongs to no span, such as a follower's stream, begins no trace.
package tracing

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	metricnoop "go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/version"
)

// DefaultRatio is the share of measurements that is traced unless the configuration says otherwise.
const DefaultRatio = 0.01

const (
	queueSpans    = 4096            // spans that wait for the collector; more are dropped
	batchSpans    = 512             // maximum number of spans in one export
	batchDelay    = 2 * time.Second // maximum wait before a partial batch is sent
	exportTimeout = 5 * time.Second // timeout of one export; a failed export is dropped, not retried
	flushTimeout  = 3 * time.Second // for sending the queued spans at shutdown
)

// Config holds the operator's settings. The zero value sends nothing.
type Config struct {
	Endpoint    string  `yaml:"endpoint" doc:"host:port of an OpenTelemetry collector (OTLP over gRPC); empty sends nothing"`
	Plaintext   bool    `yaml:"plaintext" doc:"true connects without TLS, such as to a collector on this machine"`
	CA          string  `yaml:"ca" doc:"file of the CA certificates (PEM) that verify the collector; empty: the system roots"`
	Certificate string  `yaml:"certificate" doc:"file of a client certificate chain (PEM) to present to the collector; empty presents none"`
	Key         string  `yaml:"key" doc:"file of that certificate's key (PEM)"`
	Ratio       float64 `yaml:"ratio" doc:"share of the measurements to trace, up to 1; 0 means 0.01. Nodes with the same ratio trace the same measurements"`
}

// Validate reports every invalid field.
func (c Config) Validate() error {
	var failures []error
	if c.Ratio < 0 || c.Ratio > 1 || c.Ratio != c.Ratio {
		failures = append(failures, fmt.Errorf("ratio: %v, want above 0 and up to 1", c.Ratio))
	}
	if c.Endpoint != "" {
		if err := config.CheckAddressOf(c.Endpoint, config.CollectorPort); err != nil {
			failures = append(failures, fmt.Errorf("endpoint: %w", err))
		}
	}
	if c.Plaintext && (c.CA != "" || c.Certificate != "") {
		failures = append(failures, errors.New("plaintext: true, and ca or certificate are given; without TLS they are not used"))
	}
	if (c.Certificate == "") != (c.Key == "") {
		failures = append(failures, fmt.Errorf("certificate %q and key %q: give both or neither", c.Certificate, c.Key))
	}
	return errors.Join(failures...)
}

// Options holds the settings that the program supplies.
type Options struct {
	Service string                // "ledger", "compute", ...
	NodeID  string                // as registered
	Metrics prometheus.Registerer // nil means that spans are not counted
	Logger  *slog.Logger          // nil means slog.Default()
}

// Traces creates and exports spans. Create it with New, then call Run or Close.
type Traces struct {
	provider *sdktrace.TracerProvider
	tracer   trace.Tracer
	log      *slog.Logger
}

// propagator writes and reads the W3C headers traceparent and tracestate.
var propagator = propagation.TraceContext{}

// New prepares the connection to the collector without waiting for it. If no endpoint is configured, New returns
// nil, which disables tracing.
func New(c Config, o Options) (*Traces, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	if c.Endpoint == "" {
		return nil, nil //nolint:nilnil // a nil *Traces is usable and disables tracing.
	}
	o.Logger = cmp.Or(o.Logger, slog.Default())
	security, err := c.security()
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	client, err := otlptrace.New(context.Background(), otlptracegrpc.NewClient(
		otlptracegrpc.WithEndpoint(c.Endpoint), security, otlptracegrpc.WithTimeout(exportTimeout),
		// No retries: they would add load to a failing collector, and spans are not worth keeping.
		otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig{}),
		// Use DNS only for addresses, as rpcclient does.
		otlptracegrpc.WithDialOption(grpc.WithDisableServiceConfig()),
	))
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	counted := newExporter(client, o.Logger)
	if o.Metrics != nil {
		if err := o.Metrics.Register(counted); err != nil {
			return nil, errors.Join(fmt.Errorf("tracing: %w", err), client.Shutdown(context.Background()))
		}
	}
	c.Ratio = cmp.Or(c.Ratio, DefaultRatio)
	provider := sdktrace.NewTracerProvider(
		sdktrace.WithSampler(newSampler(c.Ratio)),
		sdktrace.WithSpanProcessor(counter{counted}),
		sdktrace.WithBatcher(counted, sdktrace.WithMaxQueueSize(queueSpans), sdktrace.WithMaxExportBatchSize(batchSpans),
			sdktrace.WithBatchTimeout(batchDelay), sdktrace.WithExportTimeout(exportTimeout)),
		sdktrace.WithResource(resource.NewSchemaless(
			attribute.String("service.name", "lacre-"+o.Service),
			attribute.String("service.instance.id", o.NodeID),
			attribute.String("service.version", version.String()),
		)),
	)
	return &Traces{provider: provider, tracer: provider.Tracer("github.com/lacre-metrology/lacre"), log: o.Logger}, nil
}

// CheckFiles returns an error if a file that the configuration names cannot be used.
func (c Config) CheckFiles() error {
	_, err := c.security()
	return err
}

// security returns the transport option: TLS, unless the operator chose plaintext.
func (c Config) security() (otlptracegrpc.Option, error) {
	if c.Plaintext {
		return otlptracegrpc.WithInsecure(), nil
	}
	own := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.CA != "" {
		pool, err := keyfile.ReadPool(c.CA)
		if err != nil {
			return nil, fmt.Errorf("ca: %w", err)
		}
		own.RootCAs = pool
	}
	if c.Certificate != "" {
		pair, err := keyfile.ReadKeyPair(c.Certificate, c.Key)
		if err != nil {
			return nil, fmt.Errorf("certificate: %w", err)
		}
		own.Certificates = []tls.Certificate{pair}
	}
	return otlptracegrpc.WithTLSCredentials(credentials.NewTLS(own)), nil
}

// Run waits for ctx to end, then flushes the queued spans for a limited time and closes the connection. It returns
// nil even if the collector does not accept them.
func (t *Traces) Run(ctx context.Context) error {
	if t == nil {
		return nil
	}
	<-ctx.Done()
	t.end(context.WithoutCancel(ctx))
	return nil
}

// Close shuts down a Traces whose Run is never called.
func (t *Traces) Close() error {
	if t != nil {
		t.end(context.Background())
	}
	return nil
}

func (t *Traces) end(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	if err := t.provider.Shutdown(ctx); err != nil {
		t.log.WarnContext(ctx, "the last spans were not sent", "error", err)
	}
}

// ServerOption returns an option that adds incoming calls to the trace that they carry.
func (t *Traces) ServerOption() grpc.ServerOption {
	if t == nil {
		return grpc.EmptyServerOption{}
	}
	return grpc.StatsHandler(otelgrpc.NewServerHandler(t.handler()...))
}

// DialOption returns an option that makes outgoing calls propagate their trace context.
func (t *Traces) DialOption() grpc.DialOption {
	if t == nil {
		return grpc.EmptyDialOption{}
	}
	return grpc.WithStatsHandler(otelgrpc.NewClientHandler(t.handler()...))
}

func (t *Traces) handler() []otelgrpc.Option {
	return []otelgrpc.Option{
		otelgrpc.WithTracerProvider(t.provider), otelgrpc.WithPropagators(propagator),
		otelgrpc.WithMeterProvider(metricnoop.NewMeterProvider()), // calls are counted by the Prometheus interceptors
	}
}
