package endorse

import (
	"runtime"
	"sync/atomic"
)

// spareThreads is the number by which AddSpareThreads raises GOMAXPROCS: one for a cross-check in the background, and
// one that is idle.
const spareThreads = 2

var addedThreads atomic.Int32

// AddSpareThreads raises GOMAXPROCS above the number of cores. Go preempts a goroutine only after 10 ms, so a request
// would wait that long while every core runs a module, unless an idle thread takes it. Call AddSpareThreads once, at
// the start of a process that runs only an endorser.
func AddSpareThreads() {
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + spareThreads)
	addedThreads.Add(spareThreads)
}

// Cores returns the number of cores on which modules may run.
func Cores() int { return runtime.GOMAXPROCS(0) - int(addedThreads.Load()) }
