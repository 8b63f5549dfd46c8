// Package ingest implements the gateway to which meters send their samples. The meters' owner runs it.
//
// Source: architecture, "The life of a measurement", rule N2.
//
// Invariants:
//
//   - The gateway is not trusted. Meters verify receipts, and endorsers and replicas verify samples.
package ingest

import (
	"cmp"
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
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/callers"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/mounted"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/services/ingest/internal/api"
	"github.com/lacre-metrology/lacre/services/ingest/internal/evidence"
	"github.com/lacre-metrology/lacre/services/ingest/internal/gateway"
	"github.com/lacre-metrology/lacre/services/internal/node"
	"github.com/lacre-metrology/lacre/services/internal/settings"
)

// Config is one gateway's configuration.
type Config struct {
	NodeID         string           `yaml:"node_id" doc:"this gateway's id, as registered on the ledger"`
	TLSKey         string           `yaml:"tls_key" doc:"file of the TLS key (PKCS#8 PEM, mode 0600)"`
	TLSCertificate string           `yaml:"tls_certificate" doc:"file of a certificate chain of that key (PEM), for third-party TLS clients; empty: the node uses a self-signed one"`
	TLSP256        identity.Pair    `yaml:"tls_p256" doc:"second TLS key, P-256, presented to clients that do not support Ed25519 (BoringSSL, Mbed TLS)"`
	SigningKey     string           `yaml:"signing_key" doc:"file of the key that signs events"`
	Server         rpcserver.Config `yaml:"server" doc:"the gRPC server"`
	Ledger         follower.Config  `yaml:"ledger" doc:"the ledger to follow and submit to"`
	Endorsers      []Endorser       `yaml:"endorsers" doc:"the contracted endorsers"`
	Gateways       []Gateway        `yaml:"gateways,omitempty" doc:"other gateways of this organisation, advertised to meters for failover"`
	BlockInterval  time.Duration    `yaml:"block_interval,omitempty" doc:"time between batches while the gateway is busy, at most 500ms; 0 means 200ms, and a negative value turns pacing off. Use one value on all gateways and replicas"`
	StuckAfter     time.Duration    `yaml:"stuck_after,omitempty" doc:"how long a meter may try to deliver without a new receipt before it is reported as stuck; 0 means 1m"`
	Evidence       EvidenceConfig   `yaml:"evidence" doc:"where sealed evidence is kept"`
	Admin          admin.Config     `yaml:"admin" doc:"metrics, profiles, health and version over HTTP, for the operator"`
	Tracing        tracing.Config   `yaml:"tracing" doc:"traces of measurements, to an OpenTelemetry collector"`
}

// Endorser is the address and TLS key of a contracted endorser.
type Endorser struct {
	NodeID  string `yaml:"node_id" doc:"its id, as registered on the ledger"`
	Address string `yaml:"address" doc:"host:port of its gRPC server"`
	SPKI    string `yaml:"spki" doc:"SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal"`
}

// Gateway is the address at which meters reach another gateway.
type Gateway struct {
	NodeID  string `yaml:"node_id" doc:"its id, as registered on the ledger"`
	Address string `yaml:"address" doc:"host:port at which meters reach it"`
}

// EvidenceConfig configures the store of sealed evidence.
type EvidenceConfig struct {
	Store    string `yaml:"store" doc:"a directory, or the URL of a bucket such as s3://NAME?region=R (keys in the environment or in ~/.aws); empty: evidence is not stored"`
	MaxBytes int64  `yaml:"max_bytes" doc:"maximum size of one sealed evidence object; 0 means 64 MiB"`
	// CollectAfter is raised to twice the network's lateness bound if it is set to less than that.
	CollectAfter time.Duration `yaml:"collect_after" doc:"how long to keep evidence that no record references; 0 means 2160h (90 days), the minimum is twice the network's lateness limit, and a negative value keeps it indefinitely"`
}

// About describes the program that reads this configuration.
func (*Config) About() string {
	return `Runs a gateway. It accepts signed samples from meters, has endorsers compute the measured
values, submits them to the ledger, and returns the receipts.`
}

