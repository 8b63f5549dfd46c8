package intervalfile

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// This file finds the columns that state the lengths of rows, and reads their cells.

// Lengths that have no number of minutes. Both are refused as the length of a row.
const (
	oddLength      = -1            // not a positive number of whole minutes
	calendarLength = math.MaxInt32 // weeks, months or years
)

const minutesOfShortestDay = 23 * 60

// namedLengths has the minutes of folded words in a column of lengths.
var namedLengths = map[string]int64{"quarter hourly": 15, "half hourly": 30, "hourly": 60, "daily": 24 * 60}

var (
	// lengthCell matches a length such as "15 min" or PT1H30M. The groups are minutes, or else the days, hours,
	// minutes and seconds of ISO 8601.
	lengthCell = regexp.MustCompile(`(?i)^(?:(?:PT)?(\d{1,4}) ?(?:m|min|mins|minutes)|P(\d{1,3})D|` +
		`PT(?:(\d\d?)H)?(?:(\d{1,4})M)?(?:(\d{1,5})S)?)$`)
	calendarCell = regexp.MustCompile(`^P[1-9]\d?[WMY]$`)

	// These match lengths only in a column of lengths.
	numberCell = regexp.MustCompile(`^([-+]?\d{0,9}[.,]?\d{1,20}) ?(\pL*)\.?$`)
	clockCell  = regexp.MustCompile(`^(\d\d?):(\d\d)(?::(\d\d))?$`)
)

// minutesIn returns the length that a cell states in any column, or 0.
func minutesIn(cell string) int64 {
	if calendarCell.MatchString(cell) {
		return calendarLength
	}
	m := lengthCell.FindStringSubmatch(cell)
	if m == nil || isZero(cell) {
		return 0
	}
	hours := 24*digitsValue(m[2]) + digitsValue(m[3])
	minutes := 60*hours + digitsValue(m[1]+m[4])
	return wholeMinutes(float64(60*minutes+digitsValue(m[5])), time.Second)
}

// wholeMinutes converts a length, or returns oddLength. It allows for a last second, and for hours with two decimals.
func wholeMinutes(number float64, unit time.Duration) int64 {
	seconds := number * unit.Seconds()
	minutes := math.Round(seconds / 60)
	tolerance := max(1, unit.Seconds()/200)
	if minutes < 1 || math.Abs(seconds-60*minutes) > tolerance {
		return oddLength
	}
	return int64(min(minutes, calendarLength))
}

// timeUnitOf returns the unit of time that folded words name, or 0.
func timeUnitOf(words string) time.Duration {
	for unit, pattern := range timeUnits {
		if pattern.MatchString(words) {
			return unit
		}
	}
	return 0
}

// splitLength returns the number in a cell of a column of lengths, and its unit if the cell has one. 00:15 is a
// quarter, of an hour or of a minute, and "hourly" is 60 minutes.
func splitLength(cell string) (number float64, unit time.Duration, ok bool) {
	if m := clockCell.FindStringSubmatch(cell); m != nil {
		sixtieths := float64(60*digitsValue(m[1]) + digitsValue(m[2]))
		if m[3] == "" {
			return sixtieths / 60, 0, true
		}
		return 60*sixtieths + float64(digitsValue(m[3])), time.Second, true
	}
	m := numberCell.FindStringSubmatch(cell)
	if m == nil {
		minutes, known := namedLengths[fold(cell)]
		return float64(minutes), time.Minute, known
	}
	number, err := strconv.ParseFloat(strings.Replace(m[1], ",", ".", 1), 64)
	if m[2] == "" {
		return number, 0, err == nil
	}
	unit = timeUnitOf(fold(m[2]))
	return number, unit, err == nil && unit != 0
}

// minutesOf returns the length that a cell of the column states, or 0. A number without a unit states none.
func (col *column) minutesOf(cell string) int64 {
	if minutes := minutesIn(cell); minutes != 0 || !col.hasLengths {
		return minutes
	}
	number, unit, ok := splitLength(cell)
	if !ok && col.isUnknownWord(cell) {
		return oddLength
	}
	if unit = cmp.Or(unit, col.timeUnit); !ok || unit == 0 {
		return 0
	}
	return wholeMinutes(number, unit)
}

// isUnknownWord reports whether a cell that splitLength cannot read may still state a length. That needs a column
// whose cells differ, because only then may some rows be shorter than their times suggest.
func (col *column) isUnknownWord(cell string) bool {
	return len(col.texts) > 1 && minutesIn(cell) == 0 && strings.ContainsFunc(cell, unicode.IsLetter)
}

// announcesLengths reports whether folded words are a heading or a label of lengths, and returns their unit or 0.
func announcesLengths(words string) (unit time.Duration, ok bool) {
	m := lengthHeading.FindStringSubmatch(words)
	if m == nil {
		return 0, false
	}
	rest := m[1] + m[2]
	unit = timeUnitOf(rest)
	return unit, rest == "" || unit != 0
}

