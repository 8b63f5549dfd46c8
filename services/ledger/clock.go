package ledger

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

const (
	// clockBound is how far this replica's clock may be from the others'. Rule S2 always allows a sample to be dated
	// at least 10 s ahead.
	clockBound = 10 * time.Second
	// freshFor is how long after its arrival a time stamp still indicates its cosigner's clock; a running replica
	// stamps every second. A clock must also be off for this long before it is reported, because a process that was
	// paused first reads the stamps that queued up meanwhile.
	freshFor = 3 * time.Second
)

// clockWatch compares this replica's clock with the time stamps in the other replicas' cosignatures, each at the
// moment it arrives. An older stamp reveals nothing about a clock: a replica that is down, cut off or quiet makes no
// stamps, so its last one ages even though the clocks agree. The result does not affect the ledger: block time is a
// median, which one wrong clock in four does not move (rule C4).
//
// F of the other replicas can be wrong or lie, so more than F must agree. While too few clocks can be compared, the
// previous verdict stays in force.
type clockWatch struct {
	offset atomic.Int64
	heard  map[string]peerStamp // keyed by node ID; owned by the watching goroutine, like the fields below
	since  time.Time            // when the others first indicated that the clock is off; zero if it is not off
	out    bool
}

// peerStamp is the newest time stamp of another cosigner.
type peerStamp struct {
	unix    uint64
	offset  time.Duration // offset of this replica's clock from the stamp, on arrival
	arrived time.Time     // by the monotonic clock; zero for a stamp found at the first observation
}

// observe records the cosigners' newest time stamps; the given time is from this replica's clock. It reports whether
// the clock is within bounds, and whether that verdict has changed.
func (w *clockWatch) observe(own string, cosigners []*ledgerv1.Cosigner, now time.Time) (within, news bool) {
	offsets := w.fresh(own, cosigners, now)
	f := tlog.MaxFaulty(len(cosigners))
	if len(offsets) <= f {
		w.since = time.Time{}
		return !w.out, false
	}
	// More than F offsets are >= above, and more than F offsets are <= below.
	above, below := offsets[len(offsets)-1-f], offsets[f]
	w.offset.Store(int64(offsets[(len(offsets)-1)/2]))
	const bound = clockBound + time.Second // stamps are whole seconds
	switch off := above > bound || below < -bound; {
	case !off:
		w.since = time.Time{}
		news, w.out = w.out, false
	case w.since.IsZero():
		w.since = time.Now()
	case !w.out && time.Since(w.since) >= freshFor:
		news, w.out = true, true
	}
	return !w.out, news
}

// fresh returns the offsets from the stamps that are recent enough to compare, in ascending order.
func (w *clockWatch) fresh(own string, cosigners []*ledgerv1.Cosigner, now time.Time) []time.Duration {
	if w.heard == nil {
		w.heard = make(map[string]peerStamp)
	}
	var offsets []time.Duration
	for _, c := range cosigners {
		unix := c.GetTimestampUnix()
		if c.GetNodeId() == own || unix == 0 {
			continue
		}
		s, known := w.heard[c.GetNodeId()]
		if s.unix != unix {
			s = peerStamp{unix: unix, offset: now.Sub(time.Unix(int64(min(unix, 1<<40)), 0))}
			if known {
				s.arrived = time.Now()
			}
			w.heard[c.GetNodeId()] = s
		}
		if !s.arrived.IsZero() && time.Since(s.arrived) <= freshFor {
			offsets = append(offsets, s.offset)
		}
	}
	slices.Sort(offsets)
	return offsets
}
