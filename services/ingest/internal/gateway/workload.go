package gateway

import (
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

const (
	// callsPerEndorser is the number of batches of one algorithm that an endorser is given at a time. It then has work
	// while one batch is on the network and another waits for room at a second endorser. panel.choose may add one.
	callsPerEndorser = 3
	// computingTarget is how long an endorser should compute on one batch. It is far below hedgeDelay, and far above
	// the fixed cost of a batch.
	computingTarget = 400 * time.Millisecond
	// firstBatchLimit is the number of samples in a batch for an endorser whose speed is not yet known.
	firstBatchLimit = 4
	// batchGrowth bounds a raised batch limit to this multiple of the last batch. A few cheap samples do not show that
	// a thousand will be cheap.
	batchGrowth = 8

	// minPatience is the least time that a batch may wait for its first endorsement before it is split.
	minPatience = time.Second
	// patienceFactor is how many times longer than a recent poll a poll may take before its batch is split.
	patienceFactor = 4
	// patientBytes is the size of a batch that earns it a second of patience.
	patientBytes = 128 << 10
)

// workload records how busy and how fast each endorser is with one algorithm (ADR 64). It is safe for concurrent use.
type workload struct {
	freed chan struct{} // signalled when a call ends

	mu    sync.Mutex
	loads map[string]*load // by node id; guarded by mu
	turns uint64           // bookings so far; guarded by mu
	peak  time.Duration    // recent peak of the duration of shared polls; guarded by mu
}

// load is one endorser's part of a workload.
type load struct {
	calls      int           // calls in flight
	batchLimit int           // samples that the endorser computes within computingTarget
	turn       uint64        // number of its newest booking among all of the workload's bookings
	workers    int           // samples that it computes at once, as last reported
	usual      time.Duration // moving average of its computing time for a sample of a shared batch; 0 if unknown
	answered   time.Time     // when the newest call that it has answered began
}

func newWorkload() *workload {
	return &workload{freed: make(chan struct{}, 1), loads: make(map[string]*load), peak: minPatience}
}

// of returns an endorser's current load.
func (w *workload) of(c *contact) (current load) {
	w.update(c, func(l *load) { current = *l })
	return current
}

// update changes an endorser's load. It calls change with mu held.
func (w *workload) update(c *contact, change func(*load)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.loads[c.NodeID()] == nil {
		w.loads[c.NodeID()] = &load{batchLimit: firstBatchLimit}
	}
	change(w.loads[c.NodeID()])
}

// book is like begin for an endorser that is a batch's first choice. Only such a call uses up the endorser's turn.
// Otherwise an endorser that replaces a liar would come last again, and the liar would be in every batch.
func (w *workload) book(c *contact) {
	w.begin(c)
	w.update(c, func(l *load) {
		w.turns++
		l.turn = w.turns
	})
}

// begin counts a call to an endorser. The caller must call end for it.
func (w *workload) begin(c *contact) {
	c.calls.Add(1)
	w.update(c, func(l *load) { l.calls++ })
}

// end counts the end of a call, and wakes the batch that waits for an endorser.
func (w *workload) end(c *contact) {
	c.calls.Add(-1)
	w.update(c, func(l *load) { l.calls-- })
	select {
	case w.freed <- struct{}{}:
	default:
	}
}

// learn adjusts an endorser's batch limit after it has computed on a number of samples for the given time. A batch may
// always have a sample for each of the endorser's workers.
func (w *workload) learn(c *contact, samples int, computing time.Duration, workers int) {
	inTarget := int(min(time.Duration(samples)*computingTarget/max(computing, 1), record.MaxClaims))
	w.update(c, func(l *load) {
		proven := max(l.batchLimit, batchGrowth*samples)
		l.batchLimit = max(min(inTarget, proven), workers, 1)
	})
}

// noteAnswer records that an endorser has answered a call, and returns the time by which its computing exceeded
// schedule.CostlyFactor times the usual.
func (w *workload) noteAnswer(c *contact, call answeredCall) (excess time.Duration) {
	w.update(c, func(l *load) {
		if call.began.After(l.answered) {
			l.answered = call.began
		}
		l.workers = call.workers
		// A few samples take as long as one for each worker.
		samples := max(call.samples, call.workers)
		if l.usual > 0 {
			excess = max(call.computing-time.Duration(schedule.CostlyFactor*samples)*l.usual, 0)
		}

		switch each := max(call.computing/time.Duration(samples), 1); {
		case call.apart:
		case l.usual == 0:
			l.usual = each
		default: // one costly batch hardly moves the average
			l.usual += (min(each, 2*l.usual+time.Microsecond) - l.usual) / 8
		}
	})
	return excess
}

// answeredCall describes a call that an endorser has answered.
type answeredCall struct {
	began            time.Time
	samples, workers int
	computing        time.Duration
	apart            bool // whether the call was a lane's
}

// patience returns how long a batch may wait for its first endorsement before it is split. That is several times what
// recent polls, the batch's size and the endorsers' speed would explain.
func (w *workload) patience(batch []*Sample, batchLimit int) time.Duration {
	bytes := 0
	for _, s := range batch {
		bytes += len(s.Raw)
	}
	sending := time.Duration(bytes) * time.Second / patientBytes
	computing := callsPerEndorser * computingTarget * time.Duration(len(batch)) / time.Duration(batchLimit)

	w.mu.Lock()
	defer w.mu.Unlock()
	return max(minPatience, sending, patienceFactor*max(w.peak, computing))
}

// notePoll records how long a shared poll took.
func (w *workload) notePoll(result schedule.Poll) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case result.Overdue:
		w.peak = max(w.peak, result.Took)
	case result.Decided:
		w.peak = max(w.peak-w.peak/4, result.Took)
	}
}

// workers returns the number of samples that all endorsers together compute at once.
func (w *workload) workers() (workers int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range w.loads {
		workers += l.workers
	}
	return workers
}
