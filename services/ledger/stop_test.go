package ledger

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// A replica that is stopped between applying a block and receiving its cosignatures still gets the certificate.
func TestAStoppingReplicaWaitsForItsLastCertificate(t *testing.T) {
	simulate(t, testAStoppingReplicaWaitsForItsLastCertificate)
}

func testAStoppingReplicaWaitsForItsLastCertificate(t *testing.T) {
	c, m := running(t)
	c.same(four...)
	id := c.follower(four...)
	others := slices.DeleteFunc(slices.Clone(four), func(other string) bool { return other == id })
	ledger := c.nodes[id].service.ledger
	ledger.stopTimeout = testwait.Patience

	// The others order with the replica, but send its cosignatures to an address that has another key.
	for _, other := range others {
		n := c.nodes[other]
		list := slices.Clone(n.config.Peers)
		list[slices.IndexFunc(list, func(p Peer) bool { return p.NodeID == id })].Address = n.config.Server.Listen
		c.must(n.service.SetPeers(list))
	}
	c.measure(c.leader(others...), m, 1)
	head := c.mirror.Store.Head().Height
	c.until("the block is applied", func() bool { return ledger.machine.Head().Block.Height >= head })

	c.nodes[id].stop()
	for _, other := range others {
		c.must(c.nodes[other].service.SetPeers(c.nodes[other].config.Peers))
	}
	c.halt(id)
	if got := ledger.collector.Newest().Block.Height; got < head {
		t.Errorf("the replica stopped with block %d certified, want %d", got, head)
	}
}
