// Package gateway carries samples from meters to the ledger: it batches them,
// has them endorsed, compares the endorsers' claims, and submits measurements.
//
// Source: architecture, "The path of one measurement" step 2, rules N2 and S3;
// the paper, section VI-C.
//
// Invariants:
//   - The gateway is trusted with nothing: it can delay or drop, never forge. It
//     checks what it can cheaply, so that honest meters get early answers.
//   - Every sample that Submit took gets exactly one answer, a stopping gateway's
//     too: a receipt, or an error with a reason.
//   - A reason that is permanent was given for the sample itself, by the policy's
//     number of endorsers or by the ledger; never because one endorser or replica
//     failed, or one endorser or replica lied (hearing.go).
//   - Memory is bounded by the bytes of the samples held; what does not fit is
//     refused with OVERLOADED and a delay.
package gateway

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/tracing"
)

// Ledger is the certified ledger, as the gateway sees it.
type Ledger interface {
	Snapshot() (*follower.Snapshot, error)
	// Wait returns the first snapshot at or above a height.
	Wait(ctx context.Context, height uint64) (*follower.Snapshot, error)
	// Submit's answer has an outcome for each record.
	Submit(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error)
	// SubmitChecked is Submit that asks another replica while check doubts an answer, if one may lie about it alone.
	SubmitChecked(ctx context.Context, request *ledgerv1.SubmitRequest,
		check follower.Check) (*ledgerv1.SubmitResponse, error)
	// Replicas are all that can be asked.
	Replicas() []ledgerv1.LedgerServiceClient
}

// Events records security events; Report does not wait for the ledger.
type Events interface {
	Report(report *recordv1.EventReport) error
}

// Answer is what became of a sample: a receipt, or an error with a reason.
type Answer struct {
	Sample  digest.Digest // its identity
	Receipt []byte
	Err     error
}

// Sample is a meter's sample on its way. One goroutine owns it at a time: the
// batch that it is in.
type Sample struct {
	Parsed    *sample.Sample
	Signature []byte
	Raw       []byte

	size        int                  // in bytes, for the bounds
	queued      time.Time            // when it began to wait for a batch
	span        tracing.Span         // from here to its answer
	tries       int                  // rounds that did not settle it
	followUp    bool                 // its meter sent it right after an answer
	disputed    bool                 // a disagreement on it was reported
	disposition recordv1.Disposition // as submitted last
	settle      func()               // gives back what the sample holds
	once        sync.Once
	tell        func(Answer) // called once
}

func (s *Sample) answer(a Answer) {
	s.once.Do(func() {
		s.span.End(a.Err)
		a.Sample = s.Parsed.Digest
		s.tell(a)
		s.settle()
	})
}

// Gateway is safe for concurrent use. Make it with New and drive it with Run.
type Gateway struct {
	networkID  digest.Digest
	nodeID     string
	ledger     Ledger
	events     Events
	contacts   atomic.Pointer[[]*contact] // replaced whole
	turn       atomic.Uint32              // of the endorser that is asked first
	hesitation time.Duration              // hesitation but in tests
	log        *slog.Logger
	room       room
	limits     *limits
	liveness   liveness
	network    network
	counts     counts
	shift      *shift
	Traces     *tracing.Traces          // set before Run; nil when they are off
	Took       func(took time.Duration) // set before Run: told how long each answer took; may be nil
	Interval   time.Duration            // set before Run: between the small batches of a busy gateway; 0 means no limit

	mu       sync.Mutex // guards the rest
	batchers map[digest.Digest]*batcher
}

// New makes a gateway. There are at most MaxEndorsers endorsers.
func New(networkID digest.Digest, nodeID string, ledger Ledger, events Events, endorsers []Endorser,
	log *slog.Logger) *Gateway {
	g := &Gateway{networkID: networkID, nodeID: nodeID, ledger: ledger, events: events, hesitation: hesitation,
		log: log, shift: newShift(), limits: newLimits(), batchers: make(map[digest.Digest]*batcher)}
	g.SetEndorsers(endorsers)
	return g
}

// SetEndorsers replaces the endorsers, at most MaxEndorsers; batches on their way keep those
// that they began with.
func (g *Gateway) SetEndorsers(endorsers []Endorser) {
	contacts := make([]*contact, len(endorsers))
	for i, e := range endorsers {
		contacts[i] = &contact{Endorser: e}
	}
	g.contacts.Store(&contacts)
}

// Taking ends when the gateway takes no more samples; what it took is still
// answered.
func (g *Gateway) Taking() context.Context { return g.shift.taking }

// Run waits for ctx to end. Then it refuses new samples, gives those on their
// way some time, and answers the rest with NOT_READY.
func (g *Gateway) Run(ctx context.Context) error {
	<-ctx.Done()
	g.shift.stop()
	return ctx.Err()
}

