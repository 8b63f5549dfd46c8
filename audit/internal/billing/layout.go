package billing

import (
	"slices"
	"strings"

	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/core/approval"
)

// A Layout describes where a module's results have the values of a bill.
type Layout struct {
	intervals, sessions bool
	fields              []approval.Field // the billed values
	value, u            [2]int           // their indices in a result; -1 for no uncertainty
	factor              pair             // converts them to the bill's scale
}

// LayoutOf finds the named values, or all energies if there are no names. of is nil if the module is not built in.
func LayoutOf(fields []approval.Field, of *instrument.Instrument, names []string) (*Layout, error) {
	l := &Layout{intervals: of != nil && of.Intervals, sessions: of != nil && of.Session != nil, factor: pair{1, 1}}
	if l.intervals {
		fields = fields[:interval.ValueStart]
	} else if l.sessions { // for both versions of the module
		all := approval.SchemaOf(ocmf2.Schema()).Values
		fields = []approval.Field{all[ocmf2.ValueEnergy], all[ocmf2.ValueExportEnergy]}
	}
	var additive []string
	for at, f := range fields {
		if strings.HasSuffix(f.Name, approval.UncertaintySuffix) {
			continue
		}
		additive = append(additive, f.Name)
		energy := strings.HasSuffix(f.Unit, "Wh") || strings.HasSuffix(f.Unit, "J")
		if !slices.Contains(names, f.Name) && (len(names) > 0 || !energy) {
			continue
		}
		n := len(l.fields)
		if n >= len(l.value) {
			l.fields = append(l.fields, f)
			continue
		}
		l.fields, l.value[n] = append(l.fields, f), at
		l.u[n] = slices.IndexFunc(fields, func(u approval.Field) bool {
			return u.Name == f.Name+approval.UncertaintySuffix && u.Unit == f.Unit && u.Scale == f.Scale
		})
	}
	if len(l.fields) < max(1, len(union(nil, names...))) {
		return nil, &NoRegisterError{Given: additive}
	}
	if len(l.fields) > len(l.value) {
		return nil, &TooManyError{Values: l.fields}
	}
	return l, nil
}

// NoRegisterError indicates that a meter measures no energy, or lacks one of the requested values.
type NoRegisterError struct{ Given []string }

func (e *NoRegisterError) Error() string {
	return "the meter measures no energy, or has no value of that name: use --sum to choose one of the additive " +
		"values " + strings.Join(e.Given, ", ")
}

// TooManyError indicates that more values were selected than one bill has.
type TooManyError struct{ Values []approval.Field }

func (*TooManyError) Error() string {
	return "such a bill has at most two values: choose them with --sum"
}
