package approval

import (
	"math/big"
	"strings"
)

// UncertaintySuffix is the name suffix of a value that gives the expanded uncertainty (k = 2) of another value. The
// two values should have the same unit and scale.
const UncertaintySuffix = "_expanded_uncertainty"

// Uncertainty finds, among a result's values, the expanded uncertainty of the given value, and converts it to that
// value's unit. The conversion is exact: it keeps the number, so the scale may differ from that of the value. There is
// no uncertainty if the units do not differ by a power of ten.
func Uncertainty(values []Value, of Value) (Value, bool) {
	for _, v := range values {
		name, isUncertainty := strings.CutSuffix(v.Name, UncertaintySuffix)
		if !isUncertainty || name != of.Name {
			continue
		}
		if v.Unit == of.Unit {
			return v, true
		}
		from, fromPower := baseUnit(v.Unit)
		to, toPower := baseUnit(of.Unit)
		if from == to && from != "1" { // an uncertainty in % or ppm may be relative to the value
			return Field{Name: v.Name, Unit: of.Unit, Scale: v.Scale + fromPower - toPower}.Value(v.Number), true
		}
	}
	return Value{}, false
}

// MentionsUncertainty reports whether the field's name says that it is an uncertainty of any kind.
func (f Field) MentionsUncertainty() bool {
	return strings.Contains(strings.ToLower(f.Name), "uncertainty")
}

// Exceeds reports whether v is greater than number times 10^scale in the same unit. The comparison is exact.
func (v Value) Exceeds(number int64, scale int) bool {
	common := min(v.Scale, scale)
	return shifted(v.Number, v.Scale-common).Cmp(shifted(number, scale-common)) > 0
}

// shifted returns number times 10^power.
func shifted(number int64, power int) *big.Int {
	factor := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(power)), nil)
	return factor.Mul(factor, big.NewInt(number))
}
