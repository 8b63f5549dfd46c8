package gateway

import (
	"fmt"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
)

const (
	overhead        = 2 << 10                // memory cost of a sample besides its bytes
	maxBatch        = record.MaxClaims       // maximum number of samples, which is the limit of an endorsement set
	maxBatchBytes   = 2 << 20                // a single larger sample is still sent
	minOverlapBatch = 128                    // minimum size of a batch endorsed while another is at the ledger
	retryDelay      = 250 * time.Millisecond // minimum retry delay for a sample that does not fit
	// maxOverlapWait is how long a smaller batch waits for the batches in flight. It decides the rate of batches when
	// a round takes long, because the organisations are far apart.
	maxOverlapWait = 200 * time.Millisecond
	// That wait doubles with every doublingBatches in flight, up to maxDoublings times. The pipeline then lasts for a
	// round of 90 s, and the wait stays below maxWait.
	doublingBatches, maxDoublings = 12, 4
	// regroupWait is how long a batch waits for a crowd of meters that have just been answered and are sending again.
	// Otherwise the first few of them would take a whole batch and a whole block.
	regroupWait = 40 * time.Millisecond
	// maxWait is how long the oldest sample may have waited for a batch before new samples are refused. It is
	// longer than an election. A sample that has waited for twice as long is refused too, so that its meter gets a
	// retry delay instead of PENDING.
	maxWait = 5 * time.Second

	// minPipeline is the number of batches that an algorithm may have in flight whatever their size. Further batches
	// must fit into the window. maxPipeline is the most. A batch that is overtaken can leave a gap in a meter's
	// counters, and the ledger allows 64 gaps by default.
	minPipeline, maxPipeline = 2, 64
	// maxWindow is the size of the samples that an algorithm may have in flight, about 5,000 of a speed meter.
	maxWindow = 16 << 20
	// slowRound is the duration of a round after which the window shrinks, down to minWindow. It is half the timeout
	// of a round's calls. Without shrinking, batches that a slow link cannot carry in time would fail, and be sent
	// again, for ever.
	slowRound = 5 * time.Second
	minWindow = 128 << 10
)

// batcher groups the samples of one algorithm. A quiet batcher sends at once. A busy one groups what arrives while its
// batches are in flight, while the endorsers are busy, or while its pacer delays the next batch.
type batcher struct {
	algorithm digest.Digest
	work      *workload
	// send runs in a separate goroutine for each batch, and returns when the batch is finished. It must call the
	// flight's cut method exactly once. No other batch starts before that call.
	send func(*flight)

	mu sync.Mutex
	fairQueue
	lanes           lanes
	leftover        bool        // whether the newest batch left part of a backlog waiting
	starting        bool        // whether a batch has started and is not yet cut
	batchesInFlight int         // batches in flight
	endorsing       int         // batches in flight that are waiting for the endorsers
	inFlight        int         // samples in the batches in flight
	bytesInFlight   int         // total size of those samples
	held            int         // recent peak of samples waiting or in flight
	window          int         // limit of bytesInFlight
	sampleLimit     int         // limit of the newest batch
	timer           *time.Timer // calls launch when the waiting samples are due
	timerDue        time.Time   // when the timer fires; zero if it is not set
	pacer           pacer
}

// newBatcher returns a batcher that paces its batches at the given interval, or not at all if the interval is 0.
func newBatcher(algorithm digest.Digest, interval time.Duration, send func(*flight)) *batcher {
	b := &batcher{algorithm: algorithm, work: newWorkload(), send: send, window: maxWindow, sampleLimit: maxBatch}
	b.shares = make(map[string]backlog)
	b.lanes.of = make(map[string]*lane)
	b.pacer.bucket.Interval = interval
	return b
}

// byteLimit returns the current size limit of a batch. The caller holds mu.
func (b *batcher) byteLimit() int { return min(maxBatchBytes, b.window/minPipeline) }

// resize adjusts the window after a round during which the given size was in flight. The caller holds mu.
func (b *batcher) resize(size int, took time.Duration) {
	switch {
	case took >= slowRound && size > minWindow:
		b.window = min(b.window, max(size/2, minWindow))
	case took < slowRound && size > b.window/4:
		b.window = min(b.window+b.window/4, maxWindow)
	}
}

// add queues samples and starts a batch if the pipeline has room.
func (b *batcher) add(samples ...*Sample) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for _, s := range samples {
		s.queued = now
		l := b.laneOf(s.submitter, now)
		if l == nil && s.suspect {
			l = b.openLane(s.submitter, now)
		}
		if l != nil {
			b.enqueue(l, s)
			continue
		}
		s.followUp = s.Parsed != nil && b.pacer.noteSample(s.Parsed.MeterID, now)
		b.push(s, now)
		if s.backlogged {
			b.vet(s.submitter, now)
		}
	}
	b.launch()
	b.launchLanes()
}

// answering notifies the pacer that a meter is about to get an answer.
func (b *batcher) answering(meter string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pacer.noteAnswer(meter, time.Now())
}

// overShare describes a submitter's backlog if that alone is a reason to refuse its next sample, and returns ""
// otherwise. The second result reports whether the submitter is to blame, which it is not while the endorsers are
// silent.
func (b *batcher) overShare(submitter string, now time.Time) (queue string, blamed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	own := b.shares[submitter]
	l := b.laneOf(submitter, now)
	if l != nil && len(l.waiting) > 0 {
		own = backlog{oldest: l.waiting[0], samples: len(l.waiting)}
	}
	if own.samples == 0 {
		return "", false
	}

	waited := now.Sub(own.oldest.queued)
	if waited <= maxWait && (l == nil || !l.slow || own.samples < maxSlowBacklog) {
		return "", false
	}
	queue = fmt.Sprintf("%d samples from %s are waiting for a batch, the oldest for %s", own.samples, submitter,
		waited.Round(time.Millisecond))
	dominates := l == nil && own.oldest.backlogged && 2*own.samples > len(b.waiting)
	return queue, dominates && b.work.steady(now)
}

