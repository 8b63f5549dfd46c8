// Package schedule decides which samples a gateway sends to the endorsers, in which batches, and when. It makes no
// call and starts no goroutine. The caller reports samples and outcomes, and then asks [Scheduler.Next] what to do.
//
// This file follows a sample from its arrival to its batch, and outcome.go follows it from there to its answer.
//
// Source: ADR 30, 64 and 66.
//
// Invariants:
//
//   - An accepted sample reserves memory once, on arrival. Its first answer releases that memory, and is its only one.
//   - A refusal is never permanent. It has a retry delay only if the scheduler knows the delay.
//   - Turns, lanes and blame belong to the submitter, and never to the meter that a sample names.
package schedule

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/node/pace"
)

// Scheduler holds the samples of a gateway. It is not safe for concurrent use.
type Scheduler struct {
	Interval    time.Duration // least time between a busy queue's small batches, or 0; set it before the first Add
	MemoryLimit int           // bytes that the unanswered samples may use
	Restraints  *Restraints

	now       func() time.Time
	log       *slog.Logger
	budget    budget
	queues    []*queue        // one for each algorithm; the ledger's registrations bound their number
	originals map[key]*Sample // unanswered samples that are not copies
	past      cache.Recent[key, pastAnswer]
	answers   []Answer // not yet returned by Next
}

// New returns a scheduler that reads the time from now.
func New(memoryLimit int, now func() time.Time, log *slog.Logger) *Scheduler {
	return &Scheduler{
		MemoryLimit: memoryLimit,
		Restraints:  newRestraints(log),
		now:         now,
		log:         log,
		budget:      budget{heldBy: make(map[string]int)},
		originals:   make(map[key]*Sample),
		past:        cache.Recent[key, pastAnswer]{Limit: pastAnswersKept},
	}
}

// Sample is a meter's sample. The caller sets the exported fields.
type Sample struct {
	Parsed    *sample.Sample
	Signature []byte
	Raw       []byte // must have the digest that the header names
	Algorithm digest.Digest
	Submitter string
	Size      int // bytes of memory, including Overhead
	Tries     int // inconclusive rounds so far
	Payload   any // for the caller's use

	number    uint64 // position among the accepted samples
	accepted  time.Time
	queued    time.Time // when it began to wait for a batch
	queue     *queue    // nil for a copy
	turn      turn      // its place in the shared queue
	suspicion suspicion
	copies    []*Sample // copies that get its answer
	followUp  bool      // whether its meter sent it right after receiving an answer
	departed  bool      // whether it has been in a batch
	answered  bool
}

// key is the same for two samples only if they have the same header, signature and raw vector.
type key struct {
	header    digest.Digest
	signature [signature.Size]byte
}

func (s *Sample) key() key { return key{s.Parsed.Digest, [signature.Size]byte(s.Signature)} }

// queue holds the samples of one algorithm.
type queue struct {
	algorithm digest.Digest
	endorsers history

	shared   fairQueue
	pacer    pacer
	pipeline pipeline

	lanes     map[string]*lane // by submitter
	ready     []*lane          // the lanes that have samples and no call, in turn
	laneBytes int              // total size of the samples that wait in lanes
	probes    int              // lanes' calls at the endorsers, without slowCalls
	slowCalls int              // those that have timeLimit
	slowEnded time.Time        // when a lane's slow call last ended
	laneCalls int              // lanes' calls that are not finished

	vetted   cache.Recent[string, time.Time] // when each submitter was last vetted
	vetLimit *rate.Limiter
}

