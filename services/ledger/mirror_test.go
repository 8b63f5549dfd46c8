package ledger

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// submit submits through one replica, and retries while no replica leads.
func (c *cluster) submit(via string, records, raw [][]byte) *ledgerv1.SubmitResponse {
	c.t.Helper()
	client := c.client(via, c.gateway)
	var response *ledgerv1.SubmitResponse
	testwait.Until(c.t, "a submission is answered", func() (err error) {
		response, err = client.Submit(c.context(), &ledgerv1.SubmitRequest{Records: records, RawVectors: raw})
		switch r := reason.Of(err); {
		case err == nil:
			return nil
		case r == reason.NotLeader, r == reason.NotReady, r == reason.NotCertified,
			r == "", errors.Is(err, context.DeadlineExceeded): // the transport: the replica is starting or ending
			return errors.Join(err, c.state())
		default:
			return testwait.Final(err)
		}
	})
	return response
}

// accept records through one replica and brings the mirror up to date.
func (c *cluster) accept(via string, records, raw [][]byte) *ledgerv1.SubmitResponse {
	c.t.Helper()
	var response *ledgerv1.SubmitResponse
	// Block time lags after a restart, until the replicas have exchanged new time stamps. A gateway would retry too.
	testwait.Until(c.t, "block time has reached the captures", func() error {
		response = c.submit(via, records, raw)
		early := slices.ContainsFunc(response.GetOutcomes(), func(o *ledgerv1.RecordOutcome) bool {
			return reason.Reason(o.GetReason()) == reason.FutureDated
		})
		return testwait.Want(!early, "%v", response.GetOutcomes())
	})
	for i, o := range response.GetOutcomes() {
		if !o.GetAccepted() && reason.Reason(o.GetReason()) != reason.Duplicate &&
			reason.Reason(o.GetReason()) != reason.OutOfSequence {
			c.t.Fatalf("record %d is refused: %v", i, response.GetOutcomes())
		}
	}
	_, err := c.nodes[via].service.ledger.collector.Wait(c.context(), response.GetCertifiedHeight())
	c.must(err)
	c.sync(via)
	return response
}

// sync replays what a replica has certified into the mirror, and waits first
// until that is at least what the replica has applied.
func (c *cluster) sync(from string) {
	c.t.Helper()
	service := c.nodes[from].service
	certified, err := service.ledger.collector.Wait(c.context(), service.ledger.machine.Head().Block.Height)
	c.must(err)
	c.replay(from, certified.Block.Height)
}

func (c *cluster) replay(from string, to uint64) {
	c.t.Helper()
	store := c.nodes[from].service.ledger.store
	for height := c.mirror.Store.Head().Height + 1; height <= to; height++ {
		stored, err := store.Load(height)
		c.must(err)
		raw := make(map[int]state.RawVector)
		for _, v := range stored.RawVectors {
			raw[v.Leaf] = state.DescribeRaw(v.Bytes)
		}
		sealed, err := state.Replay(c.mirror.Store, c.mirror.Store.Head(), state.Options{}, stored.Leaves,
			func(leaf int) (state.RawVector, bool) {
				v, ok := raw[leaf]
				return v, ok
			})
		c.must(err)
		if got := c.mirror.Store.Apply(sealed); got != stored.Ref {
			c.t.Fatalf("block %d of %s is %+v, replayed it is %+v", height, from, stored.Ref, got)
		}
	}
	c.tick()
}

// same waits until replicas have certified all that the mirror has, and
// compares every block of theirs with the mirror's.
func (c *cluster) same(ids ...string) {
	c.t.Helper()
	head := c.mirror.Store.Head()
	for _, id := range ids {
		service := c.nodes[id].service
		ctx, cancel := context.WithTimeout(c.nodes[id].running, testwait.Patience)
		_, err := service.ledger.collector.Wait(ctx, head.Height)
		cancel()
		if err != nil {
			c.t.Fatalf("%s: %v%v", id, err, c.state())
		}
		for height, want := range c.mirror.Store.Blocks {
			if got, _, err := service.ledger.store.Block(uint64(height)); err != nil || got != want {
				c.t.Fatalf("%s has block %d as %+v (%v), want %+v", id, height, got, err, want)
			}
		}
	}
}

// mute stops a replica from cosigning, but not from voting. It first waits for the check of rule C7, which would undo
// that.
func (c *cluster) mute(id string) {
	c.t.Helper()
	signer := c.nodes[id].service.ledger.signer
	c.until(id+" may sign", func() bool { return signer.First() == 0 })
	c.nodes[id].muted.Store(true)
	signer.SignFrom(math.MaxUint64)
}

// approve records the approval of the network's module. It first waits for the founders that were started, because a
// slow one would fetch the first blocks instead of ordering and signing them.
func (c *cluster) approve(via string) {
	c.t.Helper()
	for _, id := range four {
		if c.nodes[id].stop != nil {
			c.awaitEngine(id)
		}
	}
	n := c.mirror
	c.accept(via, [][]byte{n.SignApproval(n.Terms(), statetest.Body(), statetest.Maker())}, nil)
	value, err := state.GetAlgorithm(n.Store, n.Algorithm)
	c.must(err)
	n.Approval = digest.Digest(value.GetApproval())
}

// register records a meter.
func (c *cluster) register(via, id string) *statetest.Meter {
	c.t.Helper()
	n := c.mirror
	registration, spki := n.MeterRegistration(id, statetest.Key("meter/"+id)), c.identity(id).SPKI()
	registration.TlsSpki = spki[:]
	c.accept(via, [][]byte{n.Sign(registration, statetest.Body())}, nil)
	value, err := state.GetMeter(n.Store, id)
	c.must(err)
	return &statetest.Meter{Network: n, ID: id, Key: statetest.Key("meter/" + id), Counter: 1,
		Registration: digest.Digest(value.GetRegistration())}
}

// measure records so many samples of a meter in one submission.
func (c *cluster) measure(via string, m *statetest.Meter, count int) *ledgerv1.SubmitResponse {
	c.t.Helper()
	c.tick()
	var captures []*statetest.Capture
	for range count {
		captures = append(captures, m.Capture())
	}
	batch := c.mirror.Batch(captures...)
	return c.accept(via, batch.Records(), batch.Raw)
}

// running is a cluster with an approved module and one meter.
func running(t *testing.T) (*cluster, *statetest.Meter) {
	t.Helper()
	c := newCluster(t, statetest.Options{})
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	m := c.register(via, "meter-1")
	return c, m
}

// trust is the verifier's bundle, from the mirror and not from a replica.
func (c *cluster) trust() *trust.Bundle {
	c.t.Helper()
	policy, err := state.PolicyOf(c.mirror.Config, c.mirror.ID)
	c.must(err)
	b, err := trust.New(trust.Epoch{Policy: policy})
	c.must(err)
	return b
}
