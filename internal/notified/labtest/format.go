package labtest

import (
	"math"
	"slices"
)

const (
	formatPrefix = "lacre-type-test/"
	// format is the first version, and the only one that release 0.5.0 reads.
	format = formatPrefix + "1"
	// format2 adds demanded refusals and the outcome invalidValue.
	format2 = formatPrefix + "2"
)

// oldestFormat returns the oldest format whose rules give this report.
func (r *Report) oldestFormat() string {
	if len(r.Refusals) > 0 || r.Criteria.Refusals != "" || len(having(r.runs(), invalidValue)) > 0 {
		return format2
	}
	return format
}

// InvalidValue reports whether a value is the lowest or the highest int64. Converting a NaN, an infinity or a number
// that is too large gives one of those.
func InvalidValue(value int64) bool { return value == math.MinInt64 || value == math.MaxInt64 }

func hasInvalidValue(run Run) bool { return slices.ContainsFunc(run.Values, InvalidValue) }