// Call is one batch for the endorsers. The caller polls them, reports the result with [Scheduler.Polled], submits the
// endorsed samples to the ledger, and always ends with [Scheduler.Finish].
type Call struct {
	Algorithm digest.Digest
	// Shared reports whether the batch is for all submitters. It then has no samples until the caller has chosen the
	// endorsers and called [Scheduler.Fill]. No other shared batch of the algorithm starts meanwhile.
	Shared     bool
	Samples    []*Sample
	Timeout    time.Duration // limit of a poll
	MayRestart bool          // whether the poll may end with Poll.Restart

	queue         *queue
	lane          *lane // nil if shared
	room          *int  // the queue's counter that includes the call while it is at the endorsers
	began         time.Time
	bytes         int
	pipelineBytes int // size of all shared batches in flight when it began
}

// Step 1: a sample is refused, answered from the past, attached to another copy, or accepted.

const (
	// maxWait is how long the oldest sample may have waited for a batch before new samples are refused. It is longer
	// than an election. A sample that has waited for twice as long is refused too, so that its meter gets a retry
	// delay instead of PENDING.
	maxWait = 5 * time.Second
	// maxCopies is the number of copies of one sample that a submitter may have waiting.
	maxCopies = 32
	// maxSlowBacklog is the number of samples that may wait in a slow lane.
	maxSlowBacklog = 64
	// queueShare limits one algorithm's waiting samples to this multiple of the unused memory. A burst for a slow
	// algorithm therefore leaves room for the others.
	queueShare = 7
)

// Add accepts a sample, which Next will later return with exactly one answer. An error is a [*Full], and means that
// the scheduler has not kept the sample.
func (s *Scheduler) Add(sample *Sample) error {
	if err := s.CheckRoom(sample.Size); err != nil {
		return err
	}
	now := s.now()
	past, wasSlow := s.past.Get(sample.key())
	if wasSlow && now.Before(past.until) {
		s.budget.reserve(sample, now)
		s.Answer(sample, past.receipt, past.err(now))
		return nil
	}
	if original := s.original(sample, now); original != nil {
		return s.attach(sample, original, now)
	}

	q := s.queueOf(sample.Algorithm)
	if err := s.checkShare(q, sample, now); err != nil {
		return err
	}
	if err := s.checkQueue(q, sample, now); err != nil {
		return err
	}
	s.budget.reserve(sample, now)
	s.originals[sample.key()] = sample
	sample.queue = q
	if wasSlow {
		sample.suspicion = alone
	}
	q.add(sample, now)
	return nil
}

// CheckRoom returns a [*Full] if the memory has no room for a sample of the given size. It reserves nothing.
func (s *Scheduler) CheckRoom(size int) error {
	if s.budget.used+size <= s.MemoryLimit {
		return nil
	}
	queue := fmt.Sprintf("samples in progress, %d bytes of %d", s.budget.used, s.MemoryLimit)
	return s.budget.refusal(queue, size, s.now())
}

// original returns the sample whose answer a new one can share, or nil. A copy does not wait behind the backlog of
// another submitter, which could otherwise delay a meter's sample by submitting it first.
func (s *Scheduler) original(sample *Sample, now time.Time) *Sample {
	original := s.originals[sample.key()]
	if original == nil || original.Submitter == sample.Submitter || original.departed {
		return original
	}
	if s.Restraints.has(original.Submitter, now) {
		return nil
	}
	return original
}

// attach accepts a sample as a copy that gets the answer of original.
func (s *Scheduler) attach(sample, original *Sample, now time.Time) error {
	waiting := 0
	for _, other := range original.copies {
		if other.Submitter == sample.Submitter {
			waiting++
		}
	}
	if waiting >= maxCopies {
		return &Full{Queue: fmt.Sprintf("%d copies of the sample are waiting for its answer", waiting)}
	}
	sample.Raw = nil
	sample.Size = Overhead
	s.budget.reserve(sample, now)
	original.copies = append(original.copies, sample)
	return nil
}

