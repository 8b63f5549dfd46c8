package intervalfile

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
)

const (
	counts = "counts" // the unit of the metering chip

	// units lists the units of energy, and those of other quantities that must not be taken for energy.
	units = `(?i:[kmg]?(?:wh|w|varh?|vah?)|(?:kilo)?watt(?:[- ]?hours?|s)?|counts|m3|m³|[mg]j|therms?|ccf|dl|` +
		`lit(?:re|er)s?)`
)

var (
	unitInText = regexp.MustCompile(`(?:^|[^\pL\pN])(` + units + `)(?:$|[^\pL\pN])`)
	joinedUnit = regexp.MustCompile(`(\p{Ll})(K[wW]h?|kWh?)\b`)             // as in "UsageKwh"
	splitUnit  = regexp.MustCompile(`(?i)\b([km]|kilo|mega)[ _-](wh|watt)`) // as in "k Wh"
	unitCell   = regexp.MustCompile(`^[(\[]?(` + units + `)[)\]]?$`)

	// These match the text around a unit that belongs to another quantity, as in "6 kW", "EUR/kWh" or "Peak (kW): 6".
	otherQuantityBefore = regexp.MustCompile(`(?i)(?:\d ?|\S/|\b(?:per|por|par|pro|a) )$`)
	otherQuantityAfter  = regexp.MustCompile(`^[)\]]? ?[:=] ?[\d.,]+$`)
	// A unit that is also a name or an abbreviation counts only after introducesUnit.
	doubtfulUnit   = regexp.MustCompile(`(?i)^(?:w|[mg]?va|var|dl|[mg]j|watts?|counts)$`)
	introducesUnit = regexp.MustCompile(`(?i)(?:[(\[]|\b(?:in|en|em|i|power) )$`)
)

func spacedUnits(text string) string {
	return splitUnit.ReplaceAllString(joinedUnit.ReplaceAllString(text, "$1 $2"), "$1$2")
}

func withoutUnit(heading string) string {
	return unitInText.ReplaceAllString(splitUnit.ReplaceAllString(heading, "$1$2"), " ")
}

// unitOf returns the unit that a heading or a cell names, or "".
func unitOf(text string) string {
	m := unitInText.FindStringSubmatch(spacedUnits(text))
	if m == nil {
		return ""
	}
	if strings.EqualFold(m[1], counts) {
		return counts
	}
	return m[1]
}

// mentionedUnits returns the units in free text that may be those of the table's numbers.
func mentionedUnits(text string) (found []string) {
	text = spacedUnits(text)
	for _, m := range unitInText.FindAllStringSubmatchIndex(text, maxListed) {
		before := text[:m[2]]
		unit := text[m[2]:m[3]]
		if otherQuantityBefore.MatchString(before) || otherQuantityAfter.MatchString(text[m[3]:]) {
			continue
		}
		endsLabel := unit == "W" && m[3] == len(text) && !hasDigit(text) // as in "Volume W", but not in an address
		if !doubtfulUnit.MatchString(unit) || introducesUnit.MatchString(before) || endsLabel {
			found = append(found, unitOf(unit))
		}
	}
	return found
}

// onlyUnits reports whether a row has nothing but units and the name UTC.
func onlyUnits(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool {
		return !unitCell.MatchString(cell) && !slices.Contains([]string{"", "UTC"}, strings.Trim(cell, "-()[]"))
	})
}

var spelledOut = strings.NewReplacer("kilo", "k", "watts", "w", "watt", "w",
	"hours", "h", "hour", "h", "-", "", " ", "")

// symbolOf returns the usual spelling of a unit.
func symbolOf(unit string) string {
	short := spelledOut.Replace(strings.ToLower(unit))
	for _, symbol := range []string{"Wh", "kWh", "W", "kW"} { // for mega and milli, the case matters
		if strings.EqualFold(short, symbol) {
			return symbol
		}
	}
	return unit
}

// The sizes of the units of energy and of power, by their symbols.
var (
	wattHours = map[string]*big.Rat{
		"mWh": big.NewRat(1, 1000), "Wh": big.NewRat(1, 1), "kWh": big.NewRat(1e3, 1), "MWh": big.NewRat(1e6, 1),
	}
	microwatts = map[string]*big.Rat{"W": big.NewRat(1e6, 1), "kW": big.NewRat(1e9, 1), "MW": big.NewRat(1e12, 1)}
)

