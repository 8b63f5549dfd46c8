// Package ledger is one replica of the ledger: it orders, validates, stores and
// cosigns records, and answers from what is certified.
//
// Source: architecture, "The path of one measurement" step 4, rules C1 to C7,
// R0 to R5; the paper, section VI-C (the orderer and the peers).
//
// Invariants:
//   - A replica begins only by package datadir, from a genesis file or a backup; New never creates one.
//   - Nothing is ordered before rule C7 is answered.
//   - Stopping goes from the outside in: intake, ordering, peers, storage.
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
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
)

// Service is a replica. Make it with New, then Run it once, or Close it. Each part has
// one job and a file of its own.
type Service struct {
	log        *slog.Logger
	node       *identity.Node  // its TLS key and certificate
	traces     *tracing.Traces // nil when they are off
	ledger     *localLedger    // what is on the disk, and what is certified of it
	addresses  *addressBook    // the other replicas
	cosigner   *cosigner       // this replica's word, to the others
	orderer    *orderer        // cuts blocks and orders them, once rule C7 is answered
	readiness  *readiness      // whether this replica follows
	background *background     // packs, moves and drops what is old
	servers    *servers        // the ports
	damage     damage          // what ends all of this at once
	opened     []func() error  // what Close closes, the last first
}

// New opens the replica's store and its ports; Run serves.
func New(c Config, log *slog.Logger) (*Service, error) { return open(c, fault.Clock(time.Now), log) }

// NewAt is like New but cosigns by another clock than the machine's, to simulate a ledger's past.
func NewAt(c Config, clock func() time.Time, log *slog.Logger) (*Service, error) {
	return open(c, clock, log)
}

// open continues where the last process ended, wherever that was. Each step that repairs what
// a crash leaves says which crash.
func open(c Config, clock func() time.Time, log *slog.Logger) (_ *Service, err error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	metrics := admin.NewRegistry()
	s := &Service{log: log.With("node", c.NodeID), damage: make(damage, 1)}
	defer func() {
		if err = dataLoss(err); err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	// One commit holds blocks, state, lock, cosignature and applied index. After a crash before the commit
	// the ordering log delivers the same entries again, and no answer or cosignature had left.
	if s.ledger, err = openLedger(&c, clock, s.damage.report, s.log); err != nil {
		return nil, err
	}
	s.opened = append(s.opened, s.ledger.close)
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

	s.cosigner = &cosigner{signer: s.ledger.signer, collector: s.ledger.collector, addresses: s.addresses, log: s.log}
	meters := newMeters(metrics)
	if err := s.ledger.startMachine(s.cosigner.publish, s.addresses.peers.Fetch, meters.committed); err != nil {
		return nil, err
	}
	// After a crash behind the commit its cosignature may have reached nobody, and certificates of the last
	// blocks may not be on the disk. So the same cosignature goes out again, byte for byte, and those of the
	// others are collected again.
	if err := s.ledger.resume(s.cosigner.publish); err != nil {
		return nil, err
	}

	if s.orderer, err = newOrderer(&c, s.ledger, s.addresses, s.node, s.log); err != nil {
		return nil, err
	}
	s.opened = append(s.opened, s.orderer.config.Links.Listener.Close)
	if err := s.openServers(&c, meters, metrics); err != nil {
		return nil, err
	}
	s.readiness = &readiness{
		ledger: s.ledger, engine: &s.orderer.engine, cosigners: s.servers.api.Cosigners, serve: s.servers.serve,
		clock: clock, log: s.log, standstill: standstill{log: s.log},
	}
	s.background = &background{ledger: s.ledger, cold: c.Cold, expiry: c.Expiry, log: s.log}
	if err := s.openAdmin(&c, metrics); err != nil {
		return nil, err
	}
	return s, nil
}

// Run serves until ctx ends, then stops in order: each part below stops after those that
// follow it, so what was taken in is still ordered, certified and answered. A *reason.Error
// of DATA_LOSS must keep the process from being restarted blindly.
func (s *Service) Run(ctx context.Context) (err error) {
	defer func() { err = dataLoss(errors.Join(err, s.addresses.peers.Close(), s.ledger.close())) }()
	run := lifecycle.Runner{Logger: s.log}
	run.Add("admin", s.servers.admin)
	run.Add("traces", s.traces) // what stops before it is still told
	run.AddFunc("tls files", func(ctx context.Context) error { return s.node.Run(ctx, s.log) })
	run.AddFunc("integrity", s.damage.run)
	// A crash while a segment is packed, moved or dropped leaves it whole in one form or the other; opening
	// the store removes what is left of the other.
	run.AddFunc("packing", s.background.run)
	// A crash loses the certificates of the last moment: a later one covers their blocks. It also loses what
	// was seen in the last 10 s of how far others signed; certify/seen.go says what that costs.
	run.AddFunc("certificates", s.ledger.archive.Run)
	run.AddFunc("seen", s.ledger.keepSeen)
	run.AddFunc("peers", s.addresses.peers.Run)
	run.AddFunc("meter counts", s.servers.api.CountMeters)
	run.AddFunc("grpc", s.servers.grpc.Run)
	if s.servers.tiles != nil {
		run.AddFunc("tiles", s.servers.tiles.Run)
	}
	run.AddFunc("cosignatures", s.cosigner.run)
	run.AddFunc("ordering", s.orderer.run)
	run.AddFunc("cutter", s.orderer.cutter.Run)
	run.AddFunc("readiness", s.readiness.run)
	run.AddFunc("intake", s.servers.intake)
	return run.Run(ctx)
}

// Close releases what New opened, of a replica that is never run.
func (s *Service) Close() error {
	var failures []error
	for i := len(s.opened) - 1; i >= 0; i-- {
		failures = append(failures, s.opened[i]())
	}
	s.opened = nil
	return dataLoss(errors.Join(failures...))
}

// SetPeers replaces where the other replicas are, while the replica runs: a
// replica that joins must be in every other's list before the configuration
// that names it. After an error nothing has changed.
func (s *Service) SetPeers(list []Peer) error { return s.addresses.set(list) }

// Addr is where the gRPC server listens.
func (s *Service) Addr() net.Addr { return s.servers.grpc.Addr() }

// AdminAddr is where the admin port listens; nil when there is none.
func (s *Service) AdminAddr() net.Addr { return s.servers.admin.Addr() }

// TilesAddr is where the public HTTP side listens; nil without one.
func (s *Service) TilesAddr() net.Addr {
	if s.servers.tiles == nil {
		return nil
	}
	return s.servers.tiles.Addr()
}
