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

// NoValueToUse is the key under which Outcomes counts the rows that are unchallenged, but have no value to use.
const NoValueToUse receipt.Outcome = "noValueToUse"

// counted lists the keys of Outcomes, the most serious first.
var counted = []receipt.Outcome{receipt.OutcomeRefused, receipt.OutcomeLate, receipt.OutcomeCanary,
	receipt.OutcomeContested, receipt.OutcomeCorrected, receipt.OutcomeUnknown, NoValueToUse,
	receipt.OutcomeUnchallenged}

// Outcomes counts rows by the result of CountedAs, so every row that it calls unchallenged may be used.
type Outcomes map[receipt.Outcome]uint64

// CountedAs returns the outcome of an assessment, or NoValueToUse.
func CountedAs(a *receipt.Assessment) receipt.Outcome {
	if a.Outcome == receipt.OutcomeUnchallenged && a.Use == receipt.NoValue {
		return NoValueToUse
	}
	return a.Outcome
}

// Add counts a row.
func (o *Outcomes) Add(a *receipt.Assessment) {
	if *o == nil {
		*o = Outcomes{}
	}
	(*o)[CountedAs(a)]++
}

// String returns the counts in order of precedence, such as "2 contested, 5 unchallenged".
func (o *Outcomes) String() string {
	var parts []string
	for _, outcome := range counted {
		if n := (*o)[outcome]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, Words(outcome)))
		}
	}
	return strings.Join(parts, ", ")
}

// Words returns the text that follows the count of an outcome.
func Words(outcome receipt.Outcome) string {
	if outcome == NoValueToUse {
		return "without a value to use"
	}
	return string(outcome)
}

// summed reports whether sums and bills include the row. A sum that includes a contested or corrected value has that
// value's assessment.
func (r *Row) summed() bool {
	return !slices.ContainsFunc([]receipt.Outcome{receipt.OutcomeRefused, receipt.OutcomeLate, receipt.OutcomeCanary},
		r.Assessment.Applies)
}

// moreSerious returns the assessment of a sum after a row was added to it. The sum's assessment may be nil.
func moreSerious(sum *receipt.Assessment, r *Row) *receipt.Assessment {
	if a := r.AssessMeasured(); sum == nil || a.MoreSerious(sum) {
		return &a
	}
	return sum
}

// quantity returns an exact decimal number with its unit, scaled for display.
func quantity(decimal, unit string) string {
	decimal, unit = approval.Scaled(decimal, unit)
	return approval.Value{Text: decimal, Unit: unit}.Quantity()
}

// local returns an RFC 3339 time with the offset of a zone. A nil zone leaves it in UTC.
func local(moment string, zone *time.Location) string { return billing.Local(moment, zone) }
