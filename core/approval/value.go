package approval

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/claim"
)

// Value is a parameter's or a result's number with what the schema says of it:
// Number times 10^Scale Unit. Name and unit are empty where no schema is known.
type Value struct {
	Name   string `json:"name,omitempty"`
	Unit   string `json:"unit,omitempty"`
	Scale  int    `json:"scale"`
	Number int64  `json:"number"`
	Text   string `json:"text"` // the number, exactly, without unit: decimal, of bits hexadecimal
}

// Value gives a number the field's name, unit and scale.
func (f Field) Value(number int64) Value {
	v := Value{Name: f.Name, Unit: f.Unit, Scale: f.Scale, Number: number, Text: Decimal(number, f.Scale)}
	if v.isBits() {
		v.Text = fmt.Sprintf("%016x", uint64(number))
	}
	return v
}

// Step is what the field's number 1 stands for: "0.001 km/h".
func (f Field) Step() string {
	if f.Unit == schema.UnixTime {
		return "1 " + f.Unit
	}
	return f.Value(1).Quantity()
}

// Values gives numbers the names, units and scales of fields, in their order. Numbers
// beyond the fields, all where there are none, stay without a name.
func Values(fields []Field, numbers []int64) []Value {
	list := make([]Value, len(numbers))
	for i, number := range numbers {
		if i < len(fields) {
			list[i] = fields[i].Value(number)
		} else {
			list[i] = Field{}.Value(number)
		}
	}
	return list
}

// Measured are a result's values as the schema, nil where none is known, reads them.
func (s *Schema) Measured(result abi.Output) []Value {
	if s == nil {
		return Values(nil, result.Values)
	}
	return Values(s.Values, result.Values)
}

// UncertaintySuffix ends the name of the value that states another one's expanded
// uncertainty (k = 2), in the same unit and scale.
const UncertaintySuffix = "_expanded_uncertainty"

// Uncertainty finds the one that a result states of one of its values.
func Uncertainty(values []Value, of Value) (Value, bool) {
	for _, v := range values {
		if v.Name == of.Name+UncertaintySuffix && v.Unit == of.Unit && v.Scale == of.Scale {
			return v, true
		}
	}
	return Value{}, false
}

func (v Value) isBits() bool { return v.Unit == schema.Bits && v.Scale == 0 }

// Quantity is the number with its unit, "87.300 km/h"; the unit 1 is not written.
func (v Value) Quantity() string {
	if v.isBits() {
		return v.Text
	}
	if v.Unit == schema.UnixTime && v.Scale == 0 {
		return time.Unix(v.Number, 0).UTC().Format(time.RFC3339)
	}
	if v.Unit == "" || v.Unit == "1" {
		return v.Text
	}
	return v.Text + " " + v.Unit
}

// CodeName is the name of a result's code: VALID, EXECUTION_FAILED, or that of the
// schema's refusal. Without a schema, nil, a refusal is named by its number.
func (s *Schema) CodeName(code uint32) string {
	switch code {
	case abi.CodeValid:
		return "VALID"
	case abi.CodeExecutionFailed:
		return "EXECUTION_FAILED"
	}
	if s != nil {
		for _, refusal := range s.Refusals {
			if refusal.Code == code {
				return refusal.Name
			}
		}
	}
	return "REFUSED_" + strconv.FormatUint(uint64(code), 10)
}

// ResultText is a module's result as a line: "VALID: speed 87.300 km/h, direction 1"; bytes
// that are no result in hexadecimal. The schema may be nil.
func (s *Schema) ResultText(result []byte) string {
	out, err := claim.ParseResult(result)
	if err != nil {
		return hex.EncodeToString(result)
	}
	text, between := s.CodeName(out.Code), ": "
	for _, v := range s.Measured(out) {
		text += between + strings.TrimSpace(v.Name+" "+v.Quantity())
		between = ", "
	}
	return text
}

// Decimal is number times 10^scale, exactly.
func Decimal(number int64, scale int) string {
	digits := strconv.FormatInt(number, 10)
	sign := ""
	if strings.HasPrefix(digits, "-") {
		sign, digits = "-", digits[1:]
	}
	if scale >= 0 {
		if number != 0 {
			digits += strings.Repeat("0", scale)
		}
		return sign + digits
	}
	if missing := 1 - scale - len(digits); missing > 0 {
		digits = strings.Repeat("0", missing) + digits
	}
	point := len(digits) + scale
	return sign + digits[:point] + "." + digits[point:]
}

// ShortDecimal is Decimal without zeros at the end of a fraction.
func ShortDecimal(number int64, scale int) string {
	text := Decimal(number, scale)
	if strings.Contains(text, ".") {
		text = strings.TrimRight(strings.TrimRight(text, "0"), ".")
	}
	return text
}

type prefixedUnit struct {
	unit  string
	power int
}

// prefixed are units of one quantity, the largest first, with their powers of ten.
var prefixed = [][]prefixedUnit{
	{{"m", 0}, {"mm", -3}, {"um", -6}},
	{{"s", 0}, {"ms", -3}, {"us", -6}, {"ns", -9}},
	{{"m/s", 0}, {"mm/s", -3}},
	{{"Hz", 0}, {"mHz", -3}},
	{{"kWh", 3}, {"Wh", 0}},
}

// Readable is the quantity as people write it, exactly: 2500000 um are "2.5 m".
func (v Value) Readable() string {
	if v.isBits() {
		return v.Text
	}
	for _, units := range prefixed {
		for _, own := range units {
			if own.unit != v.Unit {
				continue
			}
			for i, u := range units { // the largest unit of which there is at least one
				text := ShortDecimal(v.Number, v.Scale+own.power-u.power)
				if i == len(units)-1 || !strings.HasPrefix(strings.TrimPrefix(text, "-"), "0") {
					return text + " " + u.unit
				}
			}
		}
	}
	v.Text = ShortDecimal(v.Number, v.Scale)
	return v.Quantity()
}

// Scaled returns a decimal number and its unit as people read them: 47162.000 Wh become 47.162 kWh. It chooses the
// largest unit of which there is at least one, and never rounds. Other quantities keep all their digits.
func Scaled(decimal, unit string) (scaledDecimal, scaledUnit string) {
	whole, fraction, _ := strings.Cut(decimal, ".")
	number, err := strconv.ParseInt(whole+fraction, 10, 64)
	if err != nil {
		return decimal, unit
	}
	scaledDecimal, scaledUnit, _ = strings.Cut(Field{Unit: unit, Scale: -len(fraction)}.Value(number).Readable(), " ")
	if scaledUnit == unit || !slices.ContainsFunc(prefixed, func(units []prefixedUnit) bool {
		return slices.ContainsFunc(units, func(u prefixedUnit) bool { return u.unit == unit })
	}) {
		return decimal, unit
	}
	return scaledDecimal, scaledUnit
}
