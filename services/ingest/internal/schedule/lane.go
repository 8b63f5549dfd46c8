package schedule

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/internal/node/pace"
)

const (
	// CostlyFactor is how many times the usual time or fuel a sample must need to count as costly.
	CostlyFactor = 8
	// costlyCall is the excess from which a lane's call keeps its submitter apart.
	costlyCall = 25 * time.Millisecond
	// blameExcess is the excess of consecutive calls for which a submitter is blamed. One call adds at most half.
	blameExcess = time.Second
	// A call is slow from slowCall if it computes far longer than the module's other samples. It is slow in any case
	// from nearTimeout, because a shared batch could then time out.
	slowCall    = 3 * time.Second
	nearTimeout = CallTimeout * 4 / 5

	// A submitter keeps its lane for apartFor after a costly call, or if it sends nothing. It does so for blamedFor
	// once it is blamed or slow.
	apartFor  = time.Minute
	blamedFor = 10 * time.Minute
)

// suspicion records how far a sample is kept apart. Each value includes the previous ones.
type suspicion int

const (
	cleared   suspicion = iota // it may join a shared batch
	suspect                    // it must be computed in a lane
	alone                      // it must be the only sample of its call
	restarted                  // its poll has been restarted, and is not restarted again
)

// laneState decides which room at the endorsers a lane's next call takes, and thus the call's time limit.
type laneState int

const (
	quick     laneState = iota // takes a probe's room
	slowOnce                   // takes a slow call's room, or else a probe's: a stall can explain one slow call
	slowAgain                  // waits for a slow call's room
)

// after returns the state that follows a call. It has all the transitions; a new lane is quick.
func (s laneState) after(poll Poll, samples int) laneState {
	slow := poll.Took >= nearTimeout
	switch {
	case poll.Overdue:
		slow = samples == 1
	case poll.Excess > 0:
		slow = poll.Took >= slowCall
	}
	switch {
	case !slow:
		return quick
	case s == quick:
		return slowOnce
	}
	return slowAgain
}

// lane keeps one submitter's samples out of the shared batches (ADR 66). It has one call at a time. Having a lane is
// no blame: an innocent submitter leaves once its suspect samples are computed.
type lane struct {
	state   laneState
	waiting []*Sample     // in the order of acceptance
	call    *Call         // the call that blocks the next one, or nil
	limit   int           // samples in its next call
	excess  time.Duration // sum over its consecutive costly calls
	until   time.Time     // the lane stays open until then, however quick its calls are
	expires time.Time     // an idle lane is dropped after that time
}

func (l *lane) idle() bool                 { return l.call == nil && len(l.waiting) == 0 }
func (l *lane) expired(now time.Time) bool { return l.idle() && now.After(l.expires) }

// laneOf returns a submitter's lane, or nil.
func (q *queue) laneOf(submitter string, now time.Time) *lane {
	if l := q.lanes[submitter]; l != nil && l.expired(now) {
		delete(q.lanes, submitter)
	}
	return q.lanes[submitter]
}

func (q *queue) dropExpiredLanes(now time.Time) {
	maps.DeleteFunc(q.lanes, func(_ string, l *lane) bool { return l.expired(now) })
}

// openLane returns a submitter's lane. A new lane takes over the submitter's waiting samples.
func (q *queue) openLane(submitter string, now time.Time) *lane {
	if l := q.laneOf(submitter, now); l != nil {
		return l
	}
	l := &lane{limit: 1, expires: now.Add(apartFor)}
	q.lanes[submitter] = l
	for _, sample := range q.shared.withdraw(submitter) {
		q.addToLane(l, sample)
	}
	return l
}

func (q *queue) addToLane(l *lane, sample *Sample) {
	if l.idle() {
		q.ready = append(q.ready, l)
	}
	byNumber := func(x, y *Sample) int { return cmp.Compare(x.number, y.number) }
	at, _ := slices.BinarySearchFunc(l.waiting, sample, byNumber)
	l.waiting = slices.Insert(l.waiting, at, sample)
	q.laneBytes += sample.Size
}

