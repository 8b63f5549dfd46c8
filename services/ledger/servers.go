package ledger

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/callers"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/internal/api"
	"github.com/lacre-metrology/lacre/services/ledger/internal/propose"
	"github.com/lacre-metrology/lacre/services/ledger/internal/tiles"
)

const (
	// maxMessageBytes allows a submission of many measurements with their raw vectors.
	maxMessageBytes = 64 << 20
	// drainTimeout bounds how long a stopping replica waits for the certificates of accepted submissions.
	drainTimeout = 2 * time.Second
)

// servers holds all of this replica's servers except the ordering engine's.
type servers struct {
	api   *api.Server       // handles gRPC calls, and decides read access for tiles
	grpc  *rpcserver.Server // for clients and the other replicas
	tiles *tiles.Server     // for clients, over HTTP; nil when disabled
	admin *admin.Server     // for the operator
}

// openServers binds the ports for clients and for the other replicas.
func (s *Service) openServers(c *Config, clock func() time.Time, m *meters, metrics *prometheus.Registry) error {
	signing, err := identity.ReadKey(c.SigningKey)
	if err != nil {
		return err
	}
	network, err := state.GetConfig(s.ledger.store)
	if err != nil {
		return err
	}
	config := c.Server
	if config.MaxMessageBytes == 0 {
		config.MaxMessageBytes = maxMessageBytes
	}
	s.servers = new(servers)
	options := rpcserver.Options{
		Node: s.node, Registry: s.ledger.registry, Allow: callers.Ledger(), Logger: s.log, Metrics: metrics,
		Traces: s.traces,
	}
	if s.servers.grpc, err = rpcserver.New(config, options); err != nil {
		return err
	}
	s.opened = append(s.opened, s.servers.grpc.Close)
	var replicas *api.Replica
	s.servers.api, replicas = api.New(api.Config{
		NodeID: c.NodeID, NetworkID: network.NetworkID, Origin: network.Origin(), Signer: signing,
		Store: s.ledger.store, Certificates: s.ledger.archive, Collector: s.ledger.collector,
		Machine: s.ledger.machine, Cache: s.ledger.cache, Snapshots: s.ledger.snapshots, HistoryFetched: s.joiner.fetched,
		Cutter: s.orderer.cutter, Order: &s.orderer.engine, Peers: s.addresses.peers,
		Ordered:   func(took time.Duration) { m.order.Observe(took.Seconds()) },
		Certified: func(took time.Duration) { m.certify.Observe(took.Seconds()) },
		SignsFrom: s.ledger.signsFrom, StandsStill: func() bool { return s.readiness.standstill.stands.Load() },
		Participation: func(id string) ledgerv1.Participation { return s.readiness.standstill.participation(id) },
		Unreachable: func(id string) bool {
			return s.orderer.probes.of(id) == ledgerv1.Participation_PARTICIPATION_UNREACHABLE
		},
		Fatal: s.damage.report, Log: s.log, Clock: clock, Traces: s.traces,
	})
	api.Register(s.servers.grpc, s.servers.api, replicas)
	s.servers.serve(serving{certification: true, ordering: true})
	if s.ledger.partial() { // until the replica is reopened with the history
		s.servers.grpc.SetServing(rpcserver.History, false)
	}
	if err := s.servers.openTiles(c.Tiles, s.ledger); err != nil {
		return err
	}
	if s.servers.tiles != nil {
		s.opened = append(s.opened, s.servers.tiles.Close)
	}
	return nil
}

// openAdmin binds the operator's port.
func (s *Service) openAdmin(c *Config, metrics *prometheus.Registry) (err error) {
	metrics.MustRegister(s.gauges(), admin.Certificate(s.node.NotAfter), lastbackup.Gauge(c.TLSKey))
	metrics.MustRegister(s.backupGauge(c.TLSKey))
	backups := backupHandler{ledger: s.ledger, restricted: s.servers.api.Restricted}
	s.servers.admin, err = admin.New(c.Admin, admin.Options{
		Service: "ledger", NodeID: c.NodeID, Formats: map[string]int{"proposal": propose.Version},
		Registry: metrics, Ready: s.servers.grpc.Ready, Why: s.readiness.why.get, Logger: s.log,
		Handlers: map[string]http.Handler{backup.Path: backups}, Probes: s.livenessProbes(),
	})
	if err == nil {
		s.opened = append(s.opened, s.servers.admin.Close)
	}
	return err
}

// livenessProbes returns the probes for /livez. They omit the locks that are held during a commit, whose duration
// depends on the disk and on the size of the register, and which rule R3 supervises.
func (s *Service) livenessProbes() map[string]func() {
	return map[string]func(){
		"store":        func() { _, _ = state.GetConfig(s.ledger.store) }, // an error is not a hang
		"certificates": func() { s.ledger.collector.Newest() },
		"submissions":  s.orderer.cutter.Probe,
		"ordering":     func() { s.orderer.engine.get().Probe() },
	}
}

// serving is what a replica's health checks report.
type serving struct {
	follows       bool
	cosigning     bool
	certification bool // the ledger makes progress
	ordering      bool // this replica and a quorum can connect to each other
}

// serve updates the health checks.
func (s *servers) serve(now serving) {
	s.grpc.SetServing(ledgerv1.LedgerService_ServiceDesc.ServiceName, now.follows)
	s.grpc.SetServing(replicav1.ReplicaService_ServiceDesc.ServiceName, now.follows)
	s.grpc.SetServing(rpcserver.Cosigning, now.cosigning)
	s.grpc.SetServing(rpcserver.Certification, now.certification)
	s.grpc.SetServing(rpcserver.Ordering, now.ordering)
}

// intake waits until ctx ends, then stops accepting submissions. The other parts keep running meanwhile, so accepted
// submissions still get their certificates.
func (s *servers) intake(ctx context.Context) error {
	<-ctx.Done()
	s.serve(serving{certification: true, ordering: true})
	draining, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	s.api.Stop(draining)
	return ctx.Err()
}
