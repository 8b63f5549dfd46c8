// Package ingest is the gateway that meters send to, run by whoever owns them.
//
// Source: architecture, "The path of one measurement" step 2, rule N2.
//
// Invariants:
//   - Nobody trusts it: receipts are verified by meters, samples by endorsers
//     and replicas.
package ingest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/pace"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/callers"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/services/ingest/internal/api"
	"github.com/lacre-metrology/lacre/services/ingest/internal/evidence"
	"github.com/lacre-metrology/lacre/services/ingest/internal/gateway"
)

// Config is one gateway's configuration.
type Config struct {
	NodeID         string           `yaml:"node_id" doc:"this gateway's id, as registered on the ledger"`
	TLSKey         string           `yaml:"tls_key" doc:"file of the TLS key (PKCS#8 PEM, mode 0600)"`
	TLSCertificate string           `yaml:"tls_certificate" doc:"file of a certificate chain of that key (PEM), for other people's TLS tools; empty: the node signs one itself"`
	TLSP256        identity.Pair    `yaml:"tls_p256" doc:"second TLS key, P-256, shown to clients that cannot check Ed25519 (BoringSSL, Mbed TLS)"`
	SigningKey     string           `yaml:"signing_key" doc:"file of the key that signs events"`
	Server         rpcserver.Config `yaml:"server" doc:"the gRPC server"`
	Ledger         follower.Config  `yaml:"ledger" doc:"the ledger to follow and submit to"`
	Endorsers      []Endorser       `yaml:"endorsers" doc:"the contracted endorsers"`
	BlockInterval  time.Duration    `yaml:"block_interval,omitempty" doc:"time between batches while the gateway is busy, at most 500ms; 0 means 200ms, and a negative value turns pacing off. Use one value on all gateways and replicas"`
	Evidence       EvidenceConfig   `yaml:"evidence" doc:"where sealed evidence is kept"`
	Admin          admin.Config     `yaml:"admin" doc:"metrics, profiles, health and version over HTTP, for the operator"`
	Tracing        tracing.Config   `yaml:"tracing" doc:"traces of measurements, to an OpenTelemetry collector"`
}

// Endorser is where a contracted endorser is, and its TLS key.
type Endorser struct {
	NodeID  string `yaml:"node_id" doc:"its id, as registered on the ledger"`
	Address string `yaml:"address" doc:"host:port of its gRPC server"`
	SPKI    string `yaml:"spki" doc:"SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal"`
}

// EvidenceConfig says where sealed evidence is kept.
type EvidenceConfig struct {
	Store    string `yaml:"store" doc:"a directory, or the URL of a bucket such as s3://NAME?region=R (keys in the environment or in ~/.aws); empty: none is kept"`
	MaxBytes int64  `yaml:"max_bytes" doc:"largest sealed piece; 0 means 64 MiB"`
	// CollectAfter is raised to twice the network's lateness bound if it is below.
	CollectAfter time.Duration `yaml:"collect_after" doc:"how long evidence that no record names is kept; 0 means 2160h (90 days), the least is twice the network's lateness limit, and a negative value keeps all"`
}

// About says what the program is that reads this configuration.
func (*Config) About() string {
	return `Runs a gateway. It takes signed samples from meters, lets endorsers compute the measured
values, submits them to the ledger, and returns the receipts.`
}

// Validate reports every wrong field.
func (c *Config) Validate() error {
	var failures []error
	if err := record.CheckID(c.NodeID); err != nil {
		failures = append(failures, fmt.Errorf("node_id: %w", err))
	}
	for _, f := range []struct{ key, value string }{{"tls_key", c.TLSKey}, {"signing_key", c.SigningKey}} {
		if f.value == "" {
			failures = append(failures, fmt.Errorf("%s: is missing", f.key))
		}
	}
	failures = append(failures, checkEndorsers(c.Endorsers)...)
	if err := pace.Check(c.BlockInterval); err != nil {
		failures = append(failures, fmt.Errorf("block_interval: %w", err))
	}
	if c.Evidence.MaxBytes < 0 {
		failures = append(failures, fmt.Errorf("evidence.max_bytes: %d, must not be negative", c.Evidence.MaxBytes))
	}
	return errors.Join(failures...)
}

