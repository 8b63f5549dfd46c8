// Package policy implements the endorsement policy of a type approval, which states which organisations, and how
// many of them, must recompute a result.
//
// Source: architecture, rule S1 ("enough distinct organisations under the approval's policy"); the paper, section
// on the endorsement policy.
//
// Invariants:
//   - An organisation appears in a policy at most once. One organisation therefore never satisfies several
//     branches, and Fewest is the number that must collude to forge a result.
//   - Depth and size are bounded, and evaluation is a simple tree walk.
package policy

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/record"
)

// Bounds of a policy.
const (
	MaxDepth         = 4  // maximum levels of nested OutOf
	MaxOrganisations = 64 // maximum number of leaves
)

// Policy is either a leaf that names one organisation, or a threshold over
// sub-policies. Its JSON form is {"organisation":"ID"} or
// {"threshold":n,"of":[...]}.
type Policy struct {
	Organisation string   `json:"organisation,omitempty"`
	Threshold    int      `json:"threshold,omitempty"`
	Of           []Policy `json:"of,omitempty"`
}

// Organisation returns a policy that requires only the given organisation.
func Organisation(id string) Policy { return Policy{Organisation: id} }

// OutOf returns a policy that requires n of the sub-policies.
func OutOf(n int, of ...Policy) Policy { return Policy{Threshold: n, Of: of} }

// Check checks that the policy is well formed. Each node must be either a leaf with a valid id or a threshold
// between 1 and the number of its branches. No organisation may appear twice. There may be at most MaxDepth levels
// and MaxOrganisations leaves.
func (p Policy) Check() error {
	return p.check(0, make(map[string]bool))
}

func (p Policy) check(depth int, seen map[string]bool) error {
	if p.Organisation != "" {
		if p.Threshold != 0 || len(p.Of) != 0 {
			return fmt.Errorf("policy names organisation %q and also has a threshold of %d out of %d; only one of the two "+
				"is allowed", p.Organisation,
				p.Threshold, len(p.Of))
		}
		if err := record.CheckID(p.Organisation); err != nil {
			return fmt.Errorf("policy: %w", err)
		}
		if seen[p.Organisation] {
			return fmt.Errorf("policy names organisation %q twice", p.Organisation)
		}
		seen[p.Organisation] = true
		if len(seen) > MaxOrganisations {
			return fmt.Errorf("policy names more than %d organisations", MaxOrganisations)
		}
		return nil
	}
	if depth >= MaxDepth {
		return fmt.Errorf("policy is nested deeper than %d levels", MaxDepth)
	}
	if p.Threshold < 1 || p.Threshold > len(p.Of) {
		return fmt.Errorf("policy wants %d out of %d", p.Threshold, len(p.Of))
	}
	for _, sub := range p.Of {
		if err := sub.check(depth+1, seen); err != nil {
			return err
		}
	}
	return nil
}

// Satisfied reports whether these organisations satisfy a checked policy.
func (p Policy) Satisfied(organisations map[string]bool) bool {
	if p.Organisation != "" {
		return organisations[p.Organisation]
	}
	n := 0
	for _, sub := range p.Of {
		if sub.Satisfied(organisations) {
			n++
		}
	}
	return p.Threshold > 0 && n >= p.Threshold
}

// String formats the policy for display, for example "2 of (inmetro, ptb, 1 of (a, b))".
func (p Policy) String() string {
	if p.Organisation != "" {
		return p.Organisation
	}
	parts := make([]string, len(p.Of))
	for i, sub := range p.Of {
		parts[i] = sub.String()
	}
	return fmt.Sprintf("%d of (%s)", p.Threshold, strings.Join(parts, ", "))
}