func (s *Scheduler) queueOf(algorithm digest.Digest) *queue {
	for _, q := range s.queues {
		if q.algorithm == algorithm {
			return q
		}
	}
	q := &queue{
		algorithm: algorithm,
		shared:    fairQueue{backlogs: make(map[string]backlog)},
		pacer:     pacer{bucket: pace.Bucket{Interval: s.Interval}, answered: make(map[string]time.Time)},
		pipeline:  pipeline{window: maxWindow, sampleLimit: record.MaxClaims},
		lanes:     make(map[string]*lane),
		vetted:    cache.Recent[string, time.Time]{Limit: submittersKept},
		vetLimit:  rate.NewLimiter(vetsPerSecond, vetsPerSecond),
	}
	s.queues = append(s.queues, q)
	return q
}

// checkShare refuses a sample whose submitter has too large a backlog. The refusal gets no retry time, so that a flood
// does not postpone the retry times of other submitters.
func (s *Scheduler) checkShare(q *queue, sample *Sample, now time.Time) error {
	refuse := func(blame bool, format string, args ...any) error {
		if blame && q.endorsers.steady(now) { // otherwise an outage explains the backlog
			s.Restraints.Note(sample.Submitter, "its backlog exceeds its share of the queue", now)
		}
		return &Full{Queue: fmt.Sprintf(format, args...)}
	}
	if held, free := s.budget.heldBy[sample.Submitter], s.freeAfter(sample); held > free {
		return refuse(true, "samples from %s use %d bytes, and only %d are left for the others",
			sample.Submitter, held, free)
	}

	own := q.shared.backlogs[sample.Submitter]
	l := q.laneOf(sample.Submitter, now)
	if l != nil && len(l.waiting) > 0 {
		own = backlog{oldest: l.waiting[0], samples: len(l.waiting)}
	}
	if own.samples == 0 {
		return nil
	}
	waited := now.Sub(own.oldest.queued)
	laneIsFull := l != nil && l.state != quick && own.samples >= maxSlowBacklog
	if waited <= maxWait && !laneIsFull {
		return nil
	}
	dominates := l == nil && own.oldest.turn.backlogged && 2*own.samples > len(q.shared.waiting)
	return refuse(dominates, "%d samples from %s are waiting for a batch, the oldest for %s",
		own.samples, sample.Submitter, waited.Round(time.Millisecond))
}

// checkQueue refuses a sample if the backlog of all submitters is too large.
func (s *Scheduler) checkQueue(q *queue, sample *Sample, now time.Time) error {
	if bytes, free := q.shared.bytes+q.laneBytes, s.freeAfter(sample); bytes > queueShare*free {
		return s.budget.refusal(fmt.Sprintf("%d bytes of one algorithm's samples are waiting for a batch, and only "+
			"%d are left for the other algorithms", bytes, free), sample.Size, now)
	}
	if len(q.shared.waiting) == 0 {
		return nil
	}
	oldest := q.shared.waiting[0]
	waited := now.Sub(oldest.queued)
	if waited <= maxWait || oldest.turn.backlogged { // a new submitter does not wait for another's backlog
		return nil
	}
	return s.budget.refusal(fmt.Sprintf("%d samples are waiting for a batch, the oldest for %s; the limit is %s",
		len(q.shared.waiting), waited.Round(time.Millisecond), maxWait), sample.Size, now)
}

// freeAfter returns the memory that would be left if the sample were accepted.
func (s *Scheduler) freeAfter(sample *Sample) int { return s.MemoryLimit - s.budget.used - sample.Size }

// Step 2: the sample waits in its submitter's lane, if there is one, and otherwise in the shared queue.

// A submitter that has vetBacklog samples waiting is vetted, at most once in blamedFor. Only vetsPerSecond submitters
// are vetted each second, because after an outage every meter has a backlog.
const (
	vetBacklog    = 3
	vetsPerSecond = 2
)