// Submit takes a sample and returns its identity. tell is told its answer once,
// maybe before Submit returns, and must not wait: the other samples of a batch
// are answered after it. source has a limit of rate. An error means that the
// sample was refused at the door; tell is not told then.
func (g *Gateway) Submit(source Source, request *ingestv1.SubmitRequest, tell func(Answer)) (digest.Digest, error) {
	parsed, err := sample.Parse(request.GetHeader())
	if err != nil {
		// The identity is told even of what is no header: answers of a stream are
		// keyed by it.
		return digest.Of(digest.Sample, envelope.PAE(sample.PayloadType, request.GetHeader())), err
	}
	id := parsed.Digest
	if err := sample.CheckSignatureForm(request.GetSignature()); err != nil {
		return id, err
	}
	s := &Sample{
		Parsed: parsed, Signature: request.GetSignature(), Raw: request.GetRawVector(),
		size: len(request.GetHeader()) + len(request.GetRawVector()) + overhead,
	}
	algorithm, err := g.admit(source, s)
	if err != nil {
		return id, err
	}
	b, err := g.begin(s, algorithm)
	if err != nil {
		return id, err
	}
	s.tell = func(a Answer) {
		b.answering(parsed.MeterID) // first, because the meter may send again at once
		tell(a)
	}
	g.trace(s, request.GetTraceparent())
	b.add(s)
	return id, nil
}

// begin accepts the sample, which must now be answered, unless the gateway is stopping or
// its queue is too long.
func (g *Gateway) begin(s *Sample, algorithm digest.Digest) (*batcher, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	taken := time.Now()
	b := g.batchers[algorithm]
	if b == nil {
		b = &batcher{algorithm: algorithm, send: g.process}
		b.pacer.bucket.Interval = g.Interval
		g.batchers[algorithm] = b // as many as registrations name, so bounded by the ledger
	}
	if queue := b.full(taken); queue != "" {
		return nil, g.room.refuse(queue, s.size, taken)
	}
	if !g.shift.take() {
		g.room.free(s.size)
		return nil, stopping()
	}
	g.counts.taken.Add(1)
	s.settle = func() {
		g.counts.answered.Add(1)
		took := time.Since(taken)
		if g.Took != nil {
			g.Took(took)
		}
		g.room.leave(s.size, took)
		g.shift.answered()
	}
	return b, nil
}

// admit checks what a gateway can check for little: form, size, network, meter,
// the source's rate, and the raw vector's digest. The sample has its room then.
func (g *Gateway) admit(source Source, s *Sample) (digest.Digest, error) {
	h := &s.Parsed.Header
	if h.NetworkID != g.networkID {
		return digest.Zero,
			reason.New(reason.WrongNetwork, "sample is for network %s, this is %s", h.NetworkID.Short(),
				g.networkID.Short())
	}
	if len(s.Raw) > record.MaxRawVectorBytes {
		return digest.Zero,
			reason.New(reason.TooLarge, "raw vector has %d bytes, the limit is %d", len(s.Raw),
				record.MaxRawVectorBytes)
	}
	snapshot, err := g.ledger.Snapshot()
	if err != nil {
		return digest.Zero, err
	}
	meter, err := state.GetEnrolled(snapshot, h.MeterID)
	if err != nil {
		return digest.Zero, err
	}
	if meter == nil {
		return digest.Zero, reason.New(reason.UnknownMeter, "meter %q is not registered", h.MeterID)
	}
	if err := g.limits.take(source, h.MeterID); err != nil {
		return digest.Zero, err
	}
	if err := g.room.take(s.size, time.Now()); err != nil {
		return digest.Zero, err // before its vector is hashed: refusing should cost little
	}
	algorithm, err := algorithmOf(snapshot, meter, s)
	if err != nil {
		g.room.free(s.size)
	}
	return algorithm, err
}

// algorithmOf is the one that the meter's parameters name for a sample with its own vector.
func algorithmOf(snapshot *follower.Snapshot, meter *state.Enrolled, s *Sample) (digest.Digest, error) {
	h := &s.Parsed.Header
	if got := sample.DigestRaw(s.Raw); got != h.RawDigest {
		return digest.Zero,
			reason.New(reason.DigestMismatch, "raw vector has digest %s, the header names %s", got.Short(),
				h.RawDigest.Short())
	}
	parameters, err := state.GetParameters(snapshot, meter, h.CapturedAtUnixNano)
	if err != nil {
		return digest.Zero, err
	}
	return parameters.Algorithm, nil
}

// Head is the newest certified block that the gateway knows.
func (g *Gateway) Head() (*follower.Snapshot, error) { return g.ledger.Snapshot() }
