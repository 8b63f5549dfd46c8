package standing

// This file sorts schemas and results into classes, for the report of coverage.

import (
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// resultClasses returns the classes that several hundred histories of generated instruments must reach.
func resultClasses() []string {
	both := []string{
		"an extreme", "a negative uncertainty", "the neighbour of an extreme", "an extreme of 64 bits",
		"a negative value", "a negative value, error only stated", "a value of 0", "a value beyond the table",
		"no uncertainty", "a misspelt uncertainty", "an inconvertible uncertainty",
		"a coarser uncertainty", "a finer uncertainty", "an uncertainty in another unit",
		"a converted uncertainty on the last step", "a converted uncertainty one step beyond",
	}
	classes := append(slices.Clone(both), "a time in another scale", "a time in another unit",
		"half a period", "a period", "an unusable period",
		"the table's highest value", "a table for another name", "a table for another unit",
		"a dimensionless uncertainty", "an inconvertible uncertainty, error only stated",
		"a converted uncertainty equal to the error", "a conversion that overflows",
		"an uncertainty between the error and its last whole step", "recalculated: another number of values")
	for _, class := range both {
		classes = append(classes, "recalculated: "+class)
	}
	return classes
}

// classesOf returns the classes of the result that decides the answer about a measurement. There are none if a
// statement or the deadline decides.
func (w *world) classesOf(m *measurement) (classes []string) {
	if w.instrument.Name != generated {
		return nil
	}
	o := m.certified()
	prefix := ""
	right, _ := w.rightParameters(m)
	switch outcome := w.judge(m, false).outcome; outcome {
	case "refused", "unchallenged":
	case "corrected":
		o, _ = m.recalculated(right)
		prefix = "recalculated: "
	default:
		return nil
	}
	if o.defect() != "" {
		return []string{prefix + o.defect()}
	}
	if o.code != 0 || o.fields == nil {
		return nil
	}
	found := map[string]bool{"a period": m.period != span{}, "an unusable period": m.unusable}
	for _, number := range o.numbers {
		switch number {
		case math.MinInt64, math.MaxInt64:
			found["an extreme of 64 bits"] = true
		case math.MinInt64 + 1, math.MaxInt64 - 1:
			found["the neighbour of an extreme"] = true
		}
	}
	if t := w.tableAt(right.table, m.captured); t != nil {
		o.classifyUnder(t, found)
	}
	for class, applies := range found {
		if applies {
			classes = append(classes, prefix+class)
		}
	}
	return classes
}

// classifyUnder adds the classes that depend on the table t to found.
func (o output) classifyUnder(t *statement, found map[string]bool) {
	field := o.fields[0]
	value := o.numbers[0]
	found["a table for another name"] = t.value.Name != field.Name
	found["a table for another unit"] = t.value.Unit != field.Unit
	if !t.value.Same(field) {
		return
	}
	found["a negative value"] = value < 0 && !t.stated
	found["a negative value, error only stated"] = value < 0 && t.stated
	found["a value of 0"] = value == 0
	found["the table's highest value"] = value == largest
	found["a value beyond the table"] = value > largest
	if value < 0 || value > largest {
		return
	}

	i := o.index(field.Name + uncertaintySuffix)
	inconvertible := i >= 0 && o.excess(t) == nil
	switch {
	case t.stated:
		found["an inconvertible uncertainty, error only stated"] = inconvertible
	case i < 0:
		found["no uncertainty"] = !o.mentionsUncertainty()
		found["a misspelt uncertainty"] = o.mentionsUncertainty()
	case inconvertible:
		isRatio := func(f schema.Field) bool { return strings.HasPrefix(unitNamed(f.Unit).kind, "ratio") }
		found["an inconvertible uncertainty"] = true
		found["a dimensionless uncertainty"] = isRatio(field) && isRatio(o.fields[i])
	default:
		scale, _ := convertedScale(o.fields[i], field.Unit)
		converted := scale != field.Scale || o.fields[i].Unit != field.Unit
		beyond := new(big.Rat).Quo(o.excess(t), exactly(1, scale)) // in the uncertainty's steps
		inSteps := exactly(o.numbers[i], scale-field.Scale)        // in the value's steps
		within := beyond.Sign() <= 0
		adjacent := converted && new(big.Rat).Abs(beyond).Cmp(big.NewRat(1, 1)) <= 0
		found["a coarser uncertainty"] = scale > field.Scale
		found["a finer uncertainty"] = scale < field.Scale
		found["an uncertainty in another unit"] = o.fields[i].Unit != field.Unit
		found["a converted uncertainty equal to the error"] = converted && beyond.Sign() == 0
		found["a converted uncertainty on the last step"] = adjacent && within
		found["a converted uncertainty one step beyond"] = adjacent && !within
		found["a conversion that overflows"] = !floor(inSteps).IsInt64()
		found["an uncertainty between the error and its last whole step"] = within &&
			inSteps.Cmp(new(big.Rat).SetInt(floor(t.permissible(value)))) > 0
	}
}
