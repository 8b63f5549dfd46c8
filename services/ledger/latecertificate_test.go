package ledger

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// pausable is a state machine that applies nothing while the test holds the token. Waiting for a mutex
// would stop the bubble's clock.
type pausable struct {
	*fsm.Machine
	paused chan struct{} // holds one token
}

func (p pausable) ApplyBatch(entries []ordering.Entry) ([]any, error) {
	p.paused <- struct{}{}
	defer func() { <-p.paused }()
	return p.Machine.ApplyBatch(entries)
}

// withoutEmptyBlocks is an engine that refuses proposals without submissions. A configuration then stays the newest
// block, as under a leader of release 0.5.0.
type withoutEmptyBlocks struct{ ordering.Orderer }

func (w withoutEmptyBlocks) Submit(ctx context.Context, entry []byte) ordering.Proposal {
	var proposal replicav1.Proposal
	if err := wire.Decode(entry, &proposal); err != nil || len(proposal.GetSubmissions()) == 0 {
		return notOrdered{}
	}
	return w.Orderer.Submit(ctx, entry)
}

// refuseEmptyBlocks makes a replica that is about to start use withoutEmptyBlocks.
func refuseEmptyBlocks(s *Service) {
	openEngine := s.orderer.open
	s.orderer.open = func(ctx context.Context, config ordering.Config) (ordering.Orderer, error) {
		engine, err := openEngine(ctx, config)
		return withoutEmptyBlocks{engine}, err
	}
}

// misroute makes replicas lose their calls to another, cosignatures included. Ordering is not affected.
func (c *cluster) misroute(to string, from ...string) {
	c.t.Helper()
	unused := c.address()
	for _, id := range from {
		list := slices.Clone(c.nodes[id].config.Peers)
		list[slices.IndexFunc(list, func(p Peer) bool { return p.NodeID == to })].Address = unused
		c.must(c.nodes[id].service.SetPeers(list))
	}
}

// A new replica applies the change that names it after two old replicas have stopped, and never receives their
// cosignatures. It cannot assemble the old quorum, so it fetches the certificate.
func TestC6_ReplicaThatAppliesAChangeLateFetchesItsCertificate(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	for name, partial := range map[string]bool{"full store": false, "snapshot": true} {
		t.Run(name, func(t *testing.T) { simulate(t, func(t *testing.T) { testLateChange(t, partial) }) })
	}
}

func testLateChange(t *testing.T, partial bool) {
	added := statetest.NewReplica("replica-04", "org-03")
	c := newCluster(t, statetest.Options{RecordVersion: state.RegisterSince}, added)
	for _, id := range four {
		c.nodes[id].prepare = refuseEmptyBlocks // the next block would carry the certificate
	}
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	m := c.register(via, "meter-1")
	n := c.nodes[added.ID]
	if partial {
		c.enlist(added, four...)
		c.start(added.ID)
		c.awaitsReopening(added.ID)
	} else {
		c.accept(via, [][]byte{c.registration(added.Node)}, nil)
	}
	paused := make(chan struct{}, 1)
	n.prepare = func(s *Service) {
		s.joiner.peers = testPeers{Peers: s.joiner.peers, stallAt: 2} // a partial store stays partial
		s.orderer.config.Applier = pausable{s.ledger.machine, paused}
	}
	c.start(added.ID)
	c.awaitEngine(added.ID)
	c.measure(c.leader(four...), m, 1)
	c.same(c.ids()...)

	paused <- struct{}{}
	resume := sync.OnceFunc(func() { <-paused })
	defer resume()
	// The leader stays, so that it does not transfer the leadership to the paused replica.
	via = c.leader(four...)
	others := slices.DeleteFunc(slices.Clone(four), func(id string) bool { return id == via })
	stays, stopped, removed := others[0], others[1], others[2]
	c.misroute(added.ID, stopped, removed)
	c.replace(via, removed, added)
	c.gone(removed)
	c.same(via, stays, stopped)
	c.members("the members follow the configuration", []string{via, stays, stopped},
		voters(via, stays, stopped, added.ID)...)
	c.halt(stopped)
	resume()

	now := []string{via, stays, added.ID} // each of them must sign
	c.same(now...)
	c.measure(c.leader(now...), m, 1)
	c.same(now...)
	if got := n.service.ledger.partial(); got != partial {
		t.Errorf("its store is partial: %v, want %v", got, partial)
	}
	if !partial {
		c.everyReceipt(added.ID, m.ID, []uint64{1, 2}, 2)
	}
}
