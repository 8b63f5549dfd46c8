package endorse

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

const largestInstance = profile.MaxMemoryPages * profile.PageBytes

// peak records the highest value of a count.
type peak struct {
	mu           sync.Mutex
	now, highest int
}

func (p *peak) add(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now += n
	p.highest = max(p.highest, p.now)
}

// load runs batches of simulated runs on a scheduler, and watches the cores and instances that they use.
type load struct {
	*Scheduler
	computing, instances peak
	completed            atomic.Int64
}

// batch computes a batch whose runs each take the given time, and returns how long that took.
func (l *load) batch(ctx context.Context, runs int, each time.Duration) time.Duration {
	began := time.Now()
	l.each(ctx, runs, func(w *worker, _ int) {
		err := w.run(ctx, largestInstance, func(pause func() error) error {
			l.instances.add(1)
			defer l.instances.add(-1)
			for left := each; left > 0; left -= quantum {
				if err := pause(); err != nil {
					return err
				}
				l.computing.add(1)
				err := sleep.For(ctx, min(left, quantum))
				l.computing.add(-1)
				if err != nil {
					return err
				}
			}
			return nil
		})
		if err == nil {
			l.completed.Add(1)
		}
	})
	return time.Since(began)
}

// assertIdle checks that the batches have returned every core and all memory.
func (l *load) assertIdle(t *testing.T) {
	t.Helper()
	if l.idle != l.cores || len(l.waiting) != 0 || !l.memory.TryAcquire(l.memoryBytes) {
		t.Errorf("%d of %d cores are idle and %d workers wait, or memory is still reserved", l.idle, l.cores,
			len(l.waiting))
	}
}

func TestBatchesShareTheCores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cores, batches, runs, each = 3, 4, 9, 50 * time.Millisecond
		l := &load{Scheduler: NewScheduler(cores)}
		if took := l.batch(t.Context(), runs, each); took != runs*each/cores {
			t.Errorf("a batch alone took %v, want %v", took, runs*each/cores)
		}
		var running sync.WaitGroup
		for range batches {
			running.Go(func() { l.batch(t.Context(), runs, each) })
		}
		running.Wait()
		if l.computing.highest != cores || l.completed.Load() != (batches+1)*runs {
			t.Errorf("%d runs completed, up to %d at a time", l.completed.Load(), l.computing.highest)
		}
		l.assertIdle(t)
	})
}

// There are more long runs than the memory allows, so the test also covers those that must start again.
func TestAShortBatchDoesNotWaitForLongRuns(t *testing.T) {
	for _, cores := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			const paused, longBatches = 6, 10
			l := &load{Scheduler: NewScheduler(cores)}
			l.memoryBytes = paused * largestInstance
			l.memory = semaphore.NewWeighted(l.memoryBytes)
			var long sync.WaitGroup
			for range longBatches {
				long.Go(func() { l.batch(t.Context(), cores, time.Second) })
			}

			const shortBatches = 20
			for range shortBatches {
				_ = sleep.For(t.Context(), 101*time.Millisecond)
				if took := l.batch(t.Context(), 5, 100*time.Microsecond); took > 3*quantum {
					t.Errorf("%d cores: a short batch took %v", cores, took)
				}
			}
			long.Wait()
			if want := int64(longBatches*cores + shortBatches*5); l.completed.Load() != want {
				t.Errorf("%d cores: %d of %d runs completed", cores, l.completed.Load(), want)
			}
			if l.instances.highest > paused+cores {
				t.Errorf("%d cores: %d instances at a time, want at most %d", cores, l.instances.highest, paused+cores)
			}
			l.assertIdle(t)
		})
	}
}

func TestAFloodOfShortBatchesDoesNotStopALongRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &load{Scheduler: NewScheduler(1)}
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		var flood sync.WaitGroup
		for range 4 {
			flood.Go(func() {
				for ctx.Err() == nil {
					l.batch(ctx, 1, quantum)
				}
			})
		}
		if took := l.batch(ctx, 1, time.Second); took > (oldestEvery+1)*time.Second {
			t.Errorf("a run of 1s took %v", took)
		}
		stop()
		flood.Wait()
		l.assertIdle(t)
	})
}

// The batches end while they compute, while they are paused, and while they wait for memory.
func TestCancelledBatchesEndAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &load{Scheduler: NewScheduler(2)}
		var running sync.WaitGroup
		for i := range 50 {
			running.Go(func() {
				timeout := time.Second + time.Duration(i/5)*quantum
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				if took := l.batch(ctx, 3, time.Hour); took != timeout {
					t.Errorf("a batch that was cancelled after %v took %v", timeout, took)
				}
			})
		}
		running.Wait()
		if l.completed.Load() != 0 {
			t.Errorf("%d cancelled runs completed", l.completed.Load())
		}
		l.assertIdle(t)
	})
}
