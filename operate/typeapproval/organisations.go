package typeapproval

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/policy"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/nearest"
)

// Strangers returns the organisations in an endorsement policy that are not in the network, each with a
// suggested correction if there is one. The ledger refuses an approval that names such an organisation.
func Strangers(p policy.Policy, network *recordv1.NetworkConfig) []string {
	var members []string
	for _, o := range network.GetOrganisations() {
		members = append(members, o.GetId())
	}
	var strangers []string
	for _, id := range p.Organisations() {
		if slices.Contains(members, id) {
			continue
		}
		text := fmt.Sprintf("%q", id)
		if meant := nearest.Name(id, members); meant != "" {
			text += fmt.Sprintf(" (did you mean %q?)", meant)
		}
		strangers = append(strangers, text)
	}
	return strangers
}
