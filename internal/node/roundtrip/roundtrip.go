// Package roundtrip estimates the round-trip time to another node, from which timeouts are derived (ADR 38).
//
// Invariant: an estimate never exceeds Max, however slowly the node answers.
package roundtrip

import (
	"slices"
	"sync"
	"time"
)

// Max bounds an estimate, and with it every derived timeout. Terrestrial round trips are shorter.
const Max = 500 * time.Millisecond

// Samples is the number of calls that an estimate needs.
const Samples = 4

// Estimate is the shortest duration among the latest calls to one node. Connection setup, retransmission and a busy
// machine only lengthen a call, so the shortest one is the best measure of distance. The zero value is ready, and is
// safe for concurrent use.
type Estimate struct {
	mu     sync.Mutex
	latest [Samples]time.Duration
	next   int
}

// Add records the duration of a successful call that the node answers without waiting.
func (e *Estimate) Add(took time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.latest[e.next] = min(max(took, time.Nanosecond), Max)
	e.next = (e.next + 1) % Samples
}

// Get returns the estimate, or 0 until Samples calls are recorded.
func (e *Estimate) Get() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Min(e.latest[:])
}
