package measurements

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// precedence lists the outcomes that a verified row can have, the most serious
// first.
var precedence = []receipt.Outcome{receipt.OutcomeRefused, receipt.OutcomeLate, receipt.OutcomeCanary,
	receipt.OutcomeContested, receipt.OutcomeCorrected, receipt.OutcomeUnknown, receipt.OutcomeUnchallenged}

// Outcomes counts rows by the outcome of their assessment.
type Outcomes map[receipt.Outcome]uint64

// Add counts a row.
func (o *Outcomes) Add(outcome receipt.Outcome) {
	if *o == nil {
		*o = Outcomes{}
	}
	(*o)[outcome]++
}

// String returns the counts in order of precedence, such as "2 contested, 5 unchallenged".
func (o *Outcomes) String() string {
	var parts []string
	for _, outcome := range precedence {
		if n := (*o)[outcome]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, outcome))
		}
	}
	return strings.Join(parts, ", ")
}

// summed reports whether sums and bills include the row. A sum that includes a contested or corrected value has that
// value's assessment.
func (r *Row) summed() bool {
	return !slices.ContainsFunc([]receipt.Outcome{receipt.OutcomeRefused, receipt.OutcomeLate, receipt.OutcomeCanary},
		r.Assessment.Applies)
}

// moreSerious returns the assessment of a sum after a row was added to it. The sum's assessment may be nil.
func moreSerious(sum *receipt.Assessment, r *Row) *receipt.Assessment {
	if sum != nil && slices.Index(precedence, sum.Outcome) <= slices.Index(precedence, r.Assessment.Outcome) {
		return sum
	}
	return new(r.AssessMeasured())
}

// quantity returns an exact decimal number with its unit, scaled for display.
func quantity(decimal, unit string) string {
	decimal, unit = approval.Scaled(decimal, unit)
	return approval.Value{Text: decimal, Unit: unit}.Quantity()
}

// local returns an RFC 3339 time with the offset of a zone. A nil zone leaves it in UTC.
func local(moment string, zone *time.Location) string { return billing.Local(moment, zone) }
