package bft

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// A view change needs the exact bytes of the last decision.
func TestAViewChangesAfterAllHaveStoppedAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	leader := c.leader(c.ids...)
	away := c.others(leader)[0] // it fetches the last decision without having voted for it
	c.stop(away)
	c.submit(leader, "missed")
	c.start(away)
	c.same("missed", c.ids...)
	c.stop(c.ids...)
	c.start(c.ids...)
	leader = c.leader(c.ids...)
	c.stop(leader)
	rest := c.others(leader)
	c.submit(rest[0], "after")
	c.same("after", rest...)
}

// A proposal that a quorum has prepared must be decided after a restart, with its entries.
func TestAnEntryThatWasPreparedSurvivesACrashOfAll(t *testing.T) {
	t.Parallel()
	for name, changing := range map[string]bool{"in a view": false, "in a view change": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			preparedSurvives(t, changing)
		})
	}
}

// votes returns how many votes a replica has logged since its last decision.
func (c *cluster) votes(id string) int {
	l := c.nodes[id].engine.order.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.decisions); n == 0 || len(l.votes) == 0 || l.votes[0].at < l.decisions[n-1].place.at {
		return 0
	}
	return len(l.votes)
}

// voted waits until each of the given nodes has logged exactly n votes since its last decision.
func (c *cluster) voted(n int, ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		testwait.Until(c.t, id+" has voted", func() error {
			got := c.votes(id)
			return testwait.Want(got == n, "its log has %d votes, want %d", got, n)
		})
	}
}

// onlyWhenTold keeps a busy machine from causing complaints about requests or view change timeouts.
func onlyWhenTold(config *Config) {
	config.Timing.Complain, config.Timing.ViewChange = patience, patience
}

func preparedSurvives(t *testing.T, changing bool) {
	c := newCluster(t, "a", "b", "c", "d")
	var cut atomic.Bool
	for _, n := range c.nodes {
		n.seams.sending = func(_ *Engine, _ string, parcel []part) []part {
			if m := message(parcel); cut.Load() && (m.GetCommit() != nil || m.GetViewData() != nil ||
				m.GetViewChange() != nil && !changing) {
				return nil
			}
			return parcel
		}
	}
	c.tune = onlyWhenTold
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	cut.Store(true)
	c.nodes["a"].engine.Submit(t.Context(), []byte("prepared"))
	c.voted(2, c.ids...) // to commit
	if changing {
		c.complain(c.ids...)
		c.voted(3, c.ids...) // for the view change
	}
	c.stop(c.ids...)
	cut.Store(false)
	c.tune = nil
	c.start(c.ids...)
	c.same("prepared", c.ids...)
}

// A library that restarts with a proposal in flight does not notice that the others have decided it.
func TestAReplicaThatLacksTheLastEntryNotices(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var cut atomic.Bool
	for _, n := range c.nodes {
		n.seams.sending = func(_ *Engine, to string, parcel []part) []part {
			if (cut.Load() || to == "d") && message(parcel).GetCommit() != nil {
				return nil
			}
			return parcel
		}
	}
	c.tune = onlyWhenTold
	c.start("a", "b", "c")
	c.submit("a", "before")
	c.start("d")
	c.same("before", c.ids...)
	cut.Store(true)
	c.nodes["a"].engine.Submit(t.Context(), []byte("last"))
	c.voted(2, c.ids...) // to commit
	c.stop(c.ids...)
	cut.Store(false)
	c.tune = nil
	c.start("d")
	testwait.Until(t, "the library runs", c.nodes["d"].engine.running)
	c.start("a", "b", "c")
	c.same("last", c.ids...)
}

// A replica that is further behind than the others' logs reach fetches the state at a landmark that F+1 replicas
// report.
func TestAReplicaThatWasAwayForLongIsBroughtLevel(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.tune = func(config *Config) { config.LogBytes = 4000 }
	c.start(c.ids...)
	c.submit("a", "before")
	c.until("d", "before")
	c.stop("d")
	for i := range 4 * keptDecisions {
		c.submit("a", fmt.Sprintf("missed %d", i))
	}
	liar := c.nodes["a"].engine
	lie := landmark{seq: 1 << 40, members: liar.order.members.Load().encode(), pointer: []byte("only one names it, and higher")}
	if err := liar.order.log.place(lie); err != nil {
		t.Fatal(err)
	}
	c.start("d")
	c.submit("b", "after")
	c.same("after", c.ids...)
	if c.nodes["d"].state.restored == 0 {
		t.Error("no state transfer was needed, so the test proves nothing")
	}
	c.stop("a")
	c.submit("d", "with its vote")
	c.same("with its vote", "b", "c", "d")
}

// The library sends each vote only once.
func TestLostVotesAreSentAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var cut atomic.Bool
	for _, n := range c.nodes {
		n.seams.sending = func(_ *Engine, _ string, parcel []part) []part {
			if m := message(parcel); cut.Load() && (m.GetCommit() != nil || m.GetViewChange() != nil) {
				return nil
			}
			return parcel
		}
	}
	c.tune = onlyWhenTold
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	cut.Store(true)
	c.nodes["a"].engine.Submit(t.Context(), []byte("after"))
	c.voted(2, c.ids...) // to commit
	cut.Store(false)
	c.same("after", c.ids...)
}
