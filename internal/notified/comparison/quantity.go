package comparison

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// numeral matches a decimal number with a point or a comma as its decimal mark, followed by an optional unit. The
// groups are the sign, the whole part, the mark, the fraction, the exponent and the unit.
var numeral = regexp.MustCompile(`^([-+]?)(\d{0,30})(?:([.,])(\d{0,30}))?(?:[eE]([-+]?\d{1,2}))?` +
	`(?:\s*([^\s\d.,'’+-].*)| (1\s*/.+))?$`)

// thousands matches a number with thousands separators and a decimal mark, such as 1.234,5. The groups are the
// first digits, the separated ones, the mark and the rest.
var thousands = regexp.MustCompile(`^([-+]?[1-9]\d{0,2})((?:,\d{3})+|(?:\.\d{3})+|(?: \d{3})+)([.,])(\d.*)$`)

// quantity is a number as it was written.
type quantity struct {
	number       *big.Rat
	unit         string
	mark         string // ".", "," or empty
	mayBeGrouped bool   // the mark could be a thousands separator, as in 1,234
}

func parseQuantity(text string) (quantity, error) {
	plain := strings.ReplaceAll(tidy(text), "−", "-")
	if part := thousands.FindStringSubmatch(plain); len(part) > 4 && !strings.Contains(part[2], part[3]) {
		plain = part[1] + strings.NewReplacer(".", "", ",", "", " ", "").Replace(part[2]) + part[3] + part[4]
	}
	part := numeral.FindStringSubmatch(plain)
	if len(part) < 6 || part[2]+part[4] == "" {
		return quantity{}, fmt.Errorf("%.40q is not a number: write it as in 1234.5, without thousands separators", text)
	}
	whole := part[2]
	fraction := part[4]
	exponent := part[5]
	q := quantity{unit: part[6] + part[7], mark: part[3],
		mayBeGrouped: len(fraction) == 3 && len(whole) >= 1 && len(whole) <= 3 && whole[0] != '0' && exponent == ""}
	if exponent == "" {
		exponent = "0"
	}
	q.number = decimal(part[1] + "0" + whole + "." + fraction + "0e" + exponent)
	return q, nil
}

// decimal parses a number that this program has formatted or validated.
func decimal(text string) *big.Rat {
	r, _ := new(big.Rat).SetString(text)
	return r
}

func scaled(number int64, scale int) *big.Rat { return decimal(approval.Decimal(number, scale)) }

func add(a, b *big.Rat) *big.Rat { return new(big.Rat).Add(a, b) }
func sub(a, b *big.Rat) *big.Rat { return new(big.Rat).Sub(a, b) }
func mul(a, b *big.Rat) *big.Rat { return new(big.Rat).Mul(a, b) }
func abs(a *big.Rat) *big.Rat    { return new(big.Rat).Abs(a) }

// exact formats a finite decimal with all its digits.
func exact(r *big.Rat) string {
	digits, _ := r.FloatPrec()
	return r.FloatString(digits)
}

// inKmh lists the units of speed that do not differ from km/h by a power of ten, and other spellings of km/h.
var inKmh = map[string]string{"km/h": "1", "kmh": "1", "kph": "1", "km/hr": "1", "m/s": "3.6", "mph": "1.609344"}

// factor returns the exact factor that converts one unit to another, or nil if there is none.
func factor(from, to string) *big.Rat {
	if f, ok := inKmh[strings.ToLower(from)]; ok && to == "km/h" {
		return decimal(f)
	}
	if from == to {
		return big.NewRat(1, 1)
	}
	if !strings.HasPrefix(strings.ToLower(to), "m") { // case matters only between milli and mega
		if strings.EqualFold(from, to) {
			return big.NewRat(1, 1)
		}
		if strings.EqualFold(from, "k"+to) {
			from = "k" + to
		}
	}
	for _, scale := range []int{0, -approval.MaxScale} {
		if n, err := (approval.Field{Unit: to, Scale: scale}).Parse("1 " + from); err == nil {
			return scaled(n, scale)
		}
	}
	return nil
}

// in converts q to a unit.
func (q quantity) in(unit string) (*big.Rat, error) {
	f := factor(q.unit, unit)
	switch {
	case f != nil:
		return mul(q.number, f), nil
	case q.unit == "":
		return nil, fmt.Errorf("%s has no unit: write one that converts to %s", exact(q.number), unit)
	}
	return nil, fmt.Errorf("the unit %.40q does not convert to %s", q.unit, unit)
}

func withUnit(number, unit string) string {
	if unit == "" || unit == "1" {
		return number
	}
	return number + " " + unit
}

// A bound is a permissible error or an uncertainty: an absolute part plus a share of the value.
type bound struct{ absolute, share *big.Rat }

