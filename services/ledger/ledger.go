// Package ledger implements one replica of the ledger. The replica orders, validates, stores and cosigns records,
// and answers requests from certified data.
//
// Source: architecture, "The life of a measurement", rules C1 to C7,
// R0 to R5; the paper, section VI-C (the orderer and the peers).
//
// Invariants:
//   - Only package datadir creates a replica, from a genesis file or a backup. New never creates one.
//   - Nothing is ordered before the check of rule C7 has completed.
//   - Parts stop from the outside in: intake, ordering, peers, storage.
package ledger

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/platform/tracing"
	servicenode "github.com/lacre-metrology/lacre/services/internal/node"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/joining"
	"github.com/lacre-metrology/lacre/services/ledger/internal/steps"
)

// Service is a replica. Create it with New, then either Run it once or Close it. Each part has one job and a
// separate file.
type Service struct {
	log        *slog.Logger
	node       *identity.Node  // its TLS key and certificate
	traces     *tracing.Traces // nil if tracing is off
	ledger     *localLedger    // the stored ledger and its certificates
	joiner     *joiner         // opens the ledger, and completes one that begins with a snapshot
	addresses  *addressBook    // the other replicas
	cosigner   *cosigner       // sends this replica's cosignatures to the others
	orderer    *orderer        // cuts and orders blocks, after the check of rule C7
	readiness  *readiness      // reports whether this replica keeps up with the ledger
	background *background     // packs, moves and drops old data
	servers    *servers        // the ports
	damage     damage          // stops all parts at once
	failed     func(error)     // records a stop after DATA_LOSS
	opened     []func() error  // called by Close, in reverse order
}

// New opens the replica's store and its ports. Call Run to serve.
func New(c Config, log *slog.Logger) (*Service, error) { return open(c, fault.Clock(time.Now), log) }

// NewAt is like New but uses the given clock instead of the machine's, to simulate a ledger's past.
func NewAt(c Config, clock func() time.Time, log *slog.Logger) (*Service, error) {
	return open(c, clock, log)
}

// open resumes from wherever the previous process stopped. Each step that recovers from a crash has a comment that
// names the crash point.
func open(c Config, clock func() time.Time, log *slog.Logger) (_ *Service, err error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if err := checkStop(&c); err != nil {
		return nil, err
	}
	stopAnswering := servicenode.AnswerWhileStarting(c.Admin, "ledger", c.NodeID)
	defer stopAnswering()
	metrics := admin.NewRegistry()
	s := &Service{log: log.With("node", c.NodeID), damage: make(damage, 1)}
	s.failed = func(failure error) { _ = recordStop(&c, clock(), failure) } // Continue retries, and logs an error
	defer func() {
		if err = dataLoss(err); err != nil {
			s.failed(err)
			err = errors.Join(err, s.Close())
		}
	}()
	// One commit holds blocks, state, lock, cosignature and applied index. After a crash before the commit, the
	// ordering log redelivers the same entries; no answer or cosignature had been sent.
	step := func() error { return fault.Around(fault.Exchange, func() error { return nil }) }
	s.joiner = &joiner{dir: joining.Dir{Config: &c, Step: step}, pause: askInterval, log: s.log}
	s.opened = append(s.opened, s.joiner.close)
	if err := s.joiner.openStores(clock, s.damage.report); err != nil {
		return nil, err
	}
	s.ledger = s.joiner.ledger
	steps.Open(c.NodeID, c.CosignerKey, s.ledger.store)
	own := identity.Pair{Key: c.TLSKey, Certificate: c.TLSCertificate}
	if s.node, err = identity.LoadBoth(own, c.TLSP256); err != nil {
		return nil, err
	}
	traced := tracing.Options{Service: "ledger", NodeID: c.NodeID, Metrics: metrics, Logger: s.log}
	if s.traces, err = tracing.New(c.Tracing, traced); err != nil {
		return nil, err
	}
	s.opened = append(s.opened, s.traces.Close)
	if s.addresses, err = newAddressBook(c.Peers, s.ledger, s.node, s.traces, s.log); err != nil {
		return nil, err
	}
	s.opened = append(s.opened, s.addresses.peers.Close)
	s.joiner.peers = s.addresses.peers
	if err := s.joiner.recheckSnapshot(); err != nil {
		return nil, err
	}

	s.cosigner = &cosigner{signer: s.ledger.signer, collector: s.ledger.collector, addresses: s.addresses, log: s.log}
	meters := newMeters(metrics)
	if err := s.ledger.startMachine(s.cosigner.publish, s.fetch, meters.committed); err != nil {
		return nil, err
	}
	// After a crash that follows the commit, the cosignature may not have reached any peer, and the certificates of
	// the last blocks may not be on disk. So the replica resends the same cosignature, byte for byte, and collects
	// those of the others again.
	if err := s.ledger.resume(s.cosigner.publish); err != nil {
		return nil, err
	}

	if s.orderer, err = newOrderer(&c, s.ledger, s.addresses, s.node, s.log); err != nil {
		return nil, err
	}
	s.orderer.snapshot = s.joiner.takeSnapshot
	s.opened = append(s.opened, s.orderer.config.Links.Listener.Close)
	if err := s.openServers(&c, clock, meters, metrics); err != nil {
		return nil, err
	}
	s.readiness = &readiness{
		ledger: s.ledger, engine: &s.orderer.engine, cosigners: s.servers.api.Cosigners, serve: s.servers.serve,
		clock: clock, log: s.log, standstill: standstill{log: s.log, link: s.orderer.probes.of},
		cutter: s.orderer.cutter, fetched: s.joiner.fetched,
	}
	s.background = &background{ledger: s.ledger, cold: c.Cold, expiry: c.Expiry, log: s.log}
	stopAnswering()
	if err := s.openAdmin(&c, metrics); err != nil {
		return nil, err
	}
	return s, nil
}

