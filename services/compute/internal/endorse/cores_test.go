package endorse

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
)

func TestAModuleLeavesACoreWhileAnotherIsInUse(t *testing.T) {
	heavy := digest.Plain([]byte("heavy"))
	light := digest.Plain([]byte("light"))
	now := time.Unix(1e9, 0)
	for cores, beside := range map[int]int{1: 1, 2: 1, 8: 7} {
		var shares coreShares
		shares.slots(heavy, cores, now)
		if got := cap(shares.slots(heavy, cores, now)); got != cores {
			t.Errorf("a module alone gets %d of %d cores", got, cores)
		}
		other := shares.slots(light, cores, now)
		if got := shares.slots(heavy, cores, now); cap(got) != beside || got == other {
			t.Errorf("beside another module, it gets %d of %d cores; shared: %v", cap(got), cores, got == other)
		}
		if got := cap(shares.slots(heavy, cores, now.Add(inUseFor))); got != cores {
			t.Errorf("after the other module has left, it gets %d of %d cores", got, cores)
		}
	}
}

func TestSpareThreadsAreNotCores(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	t.Cleanup(func() {
		runtime.GOMAXPROCS(before)
		addedThreads.Store(0)
	})
	AddSpareThreads()
	if Cores() != before || runtime.GOMAXPROCS(0) <= before {
		t.Errorf("%d cores and %d threads, after %d of each", Cores(), runtime.GOMAXPROCS(0), before)
	}
}

func TestBatchesShareTheirSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := make(chan struct{}, 3)
		finish := make(chan struct{})
		var runs atomic.Int64
		var batches sync.WaitGroup
		for range 4 {
			batches.Go(func() {
				each(t.Context(), make([]job, 10), slots, func(*job) {
					runs.Add(1)
					<-finish
				})
			})
		}
		synctest.Wait()
		if runs.Load() != 3 {
			t.Errorf("%d runs at a time with 3 slots", runs.Load())
		}
		close(finish)
		batches.Wait()
		if runs.Load() != 40 {
			t.Errorf("%d of 40 jobs ran", runs.Load())
		}
	})
}
