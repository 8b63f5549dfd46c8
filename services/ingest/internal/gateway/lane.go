package gateway

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/lacre-metrology/lacre/core/cache"
)

const (
	// probeLimit is the time limit of a suspect sample's first call alone, and timeLimit that of its second.
	probeLimit = 20 * time.Second
	timeLimit  = 5 * time.Minute
	// probePause is the pause between those calls, in which the endorsers can end the abandoned runs.
	probePause = 2 * time.Second
	// maxProbes is the number of an algorithm's lanes that may be at the endorsers, and maxSlowCalls the most further
	// ones that may use timeLimit. An endorser accepts 32 calls on a connection, and shared batches need some of them.
	maxProbes    = 12
	maxSlowCalls = 8
	// A call is slow from slowCall if it computes far longer than the module's other samples. It is slow in any case
	// from nearTimeout, because a shared batch could then time out.
	slowCall    = 3 * time.Second
	nearTimeout = endorseTimeout * 4 / 5

	// A submitter keeps its lane for suspectFor if it sends nothing after a costly batch, for apartFor after a costly
	// call of its own, and for costlyFor once it is blamed.
	suspectFor = 30 * time.Second
	apartFor   = time.Minute
	costlyFor  = 10 * time.Minute

	// blameExcess is the excess of consecutive calls for which a submitter is blamed. One call adds at most half.
	blameExcess = time.Second

	// A submitter that has vetBacklog samples waiting is vetted, at most once in costlyFor. Only vetsPerSecond
	// submitters are vetted each second, because after an outage every meter has a backlog.
	vetBacklog    = 3
	vetsPerSecond = 2
	vettedKept    = 1 << 11

	// maxSlowBacklog is the number of samples that may wait in a slow lane.
	maxSlowBacklog = 64
	// maxLaneBatch is the number of cheap samples that a lane sends together.
	maxLaneBatch = 128
	// maxSuspects is the largest costly batch whose submitters are probed. Probing a larger one would cost more than
	// the batch did.
	maxSuspects = 256
)

// lane keeps one submitter's samples out of the shared batches (ADR 66). It has one call at the endorsers at a time.
// Having a lane is no blame: an innocent submitter leaves once its suspect samples are computed. The batcher's
// mutex guards a lane.
type lane struct {
	submitter string
	waiting   []*Sample     // in the order of acceptance
	busy      bool          // whether it is in lanes.ready or has a trip
	slow      bool          // whether its last call was slow
	slowTwice bool          // whether the call before was slow too; a stall can explain only one
	excess    time.Duration // sum over its consecutive costly calls
	limit     int           // samples in its next call
	until     time.Time     // the lane stays open until then, however quick its calls are
	expires   time.Time     // an idle lane is dropped after that time
}

// lanes holds the lanes of one algorithm. The batcher's mutex guards it.
type lanes struct {
	of       map[string]*lane
	ready    []*lane // lanes that wait for room, in turn
	bytes    int     // total size of the waiting samples
	probing  int     // trips at the endorsers of lanes that are not slow
	crawling int     // those of slow lanes
	trips    int     // trips that have not ended

	vetted   cache.Recent[string, time.Time] // when each submitter was last vetted
	vetLimit *rate.Limiter

	// send runs in a separate goroutine for each trip, and returns when the trip is finished.
	send func(*trip)
}

// start lets the lanes send their trips, and vet backlogs.
func (l *lanes) start(send func(*trip)) {
	l.send = send
	l.vetted.Limit = vettedKept
	l.vetLimit = rate.NewLimiter(vetsPerSecond, vetsPerSecond)
}

// trip is one batch of a lane.
type trip struct {
	batcher *batcher
	lane    *lane
	batch   []*Sample
	slow    bool // whether it counts in lanes.crawling

	endorsing bool // whether it still takes room; guarded by the batcher's mutex
	holding   bool // whether it still blocks its lane; guarded likewise
}

