package bft

import (
	"slices"
	"sync"
	"time"
)

const (
	// maxTimeout caps every timeout that grows. It bounds the delay that a lying leader can cause (docs/security.md).
	maxTimeout = time.Minute
	// maxDoublings takes each timeout of Usual to its cap.
	maxDoublings = 7
	// maxHeartbeatDoublings is lower, because a leader's heartbeats do not wait for its disk.
	maxHeartbeatDoublings = 2
	// writesPerDecision counts the consecutive writes to a log: the leader's proposal, two votes and the decision.
	writesPerDecision = 4
	// decisionsPerRequest allows for the decision in flight, the request's own, and one more as a margin.
	decisionsPerRequest = 3
	// keptWaits is how many decisions must have been quick before the timeouts shrink.
	keptWaits = 8
)

// backoff counts how often the timeouts are doubled (ADR 74). They double with each view that the replica leaves. They
// shrink only as far as the latest decisions would have met them with time to spare, so a network that stays slow
// keeps its long timeouts. The zero value is ready to use.
type backoff struct {
	mu        sync.Mutex
	doublings int
	waits     [keptWaits]time.Duration // how long the replica waited for each of the latest decisions
	next      int
}

// left records that the replica has left a view.
func (b *backoff) left() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.doublings = min(b.doublings+1, maxDoublings)
}

// decided records how long the replica waited for a decision. usual is the timeout of that wait without doublings.
func (b *backoff) decided(waited, usual time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waits[b.next] = waited
	b.next = (b.next + 1) % keptWaits
	needed := 2 * slices.Max(b.waits[:])
	for b.doublings > 0 && usual<<(b.doublings-1) >= needed {
		b.doublings--
	}
}

func (b *backoff) load() (doublings int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.doublings
}

// grown returns t with its timeouts doubled, and raised to suit the time that a decision takes on this replica's disk.
func (t Timing) grown(doublings int, decision time.Duration) Timing {
	grow := func(usual time.Duration, doublings int, least time.Duration) time.Duration {
		return max(usual, min(max(usual<<doublings, least), maxTimeout))
	}
	t.Heartbeat = grow(t.Heartbeat, min(doublings, maxHeartbeatDoublings), decision) // a new leader may begin late
	t.Complain = grow(t.Forward+t.Complain, doublings, decisionsPerRequest*decision) - t.Forward
	t.ViewChange = grow(t.ViewChange, max(doublings-1, 0), 2*decision) // the first change has the usual timeout
	t.Stuck = grow(t.Stuck, 0, decision)
	return t
}

// LogTime implements ordering.Orderer.
func (e *Engine) LogTime() time.Duration { return writesPerDecision * e.order.log.writes.Longest() }

// timeouts returns the timeouts that are in force.
func (s *session) timeouts() Timing {
	decision := s.engine.LogTime() + s.engine.order.applies.Longest()
	return s.timing.grown(s.engine.backoff.load(), decision)
}

// waitingSince returns when the oldest pending request or wanted change arrived, or now if there is none.
func (s *session) waitingSince(now time.Time) time.Time {
	since := s.engine.requests.oldest(now)
	if c := s.engine.wanted.Load(); c != nil && c.since == s.members.since && c.at.Before(since) {
		return c.at
	}
	return since
}
