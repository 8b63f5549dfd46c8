package receipt

import (
	"cmp"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
)

// Figure is one result formatted for display. Each quantity is exact and includes its unit.
type Figure struct {
	Name        string // name of the measured value; empty if no approval names it
	Measured    string
	Uncertainty string // expanded uncertainty (k = 2); empty if the result has none
	Considered  string // the national table's result; empty if there is none
}

// Figure returns the certified or the recalculated result. It returns nil if kind is NoValue or if there is no such
// result. The figure may be used only if kind is the assessment's Use; the caller must label any other.
func (s *Summary) Figure(kind ValueKind) *Figure {
	switch {
	case s == nil:
	case kind == CertifiedValue && !s.Refused:
		return figureOf(s.Measured, &s.Considered)
	case kind == RecalculatedValue && s.Recalculated != nil:
		return figureOf(s.Recalculated.Measured, &s.Recalculated.Considered)
	}
	return nil
}

func figureOf(values []Value, c *Considered) *Figure {
	if considered := cmp.Or(c.Considered, c.NotToBeUsed); considered != "" {
		if strings.Contains(considered, ".") { // a table that rounds to whole units gives 57, not 57.000
			considered = strings.TrimSuffix(strings.TrimRight(considered, "0"), ".")
		}
		return &Figure{Name: c.Name, Measured: quantity(c.Measured, c.Unit), Uncertainty: quantity(c.Uncertainty, c.Unit),
			Considered: quantity(considered, c.Unit)}
	}
	if len(values) == 0 {
		return nil
	}
	f := &Figure{Name: values[0].Name, Measured: quantity(values[0].Text, values[0].Unit)}
	if u, ok := approval.Uncertainty(values, values[0]); ok && f.Name != "" {
		f.Uncertainty = quantity(u.Text, u.Unit)
	}
	return f
}

func quantity(decimal, unit string) string {
	if decimal == "" || unit == "" || unit == "1" {
		return decimal
	}
	decimal, unit = approval.Scaled(decimal, unit)
	return decimal + " " + unit
}

// String returns the considered value if there is one, and otherwise the measured value.
func (f *Figure) String() string {
	name := strings.ReplaceAll(cmp.Or(f.Name, "value"), "_", " ")
	if f.Considered == "" {
		return "measured " + name + " " + f.Measured
	}
	return "considered " + name + " " + f.Considered + " (measured " + f.Measured + ")"
}
