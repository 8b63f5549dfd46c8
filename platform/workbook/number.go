package workbook

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// digits is the number of significant digits with which spreadsheets compute. Further digits are artefacts of
// binary floating point.
const digits = 15

// decimal formats a number with all its significant digits, using only a decimal point.
func decimal(v float64) string {
	rounded, err := strconv.ParseFloat(strconv.FormatFloat(v, 'g', digits, 64), 64)
	if err != nil || rounded == 0 { // this also handles -0
		return "0"
	}
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

// hasLostDigits reports whether the whole part of a number has more digits than spreadsheets keep.
func hasLostDigits(v float64) bool { return math.Abs(v) >= math.Pow10(digits) }

// roundedCell returns the cell of a number that has lost digits, as a long identifier does unless it is text.
func roundedCell(v float64) Cell {
	return Cell{Fault: fmt.Sprintf("%.40q has lost digits: format the column as text, and write the number again",
		decimal(v))}
}

// format describes how a sheet displays a number, as far as the display adds meaning.
type format struct {
	date, clock bool
	fraction    bool   // seconds are shown with decimals
	share       bool   // the number is shown as a percentage
	mask        []rune // for a whole number: digit places (0 or #) and the characters between them

	before, after string // the text around the number, such as a unit
	thousands     int    // how often the number is divided by 1,000 for display
	// If the predicate (applies) is not nil and returns false for a number, that number uses the alternative format
	// (otherwise).
	applies   func(v float64) bool
	otherwise *format
}

// builtIn returns the built-in format with the given id. It knows only dates, times and percentages.
func builtIn(id int) format {
	switch {
	case id == 9 || id == 10:
		return format{share: true}
	case id >= 14 && id <= 17, id >= 27 && id <= 31, id == 36, id >= 50 && id <= 54, id == 57, id == 58:
		return format{date: true}
	case id == 22:
		return format{date: true, clock: true}
	case id >= 18 && id <= 21, id >= 32 && id <= 35, id >= 45 && id <= 47, id == 55, id == 56:
		return format{clock: true, fraction: id == 47}
	}
	return format{}
}

// The digit places of a mask, encoded as characters that no format displays.
const (
	zero     = '\x00' // a digit, 0 if the number has none there
	optional = '\x01' // a digit, if the number has one there
)

// condition matches the part of a format's section that limits it to some numbers, such as [>=1000].
var condition = regexp.MustCompile(`\[([<>=]{1,2})\s*(-?[\d.]+)\]`)

// maxSections is the maximum number of sections in a format code that apply to numbers.
const maxSections = 3

// parseFormat reads a format's code. Its first section is for all numbers, unless it has a condition.
func parseFormat(code string) format { return parseSections(code, maxSections) }

func parseSections(code string, sections int) format {
	f, rest := parseSection(code)
	part := condition.FindStringSubmatch(code[:len(code)-len(rest)])
	if part == nil || sections == 1 {
		return f
	}
	limit, _ := strconv.ParseFloat(part[2], 64) // 0 if it is malformed
	f.applies = func(v float64) bool {
		return v < limit && strings.Contains(part[1], "<") || v > limit && strings.Contains(part[1], ">") ||
			v == limit && strings.Contains(part[1], "=")
	}
	f.otherwise = new(parseSections(rest, sections-1))
	return f
}

// parseSection parses the first section of a format code, and returns the remaining sections.
func parseSection(code string) (f format, rest string) {
	plain := false // the code only sets how many digits are shown, which is ignored here
	minutes := strings.ContainsAny(code, "hsHS")
	r, i := []rune(strings.ToValidUTF8(code, "")), 0
	for ; i < len(r) && r[i] != ';'; i++ {
		if n := digitsOnlySyntax(r[i:]); n > 0 {
			f.mask, plain = append(f.mask, optional), true
			i += n - 1
			continue
		}
		switch c := r[i]; c {
		case '"':
			for i++; i < len(r) && r[i] != '"'; i++ {
				f.mask = append(f.mask, max(r[i], ' '))
			}
		case '\\':
			if i++; i < len(r) {
				f.mask = append(f.mask, max(r[i], ' '))
			}
		case '[': // a colour, a condition, a locale; or hours beyond a day
			end := i + slices.Index(r[i:], ']')
			if end < i {
				return format{}, ""
			}
			if symbol, ok := strings.CutPrefix(string(r[i+1:end]), "$"); ok { // [$m-416]: a symbol and a locale
				symbol, _, _ = strings.Cut(symbol, "-")
				f.mask, plain = append(f.mask, []rune(meaningful(symbol))...), plain || symbol != ""
			}
			f.clock = f.clock || slices.Contains([]string{"h", "hh", "m", "mm", "s", "ss"}, strings.ToLower(string(r[i+1:end])))
			i = end
		case '_', '*': // padding and fill with the next character
			i++
		case '0':
			f.mask, f.thousands = append(f.mask, zero), 0
		case '#', '?':
			f.mask, f.thousands = append(f.mask, optional), 0
		case '%':
			f.share = true
		case 'y', 'Y', 'd', 'D', 'e', 'b', 'B':
			f.date = true
		case 'h', 'H', 's', 'S':
			f.clock = true
		case 'm', 'M':
			f.date = f.date || !minutes
		case ',':
			f.thousands, plain = f.thousands+1, true
		case '.', 'E':
			plain = true
		case '/':
			f.mask, plain = append(f.mask, c), true
		default:
			f.mask = append(f.mask, c)
		}
	}
	f.findAffixes()
	f.fraction = f.clock && slices.Contains(f.mask, zero)
	if plain || f.share || f.date || f.clock || !slices.ContainsFunc(f.mask, isPlace) {
		f.mask = nil
	}
	return f, string(r[min(i+1, len(r)):])
}

// digitsSyntax matches the parts of a format's code that represent digits but are not digit places: the word General,
// an exponent's mark, and a fraction's denominator.
var digitsSyntax = regexp.MustCompile(`^(?i:general|e[-+]|/[1-9]\d*)`)

// digitsOnlySyntax returns the length of the digitsSyntax with which a code begins, or 0.
func digitsOnlySyntax(code []rune) int {
	return len(digitsSyntax.FindString(string(code[:min(len(code), len("general"))])))
}

// findAffixes derives f.before and f.after from the mask.
func (f *format) findAffixes() {
	first, last := slices.IndexFunc(f.mask, isPlace), len(f.mask)-1
	if first < 0 {
		return
	}
	for !isPlace(f.mask[last]) {
		last--
	}
	f.before, f.after = meaningful(string(f.mask[:first])), meaningful(string(f.mask[last+1:]))
}

func isPlace(r rune) bool { return r == zero || r == optional }

// show returns the cell for a number as the sheet displays it.
func (f format) show(v float64, epoch time.Time) Cell {
	text := decimal(v)
	switch {
	case f.applies != nil && !f.applies(v):
		return f.otherwise.show(v, epoch)
	case f.date || f.clock:
		return Cell{Text: f.moment(v, epoch)}
	case hasLostDigits(v):
		return roundedCell(v)
	case f.share:
		return Cell{Text: decimal(100*v) + "%"}
	case len(f.mask) > 1 && !strings.ContainsAny(text, ".-"):
		shown := f.masked(text)
		return Cell{Text: shown, Number: shown == text}
	case f.before+f.after != "":
		return withUnit(f.before, v/math.Pow(1000, float64(f.thousands)), f.after)
	}
	return Cell{Text: text, Number: true}
}

// masked fills the mask's places with the digits of a whole number, from right to left.
func (f format) masked(number string) string {
	var shown []byte // built in reverse order
	first := slices.IndexFunc(f.mask, isPlace)
	for i := len(f.mask) - 1; i >= 0; i-- {
		switch c := f.mask[i]; {
		case !isPlace(c):
			text := []byte(string(c))
			slices.Reverse(text)
			shown = append(shown, text...)
		case number != "":
			shown = append(shown, number[len(number)-1])
			number = number[:len(number)-1]
		case c == zero:
			shown = append(shown, '0')
		}
		if i == first { // the remaining digits go before the first place
			for ; number != ""; number = number[:len(number)-1] {
				shown = append(shown, number[len(number)-1])
			}
		}
	}
	slices.Reverse(shown)
	return strings.TrimSpace(string(shown))
}

// moment formats a day number whose fraction is the time of day. A sheet has no time zone.
func (f format) moment(v float64, epoch time.Time) string {
	if !(v >= 0 && v < 2_958_466) { // where a sheet's dates end: 10000-01-01
		return decimal(v)
	}
	day := math.Floor(v)
	t := epoch.AddDate(0, 0, int(day)).Add(time.Duration(math.Round((v-day)*86_400_000)) * time.Millisecond)
	if !f.fraction {
		t = t.Round(time.Second)
	}
	switch {
	case !f.date && v < 1:
		return t.Format("15:04:05.999")
	case t.Equal(t.Truncate(24 * time.Hour)):
		return t.Format(time.DateOnly)
	}
	return t.Format("2006-01-02T15:04:05.999")
}
