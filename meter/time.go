package meter

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

var started = time.Now() // start of the process, for uptime

const (
	// setAsideBeyond is the margin for setting samples aside automatically. A sample is set aside if its time exceeds
	// the network's bound by more than this margin. No replica can have accepted such a sample, and no replica will
	// accept it soon.
	setAsideBeyond = 10 * time.Minute
	// recordedLate is the longest allowed delay between a capture and its recording while the machine's own clock
	// is behind the newest known block.
	recordedLate = 5 * time.Minute
	// certifiedAfter is the longest assumed delay between a block's time and its certification. It is used when
	// only the certificate's time is known.
	certifiedAfter = time.Minute
)

// ledgerTime holds what the meter knows about the current time. The ledger accepts a capture only if its time is
// within two limits. It must not be earlier than the block that the sample refers to. It must not exceed the time of
// the block that includes the sample by more than the network's bound (rule S2; core/state, checkTime).
//
//   - Lower bound: a certified block is in the past. A capture before every known block would be permanently
//     refused, and a clock that is behind the newest block has not been set. This bound is certain, works offline,
//     and cannot be forged.
//   - Upper bound: a certificate cannot prove that it is recent. A meter that was off for days knows only old blocks,
//     and a stalled ledger certifies none. However, replicas refresh the newest certificate every second, and a
//     gateway returns that certificate once it has seen the certificate's time advance. The upper bound is that
//     certificate's time plus the time elapsed since, measured by this machine's uptime. Setting the clock does not
//     affect the uptime. Until such a certificate arrives after a start, there is no upper bound, and the ledger
//     decides when the sample is sent.
//
// A gateway that presents old certificates as new can make a meter refuse valid captures. Each refusal raises an
// alarm, and the caller still has the capture. The gateway cannot forge a certificate.
type ledgerTime struct {
	uptime func() time.Duration // only differences between its results are meaningful

	mu     sync.Mutex    // guards the rest
	latest time.Time     // upper bound on the time
	at     time.Duration // uptime when the latest field was set
	bound  time.Duration // how far a capture may be ahead of its block; 0 if unknown
}

// hear records the time of a certificate. asked is the uptime at which that certificate was the newest. The upper
// bound never moves back, even if a gateway reports an earlier time.
func (l *ledgerTime) hear(certified time.Time, asked time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.uptime()
	latest := certified.Add(now - asked + time.Second) // certificate times are whole seconds
	if l.latest.IsZero() || latest.After(l.latest.Add(now-l.at)) {
		l.latest, l.at = latest, now
	}
}

// limit records the network's bound.
func (l *ledgerTime) limit(bound time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bound = bound
}

// now returns the upper bound on the current time, and the network's bound. It returns ok == false while either is
// unknown.
func (l *ledgerTime) now() (latest time.Time, bound time.Duration, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest.IsZero() || l.bound == 0 {
		return time.Time{}, 0, false
	}
	passed := l.uptime() - l.at
	if !sleepCounts && passed > time.Minute { // the machine may have slept
		return time.Time{}, 0, false
	}
	return l.latest.Add(passed + passed/1000), l.bound, true // even a poor quartz clock loses less than 0.1 %
}

