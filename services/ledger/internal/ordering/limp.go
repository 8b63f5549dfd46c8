package ordering

import (
	"sync"
	"time"
)

const (
	// A round is slow if the leader's write takes at least limpFloor, and limpFactor times as long as the followers
	// need to receive the same entries, write them and answer.
	limpFloor  = 10 * time.Millisecond
	limpFactor = 3
	// A leader limps after limpRounds consecutive slow rounds that span at least limpSpan.
	limpRounds = 4
	limpSpan   = 3 * time.Second
	// firstLimpPause is the time after a replica's first step down during which it does not step down again.
	firstLimpPause = 10 * time.Second
)

// LimpWatch decides when a leader steps down because its disk is much slower than those of its followers (ADR 74).
//
// The leadership cannot go round for ever. If all disks are slow, no round counts as slow. If a disk is slow only
// while its replica leads, the pause between that replica's steps down doubles without limit.
//
// The zero value is ready, and is safe for concurrent use.
type LimpWatch struct {
	mu        sync.Mutex
	rounds    int       // consecutive slow rounds
	since     time.Time // when the first of them ended
	steppedAt time.Time
	pause     time.Duration
}

// Round records how long the leader's write and the followers' answer took. It reports whether the leader should step
// down now.
func (w *LimpWatch) Round(own, followers time.Duration) (stepDown bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if own < max(limpFloor, limpFactor*followers) {
		w.rounds = 0
		return false
	}
	now := time.Now()
	if w.rounds == 0 {
		w.since = now
	}
	w.rounds++
	if w.rounds < limpRounds || now.Sub(w.since) < limpSpan || now.Sub(w.steppedAt) < w.pause {
		return false
	}
	w.rounds = 0
	w.steppedAt = now
	w.pause = max(firstLimpPause, 2*w.pause)
	return true
}
