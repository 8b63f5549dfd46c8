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

// Next returns the next version of a meter's parameters. It copies the newest version and calls the callback on the
// copy. It then applies the given human-readable values, such as "channel_spacing": "2.5 m". The new version has no
// header or effective time yet. The second result is the newest approval of the module. If there is none, that result
// is nil and the ledger will refuse the draft.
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

// Values returns a statement that has a copy of the values of p, and no other field.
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
	edit(m)
	if terms, err = typeapproval.Approved(ledger, digest.Digest(m.GetAlgorithm())); err != nil {
		return nil, nil, err
	}
	// A module with more parameters inherits the old values by name, and uses its defaults for the rest.
	extended := terms != nil && terms.Module != before.Algorithm && len(terms.Schema.Parameters) > len(before.Values) &&
		slices.Equal(m.GetParameters(), before.Values)
	if len(named) > 0 || extended {
		old, err := typeapproval.Approved(ledger, before.Algorithm)
		if err != nil {
			return nil, nil, err
		}
		if terms == nil || old == nil {
			return nil, nil, &ValuesError{"the module is not approved, so its parameters have no names: give all of them " +
				"with --values"}
		}
		m.Parameters, err = statement.Parameters(&terms.Schema, named, approval.Values(old.Schema.Parameters, before.Values))
		if err != nil && len(named) == 0 {
			err = fits(terms, before.Values)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return m, terms, fits(terms, m.GetParameters())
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
