package intervalfile

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// This file checks lengths that have no unit. They never decide how a row is read, but they can refuse the table.

// bareUnits are the units that such a length may have.
var bareUnits = []time.Duration{time.Second, time.Minute, time.Hour, time.Millisecond}

// A usedRow is a row that has a measured value.
type usedRow struct {
	minute int32 // its time since 1970
	line   int32
}

// hasBareLengths reports whether the column announces lengths without their unit.
func (col *column) hasBareLengths() bool { return col.hasLengths && col.timeUnit == 0 }

// withBareLengths explains an error that may be due to lengths without a unit.
func (r *reader) withBareLengths(err error) error {
	c := slices.IndexFunc(r.columns, func(col column) bool { return col.hasBareLengths() })
	if c < 0 {
		return err
	}
	return fmt.Errorf("%w; if %s has the lengths of the rows, give their unit, as in %s", err, r.name(c),
		r.advise(lengthFlag, fmt.Sprint(c+1, "=s")))
}

// usedRows returns the rows of all values in the order of their times, or nil if checkBareLengths needs none.
func (r *reader) usedRows(all []*series) (used []usedRow) {
	if !slices.ContainsFunc(r.columns, func(col column) bool { return col.hasBareLengths() }) {
		return nil
	}
	for _, s := range all {
		for _, v := range s.values {
			used = append(used, usedRow{v.minute, v.line})
		}
		slices.SortFunc(used, func(a, b usedRow) int {
			return cmp.Or(cmp.Compare(a.minute, b.minute), cmp.Compare(a.line, b.line))
		})
		used = slices.Compact(used)
	}
	return used
}

// checkBareLengths fails unless each column of such lengths has one unit in which the rows of every interval add up to
// the meter's length.
func (r *reader) checkBareLengths(used []usedRow) error {
	for c := range r.columns {
		col := &r.columns[c]
		if !col.hasBareLengths() {
			continue
		}
		if len(col.texts) == 1 && isOtherNumber(col.texts[0]) && r.timesShowShortRows() {
			r.dismissLengths(c)
			continue
		}
		agreeing := 0
		for _, unit := range bareUnits {
			if agreeing < len(used) {
				agreeing = max(agreeing, r.countAgreeing(used, c, unit))
			}
		}
		if agreeing < len(used) {
			return r.bareLengthError(c, r.rowInLine(used[agreeing].line))
		}
	}
	return nil
}

// bareLengthError reports that the cell of column c contradicts the times at row t.
func (r *reader) bareLengthError(c int, t row) error {
	return ask(`%s has no unit, and %.40q in line %d may mean that the rows do not cover the meter's %d min: add the `+
		`unit to the heading, as in "Duration (s)", or give it, as in %s; if the column is about something else, `+
		`give %s`, r.name(c), t.cell(c), t.Line, r.Minutes, r.advise(lengthFlag, fmt.Sprint(c+1, "=s")),
		r.ignoreColumn(c))
}

// isOtherNumber reports whether a cell is a number that cannot be a length from a minute to an hour, such as 0.001.
func isOtherNumber(cell string) bool {
	number, unit, ok := splitLength(cell)
	mayBeSeconds := number >= time.Minute.Seconds() && number <= time.Hour.Seconds()
	if !ok || unit != 0 || mayBeSeconds {
		return false
	}
	return !slices.ContainsFunc(bareUnits, func(unit time.Duration) bool {
		minutes := wholeMinutes(number, unit)
		return minutes != oddLength && minutes <= 60
	})
}

// countAgreeing returns how many rows precede the first interval that a column contradicts if it has the given unit.
// Intervals that are gaps contradict nothing.
func (r *reader) countAgreeing(used []usedRow, c int, unit time.Duration) (agreeing int) {
	next := 0
	for _, sample := range r.Rows {
		from := int64(sample.StartMinute)
		if r.Times == end {
			from++
		}
		for next < len(used) && int64(used[next].minute) < from {
			next++
		}
		agreeing = next
		for next < len(used) && int64(used[next].minute) < from+r.Minutes {
			next++
		}
		if !r.mayCoverInterval(used[agreeing:next], c, unit) {
			return agreeing
		}
	}
	return len(used)
}

// mayCoverInterval reports whether the lengths of an interval's rows can add up to the meter's, if the column has the
// given unit. Rows with the same time belong to different series, and must be equally long.
func (r *reader) mayCoverInterval(parts []usedRow, c int, unit time.Duration) bool {
	var sum, unknown int64 // minutes, and times at which no row has a number
	for len(parts) > 0 {
		var length int64
		for at := parts[0].minute; len(parts) > 0 && parts[0].minute == at; parts = parts[1:] {
			cell := r.rowInLine(parts[0].line).cell(c)
			number, own, ok := splitLength(cell)
			if !ok && r.columns[c].isUnknownWord(cell) {
				return false
			}
			if !ok {
				continue
			}
			minutes := wholeMinutes(number, cmp.Or(own, unit))
			if minutes == oddLength || minutes != cmp.Or(length, minutes) {
				return false
			}
			length = minutes
		}
		if length == 0 {
			unknown++
		}
		sum += length
	}
	if unknown > 0 {
		return sum+unknown <= r.Minutes
	}
	return sum == r.Minutes
}

// rowInLine returns the row of the body that is in a line. readSeries has reversed a table that descends.
func (r *reader) rowInLine(line int32) row {
	i, _ := slices.BinarySearchFunc(r.body, int(line), func(t row, line int) int {
		if r.trend < 0 {
			return cmp.Compare(line, t.Line)
		}
		return cmp.Compare(t.Line, line)
	})
	return r.body[i]
}
