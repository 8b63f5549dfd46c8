package schedule

import (
	"errors"
	"testing"
	"time"
)

func TestRoomIsBounded(t *testing.T) {
	w := newWorld(0)
	w.MemoryLimit = 100
	large := w.newSample("large", 100)
	w.mustAdd(large)
	small := w.newSample("small", 1)
	if full, _ := errors.AsType[*Full](w.Add(small)); full == nil || full.RetryAfter < minRetryDelay {
		t.Errorf("one byte too many: %+v", full)
	}
	w.certify(w.take())
	if err := w.Add(small); err != nil {
		t.Errorf("after the memory was released: %v", err)
	}
}

// A refused sample returns after the current ones have been answered, in turn with the other refused ones, and within
// a minute.
func TestThoseWhoAreRefusedTakeTurns(t *testing.T) {
	const size = 64 << 10
	b := budget{used: 1000 * size}
	b.noteLatency(4 * time.Second) // a thousand in 4 s
	now := time.Unix(1e9, 0)
	var last time.Duration
	for n := range 20_000 {
		delay := b.refusal("a full queue", size, now).RetryAfter
		want := min(4*time.Second+time.Duration(n+1)*4*time.Millisecond, maxRetryDelay)
		if (delay - want).Abs() > want/100 {
			t.Fatalf("number %d comes after %v, want %v", n, delay, want)
		}
		if delay < last {
			t.Fatalf("number %d comes after %v, the one before after %v", n, delay, last)
		}
		last = delay
	}
	now = now.Add(2 * maxRetryDelay)
	if delay := b.refusal("a full queue", size, now).RetryAfter; delay > 4100*time.Millisecond {
		t.Errorf("when all have come the next comes after %v", delay)
	}
}

func TestAnOutageDoesNotDelayLaterRetries(t *testing.T) {
	const size, held, refused = 10 << 10, 20, 150
	b := budget{used: held * size}
	b.noteLatency(40 * time.Second) // the first answers after the outage
	now := time.Unix(1e9, 0)
	for n := range refused { // together they fit into one batch
		if delay := b.refusal("a full queue", size, now).RetryAfter; delay > 2*maxWait {
			t.Fatalf("number %d comes after %v, want at most %v", n, delay, 2*maxWait)
		}
	}
}
