package bft

import (
	"context"
	"fmt"
	"log/slog"
	"path"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Reasons for restarting the library that are part of normal operation.
const (
	whyCaughtUp  = "missed decisions were fetched"
	whyGone      = "the others no longer have the missed decisions"
	whyLaterView = "the others are in a later view"
	whyAlone     = "the others did not join its complaint about the leader"
)

// supervise runs one session after another.
func (e *Engine) supervise() {
	behind := e.order.decided.Load() > 0 // a new network has nothing to fetch
	for e.ctx.Err() == nil {
		if e.order.follows() {
			e.sessions.begin()
			e.catchUp.level(e.ctx)
			e.requests.expire(time.Now())
			pause(e.ctx, askInterval)
			behind = false
			continue
		}
		if behind { // otherwise the session fetches decisions while it runs
			e.catchUp.level(e.ctx)
		}
		s, err := e.newSession()
		if err != nil {
			_ = e.fail(err)
			return
		}
		e.sessions.next(s)
		s.start()
		why := e.watch(s)
		if changed := s.members != e.order.members.Load(); why != "" && !changed {
			level := slog.LevelWarn
			if why == whyCaughtUp || why == whyLaterView || why == whyAlone {
				level = slog.LevelInfo
			}
			e.config.Log.Log(e.ctx, level, "ordering: restarting the library", "because", why)
			e.sessions.restarts.Add(1)
		}
		s.end()
		behind = why == whyGone
		e.Announce()
		pause(e.ctx, askAgain)
	}
}

// watch returns when a session must end. The reason is empty if the engine is stopping or the timeouts have changed.
func (e *Engine) watch(s *session) (why string) {
	ticker, idle := time.NewTicker(tick), time.NewTicker(s.timing.Heartbeat)
	defer ticker.Stop()
	defer idle.Stop()
	go s.fetchMissed(s.timing.Stuck) // also shows the others that this replica is running
	var leader uint64
	decided, decidedAt := e.order.decided.Load(), s.at
	for {
		select {
		case why := <-s.broken:
			return why
		case now := <-ticker.C:
			if s.progress.stuck(now) {
				return "it is blocked after a decision"
			}
			if s.lags(now) {
				return "it has not entered the new view"
			}
			if why := s.pace(now); why != "" {
				return why
			}
			s.redeliver()
			done := e.order.decided.Load() - s.members.since
			if view, is := s.progress.overdue(now, done, s.timeouts().Complain); is && s.leader() != e.number {
				s.consensus.Complain(view, false)
			}
			if s.forgets(now) {
				return "it has dropped a pending change of members"
			}
			e.requests.expire(now)
			if l := e.leader(); l != leader {
				leader = l
				e.Announce()
			}
		case at := <-idle.C:
			if now := e.config.RoundTrip(); outgrown(s.roundTrip, now, at.Sub(s.at)) {
				e.config.Log.Info("ordering: restarting with timeouts for a new round-trip time", "from", s.roundTrip, "to", now)
				return ""
			}
			go s.spreadAgain(at)
			if now := e.order.decided.Load(); now != decided {
				decided = now
				decidedAt = at
				e.stalls = 0
			} else if e.stalled(s, decidedAt, at) {
				e.stalls = min(e.stalls+1, maxStalls)
				e.config.Log.Warn("ordering: no decision although requests are pending", "goroutines", libraryGoroutines())
				return "requests are pending and nothing is decided"
			} else if s.leader() != 0 {
				go s.repeat()
				go s.askForViews()
				go s.fetchMissed(s.timeouts().Stuck)
			}
		case <-e.ctx.Done():
			return ""
		}
	}
}

const (
	// stallViews is how many view changes may time out before a library that decides nothing is restarted.
	stallViews = 4
	// maxStalls limits how many times the stall timeout doubles while restarts do not help, for example because too
	// many replicas are down.
	maxStalls = 2
	// maxStall caps the stall timeout. It is below maxPendingTime, after which no request would be pending.
	maxStall = 2 * maxTimeout
)

// stalled reports whether a request has waited through several view changes without any decision. It is the last
// resort against a deadlock of the library that no other check detects.
func (e *Engine) stalled(s *session, decidedAt, now time.Time) bool {
	since := now.Add(-min(stallViews*s.timeouts().ViewChange<<e.stalls, maxStall))
	return decidedAt.Before(since) && len(e.requests.before(since)) > 0
}

// libraryGoroutines returns the innermost call into the library of each goroutine that has one.
func libraryGoroutines() (calls []string) {
	records := make([]runtime.StackRecord, 2*runtime.NumGoroutine())
	n, ok := runtime.GoroutineProfile(records)
	if !ok {
		return nil
	}
	for _, record := range records[:n] {
		frames := runtime.CallersFrames(record.Stack())
		for more := true; more; {
			var frame runtime.Frame
			if frame, more = frames.Next(); strings.Contains(frame.Function, "/SmartBFT/") {
				calls, more = append(calls, fmt.Sprintf("%s:%d", path.Base(frame.Function), frame.Line)), false
			}
		}
	}
	slices.Sort(calls)
	return slices.Compact(calls)
}

// askInterval is how often a replica that only follows polls for decisions.
const askInterval = 100 * time.Millisecond

// pause waits for d. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// fetchMissed fetches the decisions that the library has missed, and then ends the session. It first waits for the
// duration grace, in case the votes are still in flight. A library that was restarted with a proposal in flight does
// not notice that the others have decided it (heartbeatmonitor.go, viewActive).
func (s *session) fetchMissed(grace time.Duration) {
	c, before := s.engine.catchUp, s.engine.order.decided.Load()
	list, gone := c.probe(s.ctx, s.members)
	if len(list) == 0 && !gone || !pause(s.ctx, grace) || s.engine.order.decided.Load() > before {
		return
	}
	if gone {
		s.breaks(whyGone)
		return
	}
	c.apply(s.ctx, s.members, list)
	if len(list) == maxProbed {
		c.soon(s.ctx)
	}
	if s.engine.order.decided.Load() > s.delivered.Load() {
		s.breaks(whyCaughtUp)
	}
}

// membersChanged ends the current session after a change of members, so that it casts no more votes.
func (e *Engine) membersChanged() {
	if s := e.sessions.present.Load(); s != nil {
		s.end()
		s.breaks("the members have changed")
	}
}
