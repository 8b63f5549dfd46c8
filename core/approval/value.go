package approval

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// Value is a parameter or result value with its description from the schema. It represents Number times 10^Scale
// Unit. Name and Unit are empty if no schema is known.
type Value struct {
	Name   string `json:"name,omitempty"`
	Unit   string `json:"unit,omitempty"`
	Scale  int    `json:"scale"`
	Number int64  `json:"number"`
	Text   string `json:"text"` // exact number without its unit; decimal, or hexadecimal for bits
}

// Value returns number with the field's name, unit and scale.
func (f Field) Value(number int64) Value {
	v := Value{Name: f.Name, Unit: f.Unit, Scale: f.Scale, Number: number, Text: Decimal(number, f.Scale)}
	if v.isBits() {
		v.Text = fmt.Sprintf("%016x", uint64(number))
	}
	if v.isOBIS() {
		v.Text = obis(number)
	}
	return v
}

// Values pairs numbers with the names, units and scales of fields, in order. Numbers without a corresponding field
// have no name.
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

// Measured returns a result's values as the schema describes them. s may be nil if no schema is known.
func (s *Schema) Measured(result abi.Output) []Value {
	if s == nil {
		return Values(nil, result.Values)
	}
	return Values(s.Values, result.Values)
}

func (v Value) isBits() bool { return v.Unit == schema.Bits && v.Scale == 0 }

func (v Value) isOBIS() bool { return v.Unit == schema.OBIS && v.Scale == 0 }

// Quantity returns the number with its unit, such as "87.300 km/h". The dimensionless unit "1" is omitted.
func (v Value) Quantity() string {
	if v.isBits() || v.isOBIS() {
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

// obis formats a value with the unit schema.OBIS in hexadecimal groups, as OCMF does.
func obis(n int64) string {
	switch n {
	case 0:
		return "none"
	case 1:
		return "not named"
	}
	return fmt.Sprintf("%02X-%02X:%02X.%02X.%02X*%02X", uint64(n)>>40, n>>32&255, n>>24&255, n>>16&255, n>>8&255, n&255)
}

// CodeName returns the name of a result's code: VALID, EXECUTION_FAILED, INVALID_RESULT, or that of the schema's
// refusal. If s is nil, a refusal is named by its number.
func (s *Schema) CodeName(code uint32) string {
	switch code {
	case abi.CodeValid:
		return "VALID"
	case abi.CodeExecutionFailed:
		return "EXECUTION_FAILED"
	case CodeInvalidResult:
		return InvalidResult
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

// Decimal formats number times 10^scale exactly.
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

// ShortDecimal is like Decimal but omits trailing zeros in the fraction.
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

// prefixed lists the units of each quantity, largest first, with their powers of ten.
var prefixed = [][]prefixedUnit{
	{{"m", 0}, {"mm", -3}, {"um", -6}},
	{{"s", 0}, {"ms", -3}, {"us", -6}, {"ns", -9}},
	{{"m/s", 0}, {"mm/s", -3}},
	{{"Hz", 0}, {"mHz", -3}},
	{{"kWh", 3}, {"Wh", 0}},
}

// Readable formats the quantity exactly, in a convenient unit: 2500000 um becomes "2.5 m".
func (v Value) Readable() string {
	if v.isBits() || v.isOBIS() {
		return v.Text
	}
	for _, units := range prefixed {
		for _, own := range units {
			if own.unit != v.Unit {
				continue
			}
			for i, u := range units { // find the largest unit in which the value is at least 1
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

// Scaled converts a decimal number to a more readable unit: 47162.000 Wh becomes 47.162 kWh. It chooses the largest
// unit in which the number is at least 1, and never rounds. A quantity that is not converted keeps all its digits.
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
