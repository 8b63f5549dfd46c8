package modulefetch

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
)

// MayHold reports whether an organisation's endorsers may have a module. terms is nil if the module has no approval.
func MayHold(terms *approval.Approval, organisation string) bool {
	return terms == nil || terms.Disclosure != approval.Withheld ||
		slices.Contains(terms.Policy.Organisations(), organisation)
}
