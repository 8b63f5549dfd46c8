package raft

import (
	"fmt"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// probe calls Probe, and returns a channel that is closed when the call returns.
func probe(n *node) <-chan struct{} {
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		n.engine.Probe()
	}()
	return returned
}

// returns reports whether a probe returns within the minute that /livez allows.
func returns(probe <-chan struct{}) bool {
	select {
	case <-probe:
		return true
	case <-time.After(time.Minute):
		return false
	}
}

func TestAProbeWaitsWhileTheMainGoroutineHangs(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				ids := []string{"a", "b", "c"}
				c := newCluster(t, func(config *Config) { config.LogWriteDeadline = time.Hour }, ids...) // not rule R3
				gates := make(map[string]*gate)
				for _, id := range ids {
					gates[id] = gated(c.nodes[id])
				}
				c.start(ids...)
				c.same(c.propose("first", ids...).Index, ids...)
				leader := c.leader(ids...)
				hung := leader
				if role == "follower" {
					hung = c.nodes[without(ids, leader.id)[0]]
				}

				held := gates[hung.id].hold(t)
				leader.engine.Submit(testContext(t), []byte("second"))
				<-held.entered
				pending := probe(hung)
				if returns(pending) {
					t.Error("the probe returned during the hang")
				}
				for _, id := range without(ids, hung.id) {
					if !returns(probe(c.nodes[id])) {
						t.Errorf("the probe of %s, which does not hang, did not return", id)
					}
				}
				held.open()
				if !returns(pending) {
					t.Error("the probe did not return after the hang")
				}
			})
		})
	}
}

func TestAProbeReturnsWithoutAQuorumAndAfterTheEnd(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		c.start("a")
		if !returns(probe(c.nodes["a"])) {
			t.Error("the probe did not return without a quorum")
		}
		c.kill("a")
		if !returns(probe(c.nodes["a"])) {
			t.Error("the probe did not return after the engine was closed")
		}
	})
}

// waitingApplier applies nothing until released is closed.
type waitingApplier struct {
	ordering.Applier
	released <-chan struct{}
}

func (a waitingApplier) ApplyBatch(entries []ordering.Entry) ([]any, error) {
	<-a.released
	return a.Applier.ApplyBatch(entries)
}

func TestAProbeDoesNotWaitForTheApplier(t *testing.T) {
	simulate(t, func(t *testing.T) {
		released := make(chan struct{})
		defer close(released)
		c := newCluster(t, func(config *Config) { config.Applier = waitingApplier{config.Applier, released} }, "a")
		c.start("a")
		n := c.nodes["a"]
		for !n.engine.IsLeader() {
			<-time.After(time.Second)
		}

		const libraryQueue = 128 // the main goroutine blocks once so many batches wait for the Applier
		for i := range 2 * libraryQueue {
			n.engine.Submit(t.Context(), fmt.Append(nil, i))
			<-time.After(time.Second)
		}
		if !returns(probe(n)) {
			t.Error("the probe did not return")
		}
	})
}