func checkEndorsers(list []Endorser) (failures []error) {
	if n := len(list); n == 0 || n > gateway.MaxEndorsers {
		failures = append(failures, fmt.Errorf("endorsers: %d, want 1 to %d", n, gateway.MaxEndorsers))
	}
	seen := make(map[string]bool)
	for i, e := range list {
		if seen[e.NodeID] {
			failures = append(failures, fmt.Errorf("endorsers[%d].node_id: %q is listed twice", i, e.NodeID))
		}
		seen[e.NodeID] = true
		if err := record.CheckID(e.NodeID); err != nil {
			failures = append(failures, fmt.Errorf("endorsers[%d].node_id: %w", i, err))
		}
		if err := config.CheckAddressOf(e.Address, config.ComputePort); err != nil {
			failures = append(failures, fmt.Errorf("endorsers[%d].address: %w", i, err))
		}
		if _, err := digest.ParseTyped(e.SPKI); err != nil {
			failures = append(failures, fmt.Errorf("endorsers[%d].spki: %w", i, err))
		}
	}
	return failures
}

// Service is a gateway. Make it with New, then Run it once, or Close it.
type Service struct {
	log        *slog.Logger
	node       *identity.Node
	follower   *follower.Follower
	server     *rpcserver.Server
	admin      *admin.Server
	traces     *tracing.Traces // nil when they are off
	panel      panel           // the connections to the endorsers
	events     *follower.Reporter
	gateway    *gateway.Gateway
	attendance *attendance
	evidence   *evidence.Store  // nil without a store
	keeper     *evidence.Keeper // nil without a store

	collectAfter time.Duration // as configured
}

const (
	maxMessageBytes  = 8 << 20 // a batch of samples with their raw vectors, to endorsers
	windowBytes      = 1 << 20 // of a meter's samples on their way unread: the largest, and room for small ones
	maxSampleMessage = 1 << 20 // one sample with its raw vector, from meters
)

