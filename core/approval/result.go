package approval

import (
	"fmt"
	"math"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// CodeInvalidResult is the code that Judge gives a result whose values cannot be a measurement, and InvalidResult is
// its name. No record has that code.
const (
	CodeInvalidResult = abi.CodeExecutionFailed + 1
	InvalidResult     = "INVALID_RESULT"
)

// Judge returns a result as every reader must treat it. A module's result is untrusted input, although the ledger has
// certified it. If WhyInvalid finds a fault, the result becomes a refusal with CodeInvalidResult, and its values are
// only diagnostic. s may be nil if no schema is known.
func (s *Schema) Judge(result abi.Output) abi.Output {
	if s.WhyInvalid(result) != "" {
		result.Code = CodeInvalidResult
	}
	return result
}

// WhyInvalid returns why a result with abi.CodeValid cannot be a measurement. It returns "" for a sound result, for
// a refusal, and if s is nil.
func (s *Schema) WhyInvalid(result abi.Output) string {
	if s == nil || result.Code != abi.CodeValid {
		return ""
	}
	if len(result.Values) != len(s.Values) {
		return fmt.Sprintf("the result has %d values, but the schema has %d", len(result.Values), len(s.Values))
	}
	for i, number := range result.Values {
		f := &s.Values[i]
		extreme := number == math.MinInt64 || number == math.MaxInt64
		if extreme && f.Unit != schema.Bits {
			return f.Name + " is the lowest or highest int64, which a NaN, an infinity or an overflow gives"
		}
		if number < 0 && strings.HasSuffix(f.Name, UncertaintySuffix) {
			return f.Name + " is negative"
		}
	}
	return s.WhyPeriodUnreadable()
}

// WhyPeriodUnreadable returns why the period that the schema's results state cannot be compared with the times of
// statements. It returns "" if it can, or if the results state no period.
func (s *Schema) WhyPeriodUnreadable() string {
	var start, end string
	for _, f := range s.Values {
		isStart := f.Name == schema.BegunAt || f.Name == schema.StartsAt
		isEnd := f.Name == schema.EndedAt || f.Name == schema.EndsAt
		switch {
		case !isStart && !isEnd:
		case !strings.Contains(f.Unit, " since "): // an offset within the recording, not a time
		case f.Unit != schema.UnixTime, f.Scale != 0:
			return f.Name + " is not in whole seconds since 1970"
		case isStart:
			start = f.Name
		default:
			end = f.Name
		}
	}
	if (start == "") != (end == "") {
		return start + end + " is only one end of a period"
	}
	return ""
}
