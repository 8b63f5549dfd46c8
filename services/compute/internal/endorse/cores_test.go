package endorse

import (
	"runtime"
	"testing"
)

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
