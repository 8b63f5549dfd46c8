package bft

import (
	"context"
	"time"

	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
)

// proposed is a proposal that the leader has logged, and sends next.
type proposed struct {
	view  uint64
	wrote time.Duration // how long the write took
	at    time.Time     // when it ended
}

// noteWrite records the duration of a write that has just ended, if it logged this replica's own proposal.
func (s *session) noteWrite(m *protos.SavedMessage, begun time.Time) {
	p := m.GetProposedRecord().GetPrePrepare()
	if p == nil || s.members.leaderOf(p.GetView()) != s.engine.number {
		s.proposed.Store(nil)
		return
	}
	s.proposed.Store(&proposed{p.GetView(), time.Since(begun), time.Now()})
}

// notePrepared is called when a quorum has logged a proposal. A leader that needed much longer for that than its
// followers steps down: it complains about itself. The followers join that complaint, or miss its heartbeats.
func (s *session) notePrepared() {
	p := s.proposed.Swap(nil)
	if p == nil {
		return
	}
	followers := time.Since(p.at)
	if !s.engine.limp.Round(p.wrote, followers) {
		return
	}
	s.engine.config.Log.Warn("ordering: stepping down as the leader, because this replica's disk is slow",
		"write", p.wrote, "followers", followers)
	go s.consensus.Complain(p.view, true) // the library may hold its lock while it waits for this goroutine
}

// TransferLeadership implements ordering.Orderer. The successor is the leader of the next view.
func (e *Engine) TransferLeadership(context.Context) error {
	if s := e.sessions.present.Load(); s != nil && s.leader() == e.number {
		s.consensus.Complain(s.views.load().begun, true)
	}
	return nil
}
