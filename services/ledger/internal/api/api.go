// Package api serves the ledger over gRPC: LedgerService for all clients, and ReplicaService for the other replicas.
//
// Source: proto/lacre/ledger/v1 and proto/lacre/replica/v1; architecture, rules
// C3, C7 and N1.
//
// Invariants:
//   - No answer that depends on a block, including DUPLICATE, is sent before that block is certified (C3). A
//     handler either reads only leaves below the certified size, or waits until everything it may have read is
//     certified.
//   - Damaged bytes are never served. The first damage found stops all service.
//   - Sizes are checked before anything is decoded, and pages are bounded.
package api

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/peers"
	"github.com/lacre-metrology/lacre/services/ledger/internal/propose"
	"github.com/lacre-metrology/lacre/services/ledger/internal/snapshot"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// Leadership is the part of the ordering engine that the servers use.
type Leadership interface {
	Leader() (nodeID string, ok bool)
	IsLeader() bool
	// Accepts reports whether this replica accepts submissions for ordering.
	Accepts() bool
	// LeaderChanges returns a channel that is signalled whenever the leadership may have changed. Calling the returned
	// function unsubscribes.
	LeaderChanges() (changes <-chan struct{}, stop func())
	// Barrier waits until everything ordered before the call, on any node, is applied here.
	Barrier(ctx context.Context) error
	// LogTime returns how long the writes to the log that order one entry have recently taken together.
	LogTime() time.Duration
}

// Config holds the dependencies of the servers.
type Config struct {
	NodeID       string
	NetworkID    digest.Digest
	Origin       string
	Signer       crypto.Signer // the node's registered key, used to sign events
	Store        *storage.Store
	Certificates *certify.Archive
	Collector    *certify.Collector
	Machine      *fsm.Machine
	Cutter       *propose.Cutter
	Order        Leadership
	Peers        *peers.Peers
	Cache        *signature.Cache
	SignsFrom    func() uint64 // returns the height at which signing resumes; 0 while signing
	StandsStill  func() bool   // reports whether certification has stopped
	Fatal        func(error)   // stops the node when its disk is damaged
	Log          *slog.Logger
	Clock        func() time.Time // decides what is in force today; nil means time.Now

	// Participation returns this replica's assessment of a peer. Unreachable reports whether this replica fails to
	// connect to the peer's ordering port. Both may be nil.
	Participation func(nodeID string) ledgerv1.Participation
	Unreachable   func(nodeID string) bool

	// Ordered and Certified are called for each submission that this replica proposed. Ordered receives the time until
	// it was applied here, and Certified the time that it then took to be certified. They only observe, and may be
	// nil.
	Ordered, Certified func(took time.Duration)

	// Snapshots serves new replicas. HistoryFetched returns how far a replica that joined from a snapshot has fetched
	// the history; it is called only on such a replica.
	Snapshots      *snapshot.Source
	HistoryFetched func() uint64

	Traces *tracing.Traces // nil if tracing is off
}

// Server implements LedgerService.
type Server struct {
	ledgerv1.UnimplementedLedgerServiceServer
	Config
	guard      *guard
	statements *statements
	reveals    reveals
	census     *census
	history    history        // Store; tests replace it
	historyLog rate.Sometimes // limits the warnings about failed reads of the history
}

// Replica implements ReplicaService.
type Replica struct {
	replicav1.UnimplementedReplicaServiceServer
	server *Server
}

// New returns both servers.
func New(c Config) (*Server, *Replica) {
	if c.Clock == nil {
		c.Clock = time.Now
	}
	s := &Server{Config: c, guard: newGuard(c.Fatal), statements: newStatements(), census: newCensus(),
		history: c.Store, historyLog: rate.Sometimes{Interval: historyLogEvery}}
	return s, &Replica{server: s}
}

// Register registers both services with a gRPC server.
func Register(on grpc.ServiceRegistrar, s *Server, r *Replica) {
	on.RegisterService(s.guard.wrap(ledgerv1.LedgerService_ServiceDesc), s)
	on.RegisterService(s.guard.wrap(replicav1.ReplicaService_ServiceDesc), r)
}

