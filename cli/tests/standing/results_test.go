package standing

// This file is the part of the model that reads a module's result, and applies a national table to it.

import (
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

const (
	uncertaintySuffix = "_expanded_uncertainty"
	largest           = 1_000_000_000_000 // the highest value to which a table applies
	tableStep         = 1000              // every table rounds down to a multiple of it
)

// A unit is ten to some power of its kind's first unit. Units of different kinds cannot be converted.
type unit struct {
	name, kind string
	power      int
}

// units lists the units of the generated schemas. A kind that begins like another is the same physical quantity, but
// the factor is not a power of ten, or the spelling is not known. An uncertainty in another dimensionless unit than
// its value's may be relative, so each of those units is a separate kind.
var units = []unit{
	{"L", "volume", 0}, {"l", "volume", 0}, {"mL", "volume", -3}, {"cl", "volume", -2}, {"m³", "volume", 3},
	{"m3", "volume", 3}, {"dm3", "volume", 0}, {"cm³", "volume", -3}, {"gal", "volume in gallons", 0},
	{"g", "mass", 0}, {"kg", "mass", 3}, {"t", "mass", 6}, {"µg", "mass", -6}, {"KG", "mass in capitals", 0},
	{"Wh", "energy", 0}, {"kWh", "energy", 3}, {"MWh", "energy", 6}, {"mWh", "energy", -3}, {"MJ", "energy in J", 6},
	{"m/h", "speed", 0}, {"km/h", "speed", 3}, {"m/s", "speed per s", 0}, {"mm/s", "speed per s", -3},
	{"m/ms", "speed per ms", 0},
	{"1/K", "coefficient", 0}, {"ppm/K", "coefficient", -6}, {"K-1", "coefficient as a power", 0},
	{"1", "ratio", 0}, {"%", "ratio in %", -2}, {"ppm", "ratio in ppm", -6},
}

func unitNamed(name string) unit {
	if i := slices.IndexFunc(units, func(u unit) bool { return u.name == name }); i >= 0 {
		return units[i]
	}
	return unit{name: name, kind: name}
}

// convertedScale returns the scale that the numbers of a field have in another unit, and false if there is none.
func convertedScale(f schema.Field, to string) (int, bool) {
	source := unitNamed(f.Unit)
	target := unitNamed(to)
	return f.Scale + source.power - target.power, source.kind == target.kind
}

// exactly returns a number times ten to the power of scale.
func exactly(number int64, scale int) *big.Rat {
	exact := big.NewRat(number, 1)
	for range scale {
		exact.Mul(exact, big.NewRat(10, 1))
	}
	for range -scale {
		exact.Quo(exact, big.NewRat(10, 1))
	}
	return exact
}

func floor(r *big.Rat) *big.Int { return new(big.Int).Div(r.Num(), r.Denom()) }

// An output is what a module returned, with the approval's description of the values.
type output struct {
	fields  []schema.Field
	code    uint32
	numbers []int64
}

// measured reports whether the module gave a value.
func (o output) measured() bool { return o.code == 0 && o.defect() == "" }

// defect returns why an output that is no refusal is invalid, or an empty string.
func (o output) defect() string {
	if o.code != 0 {
		return ""
	}
	if len(o.numbers) != len(o.fields) {
		return "another number of values"
	}
	var starts, ends bool
	for i, f := range o.fields {
		number := o.numbers[i]
		isExtreme := number == math.MinInt64 || number == math.MaxInt64
		switch {
		case isExtreme && f.Unit != schema.Bits:
			return "an extreme"
		case number < 0 && strings.HasSuffix(f.Name, uncertaintySuffix):
			return "a negative uncertainty"
		case f.Scale != 0 && (isStart(f) || isEnd(f)):
			return "a time in another scale"
		case f.Unit != schema.UnixTime && (isStart(f) || isEnd(f)):
			return "a time in another unit"
		}
		starts = starts || isStart(f)
		ends = ends || isEnd(f)
	}
	if starts != ends {
		return "half a period"
	}
	return ""
}

func isStart(f schema.Field) bool {
	return strings.Contains(f.Unit, " since ") && slices.Contains([]string{"begun_at", "starts_at"}, f.Name)
}

func isEnd(f schema.Field) bool {
	return strings.Contains(f.Unit, " since ") && slices.Contains([]string{"ended_at", "ends_at"}, f.Name)
}

// index returns the position of the value with a name, or -1.
func (o output) index(name string) int {
	return slices.IndexFunc(o.fields, func(f schema.Field) bool { return f.Name == name })
}

// uncertainty returns the uncertainty of a value in that value's unit, as a number and as it is shown. The number is
// nil if the output has no uncertainty that can be converted.
func (o output) uncertainty(of schema.Field) (exact *big.Rat, shown string) {
	i := o.index(of.Name + uncertaintySuffix)
	if i < 0 {
		return nil, ""
	}
	scale, convertible := convertedScale(o.fields[i], of.Unit)
	if !convertible {
		return nil, ""
	}
	exact = exactly(o.numbers[i], scale)
	shown = exact.FloatString(max(0, -scale))
	return exact, shown
}

// mentionsUncertainty reports whether the manufacturer appears to state an uncertainty.
func (o output) mentionsUncertainty() bool {
	return slices.ContainsFunc(o.fields, func(f schema.Field) bool {
		return strings.Contains(strings.ToLower(f.Name), "uncertainty")
	})
}

// permissible returns a table's permissible error for a value, in the table's unit and scale.
func (t *statement) permissible(value int64) *big.Rat {
	if t.ppm == 0 {
		return big.NewRat(t.deduct, 1)
	}
	return new(big.Rat).Mul(big.NewRat(value, 1), big.NewRat(t.ppm, 1_000_000))
}

// excess returns by how much the uncertainty of a table's value exceeds the permissible error, in the table's unit.
// It returns nil if the output lacks that value or its uncertainty.
func (o output) excess(t *statement) *big.Rat {
	i := slices.IndexFunc(o.fields, t.value.Same)
	uncertainty, _ := o.uncertainty(t.value)
	if i < 0 || uncertainty == nil {
		return nil
	}
	limit := new(big.Rat).Mul(t.permissible(o.numbers[i]), exactly(1, t.value.Scale))
	return uncertainty.Sub(uncertainty, limit)
}

// under applies the table t to an answer whose value is that of o.
func (a answer) under(t *statement, o output) answer {
	i := slices.IndexFunc(o.fields, t.value.Same)
	applies := i >= 0 && o.numbers[i] <= largest
	switch excess := o.excess(t); {
	case !applies && t.stated: // there is nothing to deduct
	case !applies, o.numbers[i] < 0:
		return a.withoutValue()
	case t.stated:
		a.considered = o.numbers[i] / tableStep * tableStep
	case excess == nil && o.mentionsUncertainty(): // the uncertainty may be too large
		return a.withoutValue()
	case excess != nil && excess.Sign() > 0:
		a = a.withoutValue()
		a.uncertain = true
	default:
		rest := new(big.Rat).Sub(big.NewRat(o.numbers[i], 1), t.permissible(o.numbers[i]))
		a.considered = max(0, floor(rest).Int64()) / tableStep * tableStep
	}
	return a
}
