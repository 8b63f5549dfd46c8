package statement

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
)

// Spacing is the name of the parameter for the distance between a speed meter's channels. Commands set it
// with --spacing.
const Spacing = "channel_spacing"

// Parameters returns a meter's parameters in schema order. Each value comes from the first of three sources that has
// its name:
//
//  1. given, in human-readable form such as "channel_spacing": "2.5 m".
//  2. before, the meter's previous values, which is nil for a new meter. A value is converted to the schema's unit and
//     scale, and Parameters fails if that is not possible exactly.
//  3. The typical values of the built-in instruments that measure the same quantity. A meter with previous values gets
//     only the presets of a built-in module.
//
// A meter with previous values must pass [CheckAssumptions]. For a new meter, the caller must demand [FactsOf].
func Parameters(schema *approval.Schema, given map[string]string, before []approval.Value) ([]int64, error) {
	stated := make(map[string]int64)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		number, err := ParseParameter(schema, name, given[name])
		if err != nil {
			return nil, err
		}
		stated[name] = number
	}
	if err := CheckAssumptions(schema, given, before); err != nil {
		return nil, err
	}
	defaults := usual(schema)
	if before != nil {
		_, module := instrument.For(schema.Definition())
		isFact := func(v approval.Value) bool { return !slices.Contains(module.Presets, v.Name) }
		defaults = slices.DeleteFunc(defaults, isFact)
	}
	numbers := make([]int64, len(schema.Parameters))
	var missing []approval.Field
	for i, f := range schema.Parameters {
		sameName := func(v approval.Value) bool { return v.Name == f.Name }
		sameField := func(v approval.Value) bool { return sameName(v) && v.Unit == f.Unit && v.Scale == f.Scale }
		var err error
		if number, ok := stated[f.Name]; ok {
			numbers[i] = number
		} else if at := slices.IndexFunc(before, sameName); at >= 0 {
			numbers[i], err = convert(before[at], f)
		} else if a, assumed := assumptionOf(schema, f.Name); assumed && before != nil {
			err = fmt.Errorf("the meter's previous module has no %s, so state it: 0 if %s, or else its value "+
				"with a unit", f.Name, a.Condition)
		} else if at := slices.IndexFunc(defaults, sameField); at >= 0 {
			numbers[i] = defaults[at].Number
		} else {
			missing = append(missing, f)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("the module also needs the parameters %s", Names(missing))
	}
	return numbers, nil
}

// convert returns the number of f's steps that equals old. It never rounds.
func convert(old approval.Value, f approval.Field) (int64, error) {
	target := f
	unit := " " + old.Unit
	if old.Unit == f.Unit { // the unit cancels out, so it need not be one that Parse can read
		target.Unit = "1"
		unit = ""
	}
	if _, err := target.Parse("0" + unit); err != nil {
		return 0, fmt.Errorf("the meter's %s is %s, which cannot be converted to the module's unit %q: give its new value",
			f.Name, old.Readable(), f.Unit)
	}
	number, err := target.Parse(approval.Decimal(old.Number, old.Scale) + unit)
	if err != nil {
		return 0, fmt.Errorf("the meter's %s is %s, which the module cannot hold exactly in steps of %s: give its new value",
			f.Name, old.Readable(), f.Step())
	}
	return number, nil
}

// usual returns the default values of the parameters that need not be set for each meter.
func usual(schema *approval.Schema) []approval.Value {
	var list []approval.Value
	measured := schema.Definition().Values
	for _, i := range instrument.All() {
		m := i.Current()
		if len(measured) == 0 || !m.Values[0].Same(measured[0]) {
			continue
		}
		for _, v := range approval.Values(approval.SchemaOf(m.Definition).Parameters, m.Typical) {
			if !slices.Contains(m.PerMeter, v.Name) {
				list = append(list, v)
			}
		}
	}
	return list
}

// Names formats the names of fields with their units.
func Names(fields []approval.Field) string {
	list := make([]string, len(fields))
	for i, f := range fields {
		if list[i] = f.Name; f.Unit != "1" && f.Unit != "" {
			list[i] += " (" + f.Unit + ")"
		}
	}
	return strings.Join(list, ", ")
}

// SpacingMillimetres returns the channel spacing in a module's parameters, or 0 if the module has no such
// parameter.
func SpacingMillimetres(schema *approval.Schema, parameters []int64) int64 {
	if at := slices.Index(schema.Parameters, approval.Field{Name: Spacing, Unit: "um"}); at >= 0 {
		return parameters[at] / 1000
	}
	return 0
}
