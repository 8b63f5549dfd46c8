package devnet

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// TestShapes founds networks of other shapes: each has the nodes that it was asked
// for, every one with a configuration, and one gateway and approval service.
func TestShapes(t *testing.T) {
	for _, s := range []Shape{{1, 1, notation.Raft}, {1, 3, notation.Raft}, {3, 2, notation.Raft}, {4, 3, notation.BFT},
		{7, 3, notation.Raft}} {
		t.Run(fmt.Sprintf("%d replicas, %d endorsers", s.Replicas, s.Endorsers), func(t *testing.T) {
			n, err := Create(t.TempDir(), s, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			for role, want := range map[recordv1.Role]int{
				recordv1.Role_ROLE_REPLICA: s.Replicas, recordv1.Role_ROLE_ENDORSER: s.Endorsers,
				recordv1.Role_ROLE_GATEWAY: 1, recordv1.Role_ROLE_APPROVAL: 1,
			} {
				if got := len(n.ByRole(role)); got != want {
					t.Errorf("%d nodes of role %v, want %d", got, role, want)
				}
			}
			again, created, err := LoadOrCreateOrdered(n.Dir, nil, time.Now())
			if err != nil || created || again.Shape() != s {
				t.Errorf("it was founded as %+v, and read as %+v (%v)", s, again.Shape(), err)
			}
			other := notation.BFT - s.Ordering
			if _, _, err := LoadOrCreateOrdered(n.Dir, &other, time.Now()); err == nil {
				t.Errorf("a network of %v goes on with %v", s.Ordering, other)
			}
			for _, node := range n.Nodes {
				if _, err := os.Stat(n.NodeDir(node.ID)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for _, s := range []Shape{{}, {Replicas: 8, Endorsers: 1}, {Replicas: 4, Endorsers: 4},
		{Replicas: 3, Endorsers: 1, Ordering: notation.BFT},
		{Replicas: -1, Endorsers: 1}} {
		if _, err := Create(t.TempDir(), s, time.Now()); err == nil {
			t.Errorf("a network of %+v was founded", s)
		}
	}
	if err := DefaultShape().Check(); err != nil {
		t.Error(err)
	}
}

func TestSeveralEndorsersInEachOrganisation(t *testing.T) {
	shape := Shape{Replicas: 1, Endorsers: 2}
	n, err := CreateScaled(t.TempDir(), shape, 1, 2, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"endorser-institute", "endorser-institute-2", "endorser-operator", "endorser-operator-2"}
	if got := n.Endorsers(); !slices.Equal(got, want) {
		t.Errorf("the endorsers are %v, want %v", got, want)
	}
	if got := n.Shape(); got != shape {
		t.Errorf("the shape is %+v, want %+v", got, shape)
	}
	if _, err := CreateScaled(t.TempDir(), shape, 1, 0, time.Now()); err == nil {
		t.Error("a network without endorsers was founded")
	}
}
