package meter

import (
	"container/heap"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// backoff is a delay that starts at a minimum (first) and doubles up to a maximum (most). The actual delay is a random
// value between half the delay and the full delay, so that many meters do not retry at the same moment.
type backoff struct{ first, most time.Duration }

func (b backoff) delay(attempt int) time.Duration {
	d := b.first << min(attempt, 20)
	if d > b.most || d <= 0 {
		d = b.most
	}
	return d/2 + rand.N(d/2+1) //nolint:gosec // G404: jitter needs no secrecy.
}

// item is one sample without an answer. It is in exactly one of the schedule's fields ready, waiting and flying, or
// is owned by a goroutine that is reading, verifying or storing it.
type item struct {
	counter   uint64
	size      int64
	attempts  int           // number of inconclusive answers so far
	notBefore time.Time     // earliest time of the next attempt; set while the item is waiting
	launched  time.Time     // when the sample was sent; set while it is in flight
	sample    digest.Digest // digest of the sample; set while it is in flight
	gone      chan struct{} // closed when the sample has left the queue
	span      trace.Span    // set while the sample is in flight; nil without a Tracer
}

// schedule decides which sample is sent next: the oldest sample that is not postponed, provided that the window has
// room. Samples therefore delay each other only by using bandwidth.
type schedule struct {
	wake chan struct{} // capacity 1; signals that the state has changed

	mu          sync.Mutex // guards the rest
	window      *Window    // limits the samples in flight
	items       map[uint64]*item
	ready       itemHeap // samples that can be sent now, ordered by counter
	waiting     itemHeap // postponed samples, ordered by notBefore
	flying      map[digest.Digest]*item
	flyingBytes int64
	progress    time.Time // when a sample last left the queue, or when a sample entered the empty queue
	landed      time.Time // when the last answer came
	overtaken   time.Time // when the newest answered sample was sent
}

func newSchedule(maxFlying int) *schedule {
	return &schedule{
		window: NewWindow(maxFlying), wake: make(chan struct{}, 1),
		items: make(map[uint64]*item), flying: make(map[digest.Digest]*item),
		ready:   itemHeap{less: func(a, b *item) bool { return a.counter < b.counter }},
		waiting: itemHeap{less: func(a, b *item) bool { return a.notBefore.Before(b.notBefore) }},
	}
}

func (s *schedule) signal() { signal(s.wake) }

// add schedules a sample from the outbox.
func (s *schedule) add(counter uint64, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.items) == 0 {
		s.progress = time.Now()
	}
	it := &item{counter: counter, size: size, gone: make(chan struct{})}
	s.items[counter] = it
	heap.Push(&s.ready, it)
	s.signal()
}

// next waits for a sample that may be sent. The caller then owns the item and must launch, postpone or finish it.
// Calls must not be concurrent.
func (s *schedule) next(ctx context.Context) (*item, error) {
	for {
		it, due := s.pop()
		if it != nil {
			return it, nil
		}
		timer := time.NewTimer(due)
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil, ctx.Err()
		case <-s.wake:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// pop returns the next sample, or nil and how long to wait for one.
func (s *schedule) pop() (*item, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for len(s.waiting.items) > 0 && !s.waiting.items[0].notBefore.After(now) {
		heap.Push(&s.ready, s.waiting.next())
	}
	if len(s.ready.items) > 0 && s.hasCapacity(s.ready.items[0].size) {
		return s.ready.next(), 0
	}
	if len(s.waiting.items) > 0 {
		return nil, s.waiting.items[0].notBefore.Sub(now)
	}
	return nil, time.Hour
}

func (s *schedule) hasCapacity(size int64) bool {
	return len(s.flying) == 0 || s.window.Room(len(s.flying)) && s.flyingBytes+size <= maxInFlightBytes
}

// launch marks a sample as in flight, just before it is sent.
func (s *schedule) launch(it *item, sample digest.Digest, span trace.Span) {
	s.mu.Lock()
	defer s.mu.Unlock()
	it.sample = sample
	it.launched = time.Now()
	it.span = span
	s.flying[sample] = it
	s.flyingBytes += it.size
}

// removeInFlight removes an answered sample from those in flight and returns it. It returns nil if the sample is not
// in flight.
func (s *schedule) removeInFlight(sample digest.Digest) *item {
	s.mu.Lock()
	defer s.mu.Unlock()
	it := s.flying[sample]
	if it != nil {
		s.landed = time.Now()
		if it.launched.After(s.overtaken) {
			s.overtaken = it.launched
		}
		s.remove(it)
		s.signal()
	}
	return it
}

func (s *schedule) remove(it *item) {
	delete(s.flying, it.sample)
	s.flyingBytes -= it.size
}

// served records a receipt.
func (s *schedule) served() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.window.Served()
	s.signal()
}

// overloaded records that a gateway refused a sample because of overload.
func (s *schedule) overloaded(it *item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.window.Overloaded(it.launched, time.Now())
}

// postpone reschedules a sample to be sent after delay.
func (s *schedule) postpone(it *item, delay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.items[it.counter] != it {
		return // the sample was dropped in the meantime
	}
	it.attempts++
	it.notBefore = time.Now().Add(delay)
	heap.Push(&s.waiting, it)
	s.signal()
}

// requeueAll makes all samples in flight ready to be sent again, after the stream has ended.
func (s *schedule) requeueAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, it := range s.flying {
		s.remove(it)
		endSpan(it.span, "the stream ended without an answer")
		heap.Push(&s.ready, it)
	}
	s.signal()
}

