package billing

import (
	"slices"
	"strings"

	_ "github.com/lacre-metrology/lacre/algorithms/builtin" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/core/approval"
)

// A Layout describes where a module's results have the values of a bill. Each billed value is a column of the bill.
// The zero value has no columns, and reads only the times of a window.
type Layout struct {
	intervals bool // the results are the tables of an interval meter
	sessions  bool // the results are the sessions of a charging station

	fields        []approval.Field // the name, unit and scale of each column
	valueAt       positions        // for sessions, these are indices in account.Session.Readings
	uncertaintyAt positions        // may be notStated
	factor        pair             // multiplies a result's values to give them the scales of fields

	schema *approval.Schema // judges the results; may be nil
	// uncertaintyPower has, for each column, the power of ten that gives an uncertainty the scale of its value.
	uncertaintyPower [maxColumns]int
}

// positions holds, for each column, an index in the values of a result.
type positions [maxColumns]int

// notStated is the position of an uncertainty that the module does not state.
const notStated = -1

// LayoutOf returns the layout for a module whose results have the given fields. It selects the values in names, or all
// energies if names is empty. builtIn is the module's instrument, or nil if the module is not built in.
func LayoutOf(fields []approval.Field, builtIn *instrument.Instrument, names []string) (*Layout, error) {
	l := &Layout{factor: pair{1, 1}, schema: &approval.Schema{Values: fields}}
	if builtIn != nil {
		l.intervals = builtIn.Intervals
		l.sessions = builtIn.Session != nil
	}
	switch {
	case l.intervals:
		fields = l.schema.Values[:interval.ValueStart] // the total import and export, with their uncertainties
	case l.sessions:
		// Package account converts the results of both versions of the module to the form of the second.
		all := approval.SchemaOf(ocmf2.Schema()).Values
		fields = []approval.Field{all[ocmf2.ValueEnergy], all[ocmf2.ValueExportEnergy]}
	}

	var available []string
	for index, f := range fields {
		if strings.HasSuffix(f.Name, approval.UncertaintySuffix) {
			continue
		}
		available = append(available, f.Name)
		if !isSelected(f, names) {
			continue
		}
		column := len(l.fields)
		l.fields = append(l.fields, f)
		if column < maxColumns { // any further fields are collected only for the error
			l.valueAt[column] = index
			l.uncertaintyAt[column], l.uncertaintyPower[column] = findUncertainty(fields, f)
		}
	}

	distinctNames := appendDistinct(nil, names...)
	if len(l.fields) == 0 || len(l.fields) < len(distinctNames) {
		return nil, &NoRegisterError{Given: available}
	}
	if len(l.fields) > maxColumns {
		return nil, &TooManyError{Values: l.fields}
	}
	return l, nil
}

// isSelected reports whether f is in names or, if names is empty, whether f is an energy.
func isSelected(f approval.Field, names []string) bool {
	if len(names) > 0 {
		return slices.Contains(names, f.Name)
	}
	return strings.HasSuffix(f.Unit, "Wh") || strings.HasSuffix(f.Unit, "J")
}

// findUncertainty returns the index of the field that has the uncertainty of value, and the power of ten that gives it
// the unit and scale of value. The index is notStated if there is no such field.
func findUncertainty(fields []approval.Field, value approval.Field) (index, power int) {
	u, stated := approval.Uncertainty(approval.Values(fields, make([]int64, len(fields))), value.Value(0))
	if !stated {
		return notStated, 0
	}
	index = slices.IndexFunc(fields, func(f approval.Field) bool { return f.Name == u.Name })
	return index, u.Scale - value.Scale
}

// NoRegisterError indicates that a meter measures no energy, or lacks one of the requested values.
type NoRegisterError struct {
	Given []string // the names of the values that the meter has
}

func (e *NoRegisterError) Error() string {
	return "the meter measures no energy, or has no value of that name: use --sum to choose one of the additive " +
		"values " + strings.Join(e.Given, ", ")
}

// TooManyError indicates that more values were selected than one bill has.
type TooManyError struct{ Values []approval.Field }

func (*TooManyError) Error() string {
	return "such a bill has at most two values: choose them with --sum"
}
