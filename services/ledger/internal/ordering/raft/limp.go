package raft

import (
	"cmp"
	"slices"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
)

// appendTimes holds how long each follower took to store entries and answer. The zero value is ready to use.
type appendTimes struct {
	mu   sync.Mutex
	took map[string]time.Duration
}

// note records the answer to a message that was sent at the given time, if the follower stored entries.
func (a *appendTimes) note(peer hraft.ServerID, sent time.Time, m *hraft.AppendEntriesRequest,
	answer *hraft.AppendEntriesResponse) {
	if len(m.Entries) == 0 || !answer.Success {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.took == nil {
		a.took = make(map[string]time.Duration)
	}
	a.took[string(peer)] = time.Since(sent)
}

// take returns the newest time of each follower that has answered since the last call.
func (a *appendTimes) take() map[string]time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	took := a.took
	a.took = nil
	return took
}

// appended is called after each append by the running library. A leader that keeps needing much longer for it than a
// quorum of the other voters transfers the leadership to the quickest of them.
func (e *Engine) appended(own time.Duration) {
	took := e.transport.appendTimes.take()
	if len(took) == 0 || !e.IsLeader() {
		return
	}
	voters := slices.DeleteFunc(e.Members(), func(m Member) bool { return !m.Voter })
	quorum := len(voters)/2 + 1
	answered := slices.DeleteFunc(voters, func(m Member) bool { _, ok := took[m.ID]; return !ok })
	if len(answered) < quorum {
		return // any leader might need this replica's disk
	}
	slices.SortFunc(answered, func(a, b Member) int { return cmp.Compare(took[a.ID], took[b.ID]) })
	followers := took[answered[quorum-1].ID]
	if !e.limp.Round(own, followers) {
		return
	}
	quickest := answered[0].ID
	e.config.Logger.Warn("raft: stepping down as the leader, because this replica's disk is slow",
		"write", own, "followers", followers, "successor", quickest)
	go func() {
		err := e.transfer(e.closing, func() hraft.Future {
			return e.raft.LeadershipTransferToServer(hraft.ServerID(quickest), hraft.ServerAddress(quickest))
		})
		if err != nil {
			e.config.Logger.Warn("raft: cannot step down", "error", err)
		}
	}()
}