// instant formats a time for this package's messages.
func instant(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func fromNano(unixNano int64) string { return instant(time.Unix(0, unixNano)) }

const setClock = "nothing was signed and no counter was used; set the meter's clock, then record again"

// checkTime refuses a capture whose time is certainly wrong, before anything is signed. named is the block that the
// capture's header would refer to. Samples signed while the clock was far ahead do not block captures made after the
// clock was corrected. checkTime sets those samples aside, because no replica accepts them until their capture time is
// reached. The caller holds m.recording.
func (m *Meter) checkTime(captured time.Time, named KnownBlock) error {
	wrong := m.checkBlocks(captured, named)
	if head := m.head(); wrong == nil && captured.UnixNano() < head.CapturedAtUnixNano {
		if latest, bound, ok := m.time.now(); ok && head.CapturedAtUnixNano > latest.Add(bound+setAsideBeyond).UnixNano() {
			if _, err := m.setAside(latest.Add(bound)); err != nil {
				return err
			}
		}
	}
	if head := m.head(); captured.UnixNano() < head.CapturedAtUnixNano {
		return reason.New(reason.TimeNotMonotonic, "captured at %s, but the previous sample, counter %d, was captured "+
			"at %s: nothing was signed and no counter was used; if the meter's clock is behind, set it; if it was ahead "+
			"and is now right, \"lacre meter outbox %s --set-aside\" (Meter.SetAside) removes the samples with a future time",
			instant(captured), head.Counter, fromNano(head.CapturedAtUnixNano), m.config.MeterID)
	}
	return wrong
}

// checkBlocks checks a capture's time against the certified blocks and the time reported by the gateway.
func (m *Meter) checkBlocks(captured time.Time, named KnownBlock) error {
	if earliest := named.notBefore(); captured.Before(earliest) {
		return reason.New(reason.BackDated,
			"captured at %s, but the oldest block that this meter can name, %d, is dated %s: %s",
			instant(captured), named.Height, instant(earliest), setClock)
	}
	newest, own := m.known.newest(), time.Now()
	if past := newest.notBefore().Add(-recordedLate); captured.Before(past) && own.Before(past) {
		return reason.New(reason.BackDated,
			"captured at %s, and this machine's clock says %s, but the newest known block, %d, is dated %s: %s",
			instant(captured), instant(own), newest.Height, instant(newest.notBefore()), setClock)
	}
	if latest, bound, ok := m.time.now(); ok && captured.After(latest.Add(bound)) {
		return reason.New(reason.FutureDated,
			"captured at %s, but the network's time is %s, and it accepts times at most %v ahead: %s",
			instant(captured), instant(latest), bound, setClock)
	}
	return nil
}

// SetAside moves the samples dated in the future, by this machine's clock, to the refused store, and returns their
// number. Use it after correcting a clock that was ahead. The next sample continues the counter and the digest chain
// after those samples, but its time may be earlier than theirs. Their counters remain as a gap on the ledger, and the
// gap shows that the counters were used. Once a gateway has reported the time, a Meter does this automatically for
// samples dated more than 10 minutes beyond the network's bound.
func (m *Meter) SetAside() (int, error) {
	m.recording.Lock()
	defer m.unlockAndAlarm()
	if m.closed {
		return 0, ErrClosed
	}
	return m.setAside(time.Now())
}

// setAside is like SetAside for the samples captured after the given time. The caller holds m.recording.
func (m *Meter) setAside(latest time.Time) (int, error) {
	captured := min(m.newest.CapturedAtUnixNano, latest.UnixNano()) // time of the last plausible sample
	var ahead []*outbox.Entry
	pending := m.box.Pending()
	for i := len(pending) - 1; i >= 0; i-- {
		e, err := m.box.Read(pending[i].Counter)
		if errors.Is(err, outbox.ErrNotPending) || errors.Is(err, ErrDamaged) {
			continue // this sample does not block later captures
		}
		if err != nil {
			return 0, err
		}
		if e.Sample.CapturedAtUnixNano <= latest.UnixNano() {
			captured = max(captured, e.Sample.CapturedAtUnixNano)
			continue // an earlier sample may be future-dated, if it was refused and requeued
		}
		e.RawVector = nil // save memory: there may be many
		ahead = append(ahead, e)
	}
	if head := m.box.Head(); head.CapturedAtUnixNano > latest.UnixNano() {
		head.CapturedAtUnixNano = captured
		// do this first; if a later step fails, the ledger eventually refuses the samples
		if err := m.box.GoOn(head); err != nil {
			return 0, err
		}
	}
	for i, e := range ahead {
		refusal := outbox.Refusal{
			Counter: e.Sample.Counter, Sample: e.Sample.Digest.String(), Reason: string(reason.FutureDated),
			Detail: fmt.Sprintf("captured at %s by a clock that was ahead: the real time was %s at the latest "+
				"when this was noticed",
				fromNano(e.Sample.CapturedAtUnixNano), instant(latest)),
			RefusedAtUnixMilli: time.Now().UnixMilli(),
		}
		if err := m.box.Refuse(refusal); err != nil {
			return i, err
		}
		m.counts.refused.Add(1)
		m.schedule.drop(refusal.Counter)
		m.raise(m.refusedAlarm(refusal))
	}
	return len(ahead), nil
}