// finish forgets a sample that has left the queue, and wakes its waiters.
func (s *schedule) finish(it *item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.items[it.counter] != it {
		return // the sample was dropped in the meantime
	}
	delete(s.items, it.counter)
	s.progress = time.Now()
	close(it.gone)
}

// match updates the schedule to match a queue that changed while nothing was being sent.
func (s *schedule) match(queue []outbox.Item) {
	queued := make(map[uint64]bool, len(queue))
	for _, it := range queue {
		queued[it.Counter] = true
		if s.gone(it.Counter) == nil {
			s.add(it.Counter, it.Size)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for counter := range s.items {
		if !queued[counter] {
			s.leave(counter)
		}
	}
}

// drop forgets a sample that has left the queue, whatever its state in the schedule.
func (s *schedule) drop(counter uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leave(counter)
}

// leave is like drop, but the caller holds mu.
func (s *schedule) leave(counter uint64) {
	it := s.items[counter]
	if it == nil {
		return
	}
	delete(s.items, counter)
	for _, h := range []*itemHeap{&s.ready, &s.waiting} {
		if i := slices.Index(h.items, it); i >= 0 {
			heap.Remove(h, i)
		}
	}
	if s.flying[it.sample] == it {
		s.remove(it)
		endSpan(it.span, "abandoned before the answer arrived")
	}
	s.progress = time.Now()
	close(it.gone)
	s.signal()
}

// gone returns a channel that is closed when the sample leaves the queue, or nil if the sample is not queued.
func (s *schedule) gone(counter uint64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if it, ok := s.items[counter]; ok {
		return it.gone
	}
	return nil
}

// The method returns the channel that gone() would return for each queued sample.
func (s *schedule) all() []<-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]<-chan struct{}, 0, len(s.items))
	for _, it := range s.items {
		list = append(list, it.gone)
	}
	return list
}

// inFlight counts the samples that wait for an answer.
func (s *schedule) inFlight() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.flying)
}

// due reports whether any sample is in flight or ready to be sent. It also returns the number of bytes in flight.
func (s *schedule) due() (some bool, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.flying)+len(s.ready.items) > 0, s.flyingBytes
}

// empty reports whether no sample is pending.
func (s *schedule) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.items) == 0
}

// stalled returns two durations. The first is how long the oldest sample in flight has waited for an answer. The
// second is how long the queue has been non-empty without any sample leaving it. A sample does not count as late
// while the samples sent before it are still being answered.
func (s *schedule) stalled() (unanswered, unprogressed time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, it := range s.flying {
		since := it.launched
		if since.After(s.overtaken) && s.landed.After(since) {
			since = s.landed
		}
		unanswered = max(unanswered, now.Sub(since))
	}
	if len(s.items) > 0 {
		unprogressed = now.Sub(s.progress)
	}
	return unanswered, unprogressed
}

// awaitsFirstAnswer reports whether a sample is in flight, and none has been answered since the given time.
func (s *schedule) awaitsFirstAnswer(since time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.flying) > 0 && s.landed.Before(since)
}

// next removes and returns the smallest item. The heap must not be empty.
func (h *itemHeap) next() *item {
	it, _ := heap.Pop(h).(*item)
	return it
}

// itemHeap implements heap.Interface.
type itemHeap struct {
	items []*item
	less  func(a, b *item) bool
}

func (h *itemHeap) Len() int           { return len(h.items) }
func (h *itemHeap) Less(i, j int) bool { return h.less(h.items[i], h.items[j]) }
func (h *itemHeap) Swap(i, j int)      { h.items[i], h.items[j] = h.items[j], h.items[i] }
func (h *itemHeap) Push(x any) {
	it, _ := x.(*item) // heap.Push is called with items only
	h.items = append(h.items, it)
}
func (h *itemHeap) Pop() any {
	last := h.items[len(h.items)-1]
	h.items[len(h.items)-1] = nil
	h.items = h.items[:len(h.items)-1]
	return last
}
