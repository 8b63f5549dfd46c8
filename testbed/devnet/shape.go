package devnet

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/notation"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
)

// organisations lists the possible members of a development network, in the order in which they are assigned replicas.
var organisations = []string{
	Authority, "institute", operator, "university", "association", "laboratory", "ministry",
}

// operator runs the gateway, in addition to any other nodes.
const operator = "operator"

// Shape specifies how many organisations run a replica and how many run an endorser. An organisation may run both. An
// organisation that runs no node is not a member of the network. Ordering is the engine that orders the ledger.
type Shape struct {
	Replicas  int             `json:"replicas"`
	Endorsers int             `json:"endorsers"`
	Ordering  notation.Engine `json:"ordering"`
}

// DefaultShape is four replicas, of which one may be faulty, and three endorsers.
func DefaultShape() Shape { return Shape{Replicas: 4, Endorsers: len(EndorsingOrganisations())} }

// Shape returns the network's numbers of replicas and endorsing organisations, and its ordering engine.
func (n *Network) Shape() Shape {
	replicas := n.ByRole(recordv1.Role_ROLE_REPLICA)
	return Shape{Replicas: len(replicas), Endorsers: len(n.endorsing()), Ordering: n.Ordering}
}

// endorsing returns the organisations that run at least one endorser.
func (n *Network) endorsing() []string {
	var names []string
	for _, node := range n.ByRole(recordv1.Role_ROLE_ENDORSER) {
		if !slices.Contains(names, node.Organisation) {
			names = append(names, node.Organisation)
		}
	}
	return names
}

// Check requires at least one replica and one endorser, no more of either than there are organisations, and enough
// replicas for the engine.
func (s Shape) Check() error {
	var failures []error
	if s.Replicas < 1 || s.Replicas > len(organisations) {
		failures = append(failures, fmt.Errorf("%d replicas, want 1 to %d", s.Replicas, len(organisations)))
	}
	if most := len(EndorsingOrganisations()); s.Endorsers < 1 || s.Endorsers > most {
		failures = append(failures, fmt.Errorf("%d endorsers, want 1 to %d", s.Endorsers, most))
	}
	return errors.Join(append(failures, founding.CheckOrdering(s.Ordering, s.Replicas))...)
}

// EndorsingOrganisations returns the organisations that run an endorser in a network of DefaultShape.
func EndorsingOrganisations() []string { return netdir.EndorsingOrganisations() }
