package batch

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/parameters"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// This file is the three-way merge of a meter's parameters, for redrafts and for exported lists. A field keeps its
// recorded value unless the draft changed it. If both changed it, to different values, that is a conflict.

// A conflict is a field that both a draft and a recorded statement changed. Its values are formatted for a message.
type conflict struct {
	field                       string
	column                      string // of the field in a table
	ancestor, recorded, drafted string
}

func (c conflict) String() string {
	return fmt.Sprintf("%s: was %s, is now %s, drafted as %s", c.field, c.ancestor, c.recorded, c.drafted)
}

// errConflicts returns the refusal of a redraft.
func errConflicts(conflicts ...conflict) error {
	texts := make([]string, len(conflicts))
	for i, c := range conflicts {
		texts[i] = c.String()
	}
	return fmt.Errorf("the draft conflicts with a change that was recorded meanwhile (%s): decide which is right, and "+
		"draft the change again with the command or the form that made it", strings.Join(texts, "; "))
}

// absent is the value of a field that a version does not have.
const absent = "none"

// A side is one of the versions in a merge. Only its values count, and its site is not nil.
type side = *recordv1.MeterParameters

// A merge combines a draft with the recorded values.
type merge struct {
	// ancestors are the values that the drafter started from. If there are several candidates, the likeliest is
	// first, and a field counts as unchanged only if it is so for all of them.
	ancestors         []side
	recorded, drafted side
	modules           []typeapproval.Module

	kept      []string // the fields in which the result has a recorded change
	conflicts []conflict
}

// mergeInto gives a draft the changes that were recorded since its ancestor. The draft is unusable if the merge has
// conflicts. The modules name the parameters.
func mergeInto(draft *recordv1.MeterParameters, ancestors []*claim.Parameters, recorded *claim.Parameters,
	modules []typeapproval.Module) *merge {
	if draft.Site == nil {
		draft.Site = new(recordv1.Site)
	}
	m := &merge{recorded: parameters.Values(recorded), drafted: draft, modules: modules}
	for _, p := range ancestors {
		m.ancestors = append(m.ancestors, parameters.Values(p))
	}

	module := func(s side) digest.Digest { return digest.Digest(s.GetAlgorithm()) }
	if chosen := choose(m, "module", "module", module, m.moduleName); len(m.conflicts) == 0 {
		draft.Parameters = m.parametersFor(chosen)
		draft.Algorithm = chosen.GetAlgorithm()
	}

	hertz := func(n uint64) string { return rate.Value(int64(n)).Readable() }
	degrees := func(n int32) string { return approval.ShortDecimal(int64(n), -7) }
	number := func(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
	mergeField(m, "sample rate", "rate", func(s side) *uint64 { return &s.SampleRateMillihertz }, hertz)
	mergeField(m, "site", "site", func(s side) *string { return &s.Site.Name }, strconv.Quote)
	mergeField(m, "lane", "lane", func(s side) *uint32 { return &s.Site.Lane }, number)
	mergeField(m, "latitude", "latitude", func(s side) *int32 { return &s.Site.LatitudeE7 }, degrees)
	mergeField(m, "longitude", "longitude", func(s side) *int32 { return &s.Site.LongitudeE7 }, degrees)
	mergeField(m, "seal", "seal", func(s side) *string { return &s.Seal }, strconv.Quote)
	mergeField(m, "national table", "table", func(s side) *string { return &s.NationalTable }, strconv.Quote)
	return m
}

// mergeField sets one field of the draft.
func mergeField[T comparable](m *merge, name, column string, field func(side) *T, format func(T) string) {
	value := func(s side) T { return *field(s) }
	*field(m.drafted) = value(choose(m, name, column, value, format))
}

// choose returns the side whose value a field gets. After a conflict, that is the draft.
func choose[T comparable](m *merge, name, column string, value func(side) T, format func(T) string) side {
	recorded := value(m.recorded)
	drafted := value(m.drafted)
	changed := slices.IndexFunc(m.ancestors, func(s side) bool { return value(s) != recorded })
	edited := slices.ContainsFunc(m.ancestors, func(s side) bool { return value(s) != drafted })
	switch {
	case changed < 0 || recorded == drafted:
		return m.drafted
	case !edited:
		m.kept = append(m.kept, name)
		return m.recorded
	}
	m.conflicts = append(m.conflicts,
		conflict{name, column, format(value(m.ancestors[changed])), format(recorded), format(drafted)})
	return m.drafted
}

// parametersFor merges the module parameters by name and quantity, and returns them in the steps of the module of
// target. A change that this module cannot hold exactly is a conflict.
func (m *merge) parametersFor(target side) []int64 {
	var names []string
	for _, v := range slices.Concat(m.named(m.drafted), m.named(m.recorded)) {
		if !slices.Contains(names, v.Name) {
			names = append(names, v.Name)
		}
	}

	wanted := m.named(target)
	numbers := make([]int64, len(wanted))
	for _, name := range names {
		hasName := func(v approval.Value) bool { return v.Name == name }
		quantity := func(s side) string {
			values := m.named(s)
			if i := slices.IndexFunc(values, hasName); i >= 0 {
				return values[i].Readable()
			}
			return absent
		}
		chosen := m.named(choose(m, name, parameterColumn(name), quantity, func(text string) string { return text }))
		from := slices.IndexFunc(chosen, hasName)
		to := slices.IndexFunc(wanted, hasName)
		if to < 0 {
			continue // choose has reported a conflict if the other side changed it
		}
		exact := false
		if from >= 0 {
			numbers[to], exact = inStepsOf(wanted[to], chosen[from])
		}
		if !exact {
			field := fmt.Sprintf("%s in module %s", name, m.moduleName(digest.Digest(target.GetAlgorithm())))
			m.conflicts = append(m.conflicts,
				conflict{field, parameterColumn(name), quantity(m.ancestors[0]), quantity(m.recorded), quantity(m.drafted)})
		}
	}
	return numbers
}

// inStepsOf returns v in the unit and scale of like, and reports whether that is exact.
func inStepsOf(like, v approval.Value) (int64, bool) {
	if v.Unit == like.Unit && v.Scale == like.Scale {
		return v.Number, true
	}
	field := approval.Field{Name: like.Name, Unit: like.Unit, Scale: like.Scale}
	number, err := field.Parse(approval.Decimal(v.Number, v.Scale) + " " + v.Unit)
	return number, err == nil
}

// named returns the module parameters of a side. A parameter without a name matches none of another module.
func (m *merge) named(s side) []approval.Value {
	module := digest.Digest(s.GetAlgorithm())
	values := approval.Values(m.module(module).Schema.Parameters, s.GetParameters())
	for i := range values {
		if values[i].Name == "" {
			values[i].Name = fmt.Sprintf("parameter %d of module %s", i+1, module)
		}
	}
	return values
}

// module returns the zero Module for one that is not approved.
func (m *merge) module(sum digest.Digest) typeapproval.Module {
	for _, module := range m.modules {
		if module.Digest == sum {
			return module
		}
	}
	return typeapproval.Module{}
}

func (m *merge) moduleName(sum digest.Digest) string {
	module := m.module(sum)
	if module.Name == "" {
		return sum.Short()
	}
	return fmt.Sprintf("%s %s (%s)", module.Name, module.Version, sum.Short())
}
