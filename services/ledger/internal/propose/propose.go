// Package propose is the block cutter of a replica that takes submissions in: it
// gathers them and hands them to the ordering engine as proposals.
//
// Source: architecture, "The path of one measurement" step 4, rules C5 and C7.
//
// Invariants:
//   - A proposal holds submissions and one certificate, nothing derived (C5).
//   - The queue is bounded in submissions and in bytes; what does not fit is
//     refused with OVERLOADED at once, so that goodput stays flat.
//   - No proposal is made that would leave more than the network's limit of
//     blocks uncertified (C7); apply enforces the same bound against a leader
//     that does not keep it.
//   - A quiet cutter proposes a submission at once. A busy one holds it for at most 1.25 block intervals (pace.go).
//     The certificate is chosen after that wait (C4). Statements, nudges and retries never wait.
package propose

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// Version is the proposal format that this node writes and reads.
const Version = 1

const (
	maxQueued        = 4096     // submissions waiting
	maxQueuedBytes   = 64 << 20 // of these
	maxProposalBytes = 4 << 20  // a single larger submission still goes alone
	maxSubmissions   = 2048     // in a proposal: applying statements delays the measurements behind them
	pipeline         = 4        // proposals on their way; ordering k while k-1 is applied and certified
	retryDelay       = 250 * time.Millisecond
	nudgeInterval    = 2 * time.Second
	patientNudges    = 3 // intervals after which a replica that does not lead nudges as well
	mostTries        = 8 // of a proposal that makes no block
)

// Result is what became of one submission.
type Result struct {
	Height   uint64          // of its block
	Outcomes []state.Outcome // one for each record, in order
	Began    time.Time       // when this replica began to apply it
	Ended    time.Time       // when it was durable here
}

// Applied is what the state machine answers for one proposal.
type Applied struct {
	Height  uint64 // of the block, or of the newest one when the entry made none
	Results [][]state.Outcome
	Ignored error // why the entry made no block: propose again, with a newer certificate

	// When this replica began to apply the entry, and when it was durable: for those who measure; they decide nothing.
	Began, Ended time.Time
}

// Certificates is the collector, as the cutter sees it.
type Certificates interface {
	Fresh() certify.Certified
	Changed() <-chan struct{}
}

// Order is the ordering engine, as the cutter sees it.
type Order interface {
	Submit(ctx context.Context, entry []byte) ordering.Proposal
	Accepts() bool
	Leader() (nodeID string, ok bool)
	IsLeader() bool
}

// Head is the newest applied block, and what bounds the blocks after it.
type Head struct {
	Height         uint64
	MaxUncertified uint32 // blocks that may run ahead of their certificates
	Config         bool   // it brought a configuration: nothing follows before its certificate (C6)
	Raised         bool   // it raised the record version, and only the next block commits to the register (S8)
}

// last is the highest block that may be applied on a certificate of a height.
func (h Head) last(certified uint64) uint64 {
	if h.Config && certified < h.Height {
		return h.Height
	}
	return certified + uint64(h.MaxUncertified)
}

// Cutter is the queue of submissions. Submit may be called from any goroutine.
type Cutter struct {
	order        Order
	certificates Certificates
	head         func() Head
	log          *slog.Logger
	pacer        pacer
	caller       func(context.Context) string // nil until Pace is called

	queue  chan *item
	queued atomic.Int64 // bytes

	mu       sync.Mutex
	closed   bool // nothing enters the queue any more
	inFlight int
	stuckAt  uint64        // the applied height at the last tick of the nudge
	stuck    int           // ticks since which nothing is applied above it, nor it certified
	freed    chan struct{} // one token when a proposal ended
}

type item struct {
	submissions []*replicav1.Submission // go into one proposal
	caller      string
	bytes       int
	separate    bool        // takes a proposal of its own
	done        chan answer // buffered
}

type answer struct {
	result Result
	err    error
}

// NewCutter makes a cutter; Run drives it.
func NewCutter(order Order, certificates Certificates, head func() Head, log *slog.Logger) *Cutter {
	return &Cutter{order: order, certificates: certificates, head: head, log: log,
		queue: make(chan *item, maxQueued), freed: make(chan struct{}, 1)}
}

// Submit queues a submission and waits until its block is applied here; the
// caller still waits for the certificate (rule C3). separate keeps others out of
// its proposal: a configuration must be alone in its block (rule C6). Errors:
// OVERLOADED with a delay, NOT_LEADER, or NOT_CERTIFIED when the outcome is not
// known (the same submission may be handed in again: records are idempotent).
func (c *Cutter) Submit(ctx context.Context, submission *replicav1.Submission, separate bool) (Result, error) {
	return c.SubmitAll(ctx, []*replicav1.Submission{submission}, separate)
}

// SubmitAll is like Submit for several submissions, which go into one proposal in the order given. The result has the
// outcomes of all their records.
func (c *Cutter) SubmitAll(ctx context.Context, submissions []*replicav1.Submission, separate bool) (Result, error) {
	it := &item{submissions: submissions, separate: separate, done: make(chan answer, 1)}
	for _, submission := range submissions {
		it.bytes += proto.Size(submission)
	}
	if c.caller != nil {
		it.caller = c.caller(ctx)
	}
	if err := c.enqueue(it); err != nil {
		return Result{}, err
	}
	select {
	case a := <-it.done:
		return a.result, a.err
	case <-ctx.Done():
		return Result{}, reason.New(reason.NotCertified, "the submission is still on its way: %v", context.Cause(ctx))
	}
}