// judge updates a lane after its call has left the endorsers, and reports whether the submitter is to blame. An outage
// can make one call look costly, so blame needs consecutive costly calls, or a call that later ones overtake.
func (q *queue) judge(call *Call, poll Poll, now time.Time) (blamed bool) {
	if !poll.Decided && !poll.Overdue {
		return false // the endorsers failed, which says nothing about the samples
	}
	l := call.lane
	l.state = l.state.after(poll, len(call.Samples))

	// An endorser that cannot pause a run makes every call wait for the end of another lane's slow one.
	besideSlow := q.slowCalls > 0 || q.slowEnded.After(call.began)
	if l.state != quick {
		q.slowEnded = now
	}
	costly := poll.Decided && q.endorsers.showsCost(poll)
	switch {
	case poll.Overdue, besideSlow:
	case costly:
		l.excess += min(poll.Excess, blameExcess/2)
	default:
		l.excess = 0
	}
	switch {
	case poll.Overdue:
		blamed = poll.Overtaken
	case costly:
		blamed = poll.Overtaken || l.excess >= blameExcess
	}

	l.limit = min(2*l.limit, pace.Many)
	if poll.Overdue || poll.Excess >= costlyCall {
		l.limit = 1
	}
	switch {
	case blamed:
		l.until = now.Add(blamedFor)
	case poll.Excess >= costlyCall:
		l.until = later(l.until, now.Add(apartFor))
	}
	l.expires = later(l.until, now.Add(apartFor))
	if l.state != quick {
		l.expires = now.Add(blamedFor)
	}
	return blamed
}

// releaseLane lets the lane of a call start its next one, or closes the lane if its submitter is no longer suspected.
// Further calls do nothing.
func (q *queue) releaseLane(call *Call, now time.Time) {
	l := call.lane
	if l.call != call {
		return
	}
	l.call = nil

	suspects := slices.ContainsFunc(l.waiting, func(sample *Sample) bool { return sample.suspicion != cleared })
	switch {
	case l.state == quick && !suspects && now.After(l.until):
		delete(q.lanes, call.Samples[0].Submitter)
		for _, sample := range l.waiting {
			q.laneBytes -= sample.Size
			sample.queued = now // the wait in the lane is no sign of overload
			q.shared.push(sample, now)
		}
	case len(l.waiting) > 0:
		q.ready = append(q.ready, l)
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// history summarises the polls for one algorithm, so that a meter's fault can be told from that of the endorsers.
type history struct {
	workers     int       // see Poll.Workers
	fuel        float64   // moving average of the fuel of a sample in a shared batch
	heard       time.Time // when the newest poll was decided
	decided     time.Time // when the newest shared poll was decided
	steadySince time.Time // since when shared polls have been decided without a long pause
}

func (h *history) note(poll Poll, shared bool, now time.Time) {
	h.workers = poll.Workers
	if !poll.Decided {
		return
	}
	h.heard = now
	if !shared {
		return
	}
	if now.Sub(h.decided) > slowCall {
		h.steadySince = now
	}
	h.decided = now
	h.fuel = cmp.Or(h.fuel, poll.Fuel)
	h.fuel += (min(poll.Fuel, 2*h.fuel) - h.fuel) / 8
}

// showsCost reports whether the excess of a decided call is due to its samples. A small excess can be an endorser's
// wait for its interpreter, so the samples must then have used far more fuel than usual.
func (h *history) showsCost(poll Poll) bool {
	if poll.Fuel > CostlyFactor*h.fuel {
		return poll.Excess >= costlyCall
	}
	return poll.Excess >= costlyBatch
}

// steady reports whether the endorsers have worked for the last maxWait.
func (h *history) steady(now time.Time) bool {
	return now.Sub(h.decided) <= slowCall && now.Sub(h.steadySince) >= maxWait
}

// slowRoom returns how many slow calls may be at the endorsers. Each needs a worker at about two of them. There is
// always room for two, so that one submitter cannot block the others.
func (h *history) slowRoom() int { return min(max(h.workers/2, 2), maxSlowCalls) }
