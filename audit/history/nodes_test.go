package history

import (
	"errors"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// rotated is a ledger on which org-03 has another root key, which kept its replica.
func rotated(t *testing.T, version uint32) (*ledgertest.Ledger, *trust.Bundle) {
	t.Helper()
	l := ledgertest.New(t, statetest.Options{RecordVersion: version})
	var bundle *trust.Bundle
	l.Do(func(n *statetest.Network) {
		policy, err := state.PolicyOf(n.Config, n.ID)
		if err != nil {
			t.Fatal(err)
		}
		if bundle, err = trust.New(trust.Epoch{Policy: policy}); err != nil {
			t.Fatal(err)
		}
		n.NowUnix += 60
		n.Apply(n.Begin())
		n.Accept(n.Sign(&recordv1.NodeRevocation{Header: n.Header("node/endorser-00"), NodeId: "endorser-00",
			Reason: "gone"}, statetest.Root("org-00")))
		config, err := state.GetConfig(n.Store)
		if err != nil {
			t.Fatal(err)
		}
		replica, err := state.GetNode(n.Store, "replica-03")
		if err != nil {
			t.Fatal(err)
		}
		c, root := config.Message, statetest.Key("root again")
		c.Header = n.Header(record.SubjectNetwork)
		c.Organisations[3].RootKey = statetest.Tagged(signature.Ed25519, root)
		if version > 1 {
			c.KeptNodes = []*recordv1.KeptNode{{NodeId: "replica-03", Registration: replica.GetLast().GetDigest()}}
		}
		n.Accept(n.Sign(c, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"), root))
		n.Apply(n.Begin())
		late := statetest.Node{ID: "late", Organisation: "org-03", Role: recordv1.Role_ROLE_ENDORSER,
			Key: statetest.Key("late")}
		n.Accept(n.Sign(n.Registration(late, 1, digest.Zero), root, late.Key))
	})
	return l, bundle
}

func TestNodesAreListedWithWhatBecameOfThem(t *testing.T) {
	for version, want := range map[uint32]map[string]string{
		1: {"endorser-00": "ended revoked", "endorser-01": "in force", "endorser-03": "in force, old key",
			"replica-03": "in force, old key", "late": "in force"},
		2: {"endorser-00": "ended revoked", "endorser-01": "in force", "endorser-03": "ended replaced, old key",
			"replica-03": "in force", "late": "in force"},
	} {
		l, bundle := rotated(t, version)
		list, err := altering(t, l, nil).Nodes(t.Context(), bundle)
		if err != nil {
			t.Fatal(err)
		}
		if len(list.Nodes) != 10 || list.CertifiedHeight != l.Height() {
			t.Errorf("version %d: %d nodes up to block %d, want 10 up to %d", version, len(list.Nodes), list.CertifiedHeight,
				l.Height())
		}
		for _, n := range list.Nodes {
			text := "in force"
			if !n.InForce {
				text = "ended"
				for _, word := range []string{"revoked", "replaced"} {
					if strings.Contains(n.Ended, word) && n.EndedAt > n.RegisteredAt {
						text += " " + word
					}
				}
			}
			if n.RootKeyReplacedAt != "" {
				text += ", old key"
			}
			if want[n.ID] != "" && text != want[n.ID] {
				t.Errorf("version %d: %s is %q, want %q: %+v", version, n.ID, text, want[n.ID], n)
			}
		}
		if own := list.Of("org-03"); len(own.Nodes) != 3 || len(own.InForce()) != 3-int(version-1) {
			t.Errorf("version %d: org-03 has %d nodes, %d in force", version, len(own.Nodes), len(own.InForce()))
		}
	}
}

// N1: a replica cannot hide a node.
func TestN1_NoNodeCanBeHidden(t *testing.T) {
	l, bundle := rotated(t, 1)
	hiding := altering(t, l, func(b *ledgerv1.StreamBlocksResponse) {
		if b.GetHeight() == l.Height() {
			b.Leaves = b.Leaves[1:]
		}
	})
	if list, err := hiding.Nodes(t.Context(), bundle); !errors.Is(err, ErrRefuted) {
		t.Errorf("%v, %v", list, err)
	}
}
