package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	hraft "github.com/hashicorp/raft"
)

// Member is a node that Raft replicates to.
type Member struct {
	ID    string // the node id of its registration
	Voter bool   // false while it catches up, or waits for a configuration that names it
}

// Members returns Raft's members, sorted by id.
func (e *Engine) Members() []Member {
	var members []Member
	for _, s := range e.raft.GetConfiguration().Configuration().Servers {
		members = append(members, Member{ID: string(s.ID), Voter: s.Suffrage == hraft.Voter})
	}
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return members
}

// change is one step from the current members to the wanted ones.
type change struct {
	what changeKind
	id   string
}

type changeKind int

const (
	noChange changeKind = iota
	addNonvoter
	promote  // promote a node after it has caught up
	remove   // remove a node other than this one
	handOver // this node must leave, which happens last
)

// nextChange returns the next step from the present members to the wanted ones. It is a pure function. Additions come
// first, because a promotion can wait forever for a lost node whose successor must join. Removals come last, so that
// the number of voters never falls below the smaller of the old and new numbers. A voter that is to become a non-voter
// is removed and added again.
func nextChange(present, wanted []Member, self string) change {
	find := func(members []Member, id string) int {
		return slices.IndexFunc(members, func(m Member) bool { return m.ID == id })
	}
	for _, m := range wanted {
		if find(present, m.ID) < 0 {
			return change{addNonvoter, m.ID}
		}
	}
	for _, m := range wanted {
		if m.Voter && !present[find(present, m.ID)].Voter {
			return change{promote, m.ID}
		}
	}
	last := change{what: noChange}
	for _, m := range present {
		if i := find(wanted, m.ID); i >= 0 && (wanted[i].Voter || !m.Voter) {
			continue
		}
		if m.ID != self {
			return change{remove, m.ID}
		}
		last = change{handOver, m.ID}
	}
	return last
}

// SetMembers makes Raft's voters and non-voters equal to the given members. It works only on the leader, makes one
// change at a time, and returns when done. A new voter first catches up as a non-voter; SetMembers does not wait for a
// member that is to remain a non-voter.
//
// After an error, some of the changes may have been made, and another call on the current leader continues from
// there. A leader that must itself leave first makes all other changes, then transfers leadership and returns
// ErrNotLeader. The next leader removes it.
func (e *Engine) SetMembers(ctx context.Context, members []Member) error {
	wanted := slices.Clone(members)
	slices.SortFunc(wanted, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	if !slices.ContainsFunc(wanted, func(m Member) bool { return m.Voter }) || wanted[0].ID == "" {
		return fmt.Errorf("raft: members %v: want at least one with a vote, each with an id", wanted)
	}
	for i := range wanted[1:] {
		if wanted[i].ID == wanted[i+1].ID {
			return fmt.Errorf("raft: duplicate member %q", wanted[i].ID)
		}
	}
	e.members.Lock()
	defer e.members.Unlock()
	for {
		if !e.IsLeader() {
			return e.notLeader()
		}
		e.sortByProgress(wanted)
		next := nextChange(e.Members(), wanted, e.config.NodeID)
		if next.what == noChange {
			return nil
		}
		if err := e.change(ctx, next); err != nil {
			return err
		}
	}
}

// sortByProgress puts the members with the longest logs first, so that a lost node is the last to be promoted.
func (e *Engine) sortByProgress(members []Member) {
	reached := make(map[string]uint64)
	for _, m := range members {
		reached[m.ID], _ = e.transport.reached(m.ID)
	}
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(reached[b.ID], reached[a.ID]) })
}

func (e *Engine) change(ctx context.Context, next change) error {
	id, address := hraft.ServerID(next.id), hraft.ServerAddress(next.id)
	timeout := time.Duration(0)
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline), time.Nanosecond)
	}
	var err error
	switch next.what {
	case addNonvoter:
		e.transport.forget(next.id)
		err = e.await(ctx, func() hraft.Future { return e.raft.AddNonvoter(id, address, 0, timeout) })
	case promote:
		if err = e.caughtUp(ctx, next.id); err == nil {
			err = e.await(ctx, func() hraft.Future { return e.raft.AddVoter(id, address, 0, timeout) })
		}
	case remove:
		err = e.await(ctx, func() hraft.Future { return e.raft.RemoveServer(id, 0, timeout) })
	case handOver:
		if err = e.TransferLeadership(ctx); err == nil {
			return e.notLeader()
		}
	case noChange:
	}
	if errors.Is(err, hraft.ErrNotLeader) || errors.Is(err, hraft.ErrLeadershipLost) {
		return e.notLeader()
	}
	if err != nil {
		return fmt.Errorf("raft: change of member %q: %w", next.id, err)
	}
	return nil
}

// caughtUp waits until a node has all but the last few committed entries in its log. Promoting too early is safe,
// but a voter that is far behind cannot help to commit, so the failure of another voter would stall the cluster in
// the meantime.
func (e *Engine) caughtUp(ctx context.Context, id string) error {
	leader, stop := e.LeaderChanges()
	defer stop()
	for {
		if !e.IsLeader() {
			return hraft.ErrNotLeader
		}
		reached, changed := e.transport.reached(id)
		committed := e.raft.CommitIndex()
		if reached > 0 && reached+uint64(e.config.MaxAppendEntries) >= committed {
			return nil
		}
		select {
		case <-changed:
		case <-leader:
		case <-ctx.Done():
			return fmt.Errorf("%w; it has entries up to %d, and the commit index is %d", ctx.Err(), reached, committed)
		case <-e.stopped:
			return hraft.ErrRaftShutdown
		}
	}
}