// laneOf returns a submitter's lane, or nil. The caller holds mu.
func (b *batcher) laneOf(submitter string, now time.Time) *lane {
	l := b.lanes.of[submitter]
	if l != nil && l.expired(now) {
		delete(b.lanes.of, submitter)
		return nil
	}
	return l
}

func (l *lane) expired(now time.Time) bool { return !l.busy && now.After(l.expires) }

// openLane returns a submitter's lane. A new lane takes over the submitter's waiting samples. The caller holds mu.
func (b *batcher) openLane(submitter string, now time.Time) *lane {
	if l := b.laneOf(submitter, now); l != nil {
		return l
	}
	l := &lane{submitter: submitter, limit: 1, expires: now.Add(suspectFor)}
	b.lanes.of[submitter] = l
	for _, s := range b.withdraw(submitter) {
		b.enqueue(l, s)
	}
	return l
}

// enqueue adds a sample to a lane. The caller holds mu, and then calls launchLanes.
func (b *batcher) enqueue(l *lane, s *Sample) {
	at, _ := slices.BinarySearchFunc(l.waiting, s, func(x, y *Sample) int { return cmp.Compare(x.number, y.number) })
	l.waiting = slices.Insert(l.waiting, at, s)
	b.lanes.bytes += s.size
	s.apart = true
	if s.long {
		l.slow = true
	}
	if !l.busy {
		l.busy = true
		b.lanes.ready = append(b.lanes.ready, l)
	}
}

// isolate moves the samples of an overdue batch to their submitters' lanes.
func (b *batcher) isolate(samples []*Sample) {
	for _, s := range samples {
		s.suspect = true
	}
	b.dropExpiredLanes()
	b.add(samples...)
}

// suspect opens a lane for each submitter of a costly batch, to find out whose samples are costly.
func (b *batcher) suspect(batch []*Sample) {
	if len(batch) > maxSuspects {
		return
	}
	b.dropExpiredLanes()
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for _, s := range batch {
		b.openLane(s.submitter, now)
	}
	b.launchLanes()
}

// vet computes the oldest sample of a new backlog alone. A broken meter usually has many costly samples, and is then
// found before they delay a shared batch. The caller holds mu, and then calls launchLanes.
func (b *batcher) vet(submitter string, now time.Time) {
	if b.lanes.vetLimit == nil || b.shares[submitter].samples != vetBacklog {
		return
	}
	if last, ok := b.lanes.vetted.Get(submitter); ok && now.Sub(last) < costlyFor {
		return
	}
	if b.lanes.vetLimit.AllowN(now, 1) {
		b.lanes.vetted.Put(submitter, now)
		b.openLane(submitter, now).waiting[0].suspect = true
	}
}

func (b *batcher) dropExpiredLanes() {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(b.lanes.of, func(_ string, l *lane) bool { return l.expired(now) })
}

// launchLanes starts a trip for each ready lane that has room. The caller holds mu.
func (b *batcher) launchLanes() {
	if len(b.lanes.ready) == 0 {
		return
	}
	slowRoom := b.work.slowRoom()
	// In an outage all lanes become slow. One then keeps probing, to notice when the endorsers are back.
	silent := b.work.silence(time.Now()) >= probeLimit
	b.lanes.ready = slices.DeleteFunc(b.lanes.ready, func(l *lane) bool {
		slow := l.slow && b.lanes.crawling < slowRoom
		switch {
		case slow:
			b.lanes.crawling++
		case !l.slowTwice && b.lanes.probing < maxProbes, silent && b.lanes.probing == 0:
			b.lanes.probing++
		default:
			return false
		}
		b.lanes.trips++
		t := &trip{batcher: b, lane: l, batch: b.cutLane(l), slow: slow, endorsing: true, holding: true}
		go func() {
			b.lanes.send(t)
			t.end()
		}()
		return true
	})
}

