package endorse

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lacre-metrology/lacre/core/parallel"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

const (
	// quantum is how long a worker keeps a core before it offers the core to others. A run that lasts longer is a
	// long run, which can be paused.
	quantum = 2 * time.Millisecond
	// oldestEvery is the interval, in turns, at which a core goes to the worker that has waited longest. A flood of
	// short batches therefore cannot stop a long run.
	oldestEvery = 8
	// pausedBytes is the memory for the instances of long runs, in addition to one of the largest size for each core.
	pausedBytes = 128 << 20
)

// errNoMemory stops a run that has become long while the memory for long runs is used up.
var errNoMemory = errors.New("no memory for another long run")

// Scheduler shares cores among batches. Batches that have used less time go first, so a short batch does not
// wait for a long run. It is safe for concurrent use.
type Scheduler struct {
	cores       int
	memoryBytes int64
	memory      *semaphore.Weighted // each long run holds the size of its instance
	arrivals    atomic.Uint64       // batches so far

	mu      sync.Mutex
	idle    int       // cores that no worker holds; guarded by mu
	waiting []*worker // longest wait first; empty if a core is idle; guarded by mu
	turns   int       // how often a waiting worker got a core; guarded by mu
}

// NewScheduler returns a scheduler for the given number of cores.
func NewScheduler(cores int) *Scheduler {
	memoryBytes := int64(memlimit.Cache(pausedBytes)) + int64(cores)*profile.MaxMemoryPages*profile.PageBytes
	return &Scheduler{cores: cores, idle: cores, memoryBytes: memoryBytes, memory: semaphore.NewWeighted(memoryBytes)}
}

// MaxRuns returns the most runs that can be in progress, running or paused. The sandbox must allow that many, or a run
// would hold a core while it waits for a paused one.
func (s *Scheduler) MaxRuns() int { return s.cores + int(s.memoryBytes/profile.PageBytes) }

// Probe takes and releases the lock that every run needs. It does not wait for a core.
func (s *Scheduler) Probe() {
	s.mu.Lock()
	defer s.mu.Unlock() //nolint:gocritic // obtaining the lock is the probe.
}

// batch is the account of one Endorse call.
type batch struct {
	arrival uint64
	used    time.Duration // on all cores together; guarded by Scheduler.mu
}

// rank rises by one each time the used time doubles. Batches of one rank go in their order of arrival. With exact
// times, similar batches would all end together, and the cores would idle until the next ones arrive.
func (b *batch) rank() int { return bits.Len64(uint64(b.used / quantum)) }

// compare orders batches by priority, highest first.
func (b *batch) compare(other *batch) int {
	return cmp.Or(cmp.Compare(b.rank(), other.rank()), cmp.Compare(b.arrival, other.arrival))
}

// worker runs jobs of one batch, one at a time.
type worker struct {
	scheduler *Scheduler
	batch     *batch
	granted   chan struct{} // receives a value when the waiting worker gets a core
	holds     bool          // whether the worker has a core
	turnBegan time.Time
}

// each calls work(0..jobs-1) in parallel until ctx ends. Each call holds a core, except while its run is paused.
func (s *Scheduler) each(ctx context.Context, jobs int, work func(w *worker, job int)) {
	b := &batch{arrival: s.arrivals.Add(1)}
	var taken atomic.Int64
	next := func() int { return int(taken.Add(1)) - 1 }
	parallel.Each(min(jobs, s.cores), s.cores, func(int) {
		w := &worker{scheduler: s, batch: b, granted: make(chan struct{}, 1)}
		defer w.release()
		for job := next(); job < jobs && w.takeTurn(ctx) == nil; job = next() {
			work(w, job)
		}
	})
}

// run calls attempt, which runs an instance of the given size and calls pause between its slices.
//
// A paused run keeps its instance, so a run must reserve memory when it becomes long. If there is none, pause fails.
// The worker then waits for memory without a core or an instance, and restarts. That loses one quantum of work.
func (w *worker) run(ctx context.Context, instanceBytes int64, attempt func(pause func() error) error) error {
	memory := w.scheduler.memory
	reserved := false
	defer func() {
		if reserved {
			memory.Release(instanceBytes)
		}
	}()
	began := time.Now()
	pause := func() error {
		if !reserved && time.Since(began) < quantum {
			return nil
		}
		reserved = reserved || memory.TryAcquire(instanceBytes)
		if !reserved {
			return errNoMemory
		}
		return w.takeTurn(ctx)
	}
	if err := attempt(pause); !errors.Is(err, errNoMemory) {
		return err
	}

	w.release()
	if err := memory.Acquire(ctx, instanceBytes); err != nil {
		return err
	}
	reserved = true
	if err := w.takeTurn(ctx); err != nil {
		return err
	}
	return attempt(pause)
}

// takeTurn returns when the worker holds a core, or with an error when ctx ends. A worker that has had its core for a
// quantum competes for it again.
func (w *worker) takeTurn(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if w.holds && time.Since(w.turnBegan) < quantum {
		return nil
	}
	s := w.scheduler
	s.mu.Lock()
	w.endTurn()
	s.waiting = append(s.waiting, w)
	s.dispatch()
	s.mu.Unlock()

	select {
	case <-w.granted:
	case <-ctx.Done():
		w.withdraw()
		return ctx.Err()
	}
	w.holds = true
	w.turnBegan = time.Now()
	return nil
}

// withdraw removes a waiting worker from the queue. If the worker has just been given a core, it passes the core on.
func (w *worker) withdraw() {
	s := w.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.waiting, w); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
		return
	}
	<-w.granted
	s.idle++
	s.dispatch()
}

// release gives up the worker's core, if it has one.
func (w *worker) release() {
	s := w.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	w.endTurn()
	s.dispatch()
}

// endTurn charges the batch for the worker's core, if it has one, and makes that core idle. The caller holds
// Scheduler.mu.
func (w *worker) endTurn() {
	if !w.holds {
		return
	}
	w.holds = false
	w.batch.used += time.Since(w.turnBegan)
	w.scheduler.idle++
}

// dispatch gives idle cores to waiting workers. The caller holds mu.
func (s *Scheduler) dispatch() {
	for s.idle > 0 && len(s.waiting) > 0 {
		s.turns++
		chosen := s.waiting[0]
		if s.turns%oldestEvery != 0 {
			chosen = slices.MinFunc(s.waiting, func(a, b *worker) int { return a.batch.compare(b.batch) })
		}
		s.waiting = slices.DeleteFunc(s.waiting, func(w *worker) bool { return w == chosen })
		s.idle--
		chosen.granted <- struct{}{}
	}
}