// labelledLength returns the minutes in a field of note i such as "Resolution: PT5M", or 0. More than an hour is the
// period of the document.
func (r *reader) labelledLength(i int) int64 {
	for _, f := range r.notes.fieldsOf(i) {
		unit, announces := announcesLengths(f.label)
		if !announces {
			continue
		}
		col := column{hasLengths: true, timeUnit: unit}
		if minutes := col.minutesOf(f.value); minutes >= 1 && minutes <= 60 {
			return minutes
		}
	}
	return 0
}

// findLengthColumns finds the columns whose headings announce lengths. Readings need none, because each applies at its
// time.
func (r *reader) findLengthColumns() error {
	found := 0
	for c := range r.columns {
		col := &r.columns[c]
		unit, announces := announcesLengths(col.words)
		if !announces || col.silent || col.ignored || col.unit != "" || r.Energy == readings {
			continue
		}
		col.timeUnit = unit
		col.hasLengths = slices.ContainsFunc(col.texts, func(cell string) bool {
			return !isZero(cell) || isLength(cell) || col.isUnknownWord(cell)
		})
		if col.hasLengths {
			col.use(roleLength)
			found++
		}
	}
	if found > maxSeries {
		return ask("more than %d columns state lengths: give --ignore-column for those of other quantities", maxSeries)
	}
	return nil
}

// lengthUnits are the units that --length-column takes.
var lengthUnits = map[string]time.Duration{"s": time.Second, "min": time.Minute, "h": time.Hour}

// declareLengths applies --length-column.
func (r *reader) declareLengths() error {
	for _, value := range r.ownAnswers(lengthFlag, r.LengthColumns, r.lacksColumnOfMark) {
		name, unit, _ := strings.Cut(value, "=")
		if lengthUnits[unit] == 0 {
			return ask(`%s %q: want a column and the unit s, min or h, as in "Mins=min" or "4=s"`, lengthFlag, value)
		}
		columns, err := r.named(name)
		if err != nil {
			return ask("%s %q: %v", lengthFlag, value, err)
		}
		c := columns[0]
		col := &r.columns[c]
		if len(columns) > 1 || !col.mayQualifyRows() || r.Energy == readings {
			return ask("%s %q: want one column that is not ignored and has neither the energy nor the time; "+
				"readings have no lengths", lengthFlag, value)
		}
		if col.timeUnit != 0 && col.timeUnit != lengthUnits[unit] {
			return ask("%s %q: %s states another unit: leave out the flag", lengthFlag, value, r.name(c))
		}
		col.declareLengths(lengthUnits[unit])
		r.noteAnswer(lengthFlag, c, unit)
	}
	return nil
}

// declareLengths records that the column has the lengths of the rows.
func (col *column) declareLengths(unit time.Duration) {
	col.hasLengths = true
	col.silent = false
	col.timeUnit = unit
	col.use(roleLength)
}

// isLength reports whether a cell would state a length in a column of lengths.
func isLength(cell string) bool {
	number, _, ok := splitLength(cell)
	return ok && number > 0
}

// dismissPeriods finds the columns that state the period of the document, such as P1D, and not that of a row. Every
// chosen row has a day or more there, although the times show that the rows are short.
func (r *reader) dismissPeriods() error {
	if !r.timesShowShortRows() {
		return nil
	}
	periods := make([]int, len(r.columns))
	for c := range periods {
		periods[c] = c
	}
	for _, t := range r.body {
		if len(periods) > 0 && r.isChosen(t) {
			periods = slices.DeleteFunc(periods, func(c int) bool {
				return r.meaningAt(t, c).minutes < minutesOfShortestDay
			})
		}
	}
	for _, c := range periods {
		r.dismissLengths(c)
	}
	return nil
}

// dismissLengths records that a column is not about the lengths of rows.
func (r *reader) dismissLengths(c int) {
	col := &r.columns[c]
	col.hasLengths = false
	col.dismissed = true
	if col.role == roleLength {
		col.role = ""
	}
}

func (r *reader) isChosen(t row) bool {
	return slices.ContainsFunc(r.sources, func(s source) bool { return s.selects(t) })
}

// timesShowShortRows reports whether the rows state their ends, or a chosen row is within one interval of the next.
func (r *reader) timesShowShortRows() bool { return r.hasEnd || r.shortestStep() <= r.length() }

// shortestStep returns the shortest time between successive chosen rows, or the longest duration if there is none.
func (r *reader) shortestStep() time.Duration {
	shortest := time.Duration(math.MaxInt64)
	var previous time.Time
	for _, t := range r.body {
		if !r.isChosen(t) {
			continue
		}
		if step := t.instants[0].Sub(previous).Abs(); step > 0 {
			shortest = min(shortest, step)
		}
		previous = t.instants[0]
	}
	return shortest
}

// lengthsMayVary reports whether a column states lengths, and has several.
func (r *reader) lengthsMayVary() bool {
	return slices.ContainsFunc(r.columns, func(col column) bool {
		statesLength := func(cell string) bool { return minutesIn(cell) != 0 }
		return len(col.texts) > 1 && (col.hasLengths || slices.ContainsFunc(col.texts, statesLength))
	})
}
