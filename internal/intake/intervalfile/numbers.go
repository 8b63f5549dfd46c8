package intervalfile

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

var (
	quantity = regexp.MustCompile(`^([-+]?(?:\d{1,40}(?:[.,]\d{0,40})?|[.,]\d{1,40})(?:[eE][-+]?\d{1,3})?)\pZ?(` +
		units + `)?$`)
	grouped = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}[.,]\d{3}$`) // the mark might separate thousands
	// clearlyGrouped matches a number whose first mark can only separate thousands.
	clearlyGrouped = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}(?:(?:(,)\d{3})+(?:\.\d+|,\d{3})|` +
		`(?:(\.)\d{3})+(?:,\d+|\.\d{3})|(?:(['’\x{a0}\x{202f}])\d{3})+(?:[.,]\d+)?|(?:( )\d{3})+[.,]\d+)` +
		`(?:\pZ?` + units + `)?$`)
	// zeroFraction matches the decimals that a spreadsheet adds to a whole number. Three zeros may be thousands.
	zeroFraction = regexp.MustCompile(`[.,]00?$`)
	otherMinus   = regexp.MustCompile(`^(?:−(.+)|\(([\d.,]+)\)|([\d.,]+)-)$`)
	noValue      = []string{"", "-", "nan", "n/a", "#n/a", "null"}
)

// splitNumber returns a cell's number, without unambiguous thousands separators, and its unit. The number is "" if the
// cell has none.
func splitNumber(cell string) (number, unit string) {
	cell = withPlainSign(cell)
	if separator := thousandsSeparator(cell); separator != "" {
		cell = strings.ReplaceAll(cell, separator, "")
	}
	if m := quantity.FindStringSubmatch(cell); m != nil {
		return m[1], m[2]
	}
	return "", ""
}

func thousandsSeparator(cell string) string {
	if m := clearlyGrouped.FindStringSubmatch(withPlainSign(cell)); m != nil {
		return cmp.Or(m[1:]...)
	}
	return ""
}

func isNumber(cell string) bool {
	number, _ := splitNumber(cell)
	return number != ""
}

func isEmpty(cell string) bool    { return slices.Contains(noValue, strings.ToLower(cell)) }
func isZero(cell string) bool     { return !strings.ContainsAny(cell, "123456789") }
func isNegative(cell string) bool { return strings.HasPrefix(withPlainSign(cell), "-") }

// withPlainSign rewrites the negative numbers of spreadsheets, such as (0.5) and 0.5-, as -0.5.
func withPlainSign(cell string) string {
	if !strings.ContainsAny(cell, "(-−") {
		return cell
	}
	return otherMinus.ReplaceAllString(cell, "-$1$2$3")
}

// An amount is the content of a cell, in counts or, for power, in microwatts.
type amount struct {
	size     uint64
	negative bool
	unit     string // in which the cell is written
}

// amountAt converts a cell.
func (r *reader) amountAt(t row, column int) (amount, error) {
	if r.isZeroCell(t, column) {
		return amount{}, nil
	}
	number, suffix := splitNumber(t.cell(column))
	if number == "" {
		return amount{}, faultAt(t.Line, column, "%.40q is not a number such as 1234.5: correct it, or "+
			"write NaN for an energy to leave a gap", t.cell(column))
	}
	if r.thousands != "" {
		number = strings.ReplaceAll(number, r.thousands, "")
	}
	unit, err := r.unitAt(t, column, suffix)
	switch {
	case err != nil:
		return amount{}, err
	case unit == "" && r.Energy == power:
		return amount{}, ask("%s has no unit: give --energy-unit kW or W", r.name(column))
	case unit == "" && !slices.Contains(directions[:], strings.TrimSuffix(r.columns[column].words, " register")):
		return amount{}, ask("%s has no unit: give --energy-unit kWh, Wh or counts", r.name(column))
	case unit == "" || unit == counts:
		return r.countAt(t, column, number, unit == counts)
	}
	exact, _ := new(big.Rat).SetString(r.withoutSingleNoise(number)) // the pattern admits only decimal numbers
	negative := exact.Sign() < 0
	exact.Abs(exact)
	if r.Energy == power {
		exact.Mul(exact, microwatts[unit])
	} else {
		exact.Mul(exact, wattHours[unit]).Mul(exact, big.NewRat(r.Constant, 1000))
	}
	size, distance := nearest(exact)
	switch {
	case size.Cmp(big.NewInt(math.MaxInt64/100)) > 0:
		return amount{}, faultAt(t.Line, column, "%s %s is too large: check the unit and meter_constant", number, unit)
	case exact.IsInt() || r.Energy == power:
	case max(distance, r.milliwattHours(distance)) < noiseLimit:
		r.remark(noiseRemark)
	default:
		return amount{}, r.lostDigits(t.Line, column, number+" "+unit)
	}
	r.HasEnergies = true
	return amount{size: size.Uint64(), negative: negative && size.Sign() > 0, unit: unit}, nil
}