// New opens the ports and prepares connections; Run serves.
func New(c Config, log *slog.Logger) (_ *Service, err error) {
	if err := errors.Join(c.Validate(), c.Ledger.Validate()); err != nil {
		return nil, err
	}
	s := &Service{log: log.With("node", c.NodeID), collectAfter: c.Evidence.CollectAfter}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	node, err := identity.LoadBoth(identity.Pair{Key: c.TLSKey, Certificate: c.TLSCertificate}, c.TLSP256)
	if err != nil {
		return nil, err
	}
	s.node = node
	signing, err := identity.ReadKey(c.SigningKey)
	if err != nil {
		return nil, err
	}
	metrics := admin.NewRegistry()
	if s.traces, err = tracing.New(c.Tracing,
		tracing.Options{Service: "ingest", NodeID: c.NodeID, Metrics: metrics, Logger: s.log}); err != nil {
		return nil, err
	}
	if s.follower, err = follower.New(c.Ledger, node, s.log, follower.WithTraces(s.traces)); err != nil {
		return nil, err
	}
	s.follower.FetchOnDemand()
	s.panel.options = rpcclient.Options{Node: node, MaxMessageBytes: maxMessageBytes, Logger: s.log, Traces: s.traces}
	s.panel.registry = s.follower.Registry()
	endorsers, err := s.panel.set(c.Endorsers, nil)
	if err != nil {
		return nil, err
	}
	metrics.MustRegister(admin.Certificate(node.NotAfter))
	metrics.MustRegister(s.follower.Gauges())
	metrics.MustRegister(s.gauges())
	config := c.Server
	if config.MaxMessageBytes == 0 {
		config.MaxMessageBytes = maxSampleMessage
	}
	allow := callers.Ingest()
	if c.Evidence.Store != "" {
		maps.Copy(allow, callers.Evidence())
	}
	if s.server, err = rpcserver.New(config,
		rpcserver.Options{Node: node, Registry: s.follower.Registry(), Allow: allow, Logger: s.log, Metrics: metrics,
			Traces: s.traces, WindowBytes: windowBytes}); err != nil {
		return nil, err
	}
	s.events = follower.NewReporter(s.follower, signing, s.log)
	s.gateway = gateway.New(s.follower.NetworkID(), c.NodeID, s.follower, s.events, endorsers, s.log)
	s.gateway.Traces, s.gateway.Took = s.traces, observe(metrics)
	s.gateway.Interval = pace.Interval(c.BlockInterval)
	ingestv1.RegisterIngestServiceServer(s.server, api.New(s.gateway))
	if c.Evidence.Store != "" {
		if s.evidence, err = evidence.OpenStore(context.Background(), c.Evidence.Store, s.follower.NetworkID(),
			s.log); err != nil {
			return nil, err
		}
		s.keeper = evidence.NewKeeper(c.NodeID, s.evidence, s.follower, s.events, c.Evidence.MaxBytes, s.log)
		evidencev1.RegisterEvidenceServiceServer(s.server, api.NewEvidence(s.keeper))
	}
	s.server.SetServing(ingestv1.IngestService_ServiceDesc.ServiceName, false)
	s.attendance = newAttendance(s.follower.Snapshot, s.follower.Replicas, s.panel.current,
		func(enough, certification bool) {
			s.server.SetServing(rpcserver.Endorsers, enough)
			s.server.SetServing(rpcserver.Certification, certification)
		}, s.log)
	s.admin, err = admin.New(c.Admin,
		admin.Options{Service: "ingest", NodeID: c.NodeID, Registry: metrics, Ready: s.server.Ready, Why: s.attendance.why,
			Logger: s.log})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Reload takes the replicas and the endorsers of a changed configuration, without a pause.
// After an error nothing has changed.
func (s *Service) Reload(c Config) error {
	if err := errors.Join(c.Validate(), c.Ledger.Validate()); err != nil {
		return err
	}
	endorsers, err := s.panel.set(c.Endorsers, func() error { return s.follower.SetReplicas(c.Ledger.Replicas) })
	if err != nil {
		return err
	}
	s.gateway.SetEndorsers(endorsers)
	s.log.Info("the addresses of the endorsers were read again", "endorsers", len(endorsers))
	return nil
}

// Addr is where the gRPC server listens.
func (s *Service) Addr() net.Addr { return s.server.Addr() }

// AdminAddr is where the admin port listens; nil when there is none.
func (s *Service) AdminAddr() net.Addr { return s.admin.Addr() }

// Close releases what New opened, of a service that is never run.
func (s *Service) Close() error {
	var failures []error
	if s.admin != nil {
		failures = append(failures, s.admin.Close())
	}
	if s.server != nil {
		failures = append(failures, s.server.Close())
	}
	return errors.Join(append(failures, s.traces.Close(), s.close())...)
}

// close ends the connections to others.
func (s *Service) close() error {
	var failures []error
	failures = append(failures, s.panel.close())
	if s.evidence != nil {
		failures = append(failures, s.evidence.Close())
	}
	if s.follower != nil {
		failures = append(failures, s.follower.Close())
	}
	return errors.Join(failures...)
}

// Run serves until ctx ends. Then the gateway takes no more samples and answers
// those on their way, the server ends, and events are recorded.
func (s *Service) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, s.close()) }()
	run := lifecycle.Runner{Logger: s.log}
	run.Add("admin", s.admin)   // the first to start is the last to stop
	run.Add("traces", s.traces) // what stops before it is still told
	run.AddFunc("tls files", func(ctx context.Context) error { return s.node.Run(ctx, s.log) })
	run.AddFunc("follower", s.follower.Run)
	run.AddFunc("events", s.events.Run)
	if s.keeper != nil {
		run.AddFunc("evidence", s.keeper.Run)
		if s.collectAfter >= 0 {
			run.AddFunc("collector",
				func(ctx context.Context) error { return s.keeper.RunCollector(ctx, s.collectAfter) })
		}
	}
	run.AddFunc("readiness", func(ctx context.Context) error {
		if err := s.follower.CatchUp(ctx); err != nil {
			return err
		}
		s.server.SetServing(ingestv1.IngestService_ServiceDesc.ServiceName, true)
		return nil
	})
	run.AddFunc("ledger time", s.gateway.Watch)
	run.AddFunc("attendance", s.attendance.run)
	run.AddFunc("grpc", s.server.Run)
	run.AddFunc("gateway", s.gateway.Run) // the last to start is the first to stop
	return run.Run(ctx)
}
