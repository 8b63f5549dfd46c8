package gateway

import (
	"sync"
	"time"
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

	// costlyFactor is how many times longer than usual an endorser must compute for any of the time to be excess.
	costlyFactor = 8
	// costlyBatch is the excess from which a shared batch is costly. It is above the 100 ms for which an endorser may
	// wait for its interpreter. costlyCall is the excess that then singles out a submitter.
	costlyBatch = 150 * time.Millisecond
	costlyCall  = 25 * time.Millisecond
)

// workload records how busy and how fast each endorser is with one algorithm (ADR 64). It is safe for concurrent use.
type workload struct {
	freed chan struct{} // signalled when a call ends

	mu    sync.Mutex
	loads map[string]load // by node id; guarded by mu
	turns uint64          // bookings so far; guarded by mu
	peak  time.Duration   // recent peak of the duration of shared polls; guarded by mu
	fuel  float64         // moving average of the fuel of a sample in a shared batch; guarded by mu
	// when the newest shared poll was decided, and since when that has happened without a long pause; guarded by mu
	decided, steadySince time.Time
	heard                time.Time // when an endorser last answered a call; guarded by mu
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
	return &workload{freed: make(chan struct{}, 1), loads: make(map[string]load), peak: minPatience}
}

// of returns an endorser's current load.
func (w *workload) of(c *contact) load {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lookUp(c)
}

// lookUp is like of. The caller holds mu.
func (w *workload) lookUp(c *contact) load {
	if l, known := w.loads[c.NodeID()]; known {
		return l
	}
	return load{batchLimit: firstBatchLimit}
}

// update changes an endorser's load. It calls change with mu held.
func (w *workload) update(c *contact, change func(*load)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.lookUp(c)
	change(&l)
	w.loads[c.NodeID()] = l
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
	inTarget := int(min(time.Duration(samples)*computingTarget/max(computing, 1), maxBatch))
	w.update(c, func(l *load) {
		proven := max(l.batchLimit, batchGrowth*samples)
		l.batchLimit = max(min(inTarget, proven), workers, 1)
	})
}

// noteAnswer records that an endorser has answered a call, and returns the time by which its computing exceeded
// costlyFactor times the usual.
func (w *workload) noteAnswer(c *contact, call answeredCall) (excess time.Duration) {
	w.update(c, func(l *load) {
		w.heard = time.Now()
		l.answered = later(l.answered, call.began)
		l.workers = call.workers
		// A few samples take as long as one for each worker.
		samples := max(call.samples, call.workers)
		if l.usual > 0 {
			excess = max(call.computing-time.Duration(costlyFactor*samples)*l.usual, 0)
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

// notePoll records how a shared poll ended.
func (w *workload) notePoll(result timing, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case result.overdue:
		w.peak = max(w.peak, result.took)
	case result.decided:
		w.peak = max(w.peak-w.peak/4, result.took)
		if now.Sub(w.decided) > slowCall {
			w.steadySince = now
		}
		w.decided = now
		if w.fuel == 0 {
			w.fuel = result.fuel
		}
		w.fuel += (min(result.fuel, 2*w.fuel) - w.fuel) / 8
	}
}

// showsCost reports whether the excess of a decided call is due to its samples. A small excess can be an endorser's
// wait for its interpreter, so the samples must then have used far more fuel than usual.
func (w *workload) showsCost(result timing) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return result.excess >= costlyBatch || result.excess >= costlyCall && result.fuel > costlyFactor*w.fuel
}

// steady reports whether the endorsers have worked for the last maxWait, so that an outage does not explain a backlog.
func (w *workload) steady(now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return now.Sub(w.decided) <= slowCall && now.Sub(w.steadySince) >= maxWait
}

// silence returns the time since an endorser last answered a call.
func (w *workload) silence(now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return now.Sub(w.heard)
}

// slowRoom returns how many slow lanes may be at the endorsers. Each needs a worker at about two of them. There is
// always room for two, so that one submitter cannot block the others.
func (w *workload) slowRoom() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	workers := 0
	for _, l := range w.loads {
		workers += l.workers
	}
	return min(max(workers/2, 2), maxSlowCalls)
}
