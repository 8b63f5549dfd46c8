package fsm

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

func TestR3_AHangingCommitEndsTheProcess(t *testing.T) {
	for name, c := range map[string]struct {
		takes time.Duration
		flush time.Duration // when a write reaches the disk; 0 if none does
		hangs int64
	}{
		"quick":                  {time.Second, 0, 0},
		"just in time":           {commitDeadline - time.Millisecond, 0, 0},
		"it hangs":               {commitDeadline + time.Second, 0, 1},
		"for very long":          {time.Hour, 0, 1},
		"two slow writes":        {16 * time.Second, 8 * time.Second, 0},
		"the second write hangs": {19 * time.Second, 8 * time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var hangs atomic.Int64
				want := errors.New("its own")
				flushedAt := time.Now().Add(c.flush)
				flushed := func() time.Time { return flushedAt }
				err := withWatchdog(func(error) { hangs.Add(1) }, deadlineFor(nil), flushed, func() error {
					<-time.After(c.takes)
					return want
				})
				<-time.After(2 * commitDeadline)
				if !errors.Is(err, want) || hangs.Load() != c.hangs {
					t.Errorf("%v, told %d times that it hangs, want %d", err, hangs.Load(), c.hangs)
				}
			})
		})
	}
}

func TestR3_OnlyALargeTreeExtendsTheDeadline(t *testing.T) {
	large := make([]byte, 2*treeBytesPerSecond)
	for key, want := range map[string]time.Duration{
		state.PrefixMeter: commitDeadline, state.PrefixTree: commitDeadline + 2*time.Second,
	} {
		if got := deadlineFor([]storage.Block{{Writes: []state.Write{{Key: []byte(key), Value: large}}}}); got != want {
			t.Errorf("under %q: %v, want %v", key, got, want)
		}
	}
}
