package office

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/text/kmh"
)

// This file writes a form's quantities in the units that examiners use. Drafting parses them.
//
// Invariant: a number without a unit is read in the unit that its label names, which is that of all earlier releases,
// and the field's texts use the same unit. A field whose label names no unit refuses such a number.

// unusualUnits are the units of built-in modules in which no examiner thinks.
var unusualUnits = []string{"um", "mm/s"}

// symbols maps the units that schemas spell in ASCII to their symbols.
var symbols = map[string]string{"us": "µs", "permille": "‰"}

func symbol(unit string) string { return cmp.Or(symbols[unit], unit) }

// quantity writes a number of a parameter's steps exactly, in the unit of its field.
func (l *language) quantity(in *field, number int64) string {
	v := in.parameter.Value(number)
	switch {
	case in.Name == spacingField: // the modules count micrometres
		return l.decimal(approval.ShortDecimal(number, -3) + " mm")
	case in.needsUnit:
		return l.inKmh(v.Readable())
	case v.Unit == schema.Bits, v.Unit == schema.OBIS:
		return v.Text
	case v.Unit == "1":
		return l.decimal(approval.ShortDecimal(number, v.Scale))
	}
	return l.decimal(approval.ShortDecimal(number, v.Scale)) + " " + symbol(v.Unit)
}

// inKmh is like decimal, but converts a speed to km/h.
func (l *language) inKmh(text string) string {
	if speed, ok := kmh.Convert(text); ok {
		text = speed
	}
	return l.decimal(text)
}

// parameter is like decimal for the value of a named parameter. It gives a speed meter's limits in km/h too.
func (l *language) parameter(name, text string) string {
	isLimit := name == "min_speed" || name == "max_speed"
	if speed, ok := kmh.Convert(text); ok && isLimit {
		return l.decimal(speed) + " (" + l.decimal(text) + ")"
	}
	return l.decimal(text)
}

func (l *language) hertz(millihertz int64) string {
	return l.decimal(approval.ShortDecimal(millihertz, -3) + " Hz")
}

// rateLimits describes the sample rates that the selected module accepts. It returns "" unless they are a range.
func (r *request) rateLimits(c *selection) string {
	_, m := instrument.ByModule(c.module.Digest)
	if m == nil || m.Rates.Least == m.Rates.Most {
		return ""
	}
	return r.say("limits", r.hertz(m.Rates.Least), r.hertz(m.Rates.Most))
}

// limits describes the values that the selected module accepts for a parameter. It omits a limit that depends on
// another parameter, which the examiner may be about to change.
func (r *request) limits(in *field, c *selection) string {
	_, m := instrument.ByModule(c.module.Digest)
	at := slices.Index(c.module.Schema.Parameters, in.parameter)
	if m == nil || m.Ranges == nil || at < 0 || at >= len(m.Typical) {
		return ""
	}
	changed := slices.Clone(m.Typical)
	for i := range changed {
		changed[i] = 2*changed[i] + 1
	}
	accepted := m.Ranges(m.Typical)[at]
	other := m.Ranges(changed)[at]
	hasLeast := accepted.Least == other.Least && accepted.Least != 0
	hasMost := accepted.Most == other.Most

	switch {
	case hasLeast && hasMost:
		return r.say("limits", r.quantity(in, accepted.Least), r.quantity(in, accepted.Most))
	case hasLeast:
		return r.say("limits.least", r.quantity(in, accepted.Least))
	case hasMost:
		return r.say("limits.most", r.quantity(in, accepted.Most))
	}
	return ""
}

var bareNumber = regexp.MustCompile(`^[-+]?[\d.,]+([eE][-+]?\d+)?$`)

// withUnit returns the text of a parameter's field. A number without a unit gets the one in the label, or a fault.
func (s *submission) withUnit(f field) string {
	value := strings.Replace(s.text(f.Name), "−", "-", 1) // bareNumber has only the ASCII sign
	unit := f.parameter.Unit
	if unit == "1" || unit == schema.Bits || !bareNumber.MatchString(value) {
		return value
	}
	if f.needsUnit {
		s.fault(f.Name, "fault.unit", value, s.say("units."+unit))
	}
	return value + " " + unit
}

// offerNearest handles drafting's reason for refusing a field if that is a speed between two steps of the module. It
// puts the nearest speed into the field and records a fault, so the examiner sees that speed before it is drafted. It
// reports false for any other reason.
func (s *submission) offerNearest(name, reason string) bool {
	at := slices.IndexFunc(s.form.fields, func(f field) bool { return f.Name == name })
	if at < 0 {
		return false
	}
	typed := s.text(name)
	_, err := kmh.Parse(s.form.fields[at].parameter, strings.ReplaceAll(typed, ",", "."))
	inexact, ok := errors.AsType[*kmh.InexactError](err)
	if !ok || !strings.HasSuffix(inexact.Error(), reason) {
		return false
	}
	nearest := s.decimal(inexact.Nearest)
	s.values.Set(name, nearest)
	s.fault(name, "fault.inexact", typed, s.decimal(inexact.Field.Value(1).Quantity()), nearest)
	return true
}
