package tabular

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/internal/text/walltime"
)

// numeral describes how a number is written. Only decimal notation is accepted, without thousands separators,
// hexadecimal digits, units or words for non-finite values.
type numeral struct {
	signed, leading0 bool // has a sign, as in "-1"; has a leading zero, as in "07"
	whole, fraction  int  // number of digits before and after the decimal mark
	mark             byte // '.', ',' or 0
	exponent         int
}

// minus is the typographic minus sign, which spreadsheets and word processors write.
const minus = "−"

func numeralOf(cell string) (n numeral, ok bool) {
	rest := strings.Replace(cell, minus, "-", 1)
	if rest != "" && (rest[0] == '-' || rest[0] == '+') {
		n.signed, rest = true, rest[1:]
	}
	mantissa, exponent, scientific := cutAny(rest, "eE")
	if scientific {
		e, err := strconv.Atoi(exponent)
		if err != nil || e < -9999 || e > 9999 {
			return n, false
		}
		n.exponent = e
	}
	whole, fraction, marked := cutAny(mantissa, ".,")
	if marked {
		n.mark = mantissa[len(whole)]
	}
	n.whole = len(whole)
	n.fraction = len(fraction)
	n.leading0 = len(whole) > 1 && whole[0] == '0'
	return n, n.whole+n.fraction > 0 && digitsOnly(whole) && digitsOnly(fraction)
}

func cutAny(s, chars string) (before, after string, found bool) {
	if i := strings.IndexAny(s, chars); i >= 0 {
		return s[:i], s[i+1:], true
	}
	return s, "", false
}

func digitsOnly(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return true
}

// grouped reports whether the mark could be a thousands separator, as in "1,234" but not in "0,234".
func (n numeral) grouped(cell string) bool {
	return n.mark != 0 && n.fraction == 3 && n.exponent == 0 && n.whole >= 1 && n.whole <= 3 &&
		strings.TrimLeft(cell, "+-"+minus)[0] != '0'
}

// value parses the number. It returns false if the number is out of range for a float64.
func value(cell string) (float64, bool) {
	v, err := strconv.ParseFloat(strings.Replace(strings.Replace(cell, minus, "-", 1), ",", ".", 1), 64)
	return v, err == nil
}

// Loggers write these forms too. They are not instants, but they show the interval between two rows.
var (
	stopwatch = regexp.MustCompile(`^\d\d?:\d\d[.,]\d+$`)                // minutes and seconds, such as "12:34.5"
	namedDay  = regexp.MustCompile(`^\d\d?[- ]\pL{3,9}\.?[- ]\d{2,4}\b`) // with a month in any language
	sixtieth  = regexp.MustCompile(`(\d:\d\d):60\b`)                     // a leap second, or rounded seconds
)

// clockOf returns the seconds since midnight and the number of fractional digits. That number is -2 if the cell has
// only whole minutes, and -5 if it has only a date.
func clockOf(cell string) (seconds float64, fraction int, ok bool) {
	if !strings.ContainsAny(cell, "0123456789") { // spares most texts the costly patterns
		return 0, 0, false
	}
	if stopwatch.MatchString(cell) {
		cell = "0:" + cell
	}
	s, ok := walltime.Parse(cell)
	if !ok {
		s, ok = walltime.Parse(sixtieth.ReplaceAllString(namedDay.ReplaceAllString(cell, "1.1.2000"), "$1:59"))
		if sixtieth.MatchString(cell) {
			s.Clock += time.Second
		}
	}
	switch {
	case !s.HasClock:
		return 0, -5, ok
	case s.Decimals < 0:
		return s.Clock.Seconds(), -2, ok
	}
	return s.Clock.Seconds(), s.Decimals, ok
}

// kind classifies a cell by its appearance.
type kind int

const (
	empty kind = iota
	number
	clock
	spoilt // a spreadsheet's error value, or a malformed number
	words
)

// errorValue matches the error values of spreadsheets in many languages: #N/A, #N/D, #NV, #DIV/0!, #NÚM!, and ####
// for a column that is too narrow.
var errorValue = regexp.MustCompile(`^#(?:#+|NV|YOK|HIÁNYZIK|NENÍ_K_DISPOZICI|\p{Lu}+/\p{Lu}+!?|[\p{Lu}\d/_]+[!?])$`)

// ErrorValue reports whether a cell holds the value that a spreadsheet writes for a failed formula, such as #N/A.
func ErrorValue(cell string) bool { return errorValue.MatchString(cell) }

// rounded matches a long number that a spreadsheet has cut to a few digits, such as 4.71E+12.
var rounded = regexp.MustCompile(`^\d(?:[.,]\d+)?[Ee]\+\d+$`)

// Rounded returns the reason why a cell cannot be an identifier if a spreadsheet has rounded it, and otherwise "".
func Rounded(cell string) (reason string) {
	if !rounded.MatchString(cell) {
		return ""
	}
	return fmt.Sprintf("%.40q has lost digits: format the column as text, and write the number again", cell)
}

func kindOf(cell string) kind {
	if cell == "" {
		return empty
	}
	if _, ok := numeralOf(cell); ok {
		return number
	}
	if _, _, ok := clockOf(cell); ok {
		return clock
	}
	switch strings.Trim(strings.ToLower(cell), "+-"+minus+"#.1") {
	case "nan", "n/a", "na", "n.a", "null", "none", "inf", "infinity", "ind", "qnan", "overflow", "ovld", "overload":
		return spoilt
	}
	first, _ := utf8.DecodeRuneInString(strings.TrimLeft(cell, "+-.,('$€£ "+minus))
	last, _ := utf8.DecodeLastRuneInString(strings.TrimRight(cell, "-)% "))
	if ErrorValue(cell) || unicode.IsDigit(first) && unicode.IsDigit(last) {
		return spoilt
	}
	return words
}
