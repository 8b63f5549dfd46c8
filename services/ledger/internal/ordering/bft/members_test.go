package bft

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// follow passes a certified configuration to some nodes, and waits until it is in force.
func (c *cluster) follow(replicas []string, ids ...string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	roster := ordering.Roster{Replicas: c.replicas(replicas...), Certified: true}
	var following sync.WaitGroup
	for _, id := range ids {
		following.Go(func() {
			if err := c.nodes[id].engine.Follow(ctx, roster); err != nil {
				c.t.Errorf("%s: %v", id, err)
			}
		})
	}
	following.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func TestMembersAreAddedReplacedAndRemovedWhileEntriesAreOrdered(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		next []string
		stop string // the remaining nodes are a quorum only of the new members
	}{
		"added":    {[]string{"a", "b", "c", "d", "e"}, "a"},
		"replaced": {[]string{"b", "c", "d", "e"}, "b"},
		"removed":  {[]string{"a", "b", "c"}, "c"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, "a", "b", "c", "d")
			c.add("e")
			c.start("a", "b", "c", "d", "e")
			c.submit("a", "before")
			var ordering sync.WaitGroup
			const entries = 60
			for i, by := range []string{"b", "c"} {
				ordering.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					defer cancel()
					for k := i; k < entries; k += 2 {
						if _, err := c.nodes[by].engine.Submit(ctx, fmt.Appendf(nil, "entry %d", k)).Wait(ctx); err != nil {
							t.Errorf("entry %d by %s: %v", k, by, err)
						}
					}
				})
			}
			c.until("b", "entry 10")
			c.follow(test.next, "a", "b", "c", "d", "e")
			ordering.Wait()
			for _, id := range test.next {
				testwait.Until(t, id+" orders", c.nodes[id].engine.accepting)
			}
			c.stop(test.stop)
			rest := slices.DeleteFunc(slices.Clone(test.next), func(id string) bool { return id == test.stop })
			c.submit(rest[len(rest)-1], "after")
			c.same("after", rest...)
			if all, _ := c.nodes[rest[0]].state.all(); len(all) != entries+2 {
				t.Errorf("%d entries are applied, want %d", len(all), entries+2)
			}
		})
	}
}

func TestARemovedReplicaTakesNoPartAnyMore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var started, wentOn, removed, spoke atomic.Bool
	for _, n := range c.nodes {
		n.seams.line = func(line string) {
			if started.Load() && strings.Contains(line, "delivered proposal") &&
				n.engine.sessions.present.Load().members != n.engine.order.members.Load() {
				wentOn.Store(true)
			}
		}
	}
	c.nodes["d"].seams.sending = func(_ *Engine, _ string, parcel []part) []part {
		if removed.Load() {
			spoke.Store(true)
		}
		return parcel
	}
	c.start(c.ids...)
	started.Store(true)
	c.submit("a", "before")
	c.follow([]string{"a", "b", "c"}, c.ids...)
	d := c.nodes["d"].engine
	testwait.Until(t, "d knows of its removal", func() error {
		return testwait.Want(!d.Includes("d"), "its members are %v", d.order.members.Load().ids)
	})
	removed.Store(true)
	restarts := d.sessions.restarts.Load()
	if _, err := d.Submit(t.Context(), []byte("refused")).Wait(t.Context()); !errors.Is(err, ordering.ErrNotLeader) {
		t.Errorf("a removed replica accepts an entry: %v", err)
	}
	if d.Accepts() || c.nodes["a"].engine.Includes("d") {
		t.Error("the removed replica is still a member")
	}
	c.submit("a", "after")
	c.same("after", c.ids...) // a removed replica keeps following while it runs
	if id, ok := d.Leader(); !ok || !slices.Contains([]string{"a", "b", "c"}, id) {
		t.Errorf("it sends submissions to %q, want one that orders", id)
	}
	if spoke.Load() || d.sessions.restarts.Load() > restarts {
		t.Error("the removed replica still sends messages or restarts its library")
	}
	if wentOn.Load() {
		t.Error("the library continued with the old members after delivering the change")
	}
}

// A replica that missed a change learns of it from the decisions or from a landmark.
func TestAReplicaThatWasAwayDuringAChangeIsBroughtLevel(t *testing.T) {
	t.Parallel()
	for name, missed := range map[string]int{"in the logs": 5, "beyond the logs": 4 * keptDecisions} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, "a", "b", "c", "d")
			c.add("e")
			c.tune = func(config *Config) { config.LogBytes = 4000 }
			c.start(c.ids...)
			c.submit("a", "before")
			c.until("d", "before")
			c.stop("d")
			c.follow([]string{"b", "c", "d", "e"}, "a", "b", "c")
			c.start("e") // with an empty log
			for i := range missed {
				c.submit("b", fmt.Sprintf("missed %d", i))
			}
			c.start("d")
			c.until("d", fmt.Sprintf("missed %d", missed-1))
			for _, id := range []string{"d", "e"} {
				testwait.Until(t, id+" orders", c.nodes[id].engine.accepting)
			}
			c.stop("b")
			c.submit("d", "with the votes of both")
			c.same("with the votes of both", "c", "d", "e")
			if far := c.nodes["d"].state.restored > 0; far != (missed > keptDecisions) {
				t.Errorf("fetched blocks: %v", far)
			}
		})
	}
}