// countAt is amountAt for a number of counts. If the unit is not stated, a fraction suggests that it is another.
func (r *reader) countAt(t row, column int, number string, stated bool) (amount, error) {
	digits, negative := strings.CutPrefix(number, "-")
	size, ok := wholeNumber(digits)
	if ok && (!negative || r.Net) {
		return amount{size: size, negative: negative, unit: counts}, nil
	}
	err := faultAt(t.Line, column, "%.40q is not a count: want a whole number; for energy, give --energy-unit kWh or "+
		"Wh; for net values, give --net", t.cell(column))
	if !stated && strings.ContainsAny(number, ".,") {
		err = QuestionError(err.Error())
	}
	return amount{}, err
}

func wholeNumber(text string) (uint64, bool) {
	n, err := strconv.ParseUint(strings.TrimPrefix(zeroFraction.ReplaceAllString(text, ""), "+"), 10, 64)
	return n, err == nil
}

const (
	// noiseLimit bounds floating-point noise, both in counts and in mWh. The difference of two readings of 10 GWh in
	// double precision stays below it.
	noiseLimit  = 0.01
	noiseRemark = "floating-point noise in the last digits is rounded away"
)

// withoutSingleNoise returns a number with a decimal point. It restores a short number that was stored in single
// precision and printed in double precision, such as 0.7200000286102295.
func (r *reader) withoutSingleNoise(number string) string {
	const shortestNoisy, singleDigits = 15, 6
	number = strings.Replace(number, ",", ".", 1)
	double, err := strconv.ParseFloat(number, 64)
	if err != nil || len(strings.Trim(number, "0")) < shortestNoisy {
		return number
	}
	short := strconv.FormatFloat(double, 'g', singleDigits, 64)
	if single, err := strconv.ParseFloat(short, 32); err != nil || single != double {
		return number
	}
	r.remark(noiseRemark)
	return short
}

// nearest returns the whole number that is nearest to x, which is not negative, and its distance from x.
func nearest(x *big.Rat) (*big.Int, float64) {
	if x.IsInt() {
		return x.Num(), 0
	}
	raised := new(big.Rat).Add(x, big.NewRat(1, 2))
	whole := new(big.Int).Quo(raised.Num(), raised.Denom())
	distance, _ := new(big.Rat).Sub(x, new(big.Rat).SetInt(whole)).Float64()
	return whole, math.Abs(distance)
}

func (r *reader) milliwattHours(size float64) float64 { return size * 1e6 / float64(r.Constant) }

func (r *reader) lostDigits(line, column int, what string) error {
	return faultAt(line, column, "%s is not a whole number of counts at %d imp/kWh, and rounding would lose "+
		"digits: register a meter with a larger meter_constant, or export fewer decimals", what, r.Constant)
}

// integrate converts a value of mean power to counts. A sixth of an hour has no finite decimal form, so integrate may
// round by half of the module's resolution, which is 1 mWh.
func (r *reader) integrate(v value, column int) (value, error) {
	const microwattMinutesPerKWh = 60e9
	factor := big.NewRat(r.Minutes*r.Constant, microwattMinutesPerKWh*int64(v.weight))
	for _, size := range []*uint64{&v.counts, &v.opposite} {
		exact := new(big.Rat).SetUint64(*size)
		whole, distance := nearest(exact.Mul(exact, factor))
		if !whole.IsInt64() {
			return v, faultAt(int(v.line), column, "the power is too large: check the unit and meter_constant")
		}
		if r.milliwattHours(distance) > 0.5 {
			return v, r.lostDigits(int(v.line), column, fmt.Sprintf("the energy of this power in %d min", r.Minutes))
		}
		if distance > 0 {
			r.remark("power times length is rounded by at most 0.5 mWh for each value")
		}
		*size = whole.Uint64()
	}
	return v, nil
}

// checkSign fails if the options do not say what the negative number in a row means.
func (r *reader) checkSign(s *series, t row) error {
	finding := fmt.Sprintf("%.40s in line %d is negative", t.cell(s.column), t.Line)
	switch {
	case r.Energy == readings:
		return faultAt(t.Line, s.column, "the reading is negative: export separate registers for import and export")
	case s.direction == interval.Export && r.hasDirection(interval.Import):
		return ask("%s, in a column of export: if the table writes export with a minus sign, give --net, and choose "+
			"both columns with --import-column", finding)
	case !r.Net:
		return ask("%s: give --net if positive numbers are %s and negative numbers are %s", finding,
			directions[s.direction], directions[1-s.direction])
	}
	return nil
}