// add queues a sample that is new or has returned from a call.
func (q *queue) add(sample *Sample, now time.Time) {
	sample.queued = now
	if sample.suspicion != cleared || q.laneOf(sample.Submitter, now) != nil {
		q.addToLane(q.openLane(sample.Submitter, now), sample)
		return
	}
	sample.followUp = q.pacer.noteSample(sample.Parsed.MeterID, now)
	if q.shared.push(sample, now) == vetBacklog {
		q.vet(sample.Submitter, now)
	}
}

// vet computes the oldest sample of a new backlog alone. A broken meter usually has many costly samples, and is then
// found before they delay a shared batch.
func (q *queue) vet(submitter string, now time.Time) {
	if last, ok := q.vetted.Get(submitter); ok && now.Sub(last) < blamedFor {
		return
	}
	if q.vetLimit.AllowN(now, 1) {
		q.vetted.Put(submitter, now)
		q.openLane(submitter, now).waiting[0].suspicion = suspect
	}
}

// Step 3: the sample leaves in a call.

const (
	// CallTimeout limits one poll of the endorsers for a batch.
	CallTimeout = 10 * time.Second
	// probeLimit replaces it for the only sample of a lane's call, and timeLimit does so in a slow lane.
	probeLimit = 20 * time.Second
	timeLimit  = 5 * time.Minute
	// maxProbes is the number of an algorithm's lanes that may be at the endorsers, and maxSlowCalls the most further
	// ones that may use timeLimit. An endorser accepts 32 calls on a connection, and shared batches need some of them.
	maxProbes    = 12
	maxSlowCalls = 8

	// maxOverlapWait is how long a small batch waits for the batches in flight. It decides the rate of batches when a
	// round takes long, because the organisations are far apart.
	maxOverlapWait = 200 * time.Millisecond
	// That wait doubles with every doublingBatches in flight, up to maxDoublings times. The pipeline then lasts for a
	// round of 90 s, and the wait stays below maxWait.
	doublingBatches, maxDoublings = 12, 4
	// regroupWait is how long a batch waits for a crowd of meters that have just been answered and are sending again.
	// Otherwise the first few of them would take a whole batch and a whole block.
	regroupWait = 40 * time.Millisecond
)

// Work lists what the caller must do.
type Work struct {
	Calls   []*Call
	Answers []Answer
	Wake    time.Time // when to call Next if nothing else happens; zero for never
}

// Next returns the work that is due. The caller must call it after each change to the scheduler.
func (s *Scheduler) Next() Work {
	now := s.now()
	work := Work{Answers: s.answers}
	s.answers = nil
	for _, q := range s.queues {
		work.Calls = append(work.Calls, q.startLanes(now)...)
		due := q.due(now)
		switch {
		case due.IsZero():
		case !due.After(now):
			q.pipeline.filling = true
			call := &Call{Algorithm: q.algorithm, Shared: true, Timeout: CallTimeout, queue: q}
			work.Calls = append(work.Calls, call)
		case work.Wake.IsZero() || due.Before(work.Wake):
			work.Wake = due
		}
	}
	return work
}

// due returns when the next shared batch should start. It returns zero if there is no sample or no room for it.
func (q *queue) due(now time.Time) time.Time {
	waiting, p := q.shared.waiting, &q.pipeline
	p.peak = max(p.peak, p.samples+len(waiting))
	if len(waiting) == 0 {
		p.leftover = false
		return time.Time{}
	}
	oldest := waiting[0]
	if !p.hasRoom(max(min(q.shared.bytes, p.byteLimit()), oldest.Size)) {
		return time.Time{}
	}

	doublings := min(p.batches/doublingBatches, maxDoublings)
	switch {
	case p.leftover || len(waiting) >= p.sampleLimit || q.shared.bytes >= p.byteLimit():
		return now
	case doublings > 0:
		// Small batches would otherwise fill the pipeline during a slow round, and further samples would be refused.
		return oldest.queued.Add(maxOverlapWait << doublings)
	case q.pacer.bucket.Empty(now) && holdable(waiting):
		// Waiting for the batches in flight would put this gateway out of step with the others.
		return later(q.pacer.due, now)
	case p.endorsing == 0 && len(waiting) >= max(p.peak/2, pace.Many):
		// Each batch has a fixed cost equal to that of a hundred samples. So a further batch is sent early only when
		// the others are waiting for the ledger and it would contain half of all pending samples. Endorsers then
		// compute while replicas wait for their disks.
		return now
	case p.batches > 0:
		return oldest.queued.Add(maxOverlapWait)
	case oldest.followUp && len(waiting)+len(q.pacer.answered) >= 2*pace.Many:
		return oldest.queued.Add(regroupWait)
	}
	return now
}

