package ordering

import (
	"sync"
	"time"
)

const (
	// latencySamples is how many operations a Latency remembers.
	latencySamples = 4
	// latencyMemory is how long it remembers one, so that a single slow write does not affect an idle replica for ever.
	latencyMemory = time.Minute
)

// Latency measures how long an operation has recently taken, such as a write to the log. Timeouts are derived from it
// (ADR 74). The zero value is ready, and is safe for concurrent use.
type Latency struct {
	mu     sync.Mutex
	latest [latencySamples]measured
	next   int
	begun  time.Time // when the operation in progress began; zero if there is none
}

type measured struct {
	took  time.Duration
	ended time.Time
}

// Begin starts to time an operation, and returns the function that ends it. One operation is timed at once.
func (l *Latency) Begin() (end func()) {
	begun := time.Now()
	l.setBegun(begun)
	return func() {
		l.Add(time.Since(begun))
		l.setBegun(time.Time{})
	}
}

func (l *Latency) setBegun(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begun = at
}

// Add records an operation that has just ended.
func (l *Latency) Add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latest[l.next] = measured{took, time.Now()}
	l.next = (l.next + 1) % latencySamples
}

// Longest returns the longest duration among the recent operations and the one in progress, or 0 if there are none.
func (l *Latency) Longest() (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.begun.IsZero() {
		longest = time.Since(l.begun)
	}
	for _, m := range l.latest {
		if time.Since(m.ended) < latencyMemory {
			longest = max(longest, m.took)
		}
	}
	return longest
}
