package raft

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// slowLog is a log on a disk whose flushes take time. A write of term or vote flushes a file and its directory.
type slowLog struct {
	logStore
	flush *atomic.Int64
}

func (l slowLog) wait(flushes time.Duration) { <-time.After(flushes * time.Duration(l.flush.Load())) }

func (l slowLog) StoreLogs(logs []*hraft.Log) error {
	l.wait(1)
	return l.logStore.StoreLogs(logs)
}

func (l slowLog) Set(key, value []byte) error {
	l.wait(2)
	return l.logStore.Set(key, value)
}

func (l slowLog) SetUint64(key []byte, value uint64) error {
	l.wait(2)
	return l.logStore.SetUint64(key, value)
}

// slowCluster is a cluster of four whose disks can be slowed.
type slowCluster struct {
	*cluster
	ids     []string
	flushes map[string]*atomic.Int64
}

func newSlowCluster(t *testing.T) slowCluster {
	ids := []string{"a", "b", "c", "d"}
	c := slowCluster{newCluster(t, nil, ids...), ids, make(map[string]*atomic.Int64)}
	for _, id := range ids {
		flush := new(atomic.Int64)
		c.flushes[id] = flush
		c.nodes[id].seams.log = func(store logStore) logStore { return slowLog{store, flush} }
	}
	return c
}

func (c slowCluster) slow(flush time.Duration, ids ...string) {
	for _, id := range ids {
		c.flushes[id].Store(int64(flush))
	}
}

func without(ids []string, id string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(other string) bool { return other == id })
}

// keepsItsLeader checks that the nodes elect a leader, which then orders many entries in one term.
func (c slowCluster) keepsItsLeader(ids ...string) {
	c.t.Helper()
	began := time.Now()
	c.propose("elected", ids...)
	leader := c.leader(ids...).engine
	term := leader.raft.CurrentTerm()
	c.t.Logf("the first entry took %v, in term %d", time.Since(began), term)
	var index uint64
	for i := range 30 {
		applied, err := leader.Submit(testContext(c.t), fmt.Append(nil, i)).Wait(testContext(c.t))
		if err != nil {
			c.t.Fatalf("entry %d: %v", i, err)
		}
		index = applied.Index
	}
	c.same(index, ids...)
	if got := leader.raft.CurrentTerm(); got != term {
		c.t.Errorf("the term is %d, want %d as before", got, term)
	}
	for _, id := range ids {
		if len(c.nodes[id].fatal) > 0 {
			c.t.Errorf("%s: %v", id, <-c.nodes[id].fatal)
		}
	}
}

func TestSlowDisksKeepOrdering(t *testing.T) {
	for name, run := range map[string]func(c slowCluster, flush time.Duration){
		"all": func(c slowCluster, flush time.Duration) {
			c.start(c.ids...)
			c.propose("before", c.ids...)
			c.slow(flush, c.ids...)
			c.keepsItsLeader(c.ids...)
		},
		"all, from the start": func(c slowCluster, flush time.Duration) {
			c.slow(flush, c.ids...)
			c.start(c.ids...)
			c.keepsItsLeader(c.ids...)
		},
		"all, and the leader dies": func(c slowCluster, flush time.Duration) {
			c.start(c.ids...)
			leader := c.leader(c.ids...).id
			c.slow(flush, c.ids...)
			c.kill(leader)
			c.keepsItsLeader(without(c.ids, leader)...)
		},
		"one, and the leader dies": func(c slowCluster, flush time.Duration) {
			c.start(c.ids...)
			leader := c.leader(c.ids...).id
			rest := without(c.ids, leader)
			c.slow(flush, rest[0])
			c.propose("before", c.ids...)
			c.kill(leader)
			c.keepsItsLeader(rest...)
		},
		"all followers": func(c slowCluster, flush time.Duration) {
			c.start(c.ids...)
			c.slow(flush, without(c.ids, c.leader(c.ids...).id)...)
			c.keepsItsLeader(c.ids...)
		},
	} {
		for _, flush := range []time.Duration{300 * time.Millisecond, 2 * time.Second} {
			t.Run(fmt.Sprint(name, ", ", flush), func(t *testing.T) {
				simulate(t, func(t *testing.T) { run(newSlowCluster(t), flush) })
			})
		}
	}
}

func TestALimpingLeaderStepsDown(t *testing.T) {
	for _, flush := range []time.Duration{50 * time.Millisecond, 2 * time.Second} {
		t.Run(flush.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newSlowCluster(t)
				c.start(c.ids...)
				limping := c.leader(c.ids...)
				c.slow(flush, limping.id)
				for entries := 0; limping.engine.IsLeader(); entries++ {
					if entries > int(30*time.Second/flush) {
						t.Fatalf("%s still leads after %d entries", limping.id, entries)
					}
					c.propose("load", c.ids...)
				}
				c.keepsItsLeader(without(c.ids, limping.id)...)
			})
		})
	}
}

func TestTimeoutsShrinkOnceALeaderIsElected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newSlowCluster(t)
		c.slow(time.Second, c.ids...)
		c.start(c.ids...)
		c.propose("slowly", c.ids...)
		for _, id := range c.ids {
			testwait.Until(t, id+" has the usual timeouts", func() error {
				got := c.nodes[id].engine.raft.ReloadableConfig()
				return testwait.Want(got.ElectionTimeout == Loopback().Election, "they are %+v", got)
			})
		}
	})
}