// Run serves until ctx ends, then stops the parts in the reverse of the order in which they are added, so that
// accepted submissions are still ordered, certified and answered. If Run returns a *reason.Error of DATA_LOSS, New
// fails with that reason until an operator has acted. Run a replica with Serve or Continue: they reopen one that joins
// from a snapshot, and wait if the disk cannot record the stop.
func (s *Service) Run(ctx context.Context) (err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	s.joiner.reopen = func() { stop(errReopen) }
	defer func() {
		err = dataLoss(errors.Join(err, s.addresses.peers.Close(), s.joiner.close()))
		if err == nil && errors.Is(context.Cause(ctx), errReopen) {
			err = errReopen
		}
	}()
	run := lifecycle.Runner{Logger: s.log, Failed: s.failed} // a crash during the shutdown must not lose the stop
	run.Add("admin", s.servers.admin)
	run.Add("traces", s.traces) // still exports the spans of parts that stop before it
	run.AddFunc("tls files", func(ctx context.Context) error { return s.node.Run(ctx, s.log) })
	run.AddFunc("integrity", s.damage.run)
	run.AddFunc("open files", s.watchOpenFiles)
	run.AddFunc("full segments", s.watchFullSegments)
	// A crash while a segment is being packed, moved or dropped leaves the segment complete in either the old or the
	// new form. Opening the store removes the remains of the other form.
	s.joiner.addTo(&run, s.background)
	run.AddFunc("cold records", (&coldKeeper{ledger: s.background.ledger, peers: s.addresses.peers, log: s.log}).run)
	// A crash loses the most recent certificates, but a later one covers their blocks. It also loses the last 10 s
	// of observations of how far other replicas have signed; certify/seen.go describes the consequences.
	run.AddFunc("certificates", s.ledger.archive.Run)
	run.AddFunc("seen", s.ledger.keepSeen)
	run.AddFunc("peers", s.addresses.peers.Run)
	run.AddFunc("peer keys", s.addresses.followRoster)
	run.AddFunc("meter counts", s.servers.api.CountMeters)
	run.AddFunc("grpc", s.servers.grpc.Run)
	if s.servers.tiles != nil {
		run.AddFunc("tiles", s.servers.tiles.Run)
	}
	run.AddFunc("late certificates", s.fetchLateCertificates)
	run.AddFunc("cosignatures", s.cosigner.run)
	run.AddFunc("last certificate", s.awaitLastCertificate)
	run.AddFunc("ordering", s.orderer.run)
	run.AddFunc("cutter", s.orderer.cutter.Run)
	run.AddFunc("readiness", s.readiness.run)
	run.AddFunc("intake", s.servers.intake)
	return run.Run(ctx)
}

// Close releases what New opened. Use it only for a replica that is never run.
func (s *Service) Close() error {
	var failures []error
	for i := len(s.opened) - 1; i >= 0; i-- {
		failures = append(failures, s.opened[i]())
	}
	s.opened = nil
	return dataLoss(errors.Join(failures...))
}

// SetPeers replaces the addresses of the other replicas while the replica runs. A joining replica must be in every
// other replica's list before the configuration that names it is submitted. If SetPeers fails, nothing changes.
func (s *Service) SetPeers(list []Peer) error { return s.addresses.set(list) }

// Addr returns the address of the gRPC server.
func (s *Service) Addr() net.Addr { return s.servers.grpc.Addr() }

// AdminAddr returns the address of the admin port, or nil if there is none.
func (s *Service) AdminAddr() net.Addr { return s.servers.admin.Addr() }

// TilesAddr returns the address of the public HTTP server, or nil if there is none.
func (s *Service) TilesAddr() net.Addr {
	if s.servers.tiles == nil {
		return nil
	}
	return s.servers.tiles.Addr()
}
