package bft

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// slowDisk gives a node a disk whose flushes take as long as the result says. Applying takes three flushes.
func (c *cluster) slowDisk(id string) *atomic.Int64 {
	flush := new(atomic.Int64)
	n := c.nodes[id]
	n.seams.flushed = func() { pause(c.t.Context(), time.Duration(flush.Load())) }
	n.config.Applier = slowApplier{n.state, func() { pause(c.t.Context(), 3*time.Duration(flush.Load())) }}
	return flush
}

func (c *cluster) view(id string) uint64 {
	return c.nodes[id].engine.sessions.present.Load().views.load().current()
}

// settles submits entries at two nodes at once, until several in a row are ordered without a view change.
func (c *cluster) settles(first, second string) {
	c.t.Helper()
	const calmRounds, maxRounds = 3, 12
	calm := 0
	for round := 0; calm < calmRounds; round++ {
		if round == maxRounds {
			c.t.Fatalf("the view still changes after %d rounds: it is %d", round, c.view(first))
		}
		view := c.view(first)
		c.nodes[second].engine.Submit(c.t.Context(), fmt.Appendf(nil, "beside %d", round))
		c.submit(first, fmt.Sprint("round ", round))
		calm++
		if c.view(first) != view {
			calm = 0
		}
		c.t.Logf("round %d ends in view %d", round, c.view(first))
	}
}

func TestSlowDisksDecideWithoutChangingViewsForEver(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	const flush = 600 * time.Millisecond
	for name, test := range map[string]struct {
		slow      []int // by their turn to lead
		fromStart bool
	}{
		"all":                 {slow: []int{0, 1, 2, 3}},
		"all, from the start": {slow: []int{0, 1, 2, 3}, fromStart: true},
		"the leader":          {slow: []int{0}},
		"two leaders":         {slow: []int{0, 1}},
		"two followers":       {slow: []int{1, 2}},
		"three":               {slow: []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, "a", "b", "c", "d")
			turn := c.inTurn()
			var disks []*atomic.Int64
			for _, i := range test.slow {
				disks = append(disks, c.slowDisk(turn[i]))
			}
			set := func(flush time.Duration) {
				for _, disk := range disks {
					disk.Store(int64(flush))
				}
			}
			c.start(c.ids...)
			c.leader(c.ids...)
			if !test.fromStart {
				c.submit("a", "before")
			}
			set(flush)
			c.settles(turn[3], turn[2])
			set(0)
			c.submit("a", "after")
			c.same("after", c.ids...)
		})
	}
}

func TestALimpingLeaderStepsDown(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.tune = onlyWhenTold
	turn := c.inTurn()
	c.slowDisk(turn[0]).Store(int64(200 * time.Millisecond))
	c.start(c.ids...)
	testwait.Until(t, "another node leads", func() error {
		c.submit(turn[1], "load")
		return testwait.Want(c.view(turn[1]) > 0, "%s still leads", turn[0])
	})
	c.submit(turn[1], "after")
	c.same("after", c.others(turn[0])...)
}

func TestTimeoutsDoubleUpToTheCap(t *testing.T) {
	var b backoff
	for _, seconds := range []int{1, 2, 4, 8, 16, 32, 60, 60, 60} {
		want := time.Duration(seconds) * time.Second
		got := Usual().grown(b.load(), 0)
		if request := got.Forward + got.Complain; request != want {
			t.Errorf("after %d doublings a request may wait %v, want %v", b.load(), request, want)
		}
		b.left()
	}
	if got := Usual().grown(0, 20*time.Millisecond); got != Usual() {
		t.Errorf("with a quick disk the timeouts are %+v, want %+v", got, Usual())
	}
	got := Usual().grown(maxDoublings, time.Hour)
	if longest := max(got.Heartbeat, got.Forward+got.Complain, got.ViewChange, got.Stuck); longest != maxTimeout {
		t.Errorf("the longest timeout is %v, want %v", longest, maxTimeout)
	}
}

func TestTimeoutsShrinkOnlyAfterQuickDecisions(t *testing.T) {
	b := backoff{doublings: maxDoublings}
	for i := range 100 {
		waited := time.Millisecond
		if i%keptWaits == 0 {
			waited = 7 * time.Second
		}
		b.decided(waited, time.Second)
		if got := b.load(); got != 4 {
			t.Fatalf("decision %d leaves %d doublings, want 4 for twice the longest wait", i, got)
		}
	}
	for range keptWaits {
		b.decided(time.Millisecond, time.Second)
	}
	if got := b.load(); got != 0 {
		t.Errorf("quick decisions leave %d doublings, want 0", got)
	}
}
