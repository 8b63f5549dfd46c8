package bft

import (
	"fmt"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

const (
	maxOwn         = 128 // maximum number of pending requests of this replica
	maxOfPeer      = 64  // maximum number of pending requests of each other replica
	keptDone       = 4096
	maxPendingTime = 3 * time.Minute // the library drops a request after the same time
)

// requests tracks the pending requests and the replica that each came from. The library loses its pool when it
// restarts.
type requests struct {
	room chan struct{} // holds a token for each pending request of this replica

	mu    sync.Mutex
	open  map[request]*pendingRequest
	order []request // pending requests and some finished ones, oldest first; the first is pending
	count map[uint64]int
	done  map[request]struct{} // recently ordered requests, which may still arrive from peers
	ended []request
	over  bool
}

type pendingRequest struct {
	own  *ordering.Pending // nil for another replica's request
	from uint64
	at   time.Time
}

func newRequests() *requests {
	return &requests{room: make(chan struct{}, maxOwn), open: make(map[request]*pendingRequest),
		count: make(map[uint64]int), done: make(map[request]struct{})}
}

// add adds a pending request. It returns false if the request is already pending or ordered, or if its sender has too
// many. For a request of this replica, the caller must have put a token into the semaphore channel (room).
func (r *requests) add(q request, w *pendingRequest, most int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, known := r.open[q]
	_, done := r.done[q]
	if known || done || r.over || r.count[w.from] >= most {
		return false
	}
	r.open[q], r.order = w, append(r.order, q)
	r.count[w.from]++
	return true
}

// take removes a pending request and returns it. If done is set, take also records that the request was ordered.
func (r *requests) take(q request, done bool) *pendingRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	if done {
		r.done[q], r.ended = struct{}{}, append(r.ended, q)
		if len(r.ended) > keptDone {
			delete(r.done, r.ended[0])
			r.ended = r.ended[1:]
		}
	}
	w := r.open[q]
	if w != nil {
		delete(r.open, q)
		r.count[w.from]--
	}
	for len(r.order) > 0 && r.open[r.order[0]] == nil {
		r.order = r.order[1:]
	}
	return w
}

// all returns the pending requests, oldest first.
func (r *requests) all() []request { return r.which(func(*pendingRequest) bool { return true }) }

// before returns the pending requests that arrived before the given time.
func (r *requests) before(then time.Time) []request {
	return r.which(func(w *pendingRequest) bool { return w.at.Before(then) })
}

// oldest returns when the oldest pending request arrived, or now if there is none.
func (r *requests) oldest(now time.Time) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.order) == 0 {
		return now
	}
	return r.open[r.order[0]].at
}

func (r *requests) which(fits func(*pendingRequest) bool) (list []request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, q := range r.order {
		if w := r.open[q]; w != nil && fits(w) {
			list = append(list, q)
		}
	}
	return list
}

// known reports whether a request is pending or was ordered recently.
func (r *requests) known(q request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, done := r.done[q]
	return done || r.open[q] != nil
}

func (r *requests) own(q request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.open[q]
	return w != nil && w.own != nil
}

// settle returns the result of an ordered request to its submitter.
func (r *requests) settle(q request, applied ordering.Applied) {
	r.answer(r.take(q, true), applied, nil)
}

// expire fails the requests that have been pending for too long.
func (r *requests) expire(now time.Time) {
	for _, q := range r.before(now.Add(-maxPendingTime)) {
		r.answer(r.take(q, false), ordering.Applied{},
			fmt.Errorf("%w: it was not ordered for %v", ordering.ErrLost, maxPendingTime))
	}
}

// end fails all pending requests and rejects new ones.
func (r *requests) end() {
	r.mu.Lock()
	r.over = true
	r.mu.Unlock()
	for _, q := range r.all() {
		r.answer(r.take(q, false), ordering.Applied{}, fmt.Errorf("%w: the engine stopped", ordering.ErrLost))
	}
}

// answer resolves a request of this replica and releases its token.
func (r *requests) answer(w *pendingRequest, applied ordering.Applied, err error) {
	if w != nil && w.own != nil {
		<-r.room
		w.own.Resolve(applied, err)
	}
}
