package approval

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/internal/pattern"
)

// quantity matches a number as people write it, and its unit.
var quantity = pattern.Lazy{
	Text: `^([-+]?)(\d+)(?:\.(\d+))?(?:[eE]([-+]?\d{1,3}))?(?:\s*([^\s\d.,].*)|\s+(1\s*/.+))?$`,
}

// reciprocal matches "1/K" as people also write it: "/K", "K-1", "K^-1" and "K⁻¹".
var reciprocal = pattern.Lazy{Text: `^(?:1?\s*/\s*(.+)|(\pL+)(?:\^?-1|⁻¹))$`}

// Parse converts a quantity to a whole number of the field's steps, without rounding. For example, "2.5 m" is 2500000
// if the field's unit is um. The text must include a unit unless the field has no unit.
func (f Field) Parse(text string) (int64, error) {
	if f.Value(0).isBits() {
		number, err := strconv.ParseUint(strings.TrimSpace(text), 16, 64)
		if err != nil || len(strings.TrimSpace(text)) != 16 {
			return 0, fmt.Errorf("%s: %.80q is not 64 bits in 16 hexadecimal digits", f.Name, text)
		}
		return int64(number), nil
	}
	// Word processors and spreadsheets write these characters.
	typography := strings.NewReplacer("−", "-", "\u00a0", " ", "\u202f", " ", "\u2009", " ")
	part := quantity.Match(strings.TrimSpace(typography.Replace(text)))
	if part == nil {
		return 0, fmt.Errorf("%s: %.80q is not a number with a unit: write it as in \"%s\", with a point before the fraction "+
			"and no thousands separators", f.Name, text, f.example())
	}
	unit := part[5] + part[6]
	if unit == "" {
		unit = "1"
	}
	power, known := convert(unit, f.Unit)
	if !known {
		if unit == "1" {
			return 0, fmt.Errorf("%s: %.80q has no unit: write it as in \"%s\"", f.Name, text, f.example())
		}
		return 0, fmt.Errorf("%s: the unit of %.80q is not valid for %s: write it as in \"%s\"",
			f.Name, text, f.Unit, f.example())
	}
	exponent, _ := strconv.Atoi(part[4]) // 0 if the text has no exponent
	digits, power := part[1]+part[2]+part[3], power+exponent-len(part[3])-f.Scale
	if len(digits) > 40 || power > 40 || power < -60 {
		return 0, fmt.Errorf("%s: %.80q is out of range", f.Name, text)
	}
	number, _ := new(big.Int).SetString(digits, 10) // cannot fail: the pattern matched only digits
	ten := big.NewInt(10)
	if power >= 0 {
		number.Mul(number, ten.Exp(ten, big.NewInt(int64(power)), nil))
	} else {
		rest := new(big.Int)
		number.QuoRem(number, ten.Exp(ten, big.NewInt(int64(-power)), nil), rest)
		if rest.Sign() != 0 {
			return 0, fmt.Errorf("%s: %.80q is finer than the steps of %s that the approval specifies", f.Name, text,
				f.Value(1).Quantity())
		}
	}
	if !number.IsInt64() {
		return 0, fmt.Errorf("%s: %.80q is out of range", f.Name, text)
	}
	return number.Int64(), nil
}

// convert returns the power of ten that converts between two units of the same quantity. A number without a unit is
// not accepted as a percentage.
func convert(from, to string) (power int, known bool) {
	a, powerA := baseUnit(withoutReciprocal(from))
	b, powerB := baseUnit(withoutReciprocal(to))
	return powerA - powerB, a == b && (from != "1" || to == "1" || to == "")
}

// withoutReciprocal writes a reciprocal unit with a slash, as in "1/K".
func withoutReciprocal(unit string) string {
	if part := reciprocal.Match(unit); part != nil {
		return "1/" + part[1] + part[2]
	}
	return unit
}

func (f Field) example() string { return f.Value(2500).Readable() }