// Validate reports every wrong field.
func (c *Config) Validate() error {
	var p settings.Problems
	p.Add("node_id", record.CheckID(c.NodeID))
	p.Require("tls_key", c.TLSKey)
	p.Require("signing_key", c.SigningKey)
	p = append(p, checkEndorsers(c.Endorsers)...)
	for i, g := range c.Gateways {
		p.Add(fmt.Sprintf("gateways[%d].node_id", i), record.CheckID(g.NodeID))
		p.Add(fmt.Sprintf("gateways[%d].address", i), config.CheckAddress(g.Address))
	}
	p.Add("block_interval", pace.Check(c.BlockInterval))
	p.If(c.StuckAfter < 0, "stuck_after", "%s, must not be negative", c.StuckAfter)
	p.If(c.Evidence.MaxBytes < 0, "evidence.max_bytes", "%d, must not be negative", c.Evidence.MaxBytes)
	return errors.Join(p...)
}

// addresses returns Gateways in the form that meters receive.
func (c *Config) addresses() (list []*ingestv1.GatewayAddress) {
	for _, g := range c.Gateways {
		list = append(list, &ingestv1.GatewayAddress{NodeId: g.NodeID, Address: g.Address})
	}
	return list
}

func checkEndorsers(list []Endorser) (p settings.Problems) {
	n := len(list)
	p.If(n == 0 || n > gateway.MaxEndorsers, "endorsers", "%d, want 1 to %d", n, gateway.MaxEndorsers)
	seen := make(map[string]bool)
	for i, e := range list {
		key := fmt.Sprintf("endorsers[%d].", i)
		p.If(seen[e.NodeID], key+"node_id", "%q is listed twice", e.NodeID)
		seen[e.NodeID] = true
		p.Add(key+"node_id", record.CheckID(e.NodeID))
		p.Add(key+"address", config.CheckAddressOf(e.Address, config.ComputePort))
		_, err := digest.ParseTyped(e.SPKI)
		p.Add(key+"spki", err)
	}
	return p
}

// Service is a gateway. Create it with New, then call either Run (once) or Close.
type Service struct {
	node      *node.Node
	endorsers endorserPool // the connections to the endorsers
	events    *follower.Reporter
	gateway   *gateway.Gateway
	health    *endorserHealth
	evidence  *evidence.Store  // nil if no evidence store is configured
	keeper    *evidence.Keeper // nil if no evidence store is configured

	collectAfter time.Duration // as configured
}

const (
	maxMessageBytes  = 8 << 20 // limit for messages to endorsers: a batch of samples with their raw vectors
	windowBytes      = 1 << 20 // flow-control window per meter: the largest sample plus some small ones
	maxSampleMessage = 1 << 20 // limit for messages from meters: one sample with its raw vector
)

