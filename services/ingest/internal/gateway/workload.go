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
)

// workload records how busy and how fast each endorser is with one algorithm (ADR 64). It is safe for concurrent use.
type workload struct {
	freed chan struct{} // signalled when a call ends

	mu    sync.Mutex
	loads map[string]load // by node id; guarded by mu
	turns uint64          // bookings so far; guarded by mu
}

// load is one endorser's part of a workload.
type load struct {
	calls      int    // calls in flight
	batchLimit int    // samples that the endorser computes within computingTarget
	turn       uint64 // number of its newest booking among all of the workload's bookings
}

func newWorkload() *workload {
	return &workload{freed: make(chan struct{}, 1), loads: make(map[string]load)}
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