func TestAReplicaWithAnEmptyLogJoinsLate(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.add("e")
	c.tune = func(config *Config) { config.LogBytes = 4000 }
	c.start(c.ids...)
	for i := range 4 * keptDecisions {
		c.submit("a", fmt.Sprintf("entry %d", i))
	}
	c.start("e")
	c.until("e", fmt.Sprintf("entry %d", 3*keptDecisions)) // before it is a member: it may have to cosign
	if c.nodes["e"].state.restored == 0 {
		t.Error("no state transfer was needed, so the test proves nothing")
	}
	c.follow([]string{"b", "c", "d", "e"}, c.ids...)
	testwait.Until(t, "e orders", c.nodes["e"].engine.accepting)
	c.stop("b")
	c.submit("e", "with its vote")
	c.same("with its vote", "c", "d", "e")
}

// The library requires the new quorum's signatures on the last decision, which the old members made. So it could not
// replace a leader that fails right after a change.
func TestALeaderFallsRightAfterAChange(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	for _, id := range []string{"e", "f", "g"} {
		c.add(id)
	}
	all := []string{"a", "b", "c", "d", "e", "f", "g"}
	c.start(all...)
	c.submit("a", "before")
	c.follow(all, c.ids...)
	leader := c.leader(all...)
	c.stop(leader)
	rest := slices.DeleteFunc(all, func(id string) bool { return id == leader })
	c.submit(rest[0], "after")
	c.same("after", rest...)
}

// Rule C6: the certified configuration determines the members, not the leader.
func TestC6_ALeaderAloneChangesNoMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "before")
	leader := c.leader(c.ids...)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	three := ordering.Roster{Replicas: c.replicas(c.others(leader)...), Certified: true}
	go func() { done <- c.nodes[leader].engine.Follow(ctx, three) }()
	c.successor(leader, c.ids...)
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("the change: %v", err)
	}
	c.submit(c.others(leader)[0], "after")
	c.same("after", c.ids...)
	for _, id := range c.ids {
		if !c.nodes[id].engine.Includes(leader) {
			t.Errorf("%s goes without %s", id, leader)
		}
	}
}

func TestAChangeSurvivesACrashOfAll(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "before")
	c.follow([]string{"a", "b", "c"}, "a", "b", "c", "d")
	c.stop(c.ids...)
	// One replica crashed after the decision, before it had logged the new members.
	path := filepath.Join(c.nodes["a"].config.Dir, "votes")
	file, err := openFrames(path, 0)
	if err != nil {
		t.Fatal(err)
	}
	var noted []place
	err = file.scan(func(p place, _ []byte) error {
		if p.kind == frameMembers {
			noted = append(noted, p)
		}
		return nil
	})
	if err := errors.Join(err, file.file.Close()); err != nil || len(noted) != 2 {
		t.Fatalf("%d notes of members, %v; want those of the first and of the next", len(noted), err)
	}
	if err := os.Truncate(path, noted[1].at); err != nil {
		t.Fatal(err)
	}
	c.start("a", "b") // two are a quorum of three, not of four
	c.submit("a", "after")
	c.same("after", "a", "b")
}

func TestARosterThatIsNotCertifiedChangesNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	e := c.nodes["a"].engine
	if err := e.Follow(ctx, ordering.Roster{Replicas: c.replicas("a")}); err != nil || e.wanted.Load() != nil {
		t.Errorf("error %v, wanted %v", err, e.wanted.Load())
	}
	if err := e.Follow(ctx, ordering.Roster{Certified: true}); err == nil {
		t.Error("an empty roster is accepted")
	}
}

// The library drops a request that is pending for some minutes, and does not accept it again.
func TestAChangeThatTheLibraryForgotIsHandedInAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start("a")
	e := c.nodes["a"].engine
	testwait.Until(t, "the library runs", e.running)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	three := ordering.Roster{Replicas: c.replicas("a", "b", "c"), Certified: true}
	if err := e.Follow(over, three); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	s := e.sessions.present.Load()
	if s.forgets(time.Now()) || !s.forgets(time.Now().Add(maxPendingTime+time.Second)) {
		t.Error("the dropped change is not detected")
	}
	s.breaks("as if it had been noticed")
	testwait.Until(t, "the change is resubmitted", func() error { return e.pooled(s, 1) })
}
