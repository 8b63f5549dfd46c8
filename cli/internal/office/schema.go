package office

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// This file fits the forms that set a meter's parameters to the schema of the chosen module.

// schemaFields marks the place of the module's parameters in a form.
var schemaFields = field{Name: "parameters", Type: "schema"}

func (f *form) followsSchema() bool {
	return slices.ContainsFunc(f.fields, func(in field) bool { return in.Type == schemaFields.Type })
}

// A selection determines the fields of a form.
type selection struct {
	module  typeapproval.Module // zero if the user has yet to choose one
	implied typeapproval.Module // the one that applies if the form names none
	isNew   bool
	facts   statement.Facts   // what the form must state; empty unless the meter is new
	setting *claim.Parameters // what the form starts from; nil if the meter is new or was not found
	current []approval.Value  // the parameters of setting
}

// certain reports whether the meter is new or was found, so that current is complete.
func (c *selection) certain() bool { return c.isNew || c.setting != nil }

// site returns the site that the form starts from, or nil.
func (c *selection) site() *recordv1.Site {
	if c.setting == nil {
		return nil
	}
	return c.setting.Site
}

func (c *selection) instrument() (*instrument.Instrument, *instrument.Module) {
	return instrument.For(c.module.Schema.Definition())
}

// assumes reports whether a parameter is that of an instrument.Assumption.
func (c *selection) assumes(name string) bool {
	isAbout := func(a instrument.Assumption) bool { return a.Parameter == name }
	return slices.ContainsFunc(statement.Assumptions(&c.module.Schema), isAbout)
}

// contradicted returns the current parameters that are not zero, although the module assumes so.
func (c *selection) contradicted() (fields []approval.Field) {
	for _, v := range c.current {
		if statement.CheckAssumptions(&c.module.Schema, nil, []approval.Value{v}) != nil {
			fields = append(fields, approval.Field{Name: v.Name, Unit: v.Unit, Scale: v.Scale})
		}
	}
	return fields
}

// selected returns the module that the form names, or else that of its meter, or else the network's default.
func (r *request) selected(f *form, values url.Values) (*selection, error) {
	all, err := r.modules()
	if err != nil {
		return nil, err
	}
	c := &selection{isNew: f.Name == batch.Register}
	c.module, _ = typeapproval.Choose(all, "") // not every network has a default.
	choose := func(id string) {
		if at := slices.IndexFunc(all, func(m typeapproval.Module) bool { return m.Digest.String() == id }); at >= 0 {
			c.module = all[at]
		}
	}
	if !c.isNew {
		// Drafting reports a meter that is missing or unknown.
		if p, err := r.setting(values); err == nil {
			choose(p.Algorithm.String())
			c.current = approval.Values(c.module.Schema.Parameters, p.Values)
			c.setting = p
		}
	}
	c.implied = c.module
	choose(strings.TrimSpace(values.Get("module")))
	if c.isNew {
		c.facts = statement.FactsOf(&c.module.Schema, r.desk.Simulated)
	}
	return c, nil
}

// setting returns the parameters that a form changes or corrects.
func (r *request) setting(values url.Values) (*claim.Parameters, error) {
	id := strings.TrimSpace(values.Get("meter"))
	life, err := r.desk.MeterLife(r.Context(), cmp.Or(record.NearID(id), id))
	if err != nil {
		return nil, err
	}
	number, _ := strconv.ParseUint(values.Get("statement"), 10, 64) // 0 selects the newest parameters.
	return life.Setting(number)
}

// fitted returns the form with the fields that apply to the selected module.
func (r *request) fitted(f *form, values url.Values) (*form, error) {
	if !f.followsSchema() {
		return f, nil
	}
	c, err := r.selected(f, values)
	if err != nil {
		return nil, err
	}
	_, module := c.instrument()
	fitted := *f
	fitted.fields = nil
	for _, in := range f.fields {
		switch in.Name {
		case schemaFields.Name:
			fitted.fields = append(fitted.fields, r.parameterFields(c, in.section)...)
			continue
		case "lane":
			if !module.OnRoad() && c.site().GetLane() == 0 && values.Get(in.Name) == "" {
				continue
			}
		case "rate":
			in.Limits = r.rateLimits(c)
		case "module":
			in.Required = c.isNew && c.implied.Digest.IsZero()
			in.Refreshes = true
		}
		in.Required = in.Required || slices.Contains(c.facts.Fields, in.Name)
		if !in.Required && in.Type != "checkbox" {
			in.Empty = r.whenEmpty(in.Name, c)
		}
		fitted.fields = append(fitted.fields, in)
	}
	return &fitted, nil
}

