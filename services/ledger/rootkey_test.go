package ledger

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// N1: on a running network an organisation gets another root key. Its replica, which
// is kept, goes on; its endorser is a stranger everywhere; and each registration is
// counted for whoever watches.
func TestN1_AReplicaGoesOnUnderANewRootKey(t *testing.T) {
	simulate(t, testN1_AReplicaGoesOnUnderANewRootKey)
}

func testN1_AReplicaGoesOnUnderANewRootKey(t *testing.T) {
	c := newCluster(t, statetest.Options{RecordVersion: 2})
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	m := c.register(via, "meter-01")
	kept, err := state.GetNode(c.mirror.Store, "replica-03")
	if err != nil {
		t.Fatal(err)
	}
	again := statetest.Key("root again")
	c.change(via, func(next *recordv1.NetworkConfig) {
		next.Organisations[3].RootKey = statetest.Tagged(signature.Ed25519, again)
		next.KeptNodes = []*recordv1.KeptNode{{NodeId: "replica-03", Registration: kept.GetLast().GetDigest()}}
	}, again)
	c.measure(c.leader(four...), m, 3)
	c.same(four...)

	spki := func(id string) identity.SPKI { return c.identity(id).SPKI() }
	for _, id := range four {
		s := c.nodes[id].service
		if _, known := s.ledger.registry.Role(spki("endorser-03")); known {
			t.Errorf("%s knows endorser-03, which was not kept", id)
		}
		if peer, known := s.ledger.registry.Role(spki("replica-03")); !known || peer.ID != "replica-03" {
			t.Errorf("%s does not know replica-03, which was kept", id)
		}
		sums, err := sumNodes(s.ledger, func(n *statev1.Node) uint64 { return n.GetLast().GetSequence() })
		if err != nil || len(sums) != 4 || sums["org-00"] != 3 || sums["org-03"] != 2 {
			t.Errorf("%s counts the registrations %v (%v), want 3 of org-00 and 2 of each other", id, sums, err)
		}
	}
}