func (c *Cutter) enqueue(it *item) error {
	if queued := c.queued.Add(int64(it.bytes)); queued > maxQueuedBytes {
		c.queued.Add(-int64(it.bytes))
		return overloaded("%d bytes are queued with this submission of %d, the limit is %d", queued, it.bytes,
			maxQueuedBytes)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		c.queued.Add(-int64(it.bytes))
		return stopping()
	}
	select {
	case c.queue <- it:
		return nil
	default:
		c.queued.Add(-int64(it.bytes))
		return overloaded("%d submissions are queued, the limit is %d", maxQueued, maxQueued)
	}
}

// Queued tells what waits for its block: submissions in the queue, and bytes of these and of those on their way.
func (c *Cutter) Queued() (submissions int, bytes int64) { return len(c.queue), c.queued.Load() }

func stopping() error { return reason.New(reason.NotLeader, "this replica is stopping") }

func overloaded(format string, args ...any) error {
	return rpcerror.With(reason.New(reason.Overloaded, format, args...), rpcerror.RetryAfter(retryDelay))
}

// Run cuts blocks until ctx ends; then everything queued is answered with NOT_LEADER.
func (c *Cutter) Run(ctx context.Context) error {
	nudge := time.NewTicker(nudgeInterval)
	defer nudge.Stop()
	var carried *item // did not fit into the last proposal
	for {
		first := carried
		carried = nil
		if first == nil {
			select {
			case first = <-c.queue:
			case <-nudge.C:
				c.nudge(ctx)
				continue
			case <-ctx.Done():
				return c.drain(ctx)
			}
		}
		if err := c.awaitRoom(ctx, nudge.C); err != nil {
			c.finish(first, answer{err: stopping()})
			return c.drain(ctx)
		}
		batch, next := c.gather(ctx, first)
		carried = next
		c.propose(ctx, batch)
	}
}

// gather fills one proposal with what is queued, and with what arrives while the pacer holds it; next is what did not
// fit.
func (c *Cutter) gather(ctx context.Context, first *item) (batch []*item, next *item) {
	defer func() { c.pacer.cut(time.Now()) }()
	batch = []*item{first}
	c.count(first)
	for size, count := first.bytes, len(first.submissions); !first.separate && size < maxProposalBytes; {
		if next = c.next(ctx); next == nil {
			break
		}
		count += len(next.submissions)
		if next.separate || size+next.bytes > maxProposalBytes || count > maxSubmissions {
			return batch, next
		}
		batch, size = append(batch, next), size+next.bytes
		c.count(next)
	}
	return batch, nil
}

// nudge proposes an empty block when the newest block has stayed uncertified
// while nothing else came: cosignatures may be missing for good, because a
// replica kept quiet (C7), and a block on top certifies those below. Whoever leads does it;
// the others wait a little longer, for it may not. It does the same after a block that raised the record version,
// so that an idle network commits to its register too.
func (c *Cutter) nudge(ctx context.Context) {
	head := c.head()
	certified := c.certificates.Fresh().Block.Height
	c.mu.Lock()
	idle := c.inFlight == 0
	if c.stuckAt == head.Height && (head.Height > certified || head.Raised) {
		c.stuck++
	} else {
		c.stuckAt, c.stuck = head.Height, 0
	}
	stuck := c.stuck
	c.mu.Unlock()
	patience := patientNudges
	if c.order.IsLeader() {
		patience = 1
	}
	if idle && stuck >= patience && c.order.Accepts() && head.Height < head.last(certified) {
		c.propose(ctx, nil)
	}
}

// awaitRoom waits until another block may be in flight and uncertified. A
// replica that takes no entries in waits for nothing: its submissions are refused.
func (c *Cutter) awaitRoom(ctx context.Context, tick <-chan time.Time) error {
	for {
		changed := c.certificates.Changed()
		head := c.head()
		certified := c.certificates.Fresh().Block.Height
		c.mu.Lock()
		inFlight := c.inFlight
		c.mu.Unlock()
		if !c.order.Accepts() || inFlight < pipeline && head.Height+uint64(inFlight)+1 <= head.last(certified) {
			return nil
		}
		select {
		case <-changed:
		case <-c.freed:
		case <-tick: // the lead may be lost
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// propose hands one proposal to the engine, in the order of its calls, and
// answers its submissions when it was applied.
func (c *Cutter) propose(ctx context.Context, batch []*item) {
	fail := func(err error) {
		for _, it := range batch {
			c.finish(it, answer{err: err})
		}
	}
	if !c.order.Accepts() {
		leader, _ := c.order.Leader()
		fail(notLeader(leader))
		return
	}
	entry, err := c.encode(batch)
	if err != nil {
		fail(err)
		return
	}
	c.mu.Lock()
	c.inFlight++
	c.mu.Unlock()
	proposal := c.order.Submit(ctx, entry)
	go func() {
		applied, err := proposal.Wait(ctx)
		for tries := 1; err == nil && ignored(applied) && tries < mostTries; tries++ {
			applied, err = c.again(ctx, batch)
		}
		c.mu.Lock()
		c.inFlight--
		c.mu.Unlock()
		select {
		case c.freed <- struct{}{}:
		default:
		}
		c.settle(batch, applied, err)
	}()
}

// encode makes an entry of submissions, with the newest certificate.
func (c *Cutter) encode(batch []*item) ([]byte, error) {
	certificate := carried(c.certificates.Fresh())
	p := &replicav1.Proposal{Version: Version, CertifiedHeight: certificate.Block.Height, Certificate: certificate.Text}
	for _, it := range batch {
		p.Submissions = append(p.Submissions, it.submissions...)
	}
	entry, err := wire.Encode(p)
	if err != nil {
		return nil, fmt.Errorf("encode proposal: %w", err)
	}
	return entry, nil
}
