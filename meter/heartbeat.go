package meter

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/reason"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// HoldHeartbeats stops the meter from signing heartbeats until release is called. A heartbeat states that every
// earlier capture has a counter, so one that is signed during a capture closes a bill that lacks that capture.
//
// Call HoldHeartbeats before reading the clock for Capture.CapturedAt, and call release after Record has succeeded.
// A heartbeat that is already being signed or sent is harmless, because it is dated before the hold.
//
// Holds may overlap, and heartbeats resume when the last one is released. Calling release again has no effect.
// Neither function blocks. While heartbeats are held, Heartbeat returns ErrHeartbeatsHeld.
func (m *Meter) HoldHeartbeats() (release func()) {
	m.holds.Add(1)
	return sync.OnceFunc(func() { m.holds.Add(-1) })
}

// beat signs and sends a heartbeat whenever the meter has recorded nothing for an interval, so that the ledger can
// distinguish an idle meter from a disconnected one. A failed heartbeat is not stored, because the next one
// supersedes it.
func (s *sender) beat(ctx context.Context, client ingestv1.IngestServiceClient, intervals <-chan time.Time) {
	for recorded, skip := s.meter.counts.recorded.Load(), 0; ; {
		select {
		case <-ctx.Done():
			return
		case answer := <-s.demands:
			answer <- s.beatOnce(ctx, client)
			continue
		case <-intervals:
		}
		before := recorded
		if recorded = s.meter.counts.recorded.Load(); recorded != before {
			skip = 0
			continue // samples already show that the meter is alive
		}
		if skip > 0 {
			skip--
		} else if s.beatOnce(ctx, client) == nil { // after a failure, retry in one interval
			skip = s.beatEvery - 1
		}
	}
}

// idleSince is the start of a period in which the meter has neither recorded a sample nor delivered a heartbeat.
type idleSince struct {
	time  time.Time
	signs uint64 // the number of samples and heartbeats at that time
}

// beatIfMissed sends a heartbeat at the start of a session if earlier sessions went an interval without a sign of
// life. The intervals restart with each session, so they never end if a proxy closes idle connections sooner.
func (s *sender) beatIfMissed(ctx context.Context, client ingestv1.IngestServiceClient, now time.Time) {
	interval := s.meter.config.Heartbeat
	signs := s.meter.counts.recorded.Load() + s.meter.counts.heartbeats.Load()
	switch {
	case s.idle.time.IsZero() || signs != s.idle.signs:
		s.idle = idleSince{time: now, signs: signs}
	case interval > 0 && now.Sub(s.idle.time) >= interval:
		select {
		case answer := <-s.demands: // the ledger would refuse a second heartbeat as too soon
			answer <- s.beatOnce(ctx, client)
		default:
			_ = s.beatOnce(ctx, client) // the next interval or session tries again
		}
	}
}

// beatOnce signs and sends one heartbeat. It returns nil if the gateway reports it as certified.
func (s *sender) beatOnce(ctx context.Context, client ingestv1.IngestServiceClient) error {
	leaf, ok, err := s.meter.heartbeat(time.Now())
	if errors.Is(err, ErrHeartbeatsHeld) {
		return err // this is no fault, so it raises no alarm
	}
	if err != nil {
		kind := AlarmHeartbeat
		if reason.Of(err) != "" {
			kind = AlarmClock
		}
		if errors.Is(err, ErrDamaged) {
			kind = AlarmDamaged
		}
		s.meter.alarm(Alarm{Kind: kind, Err: err})
		return err
	}
	if !ok {
		return ErrNoKnownBlock
	}
	call, done := context.WithTimeout(ctx, s.timing.answer)
	defer done()
	if _, err = client.SubmitHeartbeat(call, &ingestv1.SubmitHeartbeatRequest{Record: leaf}); err == nil {
		s.meter.counts.heartbeats.Add(1)
	}
	if err != nil && ctx.Err() != nil { // the session ended during the call, whose error is only "cancelled"
		return context.Cause(ctx)
	}
	return err
}

// Heartbeat signs and sends a heartbeat now, regardless of Config.Heartbeat and of recent captures. It returns nil
// if a gateway reports the heartbeat as certified; that claim is not verified. The ledger refuses a heartbeat
// within 10 s of the previous one (TOO_SOON).
//
// The error is ctx.Err() (possibly joined with ErrNoKnownBlock), ErrClosed, ErrHeartbeatsHeld, ErrDamaged, an error
// from the signer, BACK_DATED or FUTURE_DATED if the clock is certainly wrong (see Record), or the gateway's refusal.
func (m *Meter) Heartbeat(ctx context.Context) error {
	if err := m.AwaitBlock(ctx); err != nil {
		return err
	}
	answer := make(chan error, 1)
	select {
	case m.sender.demands <- answer:
	case <-m.sender.ended:
		return ErrClosed
	case <-ctx.Done():
		return fmt.Errorf("no gateway is connected: %w", m.sender.without(ctx.Err()))
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return m.sender.without(ctx.Err())
	}
}

// heartbeat signs a heartbeat with the newest counter. It returns ok == false while no block is known.
func (m *Meter) heartbeat(now time.Time) (leaf []byte, ok bool, err error) {
	sync := recordv1.ClockSync_CLOCK_SYNC_NOT_SYNCHRONISED // the default
	if m.config.ClockSync != nil {
		sync = m.config.ClockSync() // as captures do
	}
	m.recording.Lock() // the signer's calls are serialised
	defer m.recording.Unlock()
	// The holds are read after the clock and before the counter. A capture that is not held at this point therefore
	// either has its counter already, or begins after now.
	if m.holds.Load() > 0 {
		return nil, false, ErrHeartbeatsHeld
	}
	if err := m.box.Lost(); err != nil { // the heartbeat would deny the lost sample
		return nil, false, err
	}
	block, ok := m.known.at(now)
	if m.closed || !ok {
		return nil, false, nil
	}
	if err := m.checkBlocks(now, block); err != nil {
		return nil, false, err
	}
	h := &heartbeat.Heartbeat{
		NetworkID: m.config.NetworkID, MeterID: m.config.MeterID, AtUnixNano: now.UnixNano(),
		ClockSync: sync, KnownHeight: block.Height, KnownBlock: block.Header,
	}
	head := m.head()
	h.NewestCounter, h.NewestSample = head.Counter, head.Digest
	leaf, err = heartbeat.Sign(m.config.Signer, h)
	return leaf, err == nil, err
}
