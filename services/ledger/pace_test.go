package ledger

import (
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// Under either engine every replica directs callers to the leader, whose cutter paces them.
func TestConcurrentCallersArePacedAtTheLeader(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	t.Run("raft", func(t *testing.T) { simulate(t, func(t *testing.T) { testPacing(t, 0) }) })
	t.Run("bft", func(t *testing.T) {
		t.Parallel()
		testPacing(t, recordv1.Ordering_ORDERING_BFT)
	})
}

func testPacing(t *testing.T, engine recordv1.Ordering) {
	c := newCluster(t, statetest.Options{Ordering: engine, RecordVersion: state.RecordVersion})
	c.start(four...)
	c.approve(c.leader(four...))
	m := c.register(c.leader(four...), "meter-1")
	c.until("a follower names the leader", func() bool {
		return c.measure(c.follower(four...), m, 1).GetLeader() == c.leader(four...)
	})

	const callers, each = 8, 10
	requests := make(chan *ledgerv1.SubmitRequest, callers*each)
	for range callers * each {
		batch := c.mirror.Batch(m.Capture())
		requests <- &ledgerv1.SubmitRequest{Records: batch.Records(), RawVectors: batch.Raw}
	}
	close(requests)
	leader := c.leader(four...)
	client, machine := c.client(leader, c.gateway), c.nodes[leader].service.ledger.machine
	before, began := machine.Head().Block.Height, time.Now()
	var calling sync.WaitGroup
	for range callers {
		calling.Go(func() {
			for request := range requests {
				_, _ = client.Submit(t.Context(), request) // an election may fail some, which makes no block
			}
		})
	}
	calling.Wait()
	// A slow machine only raises the bound.
	allowed := uint64(pace.Burst + callers + time.Since(began)/(pace.Default*3/4))
	if blocks := machine.Head().Block.Height - before; blocks == 0 || blocks > allowed {
		t.Errorf("%d submissions made %d blocks, want 1 to %d", callers*each, blocks, allowed)
	}
}
