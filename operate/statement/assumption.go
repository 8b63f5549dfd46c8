package statement

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/text/kmh"
)

// Assumptions returns the assumptions of the built-in instrument that measures the same quantity as a module. The
// module need not have their parameters.
func Assumptions(schema *approval.Schema) (list []instrument.Assumption) {
	for _, i := range instrument.All() {
		if len(schema.Values) > 0 && schema.Values[0].Name == i.Current().Values[0].Name {
			list = append(list, i.Assumptions...)
		}
	}
	return list
}

// Unstated describes each assumption that [Parameters] makes for a simulated meter with the given values.
func Unstated(schema *approval.Schema, given map[string]string) (texts []string) {
	for _, a := range Assumptions(schema) {
		if _, stated := given[a.Parameter]; !stated && hasParameter(schema, a.Parameter) {
			texts = append(texts, fmt.Sprintf("%s is not stated, so it is 0, which is right only if %s. State %[1]s, "+
				"even if it is 0", a.Parameter, a.Condition))
		}
	}
	return texts
}

// CheckAssumptions fails if a meter's previous values contradict what a module assumes because it lacks a parameter.
// It skips the parameters that given restates.
func CheckAssumptions(schema *approval.Schema, given map[string]string, before []approval.Value) error {
	for _, a := range Assumptions(schema) {
		if _, stated := given[a.Parameter]; stated || hasParameter(schema, a.Parameter) {
			continue
		}
		for _, old := range before {
			if old.Name == a.Parameter && old.Number != 0 {
				return fmt.Errorf("the meter's %s is %s, but this module assumes that %s: choose a module with that "+
					"parameter or, if the assumption is true, state %[1]s as 0", old.Name, old.Readable(), a.Condition)
			}
		}
	}
	return nil
}

// assumptionOf returns the assumption about a parameter, if there is one.
func assumptionOf(schema *approval.Schema, name string) (instrument.Assumption, bool) {
	for _, a := range Assumptions(schema) {
		if a.Parameter == name {
			return a, true
		}
	}
	return instrument.Assumption{}, false
}

func hasParameter(schema *approval.Schema, name string) bool {
	return slices.ContainsFunc(schema.Parameters, func(f approval.Field) bool { return f.Name == name })
}

var bareZero = regexp.MustCompile(`^\s*[-+]?0+(\.0+)?\s*$`)

// ParseParameter parses the value of a module's parameter. For the parameter of an assumption, it accepts zero without
// a unit, and accepts zero even if the module lacks that parameter. A speed may be in km/h, but is never rounded.
func ParseParameter(schema *approval.Schema, name, text string) (int64, error) {
	a, assumed := assumptionOf(schema, name)
	if assumed && bareZero.MatchString(text) {
		return 0, nil
	}
	for _, f := range schema.Parameters {
		if f.Name == name {
			return kmh.Parse(f, text)
		}
	}
	if !assumed {
		return 0, fmt.Errorf("the module has no parameter %q; its parameters are %s", name, Names(schema.Parameters))
	}
	if number, err := (approval.Field{Name: name, Unit: a.Unit}).Parse(text); err != nil || number == 0 {
		return 0, err
	}
	return 0, fmt.Errorf("the module has no parameter %q, and assumes that %s: choose a module with that parameter",
		name, a.Condition)
}