// A unitClaim is a statement about the unit of a number.
type unitClaim struct {
	unit   string
	note   *note // the note that makes it, if any
	column int   // the other column that makes it, counted from 1, if any
}

// remedy returns the part of a message that says how to dismiss the claim.
func (c unitClaim) remedy(r *reader) string {
	switch {
	case c.note != nil:
		return fmt.Sprintf("; if the %s in line %d is about something else, give %s",
			c.unit, c.note.Line, r.ignoreLine(c.note.Line))
	case c.column > 0:
		return fmt.Sprintf("; if the %s in column %d is about something else, give %s",
			c.unit, c.column, r.ignoreColumn(c.column-1))
	}
	return ""
}

// unitAt returns the symbol of a cell's unit, or "" if nothing states one. suffix is the unit in the cell itself.
func (r *reader) unitAt(t row, column int, suffix string) (string, error) {
	claims := r.unitClaims(t, column, suffix)
	if len(claims) == 0 {
		return "", nil
	}
	first := claims[0]
	unit := symbolOf(first.unit)
	advice := ""
	if microwatts[unit] != nil && r.Energy != power {
		advice = "; give --energy power if each number is the mean power of its interval"
	}
	for _, claim := range claims {
		if symbolOf(claim.unit) != unit {
			return "", ask("for line %d, the file gives %s in %s, not in %s: check the column, "+
				"and correct or leave out --energy-unit%s",
				t.Line, r.name(column), first.unit, claim.unit, advice+first.remedy(r)+claim.remedy(r))
		}
		if claim.note != nil {
			claim.note.use = roleUnit
		}
		if claim.column > 0 {
			r.columns[claim.column-1].use(roleUnit)
		}
	}
	switch {
	case advice != "":
		return "", ask("in %s, the unit is %s, which is power%s", r.name(column), unit, advice+first.remedy(r))
	case unit != counts && wattHours[unit] == nil && microwatts[unit] == nil:
		return "", faultAt(t.Line, column, "the unit is %s, but the module takes electrical energy: choose a "+
			"column or rows in mWh, Wh, kWh or MWh with --import-column%s", unit, first.remedy(r))
	case r.Energy == power && microwatts[unit] == nil:
		return "", ask("--energy is power, but %s is in %s: correct --energy%s", r.name(column), unit, first.remedy(r))
	}
	return unit, nil
}

// unitClaims returns everything that states a cell's unit, beginning with the most specific. If the cell or its
// heading has a unit, a claim elsewhere counts only if there are no other numbers that it could describe.
func (r *reader) unitClaims(t row, column int, suffix string) (claims []unitClaim) {
	for _, unit := range []string{unitOf(suffix), r.columns[column].unit} {
		if unit != "" {
			claims = append(claims, unitClaim{unit: unit})
		}
	}
	if claim, ok := r.unitBeside(t, column); ok && (claims == nil || !r.hasOtherNumbers) {
		claims = append(claims, claim)
	}
	if claims == nil || !r.hasOtherNumbers {
		claims = append(claims, r.declaredUnits...)
	}
	if claims == nil {
		claims = slices.Clone(r.mentionedUnits)
		if i := slices.IndexFunc(claims, func(c unitClaim) bool { return symbolOf(c.unit) == r.Unit }); i >= 0 {
			claims = claims[i : i+1] // the flag chooses among several
		}
	}
	if r.Unit != "" {
		claims = append(claims, unitClaim{unit: r.Unit})
	}
	return claims
}

// unitBeside returns the unit in the first cell after a column, or else before it, that is only a unit. Without such a
// cell, it returns the unit in a description such as "Mean import (kW)".
func (r *reader) unitBeside(t row, column int) (described unitClaim, ok bool) {
	for i := range t.Cells {
		c := (column + i) % len(t.Cells)
		text := r.meaningAt(t, c)
		if text.onlyUnit {
			return unitClaim{unit: text.unit, column: c + 1}, true
		}
		if text.unit != "" && described.unit == "" {
			described = unitClaim{unit: text.unit, column: c + 1}
		}
	}
	return described, described.unit != ""
}