// Fill moves at most sampleLimit waiting samples into a shared call. The call stays empty if lanes have taken them
// all, or if they have waited for too long.
func (s *Scheduler) Fill(call *Call, sampleLimit int) {
	now := s.now()
	q := call.queue
	batch, bytes := q.shared.pop(sampleLimit, q.pipeline.byteLimit(), now)
	q.pacer.noteSent(batch, now)
	call.Samples = slices.DeleteFunc(batch, func(sample *Sample) bool {
		sample.departed = true
		return s.refuseStale(sample, now)
	})
	call.bytes = bytes
	call.began = now
	q.pipeline.enter(call, sampleLimit)
	q.pipeline.leftover = len(q.shared.waiting) > 0 && q.shared.waiting[0].turn.backlogged
}

// refuseStale answers a sample that has waited for too long, and reports whether it did.
func (s *Scheduler) refuseStale(sample *Sample, now time.Time) bool {
	waited := now.Sub(sample.queued)
	if waited <= 2*maxWait {
		return false
	}
	queue := fmt.Sprintf("the sample has waited for a batch for %s; the limit is %s",
		waited.Round(time.Millisecond), 2*maxWait)
	if sample.turn.backlogged {
		s.Answer(sample, nil, &Full{Queue: queue}) // as in checkShare
	} else {
		s.Answer(sample, nil, s.budget.refusal(queue, sample.Size, now))
	}
	return true
}

// startLanes returns a call for each ready lane that has room at the endorsers.
func (q *queue) startLanes(now time.Time) (calls []*Call) {
	// In an outage all lanes become slow. One then keeps probing, to notice when the endorsers are back.
	silent := now.Sub(q.endorsers.heard) >= probeLimit
	q.ready = slices.DeleteFunc(q.ready, func(l *lane) bool {
		switch {
		case l.state != quick && q.slowCalls < q.endorsers.slowRoom():
			calls = append(calls, q.startLane(l, &q.slowCalls, timeLimit, now))
		case l.state != slowAgain && q.probes < maxProbes, silent && q.probes == 0:
			calls = append(calls, q.startLane(l, &q.probes, probeLimit, now))
		default:
			return false
		}
		return true
	})
	return calls
}

// startLane returns a lane's next call, and counts it in room. The call has one sample with the given timeout, or
// several that are probably cheap.
func (q *queue) startLane(l *lane, room *int, timeout time.Duration, now time.Time) *Call {
	call := &Call{Algorithm: q.algorithm, Timeout: timeout, queue: q, lane: l, room: room, began: now}
	for _, sample := range l.waiting[:min(len(l.waiting), l.limit)] {
		if len(call.Samples) > 0 {
			mustSplit := l.state != quick || l.waiting[0].suspicion >= alone || sample.suspicion >= alone
			if mustSplit || call.bytes+sample.Size > q.pipeline.byteLimit() {
				break
			}
			call.Timeout = CallTimeout
		}
		sample.departed = true
		call.Samples = append(call.Samples, sample)
		call.bytes += sample.Size
	}
	call.MayRestart = l.waiting[0].suspicion != restarted

	l.waiting = slices.Delete(l.waiting, 0, len(call.Samples))
	l.call = call
	q.laneBytes -= call.bytes
	q.laneCalls++
	*room++
	return call
}
