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
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

const (
	readings = "readings" // a value of Options.Energy
	counts   = "counts"   // the unit of the metering chip

	// units lists the units of energy, and those of other quantities that must not be taken for energy.
	units = `(?i:[kmg]?(?:wh|w|varh?|vah?)|(?:kilo)?watt[- ]?hours?|counts|m3|m³|[mg]j|therms?|ccf|dl|lit(?:re|er)s?)`
)

var (
	unitInText = regexp.MustCompile(`(?:^|[^\pL\pN])(` + units + `)(?:$|[^\pL\pN])`)
	joinedUnit = regexp.MustCompile(`(\p{Ll})(K[wW]h|kWh)\b`)               // as in "UsageKwh"
	splitUnit  = regexp.MustCompile(`(?i)\b([km]|kilo|mega)[ _-](wh|watt)`) // as in "k Wh"
	unitCell   = regexp.MustCompile(`^[(\[]?(` + units + `)[)\]]?$`)
	lengthCell = regexp.MustCompile(`(?i)^(?:PT)?(\d{1,4}) ?(?:m|min|mins|minutes)$`)
	saysUnit   = regexp.MustCompile(`(?i)\b(?:units?|uom|in)\b`)
	onlyUnit   = regexp.MustCompile(`(?i)^(?:units?|uom|unidade)[ :=]+(\pL+[3³]?)$`)
	saysLength = regexp.MustCompile(`(?i)\b(\d{1,2})[- ]?min(?:ute)?s?\b`)
	quantity   = regexp.MustCompile(`^([-+]?(?:\d{1,40}(?:[.,]\d{0,40})?|[.,]\d{1,40})(?:[eE][-+]?\d\d?)?) ?(` +
		units + `)?$`)
	grouped = regexp.MustCompile(`^\+?[1-9]\d{0,2}[.,]\d{3}$`) // the mark might separate thousands
	// zeroFraction matches the decimals that a spreadsheet adds to a whole number. Three zeros may be thousands.
	zeroFraction = regexp.MustCompile(`[.,]00?$`)
	noValue      = []string{"", "-", "nan", "n/a", "#n/a", "null"}
)

// unitOf returns the unit that a text names, or "".
func unitOf(text string) string {
	m := unitInText.FindStringSubmatch(splitUnit.ReplaceAllString(joinedUnit.ReplaceAllString(text, "$1 $2"), "$1$2"))
	if m == nil {
		return ""
	} else if strings.EqualFold(m[1], counts) {
		return counts
	}
	return m[1]
}

// onlyUnits reports whether a row has nothing but units and the name UTC.
func onlyUnits(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool {
		return !unitCell.MatchString(cell) && !slices.Contains([]string{"", "UTC"}, strings.Trim(cell, "-()[]"))
	})
}

// wattHours returns the size of a unit of energy, or nil for any other unit.
func wattHours(unit string) *big.Rat {
	switch lower := strings.ToLower(unit); {
	case lower == "wh", strings.HasPrefix(lower, "watt"):
		return big.NewRat(1, 1)
	case lower == "kwh", strings.HasPrefix(lower, "kilowatt"):
		return big.NewRat(1000, 1)
	case unit == "MWh":
		return big.NewRat(1_000_000, 1)
	case unit == "mWh":
		return big.NewRat(1, 1000)
	}
	return nil
}

// A series is the values of one register or tariff, by their time in minutes since 1970.
type series struct {
	source
	values map[int64]value
	counts bool // the table has counts rather than energies
}

type value struct {
	counts, register uint64
	status           interval.Status
	line             int
}

// looksLikeReadings reports whether the values are not all 0, and fall much less often than they rise.
func (s *series) looksLikeReadings(times []int64) bool {
	rises := 0
	falls := 0
	previous := uint64(0)
	for _, t := range times {
		if v, ok := s.values[t]; ok {
			if v.counts > previous {
				rises++
			} else if v.counts < previous {
				falls++
			}
			previous = v.counts
		}
	}
	return rises > 4*falls
}