func (b bound) at(value *big.Rat) *big.Rat { return add(b.absolute, mul(b.share, abs(value))) }

// boundOf interprets q as a bound on values in a unit. Per cent and ppm are relative to the value. If the value is
// itself in such a unit, the text must state whether the bound is absolute or relative.
func boundOf(q quantity, unit string) (bound, error) {
	b := bound{new(big.Rat), new(big.Rat)}
	if q.number.Sign() < 0 {
		return b, fmt.Errorf("%s is negative: write it without a sign", exact(q.number))
	}
	bare, relative := strings.CutSuffix(q.unit, " of value")
	bare, absolute := strings.CutSuffix(bare, " absolute")
	isShare := func(u string) bool { return u != "" && u != "1" && factor(u, "1") != nil }
	var err error
	switch q.unit = bare; {
	case isShare(bare) && isShare(unit) && !relative && !absolute:
		given := withUnit(exact(q.number), bare)
		err = fmt.Errorf("%q is ambiguous for a value in %s: write %q or %q", given, unit, given+" absolute",
			given+" of value")
	case isShare(bare) && !absolute:
		b.share, err = q.in("1")
	case relative:
		err = errors.New(`"of value" must follow % or ppm`)
	case q.number.Sign() != 0: // zero needs no unit
		b.absolute, err = q.in(unit)
	}
	return b, err
}

// withoutPlusMinus removes the sign that often precedes a bound.
func withoutPlusMinus(text string) string {
	return strings.TrimPrefix(strings.TrimPrefix(strings.TrimSpace(text), "±"), "+/-")
}

// parseBound parses an option such as "3 km/h", "2 %" or "20 g + 0.1 %".
func parseBound(text, unit string) (bound, error) {
	sum := bound{new(big.Rat), new(big.Rat)}
	for term := range strings.SplitSeq(withoutPlusMinus(text), "+") {
		q, err := parseQuantity(term)
		if err != nil {
			return sum, err
		}
		if q.mark == "," && q.mayBeGrouped {
			return sum, fmt.Errorf("%.40q is ambiguous: write a decimal point, and no thousands separator", term)
		}
		b, err := boundOf(q, unit)
		if err != nil {
			return sum, err
		}
		sum = bound{add(sum.absolute, b.absolute), add(sum.share, b.share)}
	}
	return sum, nil
}

// limits are the permissible errors of all values, in ascending bands.
type limits struct {
	source string
	bands  []band
}

type band struct {
	upTo *big.Rat // inclusive; nil in the last band
	bound
}

// at returns the permissible error at a value.
func (l *limits) at(value *big.Rat) *big.Rat { return l.band(value).at(value) }

// band returns the band that contains a value's magnitude.
func (l *limits) band(value *big.Rat) band {
	last := len(l.bands) - 1
	for _, b := range l.bands[:last] {
		if abs(value).Cmp(b.upTo) <= 0 {
			return b
		}
	}
	return l.bands[last]
}

// limitsOf converts a national table, which must pass forensic.CheckTable, to a unit.
func limitsOf(t *recordv1.NationalTable, unit string) (*limits, error) {
	f := factor(t.GetUnit(), unit)
	if f == nil {
		return nil, fmt.Errorf("national table %s is in %s, which does not convert to %s", t.GetTableId(), t.GetUnit(), unit)
	}
	l := &limits{source: "national table " + t.GetTableId()}
	if t.GetVersion() > 0 {
		l.source += fmt.Sprintf(", version %d", t.GetVersion())
	}
	l.source += ": " + t.GetSource()
	for _, b := range t.GetBands() {
		next := band{bound: bound{mul(scaled(b.GetAbsolute(), int(t.GetScale())), f), scaled(int64(b.GetRelativePpm()), -6)}}
		if b.GetUpTo() != 0 {
			next.upTo = mul(scaled(b.GetUpTo(), int(t.GetScale())), f)
		}
		l.bands = append(l.bands, next)
	}
	return l, nil
}

// text describes the bound, such as "20 g + 0.1 % of the value".
func (b bound) text(unit string) string {
	var terms []string
	if b.absolute.Sign() != 0 || b.share.Sign() == 0 {
		terms = append(terms, withUnit(exact(b.absolute), unit))
	}
	if b.share.Sign() != 0 {
		terms = append(terms, exact(mul(b.share, big.NewRat(100, 1)))+" % of the value")
	}
	return strings.Join(terms, " + ")
}

func (l *limits) text(unit string) string {
	texts := make([]string, len(l.bands))
	for i, b := range l.bands {
		texts[i] = b.text(unit)
		if b.upTo != nil {
			texts[i] += " up to " + withUnit(exact(b.upTo), unit)
		} else if i > 0 {
			texts[i] += " above"
		}
	}
	return strings.Join(texts, ", ") + " (" + l.source + ")"
}
