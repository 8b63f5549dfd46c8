package endorse

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
)

// spareThreads is the number by which AddSpareThreads raises GOMAXPROCS: one for a cross-check in the background, and
// one that is idle.
const spareThreads = 2

var addedThreads atomic.Int32

// AddSpareThreads raises GOMAXPROCS above the number of cores. Go cannot preempt compiled WebAssembly, so a goroutine
// that is queued behind a run waits for the whole run, unless an idle thread takes it. Call AddSpareThreads once, at
// the start of a process that runs only an endorser.
func AddSpareThreads() {
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + spareThreads)
	addedThreads.Add(spareThreads)
}

// Cores returns the number of cores on which modules may run.
func Cores() int { return runtime.GOMAXPROCS(0) - int(addedThreads.Load()) }

// inUseFor is how long a module counts as in use after a batch of it has arrived.
const inUseFor = 10 * time.Second

// coreShares keeps one module from occupying every core while another module is in use. The zero value is
// ready for use.
type coreShares struct {
	mu sync.Mutex
	of map[digest.Digest]*coreShare // has only installed modules; guarded by mu
}

// coreShare limits the concurrent runs of one module.
type coreShare struct {
	lastBatch time.Time
	alone     chan struct{} // a token for each run that began while no other module was in use
	beside    chan struct{} // a token for each other run
}

// slots records that a batch of a module has arrived. It returns a semaphore that each run of the batch must hold.
func (c *coreShares) slots(module digest.Digest, cores int, now time.Time) chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil {
		c.of = make(map[digest.Digest]*coreShare)
	}
	own := c.of[module]
	if own == nil {
		own = &coreShare{alone: make(chan struct{}, cores), beside: make(chan struct{}, max(cores-1, 1))}
		c.of[module] = own
	}
	own.lastBatch = now
	for _, other := range c.of {
		if other != own && now.Sub(other.lastBatch) < inUseFor {
			return own.beside
		}
	}
	return own.alone
}
