// Package propose is the block cutter of a replica that accepts submissions. It batches them and submits the batches
// to the ordering engine as proposals.
//
// Source: architecture, "The life of a measurement", rules C5 and C7.
//
// Invariants:
//   - A proposal holds submissions and one certificate, nothing derived (C5).
//   - The queue is bounded in submissions and in bytes. A submission that does not fit is refused immediately with
//     OVERLOADED, so that goodput stays flat.
//   - No proposal is made that would leave more blocks uncertified than the network's limit (C7). Applying an entry
//     enforces the same bound against a leader that ignores it.
//   - A quiet cutter proposes a submission at once. A busy one holds it for at most 1.25 block intervals (pace.go).
//     The certificate is chosen after that wait (C4). Statements, empty blocks and retries never wait.
//   - An idle cutter proposes an empty block only for the reasons in empty.go, and one at a time.
package propose

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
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
	maxQueued        = 4096     // maximum number of waiting submissions
	maxQueuedBytes   = 64 << 20 // maximum total size of the waiting submissions
	maxProposalBytes = 4 << 20  // a larger submission is still proposed, but alone
	maxSubmissions   = 2048     // per proposal, because applying statements delays the measurements behind them
	pipeline         = 4        // proposals in flight; proposal k is ordered while k-1 is applied and certified
	retryDelay       = 250 * time.Millisecond
	maxTries         = 8 // maximum attempts for a proposal that makes no block
)

// Result is the outcome of one submission.
type Result struct {
	Height   uint64          // height of the submission's block
	Outcomes []state.Outcome // one for each record, in order
	Began    time.Time       // when this replica began to apply it
	Ended    time.Time       // when it was durable here
}

// Applied is the state machine's response to one proposal.
type Applied struct {
	Height  uint64 // height of the block, or of the newest block if the entry made none
	Results [][]state.Outcome
	Ignored error // why the entry made no block; if set, propose again with a newer certificate

	// Began is when this replica began to apply the entry, and Ended is when it was durable. They are only for
	// monitoring.
	Began, Ended time.Time
}

// Certificates is the part of the collector that the cutter uses.
type Certificates interface {
	Fresh() certify.Certified
	Changed() <-chan struct{}
}

// Order is the part of the ordering engine that the cutter uses.
type Order interface {
	Submit(ctx context.Context, entry []byte) ordering.Proposal
	Accepts() bool
	Leader() (nodeID string, ok bool)
	IsLeader() bool
}

// Head is the newest applied block, with the limits on the blocks after it.
type Head struct {
	Height         uint64
	MaxUncertified uint32 // maximum number of blocks that may be applied but not yet certified
	Config         bool   // the block has a configuration, so no block follows until it is certified (C6)
	Awaited        bool   // a replica needs further blocks before it may sign again (C7)
	Unsupported    bool   // the block raised the record version to one that this build does not support (C5)
}

// last returns the highest block that may be applied, given the certified height.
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
	queued atomic.Int64 // size of the queued submissions, in bytes

	mu       sync.Mutex
	closed   bool // nothing enters the queue any more
	inFlight int
	stuckAt  uint64        // the applied height at the last tick of the nudge
	stuck    int           // number of ticks for which stuckAt has stayed the newest height and needed a nudge
	freed    chan struct{} // signalled when a proposal ends
}

type item struct {
	submissions []*replicav1.Submission // all of them go into the same proposal
	caller      string
	bytes       int
	separate    bool        // needs a separate proposal
	done        chan answer // buffered
}

type answer struct {
	result Result
	err    error
}

// NewCutter returns a cutter. Call Run to start it.
func NewCutter(order Order, certificates Certificates, head func() Head, log *slog.Logger) *Cutter {
	return &Cutter{order: order, certificates: certificates, head: head, log: log,
		queue: make(chan *item, maxQueued), freed: make(chan struct{}, 1)}
}

// Submit queues a submission and waits until its block is applied here. The caller must still wait for the certificate
// (rule C3). If separate is set, the submission is alone in its proposal, as a configuration must be (rule C6). Submit
// fails with OVERLOADED and a retry delay, with NOT_LEADER, or with NOT_CERTIFIED if the outcome is unknown. In the
// last case the caller may resubmit, because records are idempotent.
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
		return Result{}, reason.New(reason.NotCertified, "the submission is still pending: %v", context.Cause(ctx))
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

// Queued returns the number of queued submissions, and the bytes of those that are queued or in flight.
func (c *Cutter) Queued() (submissions int, bytes int64) { return len(c.queue), c.queued.Load() }

// Probe takes and releases the lock that every submission needs.
func (c *Cutter) Probe() {
	c.mu.Lock()
	defer c.mu.Unlock() //nolint:gocritic // obtaining the lock is the probe.
}

func stopping() error { return reason.New(reason.NotLeader, "this replica is stopping") }

func overloaded(format string, args ...any) error {
	return rpcerror.With(reason.New(reason.Overloaded, format, args...), rpcerror.RetryAfter(retryDelay))
}

