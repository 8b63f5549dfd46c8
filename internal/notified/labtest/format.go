package labtest

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
)

const (
	formatPrefix = "lacre-type-test/"
	// format is the first version, and the only one that release 0.5.0 reads.
	format = formatPrefix + "1"
	// format2 adds demanded refusals and the outcome invalidValue.
	format2 = formatPrefix + "2"
	// format3 adds SchemaFault, and gives the outcome invalidValue to every result that readers treat as invalid.
	format3 = formatPrefix + "3"
)

// oldestFormat returns the oldest format whose rules give this report.
func (r *Report) oldestFormat() string {
	invalid := having(r.runs(), invalidValue)
	newlyInvalid := slices.ContainsFunc(invalid, func(run Run) bool { return !hasExtremeValue(run) })
	// The earlier formats fail the criterion "schema" only for a result outside the schema.
	faultySchema := r.Criteria.Schema == fail && len(having(r.runs(), outsideSchema)) == 0
	switch {
	case newlyInvalid, faultySchema:
		return format3
	case len(r.Refusals) > 0, r.Criteria.Refusals != "", len(invalid) > 0:
		return format2
	}
	return format
}

// isInvalid reports whether the rules of a format reject the values of a run that the module did not refuse.
func (s *Setup) isInvalid(run Run, rules string) bool {
	switch rules {
	case format:
		return false
	case format2:
		return hasExtremeValue(run)
	}
	return WhyInvalid(&s.Schema, run.Values) != ""
}

func hasExtremeValue(run Run) bool { return slices.ContainsFunc(run.Values, isExtreme) }

func isExtreme(value int64) bool { return value == math.MinInt64 || value == math.MaxInt64 }

// WhyInvalid returns why a type test rejects the values of a valid result, or "". It is stricter than readers are,
// because it also rejects an extreme among bits, as the second format does. The schema may be nil.
func WhyInvalid(s *approval.Schema, values []int64) string {
	if why := s.WhyInvalid(abi.Output{Values: values}); why != "" {
		return why
	}
	if slices.ContainsFunc(values, isExtreme) {
		return "a value is the lowest or highest int64, which a NaN, an infinity or an overflow gives"
	}
	return ""
}

// SchemaFault returns why a module with this schema must not be approved, with the remedy, or "". It also rejects an
// uncertainty that readers can convert, because verifiers up to release 0.6.0 ignore such an uncertainty.
func SchemaFault(s *approval.Schema) string {
	if why := periodFault(s); why != "" {
		return fmt.Sprintf("%s: state both ends of a period in %q with the scale 0, or rename the value", why,
			schema.UnixTime)
	}
	stated := false
	for _, u := range s.Values {
		name, isUncertainty := strings.CutSuffix(u.Name, approval.UncertaintySuffix)
		if !isUncertainty {
			continue
		}
		stated = true
		i := slices.IndexFunc(s.Values, func(f approval.Field) bool { return f.Name == name })
		if i < 0 {
			return fmt.Sprintf("%s is the uncertainty of no value: name a value %s, or correct the name", u.Name, name)
		}
		if of := s.Values[i]; of.Unit != u.Unit || of.Scale != u.Scale {
			return fmt.Sprintf("%s is in steps of %s, but %s in steps of %s: give both the same unit and scale",
				u.Name, u.Step(), of.Name, of.Step())
		}
	}
	if i := slices.IndexFunc(s.Values, approval.Field.MentionsUncertainty); i >= 0 && !stated {
		return fmt.Sprintf("%s would not be compared with a permissible error: state the expanded uncertainty "+
			"(k = 2) as %s%s", s.Values[i].Name, s.Values[0].Name, approval.UncertaintySuffix)
	}
	return ""
}

// periodFault is like WhyPeriodUnreadable, but reserves the names of a period's ends. Readers ignore such a value in a
// unit such as "s", although its author may have meant a time.
func periodFault(s *approval.Schema) string {
	ends := []string{schema.BegunAt, schema.StartsAt, schema.EndedAt, schema.EndsAt}
	for _, f := range s.Values {
		if slices.Contains(ends, f.Name) && f.Unit != schema.UnixTime {
			return f.Name + " is not in whole seconds since 1970"
		}
	}
	return s.WhyPeriodUnreadable()
}