// cutLane removes a lane's next batch: one sample that must be alone, or some others. The caller holds mu.
func (b *batcher) cutLane(l *lane) []*Sample {
	n := 1
	bytes := l.waiting[0].size
	if !l.slow && !l.waiting[0].alone {
		for _, s := range l.waiting[1:min(len(l.waiting), l.limit)] {
			if s.alone || bytes+s.size > b.byteLimit() {
				break
			}
			bytes += s.size
			n++
		}
	}

	b.lanes.bytes -= bytes
	batch := slices.Clone(l.waiting[:n])
	l.waiting = slices.Delete(l.waiting, 0, n)
	return batch
}

// judge updates the lane after its poll, and frees its room at the endorsers. It reports whether the submitter is to
// blame. An outage can make one call look costly, so blame needs consecutive costly calls, or a call that later ones
// overtake.
func (t *trip) judge(result timing) (blamed bool) {
	b, l := t.batcher, t.lane
	b.mu.Lock()
	defer b.mu.Unlock()
	defer t.leaveEndorsers()
	if !result.decided && !result.overdue {
		return false // the endorsers failed, which says nothing about the samples
	}

	beside := b.lanes.crawling > 1 || b.lanes.crawling == 1 && !t.slow // another lane's slow call
	slow := t.wasSlow(result)
	l.slowTwice = l.slow && slow
	l.slow = slow
	wasCostly := result.decided && b.work.showsCost(result)
	switch {
	case result.overdue:
	case beside: // an endorser that cannot pause a run makes every call wait for it
	case wasCostly:
		l.excess += min(result.excess, blameExcess/2)
	default:
		l.excess = 0
	}
	blamed = result.overtaken && (result.overdue || wasCostly) || wasCostly && l.excess >= blameExcess

	now := time.Now()
	l.limit = min(2*l.limit, maxLaneBatch)
	switch {
	case blamed:
		l.limit = 1
		l.until = now.Add(costlyFor)
	case result.excess >= costlyCall:
		l.limit = 1
		l.until = later(l.until, now.Add(apartFor))
	case result.overdue:
		l.limit = 1
	}
	l.expires = later(l.until, now.Add(suspectFor))
	if l.slow {
		l.expires = now.Add(costlyFor)
	}
	return blamed
}

// wasSlow reports whether the trip's poll shows that the lane's samples do not belong in shared batches.
func (t *trip) wasSlow(result timing) bool {
	if result.overdue {
		return len(t.batch) == 1
	}
	return result.took >= nearTimeout || result.took >= slowCall && result.excess > 0
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// leaveEndorsers frees the trip's room. Further calls do nothing. The caller holds the batcher's mutex.
func (t *trip) leaveEndorsers() {
	if !t.endorsing {
		return
	}
	t.endorsing = false
	if t.slow {
		t.batcher.lanes.crawling--
	} else {
		t.batcher.lanes.probing--
	}
	t.batcher.launchLanes()
}

// release lets the lane start its next trip, or closes the lane if its submitter is no longer suspected. Further calls
// do nothing.
func (t *trip) release() {
	b, l := t.batcher, t.lane
	b.mu.Lock()
	defer b.mu.Unlock()
	t.leaveEndorsers()
	if !t.holding {
		return
	}
	t.holding = false

	now := time.Now()
	suspects := slices.ContainsFunc(l.waiting, func(s *Sample) bool { return s.suspect })
	switch {
	case !l.slow && !suspects && now.After(l.until):
		delete(b.lanes.of, l.submitter)
		for _, s := range l.waiting {
			b.lanes.bytes -= s.size
			s.queued = now // the wait in the lane is no sign of overload
			b.push(s, now)
		}
		b.launch()
	case len(l.waiting) > 0:
		b.lanes.ready = append(b.lanes.ready, l)
		b.launchLanes()
	default:
		l.busy = false
	}
}

// end records that the trip is finished.
func (t *trip) end() {
	t.release()
	t.batcher.mu.Lock()
	defer t.batcher.mu.Unlock()
	t.batcher.lanes.trips--
}