// New opens the ports and prepares the connections. Call Run to serve.
func New(c Config, log *slog.Logger) (_ *Service, err error) {
	if err := errors.Join(c.Validate(), c.Ledger.Validate()); err != nil {
		return nil, err
	}
	s := &Service{node: node.New("ingest", c.NodeID, log), collectAfter: c.Evidence.CollectAfter}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	n := s.node
	if err := n.LoadIdentity(c.TLSKey, c.TLSCertificate, c.TLSP256); err != nil {
		return nil, err
	}
	signing, err := identity.ReadKey(c.SigningKey)
	if err != nil {
		return nil, err
	}
	if err := n.Follow(c.Ledger, c.Tracing); err != nil {
		return nil, err
	}
	s.endorsers.options = rpcclient.Options{Node: n.Identity, MaxMessageBytes: maxMessageBytes, Logger: n.Log,
		Traces: n.Traces}
	s.endorsers.registry = n.Follower.Registry()
	endorsers, err := s.endorsers.set(c.Endorsers, nil)
	if err != nil {
		return nil, err
	}
	n.Metrics.MustRegister(s.gauges())
	c.Server.MaxMessageBytes = cmp.Or(c.Server.MaxMessageBytes, maxSampleMessage)
	allow := callers.Ingest()
	if c.Evidence.Store != "" {
		maps.Copy(allow, callers.Evidence())
	}
	options := rpcserver.Options{Allow: allow, WindowBytes: windowBytes, MobileClients: true}
	if err := n.Listen(c.Server, options); err != nil {
		return nil, err
	}
	s.events = follower.NewReporter(n.Follower, signing, n.Log)
	s.gateway = gateway.New(n.Follower.NetworkID(), c.NodeID, n.Follower, s.events, endorsers, n.Log)
	s.gateway.Traces, s.gateway.Took = n.Traces, observe(n.Metrics)
	s.gateway.StuckAfter = c.StuckAfter
	s.gateway.SetInterval(pace.Interval(c.BlockInterval))
	s.gateway.SetAddresses(c.addresses())
	ingestv1.RegisterIngestServiceServer(n, api.New(s.gateway))
	if c.Evidence.Store != "" {
		if s.evidence, err = evidence.OpenMounted(context.Background(), c.Evidence.Store, mounted.Beside(c.SigningKey),
			n.Follower.NetworkID(), n.Log); err != nil {
			return nil, err
		}
		s.keeper = evidence.NewKeeper(c.NodeID, s.evidence, n.Follower, s.events, c.Evidence.MaxBytes, n.Log)
		evidencev1.RegisterEvidenceServiceServer(n, api.NewEvidence(s.keeper))
	}
	s.health = newEndorserHealth(n.Follower.Snapshot, n.Follower.Replicas, s.endorsers.current,
		func(enough, certification bool) {
			n.Server.SetServing(rpcserver.Endorsers, enough)
			n.Server.SetServing(rpcserver.Certification, certification)
		}, n.Log)
	s.health.diskTime = s.gateway.SetDiskTime
	n.Probes["samples"] = s.gateway.Probe
	if err := n.OpenAdmin(c.Admin, s.health.why); err != nil {
		return nil, err
	}
	return s, nil
}

// Reload applies the replicas, endorsers and gateways of a changed configuration without interrupting service. If it
// returns an error, nothing has changed.
func (s *Service) Reload(c Config) error {
	if err := errors.Join(c.Validate(), c.Ledger.Validate()); err != nil {
		return err
	}
	endorsers, err := s.endorsers.set(c.Endorsers,
		func() error { return s.node.Follower.SetReplicas(c.Ledger.Replicas) })
	if err != nil {
		return err
	}
	s.gateway.SetEndorsers(endorsers)
	s.gateway.SetAddresses(c.addresses())
	s.node.Log.Info("reloaded the endorser addresses", "endorsers", len(endorsers))
	return nil
}

// Addr returns the address of the gRPC server.
func (s *Service) Addr() net.Addr { return s.node.Server.Addr() }

// AdminAddr returns the address of the admin port, or nil if there is none.
func (s *Service) AdminAddr() net.Addr { return s.node.Admin.Addr() }

// Close releases what New opened. Use it only for a service that is never run.
func (s *Service) Close() error { return errors.Join(s.node.Close(), s.close()) }

// close closes the connections to the endorsers and to the evidence store.
func (s *Service) close() error {
	err := s.endorsers.close()
	if s.evidence != nil {
		err = errors.Join(err, s.evidence.Close())
	}
	return err
}

// Run serves until ctx ends. The gateway then stops accepting samples and answers those in flight, the server
// stops, and pending events are recorded.
func (s *Service) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, s.close(), s.node.Follower.Close()) }()
	run := s.node.Runner()
	run.AddFunc("events", s.events.Run)
	if s.keeper != nil {
		run.AddFunc("evidence", s.keeper.Run)
		if s.collectAfter >= 0 {
			run.AddFunc("collector",
				func(ctx context.Context) error { return s.keeper.RunCollector(ctx, s.collectAfter) })
		}
	}
	run.AddFunc("ledger time", s.gateway.Watch)
	run.AddFunc("attendance", s.health.run)
	run.AddFunc("stuck meters", s.gateway.LogStuck)
	run.AddFunc("grpc", s.node.Server.Run)
	run.AddFunc("gateway", s.gateway.Run)
	// The last to start is the first to stop, so health checks fail while the gateway answers its last samples.
	run.AddFunc("readiness", s.node.Ready)
	return run.Run(ctx)
}