// readSeries reads the chosen columns. The rows that a pattern selects form one series for each matching text.
func (r *reader) readSeries() (all []*series, err error) {
	if err := r.checkMarks(); err != nil {
		return nil, err
	}
	for i, from := range r.sources {
		var keys []string
		groups := make(map[string][]row)
		for _, t := range r.body {
			if !from.selects(t) {
				continue
			}
			if slices.ContainsFunc(r.sources[:i], func(s source) bool { return s.column == from.column && s.selects(t) }) {
				return nil, ask("%s is chosen twice: check --import-column and --export-column", r.name(from.column))
			}
			key := t.cell(from.where)
			if groups[key] = append(groups[key], t); len(groups[key]) == 1 {
				keys = append(keys, key)
			}
		}
		for _, key := range keys {
			s := &series{source: from, values: make(map[int64]value)}
			if all = append(all, s); len(all) > 100 {
				return nil, ask("more than 100 columns and registers are chosen: check --import-column and --export-column")
			}
			if err := r.fill(s, groups[key]); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

func (s source) selects(t row) bool { return s.where < 0 || s.pattern.MatchString(t.cell(s.where)) }

// fill reads the values of a series. Of two rows with a time that the clocks repeat, the first is the earlier.
func (r *reader) fill(s *series, rows []row) error {
	total := make(map[int64]int)
	seen := make(map[int64]int)
	placed := make(map[int64]row)
	for _, t := range rows {
		total[t.instants[0].Unix()]++
	}
	for _, t := range rows {
		at := t.instants[0].Unix()
		if len(t.instants) == 2 {
			if total[at] != 2 {
				r.remark("warning: the clocks go back on %s (UTC), but the table does not have each repeated time exactly "+
					"twice; those rows are left out, so check --zone", t.instants[0].Format(time.DateOnly))
				continue
			}
			seen[at]++
			at = t.instants[seen[at]-1].Unix()
		}
		r.earliest, r.latest = min(r.earliest, at/60), max(r.latest, at/60)
		if slices.Contains(noValue, strings.ToLower(t.cell(s.column))) {
			continue
		}
		v, err := r.valueOf(s, t)
		if err != nil {
			return err
		}
		if other, twice := placed[at]; twice {
			earlier := s.values[at/60]
			switch earlier.line = v.line; {
			case t.skipped && !other.skipped:
				return r.skippedTime(t)
			case other.skipped && !t.skipped:
				return r.skippedTime(other)
			case earlier != v:
				return ask(`lines %d and %d have different values for %s: if they belong to different registers or `+
					`meters, choose the rows, as in --import-column "%d where COLUMN=VALUE"; otherwise check --zone, or `+
					`delete the wrong row`, other.Line, t.Line, timeOf(at/60), s.column+1)
			}
		}
		placed[at], s.values[at/60] = t, v
	}
	return nil
}

// valueOf reads a row's energy, register and status, and checks an interval length that the table states.
func (r *reader) valueOf(s *series, t row) (v value, err error) {
	length := cmp.Or(beside(t, s.column, lengthCell), r.statedLength)
	if minutes, _ := strconv.ParseInt(length, 10, 64); length != "" && minutes != r.Minutes {
		return v, r.otherLength(fmt.Sprintf("the table says that line %d covers %d min", t.Line, minutes), minutes)
	}
	v.line = t.Line
	if v.counts, s.counts, err = r.countsOf(t, s.column); err != nil {
		return v, err
	}
	if c := r.registers[s.direction]; c >= 0 {
		if v.register, _, err = r.countsOf(t, c); err != nil {
			return v, err
		}
	}
	if t.cell(r.status) != "" {
		n, err := wholeCount(t, r.status, math.MaxUint16, "want the sum of 1 (power cut), 2 (invalid clock) and 4 (fault)")
		v.status = interval.Status(n)
		return v, err
	}
	return v, nil
}

// beside returns the pattern's group in the first matching cell after a column, or else before it, or "".
func beside(t row, column int, pattern *regexp.Regexp) string {
	for i := range t.Cells {
		if m := pattern.FindStringSubmatch(t.Cells[(column+i)%len(t.Cells)]); m != nil {
			return m[1]
		}
	}
	return ""
}

// countsOf converts a cell to counts, and reports whether it already has that unit.
func (r *reader) countsOf(t row, column int) (n uint64, native bool, err error) {
	m := quantity.FindStringSubmatch(t.cell(column))
	if m == nil {
		return 0, false, faultAt(t.Line, column, "%.40q is not a number without thousands separators: correct it, or "+
			"empty the cell of an energy to leave a gap", t.cell(column))
	}
	stated := []string{unitOf(m[2]), r.units[column], r.Unit}
	if r.units[column] == "" {
		stated[1] = cmp.Or(unitOf(beside(t, column, unitCell)), r.statedUnit)
	}
	unit := cmp.Or(stated...)
	size := wattHours(unit)
	for _, other := range stated {
		if o := wattHours(other); other != "" && other != unit && (size == nil || o == nil || o.Cmp(size) != 0) {
			return 0, false, ask("line %d gives %s in %s, not in %s: check the column and --energy-unit", t.Line,
				r.name(column), unit, other)
		}
	}
	switch {
	case unit == "" && !slices.Contains(directions[:], strings.TrimSuffix(words(r.headings[column]), " register")):
		return 0, false, ask("%s has no unit: give --energy-unit kWh, Wh or counts", r.name(column))
	case unit == "" || unit == counts:
		n, err = wholeCount(t, column, math.MaxUint64, "want a whole number; for energy, give --energy-unit kWh or Wh")
		if err != nil && unit == "" && strings.ContainsAny(m[1], ".,") {
			err = QuestionError(err.Error())
		}
		return n, true, err
	case size == nil:
		return 0, false, faultAt(t.Line, column, "the unit is %s, but the module takes electrical energy: choose a "+
			"column or rows in mWh, Wh, kWh or MWh", unit)
	}
	x, _ := new(big.Rat).SetString(strings.Replace(m[1], ",", ".", 1)) // the pattern admits only decimal numbers
	switch x.Mul(x, size).Mul(x, big.NewRat(r.Constant, 1000)); {
	case x.Sign() < 0:
		err = faultAt(t.Line, column, "%s is negative: put import and export into separate columns, without signs", m[1])
	case !x.IsInt():
		err = faultAt(t.Line, column, "%s %s is not a whole number of counts at %d imp/kWh, and rounding would lose "+
			"digits: register a meter with a larger meter_constant, or export fewer decimals", m[1], unit, r.Constant)
	case x.Num().Cmp(big.NewInt(math.MaxInt64/100)) > 0:
		err = faultAt(t.Line, column, "%s %s is too large: check the unit and meter_constant", m[1], unit)
	}
	r.HasEnergies = true
	return x.Num().Uint64(), false, err
}

func wholeCount(t row, column int, most uint64, remedy string) (uint64, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(zeroFraction.ReplaceAllString(t.cell(column), ""), "+"), 10, 64)
	if err != nil || n > most {
		return 0, faultAt(t.Line, column, "%.40q is not a count: %s", t.cell(column), remedy)
	}
	return n, nil
}

// checkMarks checks that all energies have the same decimal mark, and that it cannot be a thousands separator.
func (r *reader) checkMarks() error {
	example, certain := make(map[string]string), r.DecimalComma
	for _, t := range r.body {
		for _, s := range r.sources {
			m := quantity.FindStringSubmatch(t.cell(s.column))
			if m == nil || !s.selects(t) {
				continue
			}
			if i := strings.IndexAny(m[1], ".,"); i >= 0 && example[m[1][i:i+1]] == "" {
				example[m[1][i:i+1]] = fmt.Sprintf("%q in line %d", m[1], t.Line)
			}
			certain = certain || strings.ContainsAny(m[1], ".,") && !grouped.MatchString(m[1])
		}
	}
	switch point, comma := example["."], example[","]; {
	case point != "" && (comma != "" || r.DecimalComma):
		return ask("%s has a point, but %s has a comma: write all numbers alike, without thousands separators", point,
			cmp.Or(comma, "--decimal-comma"))
	case comma != "" && !certain:
		return ask("the comma of %s may separate thousands: give --decimal-comma if it does not, or remove it", comma)
	case point != "" && !certain && !r.commas:
		return ask("the point of %s may separate thousands: remove it if it does, or else write a fourth decimal", point)
	}
	return nil
}
