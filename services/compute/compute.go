// Package compute implements an endorser, which recomputes results in the sandbox and signs them for one
// organisation.
//
// Source: architecture, "The life of a measurement"; the paper,
// section VI-C.
//
// Invariants:
//
//   - The endorser trusts only the certified ledger, which it follows itself.
//   - The endorser is ready once it has caught up with the certified height.
package compute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/callers"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/sandbox"
	"github.com/lacre-metrology/lacre/services/compute/internal/api"
	"github.com/lacre-metrology/lacre/services/compute/internal/endorse"
	"github.com/lacre-metrology/lacre/services/compute/internal/modules"
	"github.com/lacre-metrology/lacre/services/internal/node"
	"github.com/lacre-metrology/lacre/services/internal/settings"
)

// Config is one endorser's configuration.
type Config struct {
	NodeID         string           `yaml:"node_id" doc:"this endorser's id, as registered on the ledger"`
	TLSKey         string           `yaml:"tls_key" doc:"file of the TLS key (PKCS#8 PEM, mode 0600)"`
	TLSCertificate string           `yaml:"tls_certificate" doc:"file of a certificate chain of that key (PEM), for third-party TLS clients; empty: the node uses a self-signed one"`
	TLSP256        identity.Pair    `yaml:"tls_p256" doc:"second TLS key, P-256, presented to clients that do not support Ed25519 (BoringSSL, Mbed TLS)"`
	SigningKey     string           `yaml:"signing_key" doc:"file of the key that signs endorsements and events"`
	Modules        string           `yaml:"modules" doc:"directory of the installed modules"`
	RepeatShare    float64          `yaml:"repeat_share" doc:"largest share of this machine's CPU for repeating results on the interpreter, above 0 to 1; 0 means 0.05. Endorsers on one machine share it"`
	Server         rpcserver.Config `yaml:"server" doc:"the gRPC server"`
	Ledger         follower.Config  `yaml:"ledger" doc:"the ledger to follow"`
	Admin          admin.Config     `yaml:"admin" doc:"metrics, profiles, health and version over HTTP, for the operator"`
	Tracing        tracing.Config   `yaml:"tracing" doc:"traces of measurements, to an OpenTelemetry collector"`

	// InterpreterOnly is omitted when false, so that earlier releases can read generated files.
	InterpreterOnly bool `yaml:"interpreter_only,omitempty" doc:"true: never compile a module; safer, but much slower"`
}

// About describes the program that reads this configuration.
func (*Config) About() string {
	return `Runs an endorser. It computes measured values from the signed samples of meters, with the
software that a notified body approved, and signs the results.`
}

// Validate reports every wrong field.
func (c *Config) Validate() error {
	var p settings.Problems
	p.Add("node_id", record.CheckID(c.NodeID))
	p.Require("tls_key", c.TLSKey)
	p.Require("signing_key", c.SigningKey)
	p.Require("modules", c.Modules)
	p.If(c.RepeatShare < 0 || c.RepeatShare > 1, "repeat_share", "is %v, want 0 to 1", c.RepeatShare)
	return errors.Join(p...)
}

// Service is an endorser. Create it with New, then call either Run (once) or Close.
type Service struct {
	node     *node.Node
	engine   *sandbox.Engine
	events   *follower.Reporter
	modules  *modules.Modules
	endorser *endorse.Endorser

	interpreterOnly bool
}

const (
	// maxMessageBytes is large enough for a batch of samples with their raw vectors. Gateways keep their batches
	// far smaller.
	maxMessageBytes = 8 << 20
	// maxStreams limits the concurrent batches of one gateway. Together with maxMessageBytes, it limits the memory
	// that a gateway can occupy.
	maxStreams = 32
	// crossCheckWait is how long a batch waits for the interpreter to repeat one result. The interpreter is many
	// times slower than compiled code, so it may need seconds for a heavy module.
	crossCheckWait = 100 * time.Millisecond
	// closeWait is how long a stopping endorser waits for the sandbox.
	closeWait = 5 * time.Second
)