// The names of the fields for parameters. A speed meter's spacing and a charging station's key have their own columns
// in a table.
const (
	spacingField    = "spacing"
	stationKeyField = "station-key"
	parameterPrefix = "parameter-"
)

// parameterName returns the name of a parameter's field. The name depends on the unit, so that a number that was typed
// under one unit is never read in another.
func parameterName(p approval.Field) string {
	return parameterPrefix + digest.Plain([]byte(p.Name+"\x00"+p.Unit)).String()
}

// parameterFields returns the fields for the selected module's parameters. They are in the given section, unless they
// are folded away.
func (r *request) parameterFields(c *selection, section string) (fields []field) {
	of, module := c.instrument()
	if of.Session != nil {
		return within(section, r.stationKey(c))
	}
	for _, p := range slices.Concat(c.module.Schema.Parameters, c.contradicted()) {
		in := r.parameterField(p, of.Name != "")
		in.Limits = r.limits(&in, c)
		r.settleEmpty(&in, c)

		// Only a module that names the parameters of each meter implies that the others rarely change.
		isRare := len(module.PerMeter) > 0 && !slices.Contains(module.PerMeter, p.Name) && !c.assumes(p.Name)
		in.section = section
		if isRare && !in.Required {
			in.section = rareSection
		}
		fields = append(fields, in)
	}
	return fields
}

func (r *request) parameterField(p approval.Field, builtIn bool) field {
	in := field{Name: parameterName(p), Type: "text", parameter: p, label: p.Name}
	if builtIn {
		in.label = cmp.Or(r.words["term."+p.Name], p.Name)
		in.hint = r.words["hint."+p.Name]
	}
	switch {
	case builtIn && p.Name == statement.Spacing:
		return field{Name: spacingField, Type: "text", parameter: p}
	case builtIn && slices.Contains(unusualUnits, p.Unit):
		in.needsUnit = true
		in.hint = strings.TrimSpace(in.hint + " " + r.say("hint.with-unit", r.say("units."+p.Unit)))
	case p.Unit != "1":
		in.label += " (" + symbol(p.Unit) + ")"
	}
	return in
}

// stationKey returns the field for a charging station's key, which only a meter that has one can keep.
func (r *request) stationKey(c *selection) field {
	before, _ := instrument.For(c.implied.Schema.Definition())
	lacksKey := c.setting != nil && before.Session == nil
	if c.isNew || lacksKey {
		return text(stationKeyField).must()
	}
	in := text(stationKeyField)
	in.Empty = r.say("empty.unchanged")
	return in
}

// refuseStale records a fault for each value that was typed for a parameter that the selected module lacks, or has in
// another unit.
func (s *submission) refuseStale() {
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		isParameter := name == spacingField || name == stationKeyField || strings.HasPrefix(name, parameterPrefix)
		if isParameter && s.text(name) != "" && !s.has(name) {
			s.fault("module", "fault.stale", s.text(name))
		}
	}
}

// cell returns a field's heading and value in a table.
func (s *submission) cell(f field) (heading, value string) {
	if !strings.HasPrefix(f.Name, parameterPrefix) {
		return f.Name, s.text(f.Name)
	}
	return "parameter " + f.parameter.Name, s.withUnit(f)
}

// fieldOf returns the name of the field that a table's fault names by its column.
func (s *submission) fieldOf(column string) string {
	if s.has(column) {
		return column
	}
	for _, f := range s.form.fields {
		if f.parameter.Name != "" && f.parameter.Name == strings.TrimPrefix(column, "parameter ") {
			return f.Name
		}
	}
	return column
}
