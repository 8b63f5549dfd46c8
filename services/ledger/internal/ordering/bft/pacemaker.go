package bft

import (
	"sync/atomic"
	"time"

	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
	"google.golang.org/protobuf/proto"
)

// pacemaker times a session's view changes, and moves the replica to the view of the others. It replaces the library's
// view change timeout, which is disabled because of these defects (viewchanger.go):
//
//   - If it expires while the proposal of an earlier view is being delivered, the view changer and the delivering
//     goroutine wait for each other forever (commitInFlightProposal; SmartBFT PR 681).
//   - It runs from a replica's own complaint, not from the moment at which a quorum agrees, and it grows without bound
//     while a replica complains alone.
//   - Each expiry starts a sync, which blocks the controller for several round trips and reopens the old view.
//
// It also replaces the library's timeouts for a silent leader and an overdue request, which cannot change while the
// library runs.
//
// The pacemaker runs on the supervisor's goroutine and never waits for the library.
type pacemaker struct {
	complaint   atomic.Pointer[complaint] // complaint with the highest view that this session has sent
	viewData    atomic.Pointer[addressed] // last view data that this session has sent
	inFlight    atomic.Uint64             // the view whose change needs commits for a proposal of an earlier view
	leaderHeard atomic.Pointer[time.Time] // when the leader last sent a heartbeat or vote in the view that has begun
	resigned    atomic.Uint64             // the view that a leader has asked for, to end its own view

	view       uint64    // the view whose leader is being timed
	viewAt     time.Time // when the library was first seen in that view; zero before
	outvotedAt time.Time // time since which the others have wanted a later view; zero if they do not want one
	askedAt    time.Time // when the others were last asked for their state
	laggingAt  time.Time // time since which the library has not been in the view that has begun; zero if it is
}

type complaint struct {
	view uint64 // the view that the complaint asks for
	at   time.Time
}

type addressed struct {
	to      uint64
	message *protos.Message
}

// never is a duration that is long enough to disable a timeout of the library.
const never = 100 * 365 * 24 * time.Hour

// sending notes a message that this replica sends.
func (p *pacemaker) sending(to uint64, m *protos.Message) {
	if m.GetViewData() != nil {
		p.viewData.Store(&addressed{to, m})
	}
	if asks := m.GetViewChange(); asks != nil {
		if last := p.complaint.Load(); last == nil || last.view < asks.GetNextView() {
			p.complaint.Store(&complaint{asks.GetNextView(), time.Now()})
		}
	}
}

// pace is called on every tick. It returns the reason if the session must be replaced.
func (s *session) pace(now time.Time) (why string) {
	p, at := &s.pacemaker, s.position()
	timeouts := s.timeouts()
	// A replica leaves its view on the same evidence as in the library: all the other members of a quorum ask for the
	// change.
	switch wanted := s.views.inbox.wanted(s.members.quorum - 1); {
	case wanted <= at.current():
		p.outvotedAt = time.Time{}
	case p.outvotedAt.IsZero():
		p.outvotedAt = now
	case now.Sub(p.outvotedAt) > timeouts.Stuck: // the library advances only one view at a time
		return s.jump(viewPromised(wanted))
	}
	since := at.promisedAt
	if !at.changing() {
		c := p.complaint.Load()
		if c == nil || c.view <= at.begun {
			if s.leaderFails(now, at.begun, timeouts) {
				s.consensus.Complain(at.begun, true)
			}
			return s.joinOthers(at)
		}
		since = c.at
		// The library stops voting when it complains. The others keep the complaint, and a new session votes again.
		if heard := p.leaderHeard.Load(); heard != nil && heard.After(since) && now.Sub(since) > timeouts.Heartbeat &&
			now.Sub(*heard) < s.timing.Heartbeat {
			return whyAlone
		}
	}
	if now.Sub(since) < s.timing.Collect {
		return ""
	}
	if why := s.joinOthers(at); why != "" {
		return why
	}
	if now.Sub(p.askedAt) >= s.timing.Collect {
		p.askedAt = now
		go s.fetchMissed(0) // the next leader refuses view data whose last decision is older than its own
		go s.resend(at.viewState, at.changing() && now.Sub(since) > timeouts.ViewChange)
	}
	return ""
}

// leaderFails reports whether the leader of a view has stepped down, has been silent for too long, or has left a
// request pending for too long. Time before the view began does not count.
func (s *session) leaderFails(now time.Time, view uint64, timeouts Timing) bool {
	if leader := s.leader(); leader == 0 || leader == s.engine.number {
		return false
	}
	p := &s.pacemaker
	if p.resigned.Load() == view+1 {
		return true
	}
	if p.viewAt.IsZero() || p.view != view {
		p.view = view
		p.viewAt = now
	}
	led := now.Sub(p.viewAt)
	silent := led
	if heard := p.leaderHeard.Load(); heard != nil {
		silent = min(led, now.Sub(*heard))
	}
	waited := min(led, now.Sub(s.waitingSince(now)))
	return silent >= timeouts.Heartbeat || waited >= timeouts.Forward+timeouts.Complain
}

// lags reports whether the library has failed to enter the view that has begun. Its controller is then deadlocked.
// The type progress misses that deadlock if the view changer delivers a decision meanwhile (viewchanger.go,
// deliverDecision).
func (s *session) lags(now time.Time) bool {
	p := &s.pacemaker
	at := s.views.load()
	leader := s.leader()
	if leader == 0 || at.changing() || leader == s.members.leaderOf(at.begun) {
		p.laggingAt = time.Time{}
		return false
	}
	if p.laggingAt.IsZero() {
		p.laggingAt = now
	}
	return now.Sub(p.laggingAt) > s.timeouts().Stuck
}

// joinOthers moves the replica to a later view that F+1 others report. It returns the reason for replacing the
// session, or "" if there is no such view.
func (s *session) joinOthers(at position) (why string) {
	view := s.views.inbox.reached(s.members.faults+1, at.next)
	if view <= at.begun || view < at.promised {
		return ""
	}
	return s.jump(viewBegun(view, at.next-1))
}

// askForViews asks the others to report their view. A leader that missed its replacement never complains, and its
// library asks only once (heartbeatmonitor.go, handleHeartBeatResponse), so an idle replica asks regularly.
func (s *session) askForViews() {
	s.broadcast(&protos.Message{Content: &protos.Message_StateTransferRequest{
		StateTransferRequest: new(protos.StateTransferRequest)}})
}

// resend asks the others for their state and repeats the view data. If the view change has timed out, it also asks for
// the following view.
func (s *session) resend(at viewState, timedOut bool) {
	s.askForViews()
	if last := s.pacemaker.viewData.Load(); last != nil && at.changing() {
		s.SendConsensus(last.to, last.message)
	}
	if timedOut && s.leader() != 0 {
		// The library ignores complaints while it collects commits for a proposal of an earlier view.
		s.broadcast(&protos.Message{Content: &protos.Message_ViewChange{
			ViewChange: &protos.ViewChange{NextView: at.promised + 1}}})
		s.consensus.Complain(at.promised, false)
	}
}

// jump logs a record that makes the next session start in another view.
func (s *session) jump(m *protos.SavedMessage) (why string) {
	b, err := proto.Marshal(m)
	if err == nil {
		err = s.record(m, b, false, nil)
	}
	if err != nil {
		return err.Error()
	}
	return whyLaterView
}