// Run cuts blocks until ctx ends. It then answers every queued submission with NOT_LEADER.
func (c *Cutter) Run(ctx context.Context) error {
	nudge := time.NewTicker(nudgeInterval)
	defer nudge.Stop()
	advance := time.NewTicker(advanceInterval)
	defer advance.Stop()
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
			case <-advance.C:
				c.advance(ctx)
				continue
			case <-c.certificates.Changed():
				if c.head().Config { // does not wait for the tick, because the epoch is empty until then
					c.advance(ctx)
				}
				continue
			case <-ctx.Done():
				return c.drain(ctx)
			}
		}
		if err := c.awaitCapacity(ctx, nudge.C); err != nil {
			c.finish(first, answer{err: stopping()})
			return c.drain(ctx)
		}
		batch, next := c.gather(ctx, first)
		carried = next
		c.propose(ctx, batch)
	}
}

// awaitCapacity waits until the limits on blocks in flight and on uncertified blocks allow another one. If this
// replica does not accept entries, it returns immediately, and the submissions are refused.
func (c *Cutter) awaitCapacity(ctx context.Context, tick <-chan time.Time) error {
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
		case <-tick: // leadership may have been lost
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// gather fills one proposal with the queued items, and with those that arrive while the pacer keeps the proposal open.
// The second result is the item that did not fit.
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

// propose submits one proposal to the engine, and answers its submissions once it is applied. Proposals reach the
// engine in call order.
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
		for tries := 1; err == nil && ignored(applied) && tries < maxTries; tries++ {
			applied, err = c.repropose(ctx, batch)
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

var errOutdated = rpcerror.With(reason.New(reason.NotReady, "the network now needs a record version that this "+
	"replica does not support; submit again once the replicas are upgraded"), rpcerror.RetryAfter(retryDelay))

// encode builds an entry from submissions and the newest certificate.
func (c *Cutter) encode(batch []*item) ([]byte, error) {
	certificate := carried(c.certificates.Fresh())
	// An entry with the certificate of such a block would stop the replicas at once, before the slowest has the block
	// (docs/adr/0008). The head is read second, so that it is not older than the certificate.
	if c.head().Unsupported {
		return nil, errOutdated
	}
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

// ignored reports whether an entry was ordered but made no block. When every replica accepts submissions, other
// replicas' entries may precede it and leave it too far above its certificate, or just after a configuration.
func ignored(a ordering.Applied) bool {
	response, ok := a.Response.(Applied)
	return ok && response.Ignored != nil
}

// repropose re-proposes a batch that made no block, once there is a newer certificate or retryDelay has passed.
func (c *Cutter) repropose(ctx context.Context, batch []*item) (ordering.Applied, error) {
	select {
	case <-c.certificates.Changed():
	case <-time.After(retryDelay):
	case <-ctx.Done():
		return ordering.Applied{}, ctx.Err()
	}
	entry, err := c.encode(batch)
	if err != nil {
		return ordering.Applied{}, err
	}
	return c.order.Submit(ctx, entry).Wait(ctx)
}

// settle answers each submission of a batch with its outcomes, or all of them with the same error.
func (c *Cutter) settle(batch []*item, applied ordering.Applied, err error) {
	fail := func(err error) {
		for _, it := range batch {
			c.finish(it, answer{err: err})
		}
	}
	var not *ordering.NotLeaderError
	switch {
	case errors.As(err, &not):
		fail(notLeader(not.Leader))
		return
	case errors.Is(err, errOutdated):
		fail(err)
		return
	case errors.Is(err, ordering.ErrBusy):
		fail(overloaded("the ordering engine's queue is full"))
		return
	case err != nil:
		fail(reason.New(reason.NotCertified, "the outcome is not known: %v", err))
		return
	}
	submissions := 0
	for _, it := range batch {
		submissions += len(it.submissions)
	}
	response, ok := applied.Response.(Applied)
	if !ok || response.Ignored == nil && len(response.Results) != submissions {
		fail(fmt.Errorf("entry %d was applied as %T with %d results for %d submissions", applied.Index, applied.Response,
			len(response.Results), submissions))
		return
	}
	if response.Ignored != nil {
		c.log.Warn("a proposal produced no block", "index", applied.Index, "error", response.Ignored)
		fail(rpcerror.With(reason.New(reason.NotCertified, "the proposal produced no block: %v", response.Ignored),
			rpcerror.RetryAfter(retryDelay)))
		return
	}
	results := response.Results
	for _, it := range batch {
		outcomes := slices.Concat(results[:len(it.submissions)]...)
		results = results[len(it.submissions):]
		c.finish(it, answer{result: Result{Height: response.Height, Outcomes: outcomes, Began: response.Began,
			Ended: response.Ended}})
	}
}

func (c *Cutter) finish(it *item, a answer) {
	c.queued.Add(-int64(it.bytes))
	it.done <- a
}

// drain closes the queue and fails the submissions in it.
func (c *Cutter) drain(ctx context.Context) error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	for {
		select {
		case it := <-c.queue:
			c.finish(it, answer{err: stopping()})
		default:
			return ctx.Err()
		}
	}
}

func notLeader(hint string) error {
	return rpcerror.With(reason.New(reason.NotLeader, "this replica is not the leader; the leader is %q", hint),
		rpcerror.Leader(hint))
}