// New loads the modules and opens the ports. Call Run to serve.
func New(ctx context.Context, c Config, log *slog.Logger) (_ *Service, err error) {
	if err := errors.Join(c.Validate(), c.Ledger.Validate()); err != nil {
		return nil, err
	}
	s := &Service{node: node.New("compute", c.NodeID, log), interpreterOnly: c.InterpreterOnly}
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
	s.events = follower.NewReporter(n.Follower, signing, n.Log)
	// The sandbox takes its share of GOMAXPROCS, which may include spare threads.
	repeatCores := cmp.Or(c.RepeatShare, sandbox.CrossCheckShare) * float64(endorse.Cores())
	scheduler := endorse.NewScheduler(endorse.Cores())
	s.engine, err = sandbox.NewEngine(ctx, sandbox.Config{
		MaxInstances: scheduler.MaxRuns(), InterpreterOnly: c.InterpreterOnly, OnDivergence: s.diverged,
		CrossCheckShare: repeatCores / float64(runtime.GOMAXPROCS(0)), CrossCheckWait: crossCheckWait,
	})
	if err != nil {
		return nil, err
	}
	if c.InterpreterOnly {
		n.Log.InfoContext(ctx, "modules run only on the interpreter")
	}
	stopAnswering := node.AnswerWhileStarting(c.Admin, "compute", c.NodeID)
	s.modules, err = modules.Open(ctx, c.Modules, s.engine, n.Log) // compiles every module
	stopAnswering()
	if err != nil {
		return nil, err
	}
	s.endorser = &endorse.Endorser{NetworkID: n.Follower.NetworkID(), NodeID: c.NodeID, Signer: signing,
		Programs: s.modules, Scheduler: scheduler, Log: n.Log, Traces: n.Traces, Ran: observe(n.Metrics)}
	n.Metrics.MustRegister(s.gauges())
	c.Server.MaxMessageBytes = cmp.Or(c.Server.MaxMessageBytes, maxMessageBytes)
	c.Server.MaxStreams = cmp.Or(c.Server.MaxStreams, maxStreams)
	if err := n.Listen(c.Server, rpcserver.Options{Allow: callers.Compute()}); err != nil {
		return nil, err
	}
	computev1.RegisterComputeServiceServer(n, api.New(n.Follower, s.events, s.endorser, s.modules, n.Log))
	n.Probes["scheduler"] = scheduler.Probe
	n.Probes["modules"] = func() { s.modules.List() }
	if err := n.OpenAdmin(c.Admin, nil); err != nil {
		return nil, err
	}
	return s, nil
}

// Reload applies the replica list of a changed configuration without interrupting service. If it returns an error,
// nothing has changed.
func (s *Service) Reload(c Config) error {
	if err := errors.Join(c.Validate(), c.Ledger.Validate()); err != nil {
		return err
	}
	if c.InterpreterOnly != s.interpreterOnly {
		return errors.New("interpreter_only: changing it needs a restart")
	}
	return s.node.Follower.SetReplicas(c.Ledger.Replicas)
}

// Addr returns the address of the gRPC server.
func (s *Service) Addr() net.Addr { return s.node.Server.Addr() }

// AdminAddr returns the address of the admin port, or nil if there is none.
func (s *Service) AdminAddr() net.Addr { return s.node.Admin.Addr() }

// Close releases what New opened. Use it only for a service that is never run.
func (s *Service) Close() error {
	err := s.node.Close()
	if s.engine != nil {
		err = errors.Join(err, s.engine.Close(context.Background()))
	}
	return err
}

// Run serves until ctx ends. Before it returns, it finishes the batches in flight and records pending events.
func (s *Service) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, s.closeEngine(ctx), s.node.Follower.Close()) }()
	run := s.node.Runner()
	run.AddFunc("events", s.events.Run)
	run.AddFunc("readiness", s.node.Ready)
	run.AddFunc("grpc", s.node.Server.Run)
	return run.Run(ctx)
}

// closeEngine closes the sandbox. After closeWait, it stops the cross-checks in the background, which may take
// minutes.
func (s *Service) closeEngine(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWait)
	defer cancel()
	err := s.engine.Close(ctx)
	if ctx.Err() != nil {
		s.node.Log.InfoContext(ctx, "stopped unfinished cross-checks", "waited", closeWait)
	}
	return err
}

// describeDivergence describes how the engines differ. It omits the results, because events are public and
// measurements may not be.
func describeDivergence(d sandbox.Divergence) string {
	of := func(r sandbox.Result) string { return fmt.Sprintf("%s with code %d", r.Outcome, r.Code()) }
	text := fmt.Sprintf("compiler: %s; interpreter: %s", of(d.Compiled), of(d.Interpreted))
	if of(d.Compiled) == of(d.Interpreted) {
		text += "; results or fuel differ"
	}
	return text
}

// diverged records that the compiler and the interpreter disagreed. The module then runs only on the interpreter,
// so this happens once per module unless calls overlap.
func (s *Service) diverged(d sandbox.Divergence) {
	s.node.Log.Warn("compiler and interpreter differ; the module now runs only on the interpreter",
		"algorithm", digest.Digest(d.Module), "compiler", fmt.Sprintf("%.200s", d.Compiled),
		"interpreter", fmt.Sprintf("%.200s", d.Interpreted))
	if err := s.modules.Distrust(d.Module); err != nil {
		s.node.Log.Error(
			"cannot save that a module must stay on the interpreter; the setting will be lost on restart",
			"algorithm", digest.Digest(d.Module), "error", err)
	}
	err := s.events.Report(&recordv1.EventReport{
		NetworkId: s.endorser.NetworkID.Bytes(), Reporter: s.endorser.NodeID,
		Kind:    recordv1.EventKind_EVENT_KIND_ENGINE_DIVERGENCE,
		Subject: record.SubjectAlgorithm(d.Module),
		Detail:  describeDivergence(d),
	})
	if err != nil {
		s.node.Log.Error("a difference between compiler and interpreter could not be recorded", "algorithm",
			digest.Digest(d.Module), "error", err)
	}
}
