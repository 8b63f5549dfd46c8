// Package node holds the parts that the gateway, the endorser and the approval service have in common: the TLS
// identity, the follower of the ledger, the gRPC server and the admin port.
package node

import (
	"context"
	"errors"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/platform/tracing"
)

// Node is the common part of a service. Call LoadIdentity, Follow, Listen and OpenAdmin in this order. Then either run
// the parts and close the Follower, or call Close.
type Node struct {
	Log      *slog.Logger
	Metrics  *prometheus.Registry
	Identity *identity.Node
	Traces   *tracing.Traces // nil if tracing is off
	Follower *follower.Follower
	Server   *rpcserver.Server
	Admin    *admin.Server
	Probes   map[string]func() // see admin.Options; the service adds its own before OpenAdmin

	kind, id string
	services []string // the gRPC services, whose health shows readiness
}

// New returns a node of a kind, such as "ingest". It opens nothing.
func New(kind, id string, log *slog.Logger) *Node {
	return &Node{Log: log.With("node", id), Metrics: admin.NewRegistry(), Probes: make(map[string]func()),
		kind: kind, id: id}
}

// LoadIdentity loads the TLS keys and their certificates. It exports the backup time that is stored beside them.
func (n *Node) LoadIdentity(key, certificate string, p256 identity.Pair) (err error) {
	n.Metrics.MustRegister(lastbackup.Gauge(key))
	n.Identity, err = identity.LoadBoth(identity.Pair{Key: key, Certificate: certificate}, p256)
	return err
}

// Follow prepares the connections to the ledger and to the collector of traces.
func (n *Node) Follow(ledger follower.Config, traces tracing.Config) (err error) {
	traced := tracing.Options{Service: n.kind, NodeID: n.id, Metrics: n.Metrics, Logger: n.Log}
	if n.Traces, err = tracing.New(traces, traced); err != nil {
		return err
	}
	if n.Follower, err = follower.New(ledger, n.Identity, n.Log, follower.WithTraces(n.Traces)); err != nil {
		return err
	}
	n.Follower.FetchOnDemand()
	n.Probes["register"] = n.Follower.Probe
	n.Metrics.MustRegister(admin.Certificate(n.Identity.NotAfter), n.Follower.Gauges())
	return nil
}

// Listen opens the gRPC port, and completes the options with the node's own parts.
func (n *Node) Listen(c rpcserver.Config, o rpcserver.Options) (err error) {
	o.Node = n.Identity
	o.Registry = n.Follower.Registry()
	o.Logger = n.Log
	o.Metrics = n.Metrics
	o.Traces = n.Traces
	n.Server, err = rpcserver.New(c, o)
	return err
}

// RegisterService implements grpc.ServiceRegistrar. The service is reported as not serving until Ready finds the node
// ready.
func (n *Node) RegisterService(desc *grpc.ServiceDesc, implementation any) {
	n.Server.RegisterService(desc, implementation)
	n.Server.SetServing(desc.ServiceName, false)
	n.services = append(n.services, desc.ServiceName)
}

// OpenAdmin opens the admin port. The callback explains why the service is not ready, and may be nil.
func (n *Node) OpenAdmin(c admin.Config, why func() []string) (err error) {
	reasons := func() []string {
		if problems := n.Follower.Problems(); len(problems) > 0 || why == nil {
			return problems
		}
		return why()
	}
	n.Admin, err = admin.New(c, admin.Options{Service: n.kind, NodeID: n.id, Registry: n.Metrics, Ready: n.Server.Ready,
		Why: reasons, Probes: n.Probes, Logger: n.Log})
	return err
}

// Runner returns a runner with the parts that start first and stop last. The caller adds Ready, the server and the
// service's own parts.
func (n *Node) Runner() *lifecycle.Runner {
	run := &lifecycle.Runner{Logger: n.Log}
	run.Add("admin", n.Admin)
	run.Add("traces", n.Traces) // still exports the spans of components that stop before it
	run.AddFunc("tls files", func(ctx context.Context) error { return n.Identity.Run(ctx, n.Log) })
	run.AddFunc("follower", n.Follower.Run)
	return run
}

// Ready marks the services as serving once the node has caught up with the certified height, and as not serving while
// the follower withholds its state. When ctx ends, it marks them as not serving and returns.
func (n *Node) Ready(ctx context.Context) error {
	defer n.setServing(false)
	return n.Follower.ReportReadiness(ctx, n.setServing)
}

func (n *Node) setServing(ready bool) {
	for _, service := range n.services {
		n.Server.SetServing(service, ready)
	}
}

// Close releases whatever was opened. Use it only for a node that is never run.
func (n *Node) Close() (err error) {
	if n.Admin != nil {
		err = n.Admin.Close()
	}
	if n.Server != nil {
		err = errors.Join(err, n.Server.Close())
	}
	err = errors.Join(err, n.Traces.Close())
	if n.Follower != nil {
		err = errors.Join(err, n.Follower.Close())
	}
	return err
}