// full describes the backlog of all submitters if it is too large for another sample, and returns "" otherwise.
// freeBytes is the unused part of the gateway's memory budget.
func (b *batcher) full(now time.Time, freeBytes int) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if bytes := b.bytes + b.lanes.bytes; bytes > queueShare*freeBytes {
		return fmt.Sprintf("%d bytes of one algorithm's samples are waiting for a batch, and only %d are left for "+
			"the other algorithms", bytes, freeBytes)
	}
	if len(b.waiting) == 0 {
		return ""
	}
	waited := now.Sub(b.waiting[0].queued)
	if waited <= maxWait || b.waiting[0].backlogged { // a new submitter does not wait for another's backlog
		return ""
	}
	return fmt.Sprintf("%d samples are waiting for a batch, the oldest for %s; the limit is %s", len(b.waiting),
		waited.Round(time.Millisecond), maxWait)
}

// hasRoom reports whether the pipeline can take a batch of the waiting samples. The caller holds mu.
func (b *batcher) hasRoom() bool {
	if b.batchesInFlight < minPipeline {
		return true
	}
	size := max(min(b.bytes, b.byteLimit()), b.waiting[0].size)
	return b.batchesInFlight < maxPipeline && b.bytesInFlight+size <= b.window
}

// due returns when the waiting samples should be sent. The caller holds mu.
func (b *batcher) due(now time.Time) time.Time {
	if b.leftover || len(b.waiting) >= b.sampleLimit || b.bytes >= b.byteLimit() {
		return now
	}
	oldest := b.waiting[0]
	if doublings := min(b.batchesInFlight/doublingBatches, maxDoublings); doublings > 0 {
		// Small batches would otherwise fill the pipeline during a slow round, and further samples would be refused.
		return oldest.queued.Add(maxOverlapWait << doublings)
	}
	if b.pacer.bucket.Empty(now) && holdable(b.waiting) {
		return b.pacer.due // waiting for the batches in flight would put this gateway out of step with the others
	}
	// Each batch has a fixed cost equal to that of a hundred samples. So a further batch is sent early only when the
	// others are waiting for the ledger and it would contain half of all pending samples. Endorsers then compute
	// while replicas wait for their disks.
	switch {
	case b.endorsing == 0 && len(b.waiting) >= max(b.held/2, minOverlapBatch):
		return now
	case b.batchesInFlight > 0:
		return oldest.queued.Add(maxOverlapWait)
	case oldest.followUp && len(b.waiting)+len(b.pacer.answered) >= 2*minOverlapBatch:
		return oldest.queued.Add(regroupWait)
	}
	return now
}

// launch starts a batch if one is due and there is room for it. The caller holds mu.
func (b *batcher) launch() {
	b.held = max(b.held, b.inFlight+len(b.waiting))
	b.leftover = b.leftover && len(b.waiting) > 0
	if len(b.waiting) == 0 || b.starting || !b.hasRoom() {
		return
	}
	now := time.Now()
	if due := b.due(now); due.After(now) {
		b.launchAt(due)
		return
	}
	b.starting = true
	f := &flight{batcher: b}
	go func() {
		b.send(f)
		f.endorsed()
		f.land()
	}()
}

// launchAt arranges for launch to run at the given time. The caller holds mu.
func (b *batcher) launchAt(due time.Time) {
	if due.Equal(b.timerDue) {
		return
	}
	if b.timer != nil {
		b.timer.Stop()
	}
	b.timerDue = due
	b.timer = time.AfterFunc(time.Until(due), func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.timerDue = time.Time{}
		b.launch()
	})
}

// flight is one batch of a batcher. The batcher's mutex guards it.
type flight struct {
	batcher *batcher

	departed   time.Time // when it was cut
	samples    int
	bytes      int
	totalBytes int // the batcher's bytesInFlight when it was cut
	endorsing  bool

	diskAllowance time.Duration // the part of the round that slow disks explain; set by send, without the mutex
}

// cut removes the batch from the waiting samples. It has at most sampleLimit samples, and none if lanes have
// taken them all.
func (f *flight) cut(sampleLimit int) []*Sample {
	b := f.batcher
	b.mu.Lock()
	defer b.mu.Unlock()
	f.departed = time.Now()
	batch, bytes := b.pop(sampleLimit, b.byteLimit(), f.departed)
	f.samples = len(batch)
	f.bytes = bytes
	b.leftover = len(b.waiting) > 0 && b.waiting[0].backlogged
	b.sampleLimit = sampleLimit
	b.starting = false
	b.batchesInFlight++
	b.endorsing++
	b.inFlight += f.samples
	b.bytesInFlight += f.bytes
	b.held -= b.held / 64 // decay the peak, so that it drops when meters leave
	f.totalBytes = b.bytesInFlight
	f.endorsing = true
	b.pacer.noteSent(batch, f.departed)
	b.launch()
	return batch
}

// endorsed records that the batch is no longer waiting for the endorsers. Further calls do nothing.
func (f *flight) endorsed() {
	b := f.batcher
	b.mu.Lock()
	defer b.mu.Unlock()
	if f.endorsing {
		f.endorsing = false
		b.endorsing--
		b.launch()
	}
}

// land records that the batch is finished.
func (f *flight) land() {
	b := f.batcher
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resize(max(f.totalBytes, b.bytesInFlight), time.Since(f.departed)-f.diskAllowance)
	b.batchesInFlight--
	b.inFlight -= f.samples
	b.bytesInFlight -= f.bytes
	b.launch()
}