// Stop rejects new submissions and waits until the pending ones are answered or ctx ends. It then cancels every call
// that is still waiting, except the streams of cosignatures.
func (s *Server) Stop(ctx context.Context) { s.guard.stop(ctx) }

// StopCosignatures ends the streams on which the other replicas send their cosignatures.
func (s *Server) StopCosignatures() { s.guard.closeStreams() }

// certifiedVisible waits until everything that the handler may have read so far is certified (rule C3).
func (s *Server) certifiedVisible(ctx context.Context) (certify.Certified, error) {
	return s.Collector.Wait(ctx, s.Machine.Visible())
}

// covering returns the first certificate at or above the block of a leaf.
func (s *Server) covering(index uint64) (*tlog.Certificate, error) {
	height, err := s.Store.HeightOf(index)
	if errors.Is(err, storage.ErrNotStored) {
		return nil, reason.New(reason.NotFound, "record %d is not on the ledger: %v", index, err)
	}
	if err != nil {
		return nil, err
	}
	return s.certificateFrom(height)
}

func (s *Server) certificateFrom(height uint64) (*tlog.Certificate, error) {
	certified, ok, err := s.Certificates.From(height)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, reason.New(reason.NotCertified, "block %d is not certified yet; the newest certified is %d", height,
			s.Collector.Newest().Block.Height)
	}
	return s.forVerifiers(certified)
}

// receipt builds the receipt of a certified leaf.
func (s *Server) receipt(index uint64) ([]byte, error) {
	certificate, err := s.covering(index)
	if err != nil {
		return nil, err
	}
	return s.receiptUnder(index, certificate)
}

func (s *Server) receiptUnder(index uint64, certificate *tlog.Certificate) ([]byte, error) {
	record, path, err := s.proven(index, certificate)
	if err != nil {
		return nil, err
	}
	return receipt.Build(record, index, path, certificate)
}

func (s *Server) proven(index uint64, certificate *tlog.Certificate) ([]byte, []digest.Digest, error) {
	record, err := s.Store.Record(index)
	if err != nil {
		return nil, nil, err
	}
	path, err := tlog.InclusionProof(s.Store, index, certificate.Checkpoint.Size)
	if err != nil {
		return nil, nil, fmt.Errorf("inclusion proof of record %d: %w", index, err)
	}
	return record, path, nil
}

// locate finds a certified measurement.
func (s *Server) locate(key *ledgerv1.MeasurementKey) (uint64, error) {
	if err := record.CheckID(key.GetMeterId()); err != nil {
		return 0, err
	}
	certified := s.Collector.Newest().Block
	index, ok, err := state.IndexOf(s.Store, key.GetMeterId(), key.GetCounter())
	if err != nil {
		return 0, err
	}
	if !ok || index >= certified.Size {
		return 0, reason.New(reason.NotFound, "counter %d of meter %q is not on the ledger up to block %d", key.GetCounter(),
			key.GetMeterId(), certified.Height)
	}
	return index, nil
}

// measurementRequest is a request for one measurement.
type measurementRequest interface {
	GetMeasurement() *ledgerv1.MeasurementKey
	GetNoticeCheck() []byte
}

// locateFor finds a certified measurement and checks that the caller may read it, including its raw vector if
// rawVector is set.
func (s *Server) locateFor(ctx context.Context, request measurementRequest, rawVector bool) (uint64, error) {
	index, err := s.locate(request.GetMeasurement())
	if err != nil {
		return 0, err
	}
	leaf, err := s.Store.Record(index)
	if err != nil {
		return 0, err
	}
	return index, s.admit(ctx, leaf, request.GetNoticeCheck(), rawVector)
}

func bytesOf(path []digest.Digest) [][]byte {
	out := make([][]byte, len(path))
	for i := range path {
		out[i] = path[i].Bytes()
	}
	return out
}
