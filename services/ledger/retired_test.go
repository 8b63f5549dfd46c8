package ledger

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/raft"
)

// Verifiers get the old quorum's certificate for a configuration, so the new keys must certify a further block.
func TestB6_AnIdleNetworkCertifiesABlockWithItsNewKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		joining := statetest.NewReplica("replica-04", "org-03")
		c := newCluster(t, statetest.Options{}, joining)
		c.start(four...)
		via := c.leader(four...)
		c.accept(via, [][]byte{c.registration(joining.Node)}, nil)
		c.start(joining.ID)
		c.change(via, func(next *recordv1.NetworkConfig) { next.Limits.MaxUncertifiedBlocks = 7 })
		if c.nodes[via].service.ledger.machine.Head().Retired {
			t.Error("a change that keeps the keys asks for a further block")
		}
		c.same(append([]string{joining.ID}, four...)...)
		c.members("the new replica follows", four, append(voters(four...), raft.Member{ID: joining.ID})...)

		changed := c.mirror.Store.Head().Size + 2 // the configuration and its header
		old := c.follower(four...)
		c.replace(c.leader(four...), old, joining)
		c.gone(old)
		for _, id := range append(slices.DeleteFunc(slices.Clone(four), func(id string) bool { return id == old }),
			joining.ID) {
			c.until(id+" serves a certificate of the new epoch", func() bool {
				newest, _ := c.client(id, c.gateway).GetCheckpoint(c.context(), &ledgerv1.GetCheckpointRequest{})
				certificate, err := tlog.ParseCertificate(newest.GetCertificate())
				return err == nil && certificate.Checkpoint.Size > changed
			})
			if c.nodes[id].service.ledger.machine.Head().Retired {
				t.Errorf("%s asks for yet another block", id)
			}
		}
	})
}
