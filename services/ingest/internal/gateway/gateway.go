// Package gateway carries samples from meters to the ledger: it collects endorsements for the batches that package
// schedule forms, compares the endorsers' claims, and submits measurements.
//
// Source: architecture, "The life of a measurement", rules N2 and S3;
// the paper, section VI-C.
//
// Invariants:
//
//   - The gateway is not trusted: it can delay or drop samples, but never forge them. It makes the checks that are
//     cheap, so that honest meters get early answers.
//   - Every sample that Submit accepts gets exactly one answer, even while the gateway stops: a receipt, or an
//     error with a reason.
//   - A permanent reason always concerns the sample itself, and comes from the ledger or from as many endorsers as the
//     policy requires. One failing or lying endorser or replica never causes a permanent refusal (platform/refusal).
//   - Memory is bounded by the bytes of the samples held. A sample that does not fit is refused with OVERLOADED.
//   - A refusal has a retry delay only if the gateway knows the delay. Otherwise the meter backs off.
//   - Rate limits belong to the submitter, and never to the meter that a sample names.
package gateway

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

const (
	maxHeldBytes = 64 << 20 // memory limit for samples that are waiting or in flight
	minHeldBytes = 4 << 20  // the least that a process with little memory reduces that limit to
)

// Ledger is the certified ledger, as the gateway sees it.
type Ledger interface {
	Snapshot() (*follower.Snapshot, error)
	// Wait returns the first snapshot at or above a height.
	Wait(ctx context.Context, height uint64) (*follower.Snapshot, error)
	// Submit returns an outcome for each record.
	Submit(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error)
	// SubmitChecked is like Submit, but asks further replicas for as long as the callback rejects an answer that a
	// single replica could have falsified.
	SubmitChecked(ctx context.Context, request *ledgerv1.SubmitRequest,
		check follower.Check) (*ledgerv1.SubmitResponse, error)
	// Replicas returns all replicas that can be asked.
	Replicas() []ledgerv1.LedgerServiceClient
}

// Events records security events; Report does not wait for the ledger.
type Events interface {
	Report(report *recordv1.EventReport) error
}

// Gateway batches, endorses and submits samples. Create it with New, then call Run. It is safe for concurrent use.
type Gateway struct {
	networkID  digest.Digest
	nodeID     string
	ledger     Ledger
	events     Events
	contacts   atomic.Pointer[[]*contact] // replaced as a whole, never modified
	hedgeDelay time.Duration              // tests override it
	log        *slog.Logger
	limits     *limits
	liveness   liveness
	network    network
	changes    changes
	provers    failover.Ring // selects the replica that proves registrations
	counts     counts
	deliveries deliveries
	drain      *drainState
	diskTime   atomic.Int64             // see SetDiskTime
	Traces     *tracing.Traces          // set before Run; nil if tracing is off
	Took       func(took time.Duration) // set before Run; called with each answer's latency; may be nil
	StuckAfter time.Duration            // set before Run: see deliveries; 0 means a minute

	mu        sync.Mutex                  // guards the rest
	scheduler *schedule.Scheduler         // see drive; its Restraints need no lock
	workloads map[digest.Digest]*workload // by algorithm
	timer     *time.Timer                 // calls drive when a batch is due
}

// New returns a gateway. There must be at most MaxEndorsers endorsers.
func New(networkID digest.Digest, nodeID string, ledger Ledger, events Events, endorsers []Endorser,
	log *slog.Logger) *Gateway {
	g := &Gateway{networkID: networkID, nodeID: nodeID, ledger: ledger, events: events, hedgeDelay: hedgeDelay,
		log: log, drain: newDrainState(), limits: newLimits(), workloads: make(map[digest.Digest]*workload)}
	g.scheduler = schedule.New(max(memlimit.Cache(maxHeldBytes), minHeldBytes), time.Now, log)
	g.timer = time.AfterFunc(math.MaxInt64, func() { g.drive(func() {}) })
	g.SetEndorsers(endorsers)
	return g
}

// SetEndorsers replaces the endorsers, of which there must be at most MaxEndorsers. Batches in flight keep the
// endorsers that they started with.
func (g *Gateway) SetEndorsers(endorsers []Endorser) {
	contacts := make([]*contact, len(endorsers))
	for i, e := range endorsers {
		contacts[i] = &contact{Endorser: e}
	}
	g.contacts.Store(&contacts)
}

// SetInterval sets the least time between a busy gateway's small batches; 0 disables pacing. Call it before Submit.
func (g *Gateway) SetInterval(interval time.Duration) { g.scheduler.Interval = interval }

// Taking returns a context that ends when the gateway stops accepting samples. Samples accepted earlier are still
// answered.
func (g *Gateway) Taking() context.Context { return g.drain.accepting }

// Run waits for ctx to end. It then refuses new samples, gives those in flight some time to finish, and answers the
// rest with NOT_READY.
func (g *Gateway) Run(ctx context.Context) error {
	<-ctx.Done()
	g.drain.stop()
	return ctx.Err()
}

// Head returns a snapshot at the newest certified block that the gateway knows.
func (g *Gateway) Head() (*follower.Snapshot, error) { return g.ledger.Snapshot() }
