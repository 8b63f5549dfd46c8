// Package api implements ComputeService over gRPC. It enforces limits before it calls the endorser.
//
// Source: proto/lacre/compute/v1; the paper, section VI-E, attack 2 (an endorser
// refuses a module that no approval names, and records the attempt).
package api

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	"github.com/lacre-metrology/lacre/services/compute/internal/endorse"
	"github.com/lacre-metrology/lacre/services/compute/internal/modules"
)

const (
	// maxHeld bounds the bytes of samples that are computed at one time. It shrinks with the memory limit.
	maxHeld = 64 << 20
	// overhead is the memory cost of a sample besides its bytes.
	overhead = 2 << 10
	// approvalWait is how long an installation waits for the follower to see its approval. An approval that was
	// certified a moment ago must not be treated as a forgery.
	approvalWait = 2 * time.Second
)

// Ledger is the certified ledger, as compute sees it.
type Ledger interface {
	Snapshot() (*follower.Snapshot, error)
	// Wait returns the first snapshot at or above a height.
	Wait(ctx context.Context, height uint64) (*follower.Snapshot, error)
}

// Events records security events; Report does not wait for the ledger.
type Events interface {
	Report(report *recordv1.EventReport) error
}

// Server implements ComputeService.
type Server struct {
	computev1.UnimplementedComputeServiceServer
	ledger       Ledger
	events       Events
	endorser     *endorse.Endorser
	modules      *modules.Modules
	log          *slog.Logger
	budget       *semaphore.Weighted // memory budget, in bytes
	budgetBytes  int64               // the size of budget
	approvalWait time.Duration
}

// New returns a Server.
func New(ledger Ledger, events Events, endorser *endorse.Endorser, held *modules.Modules, log *slog.Logger) *Server {
	budgetBytes := int64(memlimit.Cache(maxHeld))
	return &Server{ledger: ledger, events: events, endorser: endorser, modules: held, log: log,
		budget: semaphore.NewWeighted(budgetBytes), budgetBytes: budgetBytes, approvalWait: approvalWait}
}

// Endorse runs the approved module on each sample and signs the batch.
func (s *Server) Endorse(ctx context.Context, request *computev1.EndorseRequest) (*computev1.EndorseResponse, error) {
	n := len(request.GetSamples())
	if n == 0 || n > record.MaxClaims {
		return nil, reason.New(reason.Malformed, "%d samples, want 1 to %d", n, record.MaxClaims)
	}
	algorithm, err := record.Digest32("algorithm", request.GetAlgorithm())
	if err != nil {
		return nil, err
	}
	var size int64
	for _, sample := range request.GetSamples() {
		size += int64(len(sample.GetHeader()) + len(sample.GetRawVector()) + overhead)
	}
	size = min(size, s.budgetBytes) // a batch that exceeds the budget is computed alone
	if !s.budget.TryAcquire(size) {
		return nil, rpcserver.Overloaded("samples to endorse", 100*time.Millisecond)
	}
	defer s.budget.Release(size)
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		return nil, err
	}
	response, err := s.endorser.Endorse(ctx, snapshot, algorithm, request.GetSamples())
	if err != nil {
		return nil, err
	}
	response.CertifiedHeight = snapshot.Head().Height
	return response, nil
}

// InstallAlgorithm installs a module that has an approval on the certified ledger. It refuses and reports any other
// module.
func (s *Server) InstallAlgorithm(ctx context.Context,
	request *computev1.InstallAlgorithmRequest) (*computev1.InstallAlgorithmResponse, error) {
	module := request.GetModule()
	id := modules.Digest(module)
	err := s.install(ctx, id, module)
	if err == nil {
		s.log.InfoContext(ctx, "algorithm installed", "algorithm", id)
		return &computev1.InstallAlgorithmResponse{Algorithm: id[:]}, nil
	}
	if why := reason.Of(err); slices.Contains(recorded, why) {
		caller := rpcserver.PeerFrom(ctx)
		s.log.WarnContext(ctx, "installation refused", "algorithm", id, "caller", caller.ID, "error", err)
		report := &recordv1.EventReport{
			NetworkId: s.endorser.NetworkID[:], Reporter: s.endorser.NodeID,
			Kind: recordv1.EventKind_EVENT_KIND_REFUSED_INSTALLATION, Subject: record.SubjectAlgorithm(id),
			Detail: "offered by " + caller.ID + ": " + string(why),
		}
		if full := s.events.Report(report); full != nil {
			return nil, full // never answer an attempt that could not be recorded
		}
	}
	return nil, err
}

// recorded lists the reasons for refusing an installation that become security events. In each case, no approval
// covers the module or its installation here.
var recorded = []reason.Reason{reason.UnknownAlgorithm, reason.ProfileViolation, reason.AlgorithmNotInForce,
	reason.NotContracted, reason.TooLarge}

func (s *Server) install(ctx context.Context, id digest.Digest, module []byte) error {
	if len(module) > profile.MaxModuleBytes {
		return reason.New(reason.TooLarge, "module has %d bytes, the limit is %d", len(module), profile.MaxModuleBytes)
	}
	approved, err := s.approval(ctx, id)
	if err != nil {
		return err
	}
	if approved == nil {
		return reason.New(reason.UnknownAlgorithm,
			"module has digest %s, which matches no approval on the certified ledger", id)
	}
	if approved.GetWithdrawn() {
		return reason.New(reason.AlgorithmNotInForce, "the approval of algorithm %s is withdrawn", id.Short())
	}
	if err := s.contracted(approved); err != nil {
		return err
	}
	_, err = s.modules.Install(ctx, module)
	return err
}

// approval returns the approval of a module, or nil. It waits briefly for new blocks before it returns nil.
func (s *Server) approval(ctx context.Context, id digest.Digest) (*statev1.Algorithm, error) {
	wait, cancel := context.WithTimeout(ctx, s.approvalWait)
	defer cancel()
	snapshot, err := s.ledger.Snapshot()
	for err == nil {
		approved, err := state.GetAlgorithm(snapshot, id)
		if err != nil || approved != nil {
			return approved, err
		}
		newer, waited := s.ledger.Wait(wait, snapshot.Head().Height+1)
		if waited != nil {
			return nil, ctx.Err() // nil if s.approvalWait expired but ctx did not
		}
		snapshot = newer
	}
	return nil, err
}

// ListAlgorithms lists the loaded modules.
func (s *Server) ListAlgorithms(context.Context,
	*computev1.ListAlgorithmsRequest) (*computev1.ListAlgorithmsResponse, error) {
	response := &computev1.ListAlgorithmsResponse{}
	for _, id := range s.modules.List() {
		program := s.modules.Program(id)
		response.Algorithms = append(response.Algorithms, &computev1.LoadedAlgorithm{
			Algorithm: id.Bytes(), Name: program.Module().Name, Version: program.Module().Version,
			InterpreterOnly: program.Stats().Interpreted, UndefinedResults: s.endorser.Undefined(id),
		})
	}
	return response, nil
}
