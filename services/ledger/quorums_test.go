package ledger

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A replica that was away applies many blocks at once, and certifies them when it
// knows configurations that came long after: the quorum of a height stays that of
// its own configuration, or its receipts would not verify.
func TestC6_QuorumOfAHeightIsThatOfItsConfiguration(t *testing.T) {
	simulate(t, testC6_QuorumOfAHeightIsThatOfItsConfiguration)
}

func testC6_QuorumOfAHeightIsThatOfItsConfiguration(t *testing.T) {
	joining := statetest.NewReplica("replica-04", "org-03")
	c := newCluster(t, statetest.Options{}, joining)
	all := append([]string{joining.ID}, four...)
	c.start(all...)
	via := c.leader(four...)
	c.approve(via)
	c.accept(via, [][]byte{c.registration(joining.Node)}, nil)
	c.same(all...)
	c.change(via, func(next *recordv1.NetworkConfig) { // four of five certify from here on
		next.Replicas, next.Quorum = append(next.Replicas, joining.Message()), 4
	}, joining.Cosigner, joining.Log)
	c.mirror.Replicas = append(c.mirror.Replicas, joining)
	m := c.register(c.leader(four...), "meter-1")
	for sequence := range 2 {
		c.change(c.leader(four...), func(next *recordv1.NetworkConfig) {
			next.Limits.MaxUncertifiedBlocks = uint32(7 +
				sequence)
		})
		c.measure(c.leader(four...), m, 1)
	}
	c.same(all...)

	service := c.nodes[joining.ID].service
	ledger := &quorumReader{store: service.ledger.store, nodeID: joining.ID}
	sizes := make(map[int]int) // certificates by the cosignatures that they have
	for height := range service.ledger.collector.Newest().Block.Height + 1 {
		kept, ok, err := service.ledger.archive.From(height)
		c.must(err)
		if !ok || kept.Height != height {
			continue
		}
		certificate, err := tlog.ParseCertificate(kept.Note)
		c.must(err)
		quorum, _, err := ledger.QuorumAt(height)
		c.must(err)
		if err := quorum.Check(signature.Direct{}, certificate); err != nil {
			t.Errorf("block %d: %v", height, err)
		}
		sizes[len(certificate.Cosignatures)]++
	}
	if sizes[3] == 0 || sizes[4] == 0 {
		t.Errorf("certificates by their cosignatures: %v, want some of three and some of four", sizes)
	}
	// Whoever knows the configuration of a height knows its replicas' log keys.
	for _, x := range []struct {
		height uint64
		member bool
	}{{1, false}, {service.ledger.machine.Head().Block.Height, true}} {
		if _, member, err := ledger.QuorumAt(x.height); err != nil || member != x.member {
			t.Errorf("of block %d: member is %v, want %v; %v", x.height, member, x.member, err)
		}
	}
}
