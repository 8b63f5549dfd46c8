package gateway

import (
	"fmt"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
)

const (
	overhead      = 2 << 10                // what a sample costs besides its bytes
	maxBatch      = record.MaxClaims       // samples; an endorsement set holds no more
	maxBatchBytes = 2 << 20                // of samples; a larger single one still goes
	pipeline      = 2                      // batches on their way for one algorithm
	leastBeside   = 128                    // samples of a batch that is endorsed while another is with the ledger
	retryDelay    = 250 * time.Millisecond // the least that is asked of a meter whose sample is refused for now
	// maxWait is how long the oldest sample may have waited for a batch when another
	// one is taken. It outlasts an election, and with the time that batches take it
	// stays far below the moment when a meter is told PENDING and hands in again what
	// is still queued here: then all work would go into what is there twice.
	maxWait = 5 * time.Second
)

// batcher groups the samples of one algorithm. A quiet batcher sends at once. A busy one groups what arrives while its
// batches are in flight, or while its pacer holds the next one.
type batcher struct {
	algorithm digest.Digest
	// send returns when the batch is back; before, it may tell that the batch is endorsed.
	send func(b *batcher, batch []*Sample, endorsed func())

	mu        sync.Mutex
	waiting   []*Sample
	bytes     int // of waiting
	flying    int // batches on their way
	endorsing int // of these, with endorsers
	inFlight  int // samples of the batches on their way
	held      int // samples that were here at once, the most lately
	pacer     pacer
}

// add queues samples and starts a batch if the pipeline has room.
func (b *batcher) add(samples ...*Sample) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for _, s := range samples {
		s.queued = now
		s.followUp = s.Parsed != nil && b.pacer.noteSample(s.Parsed.MeterID, now)
		b.waiting = append(b.waiting, s)
		b.bytes += s.size
	}
	b.launch()
}

// answering tells the pacer that a meter is about to get an answer.
func (b *batcher) answering(meter string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pacer.noteAnswer(meter, time.Now())
}

// full says why no other sample is taken while the queue is longer than maxWait; it is
// empty otherwise.
func (b *batcher) full(now time.Time) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) == 0 {
		return ""
	}
	waited := now.Sub(b.waiting[0].queued)
	if waited <= maxWait {
		return ""
	}
	return fmt.Sprintf("%d samples wait for a batch, the oldest for %s, at most %s", len(b.waiting),
		waited.Round(time.Millisecond), maxWait)
}

// worthwhile reports whether the waiting samples should leave now. If the pacer holds them, it arranges for launch to
// run when they are due. The caller holds mu.
func (b *batcher) worthwhile(now time.Time) bool {
	if len(b.waiting) >= maxBatch || b.bytes >= maxBatchBytes {
		return true
	}
	p := &b.pacer
	if !p.bucket.Empty(now) || !holdable(b.waiting) {
		// Each batch costs as much as a hundred samples, whatever is in it. So a second one leaves only when the first
		// is with the ledger and the second has half of all pending samples: endorsers then compute while replicas wait
		// for their disks. Otherwise the next batch leaves when the first returns.
		return b.flying == 0 || b.endorsing == 0 && len(b.waiting) >= max(b.held/2, leastBeside)
	}
	if !now.Before(p.due) {
		return b.endorsing == 0 // waiting for the ledger's answer would put this gateway out of step
	}
	if !p.armed {
		p.armed = true
		time.AfterFunc(p.due.Sub(now), func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			p.armed = false
			b.launch()
		})
	}
	return false
}

// launch sends a batch if there is one and room for it. The caller holds mu.
func (b *batcher) launch() {
	b.held = max(b.held, b.inFlight+len(b.waiting))
	now := time.Now()
	if len(b.waiting) == 0 || b.flying == pipeline || !b.worthwhile(now) {
		return
	}
	n, size := 0, 0
	for n < len(b.waiting) && n < maxBatch && (n == 0 || size+b.waiting[n].size <= maxBatchBytes) {
		size += b.waiting[n].size
		n++
	}
	batch := b.waiting[:n:n]
	b.waiting = append([]*Sample(nil), b.waiting[n:]...)
	b.bytes -= size
	b.pacer.left(batch, now)
	b.flying++
	b.endorsing++
	b.inFlight += n
	b.held -= b.held / 64 // so that it follows when meters go
	endorsed := sync.OnceFunc(func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.endorsing--
		b.launch()
	})
	go func() {
		b.send(b, batch, endorsed)
		endorsed()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.flying--
		b.inFlight -= n
		b.launch()
	}()
}
