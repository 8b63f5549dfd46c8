package intervalfile

import (
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
)

// This file finds the columns whose cells resemble the lengths of rows although their headings announce none.
// checkBareLengths then refuses the table if such a column contradicts the times.

// smallestTellingNumber excludes the numbers that tariffs, phases and prices share with lengths.
const smallestTellingNumber = 5

// unitSymbol matches the end of a heading such as "Current (A)".
var unitSymbol = regexp.MustCompile(`[(\[]([^()\[\]]{1,3})[)\]]$`)

// A suspect is an unused column that may have lengths.
type suspect struct {
	*column
	step        time.Duration // between the rows
	headingUnit time.Duration // or 0
	isInterval  bool          // its heading is "Interval"
	suggesting  int           // rows whose cells suggest a length
}

// findUnnamedLengths marks each unused column in which at least half of the chosen rows suggest a length.
func (r *reader) findUnnamedLengths() error {
	if r.hasEnd || r.Energy == readings {
		return nil
	}
	step := min(r.shortestStep(), r.length())
	suspects := make([]*suspect, len(r.columns))
	for c := range r.columns {
		suspects[c] = newSuspect(&r.columns[c], r.headings[c], step)
	}

	chosen := 0
	var previous row
	for _, t := range r.body {
		if !r.isChosen(t) {
			continue
		}
		follows := chosen > 0 && t.instants[0].Sub(previous.instants[0]).Abs() == step
		for c, cell := range t.Cells[:min(len(t.Cells), len(suspects))] {
			repeats := follows && cell == previous.cell(c)
			if s := suspects[c]; s != nil && s.suggestsLength(cell, repeats) {
				s.suggesting++
			}
		}
		previous = t
		chosen++
	}

	for _, s := range suspects {
		switch {
		case s == nil || s.suggesting == 0:
		case 2*s.suggesting == chosen:
			s.resemblesLengths = !s.numbersTwoRows()
		default:
			s.resemblesLengths = 2*s.suggesting > chosen
		}
	}
	return nil
}

// newSuspect returns nil if the column has a known subject, or if its first cells suggest no length.
func newSuspect(col *column, heading string, step time.Duration) *suspect {
	if col.role != "" || col.silent || col.ignored || col.dismissed {
		return nil
	}
	hasMainsFrequency := step == time.Hour && frequencyHeading.MatchString(col.words)
	if hasMainsFrequency || tariffHeading.MatchString(col.words) || col.unit != "" || hasOtherUnit(heading) {
		return nil
	}

	s := &suspect{column: col, step: step, isInterval: intervalHeading.MatchString(col.words)}
	if !hourHeading.MatchString(col.words) { // which numbers the hours
		lastWord := col.words[strings.LastIndex(col.words, " ")+1:]
		s.headingUnit = timeUnitOf(lastWord)
	}
	mayShowOddRow := len(col.texts) > 1 && slices.ContainsFunc(col.texts, s.equalsStep)
	if !s.isInterval && !mayShowOddRow {
		return nil
	}
	return s
}

// hasOtherUnit reports whether a heading ends in the symbol of a unit that is not one of time.
func hasOtherUnit(heading string) bool {
	m := unitSymbol.FindStringSubmatch(heading)
	return len(m) > 1 && timeUnitOf(fold(m[1])) == 0
}

// suggestsLength reports whether a cell equals the step between the rows. Under "Interval", any length does if it
// cannot be the row's number or time: it repeats the cell above, or has a word.
func (s *suspect) suggestsLength(cell string, repeats bool) bool {
	if minutesIn(cell) != 0 { // claimedLength reads it in any column
		return false
	}
	isNoRowNumber := repeats || strings.ContainsFunc(cell, unicode.IsLetter)
	if s.isInterval && isNoRowNumber && isLength(cell) {
		return true
	}
	return s.equalsStep(cell)
}

// equalsStep reports whether a cell can mean the step between the rows.
func (s *suspect) equalsStep(cell string) bool {
	number, unit, ok := splitLength(cell)
	matches := func(unit time.Duration) bool { return wholeMinutes(number, unit) == int64(s.step.Minutes()) }
	switch {
	case !ok:
		return false
	case unit != 0:
		return matches(unit)
	case s.headingUnit != 0:
		return matches(s.headingUnit)
	case number < smallestTellingNumber && !clockCell.MatchString(cell):
		return false
	}
	return slices.ContainsFunc(bareUnits, matches)
}

// numbersTwoRows reports whether the column has only two consecutive numbers, such as 14 and 15.
func (col *column) numbersTwoRows() bool {
	if len(col.texts) != 2 {
		return false
	}
	first, _, _ := splitLength(col.texts[0])
	second, _, _ := splitLength(col.texts[1])
	return math.Abs(first-second) == 1
}

// isLength reports whether a cell would state a length in a column of lengths.
func isLength(cell string) bool {
	number, _, ok := splitLength(cell)
	return ok && number > 0
}
