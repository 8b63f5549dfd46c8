package bft

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// inTurn returns the nodes in the order in which they lead.
func (c *cluster) inTurn() []string {
	return slices.SortedFunc(slices.Values(c.ids), func(a, b string) int { return cmp.Compare(numberOf(a), numberOf(b)) })
}

// drop makes all nodes discard the library's messages for which lost returns true.
func (c *cluster) drop(lost func(from, to string, m *protos.Message) bool) {
	for _, n := range c.nodes {
		n.seams.sending = func(_ *Engine, to string, parcel []part) []part {
			if lost(n.id, to, message(parcel)) {
				return nil
			}
			return parcel
		}
	}
}

// replaceLeader makes the given nodes complain until they agree on another leader, and returns that leader.
func (c *cluster) replaceLeader(ids ...string) string {
	c.t.Helper()
	old := c.leader(ids...)
	c.complain(ids...)
	return c.successor(old, ids...)
}

// slowApplier runs a function before it applies entries.
type slowApplier struct {
	*state
	before func()
}

func (a slowApplier) ApplyBatch(entries []ordering.Entry) ([]any, error) {
	a.before()
	return a.state.ApplyBatch(entries)
}

// The library's view changer deadlocks if its timeout expires while it delivers a proposal of the previous view.
func TestAViewChangeSurvivesASlowDelivery(t *testing.T) {
	t.Parallel()
	const timeout = time.Second
	c := newCluster(t, "a", "b", "c", "d")
	// With a long Stuck, a slow replica is not restarted for being behind.
	c.tune = func(config *Config) { config.Timing.ViewChange, config.Timing.Stuck = timeout, 2*patience }
	var announced, begun atomic.Bool
	c.drop(func(_, _ string, m *protos.Message) bool {
		if m.GetNewView() != nil {
			announced.Store(true)
		}
		if m.GetHeartBeat().GetView() > 0 {
			begun.Store(true)
		}
		return m.GetCommit() != nil && !announced.Load()
	})
	for _, n := range c.nodes {
		n.config.Applier = slowApplier{n.state, sync.OnceFunc(func() { pause(context.Background(), 2*timeout) })}
	}
	c.start(c.ids...)
	c.nodes["a"].engine.Submit(t.Context(), []byte("prepared"))
	c.same("prepared", c.ids...)
	// No request is pending, so the watchdog cannot help.
	testwait.Until(t, "a later view begins", func() error {
		return testwait.Want(begun.Load(), "no heartbeat has a later view; a new view was announced: %v",
			announced.Load())
	})
	c.submit("a", "after")
	c.same("after", c.ids...)
}

func TestARequestThatReachedOnlyOneFollowerIsOrdered(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.tune = onlyWhenTold
	c.start(c.ids...)
	c.submit("a", "before")
	followers := c.others(c.leader(c.ids...))
	c.stop(followers[0])
	e, origin := c.nodes[followers[1]].engine, numberOf(followers[0])
	e.requested(origin, newRequest(e.order.entries.add(origin, []byte("orphan"))))
	c.same("orphan", c.others(followers[0])...)
}

func TestARestartedReplicaRemembersAViewWithoutDecisions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.tune = func(config *Config) { onlyWhenTold(config); config.Timing.Heartbeat = 10 * time.Second }
	var cut atomic.Bool
	c.drop(func(_, _ string, m *protos.Message) bool { return cut.Load() && m.GetCommit() != nil })
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	leader := c.replaceLeader(c.ids...)
	cut.Store(true)
	c.nodes[leader].engine.Submit(t.Context(), []byte("open"))
	testwait.Until(t, "the proposal has replaced the view change in the log", func() error {
		e := c.nodes[leader].engine
		logged, _ := e.order.log.open(e.sessions.present.Load())
		found := slices.ContainsFunc(logged, func(b []byte) bool {
			requests, _ := votedFor(b)
			return len(requests) > 0 && slices.Contains(e.requests.all(), requests[0])
		})
		return testwait.Want(found, "none of the %d logged votes is for a pending request", len(logged))
	})
	c.stop(c.ids...)
	c.start(leader)
	e := c.nodes[leader].engine
	testwait.Until(t, "the library runs", e.running)
	if got := e.sessions.present.Load().leader(); got != e.number {
		t.Errorf("after the restart %s leads, want %s", e.order.members.Load().ids[got], leader)
	}
}

// The library removes decided requests from its pool only if the same session has verified their proposal.
func TestARequestLeavesThePoolAfterARestart(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.tune = onlyWhenTold
	var cut atomic.Bool
	c.drop(func(_, _ string, m *protos.Message) bool { return cut.Load() && m.GetCommit() != nil })
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	cut.Store(true)
	follower := c.others(c.leader(c.ids...))[0]
	e := c.nodes[follower].engine
	e.Submit(t.Context(), []byte("resumed"))
	c.voted(2, follower) // to commit
	old := e.sessions.present.Load()
	old.breaks("a test")
	testwait.Until(t, "the next session has the request", func() error { return e.pooled(old, 1) })
	cut.Store(false)
	c.same("resumed", c.ids...)
	testwait.Until(t, "the pool is empty", func() error { return e.pooled(old, 0) })
}

func TestAReplicaThatComplainedAloneVotesAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.tune = onlyWhenTold
	var complained atomic.Bool
	c.drop(func(_, _ string, m *protos.Message) bool {
		if m.GetViewChange() != nil {
			complained.Store(true)
		}
		return m.GetViewChange() != nil
	})
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	leader := c.leader(c.ids...)
	followers := c.others(leader)
	c.complain(followers[0])
	testwait.Until(t, followers[0]+" has complained", func() error {
		return testwait.Want(complained.Load(), "no replica has sent a view change")
	})
	c.stop(followers[1])
	c.submit(leader, "with its vote")
}

func TestTheLeaderAfterNextTakesOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d", "e", "f", "g")
	c.tune = func(config *Config) { config.Timing.ViewChange = time.Second }
	running := c.inTurn()[2:]
	c.start(running...)
	c.submit(running[0], "in the third view")
	c.same("in the third view", running...)
}

// A leader that missed its replacement has no reason to complain, and the library asks for the others' view only once.
func TestAReplicaFindsTheViewOfAnIdleNetwork(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		turn  int  // the late replica's turn to lead
		lossy bool // whether the first answers to its question are lost
	}{
		"follower":               {3, false},
		"follower, answers lost": {3, true},
		"leader":                 {0, false},
		"leader, answers lost":   {0, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, "a", "b", "c", "d")
			late := c.inTurn()[test.turn]
			var answered sync.Map // the nodes whose first answer about a later view was lost
			c.drop(func(from, to string, m *protos.Message) bool {
				if test.lossy && to == late && m.GetStateTransferResponse().GetViewNum() > 0 {
					_, again := answered.LoadOrStore(from, true)
					return !again
				}
				return to == late && (m.GetViewChange() != nil || m.GetNewView() != nil)
			})
			c.start(c.ids...)
			c.submit("a", "before")
			c.same("before", c.ids...)
			old := c.leader(c.ids...)
			c.replaceLeader(c.others(late)...)
			c.successor(old, c.ids...)
		})
	}
}

// lineOrder makes the goroutines of one session log some lines in a given order.
type lineOrder struct {
	session atomic.Pointer[session]
	after   map[string]string // maps a part of a line to a part of the line that it waits for

	mu     sync.Mutex
	logged []string
}

func (o *lineOrder) has(part string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.logged, func(line string) bool { return strings.Contains(line, part) })
}

// log blocks until the line is due, or the session has ended.
func (o *lineOrder) log(line string) {
	s := o.session.Load()
	if s == nil {
		return
	}
	o.mu.Lock()
	o.logged = append(o.logged, line)
	o.mu.Unlock()
	for part, awaited := range o.after {
		for strings.Contains(line, part) && !o.has(awaited) {
			if !pause(s.ctx, time.Millisecond) {
				return
			}
		}
	}
}

// The library's controller deadlocks if its view is aborted just as it decides. If the view changer then delivers the
// same decision, the library seems to have continued, but it never enters the new view.
func TestALibraryThatStaysInTheOldViewIsStartedAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	late := c.inTurn()[0]
	order := &lineOrder{after: map[string]string{
		"Deciding on seq":                            "Aborting current view",
		"Delivering to app from Controller":          "Delivering end to app from deliverDecision",
		"Delivering end to app from deliverDecision": "delivered proposal",
	}}
	c.nodes[late].seams.line = order.log
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	old := c.leader(c.ids...)
	order.session.Store(c.nodes[late].engine.sessions.present.Load())
	c.submit("a", "crossed")
	c.same("crossed", c.others(late)...)
	c.replaceLeader(c.others(late)...)
	c.successor(old, c.ids...)
	c.submit(late, "after")
	c.same("after", c.ids...)
}

func TestAReplicaSkipsTheViewChangesThatItMissed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.tune = func(config *Config) { config.Timing.ViewChange = time.Second }
	turn := c.inTurn()
	var joined atomic.Bool
	c.drop(func(from, to string, m *protos.Message) bool {
		if m.GetViewData() != nil && from == turn[3] {
			joined.Store(true)
		}
		missed := to == turn[3] && m.GetViewChange().GetNextView() == 1
		return missed || !joined.Load() && (m.GetViewData() != nil || m.GetHeartBeat() != nil)
	})
	c.start(c.ids...)
	testwait.Until(t, "the last replica joins a view change", func() error {
		return testwait.Want(joined.Load(), "%s has sent no view data", turn[3])
	})
	c.submit(turn[3], "after")
	c.same("after", c.ids...)
}
