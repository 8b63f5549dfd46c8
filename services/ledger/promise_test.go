package ledger

import (
	"errors"
	"math"
	"testing"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// setPromise changes the promise on the disk of a stopped replica.
func (c *cluster) setPromise(id string, below uint64) {
	store, err := storage.Open(c.nodes[id].config.StoreDir(), storage.Options{})
	c.must(err)
	c.must(errors.Join(store.KeepQuiet(below), store.Close()))
}

// promised waits until a replica with an old disk knows from which height it signs.
func (c *cluster) promised(id string) (first uint64) {
	c.t.Helper()
	c.until(id+" has promised a height", func() bool {
		first = c.store(id).Quiet()
		return first > 0 && first != storage.QuietUntilHeard
	})
	return first
}

// resumes waits until the idle ledger has reached the first replica's promise, and then needs its cosignature.
func (c *cluster) resumes(m *statetest.Meter) {
	c.t.Helper()
	c.until("the promise ends", func() bool { return c.store(four[0]).Quiet() == 0 })
	c.sync(four[0])
	c.same(four...)
	c.halt(four[3])
	c.measure(c.leader(four[:3]...), m, 1)
}

// Of two peers, one may lie and the other may lag. Only the third then knows how far the ledger is.
func TestC7_APromiseNeedsAQuorumOfOthersThatSign(t *testing.T) {
	testtier.Integration(t)
	for _, third := range []string{"down", "quiet"} {
		t.Run(third, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c, m := running(t)
				c.same(four...)
				old, other := four[0], four[1]
				c.halt(other)
				if third == "quiet" {
					c.setPromise(other, 1000)
					c.start(other)
				}
				c.halt(old)
				c.setPromise(old, storage.QuietUntilHeard)
				c.start(old)
				c.awaitEngine(old)
				if first := c.store(old).Quiet(); first != storage.QuietUntilHeard {
					t.Fatalf("it signs from block %d, on the word of two peers", first)
				}
				c.halt(other)
				c.setPromise(other, 0)
				c.start(other)
				c.resumes(m)
			})
		})
	}
}

// A configuration that the old disk lacks may name other replicas, or allow more uncertified blocks.
func TestC7_AReplicaAsksAgainUnderAConfigurationThatItHadLost(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, m := running(t)
		c.same(four...)
		old, others := four[0], four[1:]
		c.halt(old)
		const window = 20
		c.change(c.leader(others...), func(m *recordv1.NetworkConfig) { m.Limits.MaxUncertifiedBlocks = window })
		c.same(others...)
		bound := c.mirror.Store.Head().Height + window
		c.setPromise(old, storage.QuietUntilHeard)
		c.start(old)
		c.measure(c.leader(others...), m, 1)
		c.same(four...)
		if first := c.promised(old); first <= bound {
			t.Errorf("it signs from block %d, and may have signed up to %d", first, bound)
		}
		c.resumes(m)
	})
}

func TestC7_AReportedHeightCannotOverflowThePromise(t *testing.T) {
	for below := range uint64(20) {
		p := positions{applied: math.MaxUint64 - below}
		if first := p.signFrom(40, storage.QuietUntilHeard, fsm.Head{MaxUncertified: 16}); first < 1<<62 {
			t.Errorf("after a report of height %d, it signs from block %d", p.applied, first)
		}
	}
}
