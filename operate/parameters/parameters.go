// Package parameters drafts new parameters of a registered meter, which a notified body then signs.
//
// Source: docs/formats.md, MeterParameters. The ledger validates them in core/state/parameters.go.
package parameters

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// ValuesError reports that the values of a draft do not match its module.
type ValuesError struct{ text string }

func (e *ValuesError) Error() string { return e.text }

// Next returns the next version of a meter's parameters. It copies the newest version and calls edit on the copy. The
// new version has no header or effective time yet. terms is the newest approval of the module. If there is none, terms
// is nil and the ledger will refuse the draft.
//
// named has human-readable values, such as "channel_spacing": "2.5 m", which take precedence. The other values are
// those that edit has assigned to the field Parameters, or changed in it, in the steps of the new module. If edit
// leaves that field alone, Next carries them over from the newest version, as [statement.Parameters] does.
func Next(ledger state.View, meter *statev1.Meter, named map[string]string,
	edit func(*recordv1.MeterParameters)) (m *recordv1.MeterParameters, terms *approval.Approval, err error) {
	before, err := state.ParametersAt(meter, math.MaxInt64)
	if err != nil {
		return nil, nil, err
	}
	m, terms, err = Edit(ledger, before, named, edit)
	if m != nil {
		m.Version = state.NextVersion(meter)
	}
	return m, terms, err
}

// Values returns a statement with a copy of the module, sample rate, module parameters, site, seal and national table
// of p. It sets no other field.
func Values(p *claim.Parameters) *recordv1.MeterParameters {
	m := &recordv1.MeterParameters{
		Algorithm: p.Algorithm.Bytes(), SampleRateMillihertz: p.SampleRateMillihertz, Parameters: slices.Clone(p.Values),
		Site: new(recordv1.Site), Seal: p.Seal, NationalTable: p.NationalTable,
	}
	proto.Merge(m.Site, p.Site)
	return m
}

// Edit is like Next, but starts from the given parameters and sets no version number.
func Edit(ledger state.View, before *claim.Parameters, named map[string]string,
	edit func(*recordv1.MeterParameters)) (m *recordv1.MeterParameters, terms *approval.Approval, err error) {
	m = Values(before)
	offered := m.GetParameters()
	edit(m)
	module := digest.Digest(m.GetAlgorithm())
	if terms, err = typeapproval.Approved(ledger, module); err != nil {
		return nil, nil, err
	}

	start := *before
	if isReplaced(offered, m.GetParameters()) || !slices.Equal(m.GetParameters(), before.Values) {
		if err := fits(terms, m.GetParameters()); err != nil {
			return m, terms, err
		}
		start.Algorithm = module
		start.Values = m.GetParameters()
	}
	if module != start.Algorithm || len(named) > 0 {
		if m.Parameters, err = carry(ledger, &start, module, named); err != nil {
			return nil, nil, err
		}
	}
	return m, terms, fits(terms, m.GetParameters())
}

// isReplaced reports whether after is another slice than before, even if their values are equal.
func isReplaced(before, after []int64) bool {
	return len(before) > 0 && len(after) > 0 && &before[0] != &after[0]
}

// carry returns a module's parameters: the named ones, and otherwise the quantities of the same name in before.
func carry(ledger state.View, before *claim.Parameters, module digest.Digest,
	named map[string]string) ([]int64, error) {
	from, err := schemaOf(ledger, before.Algorithm)
	if err != nil {
		return nil, err
	}
	to, err := schemaOf(ledger, module)
	if err != nil {
		return nil, err
	}
	values, err := statement.Parameters(to, named, approval.Values(from.Parameters, before.Values))
	if err != nil && len(named) == 0 {
		return nil, &ValuesError{fmt.Sprintf("%v (use --parameter NAME=VALUE)", err)}
	}
	return values, err
}

// schemaOf returns the schema of a module that is approved or built in.
func schemaOf(ledger state.View, module digest.Digest) (*approval.Schema, error) {
	terms, err := typeapproval.Approved(ledger, module)
	if err != nil {
		return nil, err
	}
	if terms != nil {
		return &terms.Schema, nil
	}
	if schema, _ := statement.BuiltIn(module); schema != nil {
		return schema, nil
	}
	return nil, &ValuesError{"the module is not approved, so its parameters have no names: record its approval first, " +
		"or give all of them with --values"}
}

// fits checks that there are as many values as the module has parameters.
func fits(terms *approval.Approval, values []int64) error {
	if terms == nil || len(values) == len(terms.Schema.Parameters) {
		return nil
	}
	names := make([]string, len(terms.Schema.Parameters))
	for i, f := range terms.Schema.Parameters {
		names[i] = fmt.Sprintf("%s (in %s)", f.Name, f.Step())
	}
	return &ValuesError{fmt.Sprintf("%d values were given, but module %s %s has %d parameters; give all of them with "+
		"--values, in this order: %s",
		len(values), terms.ModuleName, terms.ModuleVersion, len(names), strings.Join(names, ", "))}
}
