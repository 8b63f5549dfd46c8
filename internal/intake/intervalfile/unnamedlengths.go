package intervalfile

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file finds the columns whose cells resemble the lengths of rows although their headings announce none.
// checkBareLengths then refuses the table if such a column contradicts the times.

// smallestTellingNumber excludes the numbers that tariffs, phases and prices share with lengths.
const smallestTellingNumber = 5

var finalBrackets = regexp.MustCompile(`[(\[]([^()\[\]]+)[)\]]$`)

// findUnnamedLengths marks each unused column in which at least half of the chosen rows suggest a length. A cell does
// so if it equals the step between the rows. Under "Interval", it also does if it repeats the cell above, because the
// column then does not number the rows.
func (r *reader) findUnnamedLengths() error {
	if r.hasEnd || r.Energy == readings {
		return nil
	}
	step := min(r.shortestStep(), r.length())
	stepCells := make([][]string, len(r.columns))
	isIntervalColumn := make([]bool, len(r.columns))
	for c := range r.columns {
		if col := &r.columns[c]; col.mayHaveUnnamedLengths() && !namesOtherUnit(r.headings[c]) {
			stepCells[c] = col.cellsOfLength(step)
			isIntervalColumn[c] = intervalHeading.MatchString(col.words)
		}
	}

	suggesting := make([]int, len(r.columns))
	chosen := 0
	var previous row
	for _, t := range r.body {
		if !r.isChosen(t) {
			continue
		}
		follows := chosen > 0 && t.instants[0].Sub(previous.instants[0]).Abs() == step
		for c, cell := range t.Cells[:min(len(t.Cells), len(r.columns))] {
			repeats := isIntervalColumn[c] && follows && cell == previous.cell(c) && isLength(cell)
			if repeats || slices.Contains(stepCells[c], cell) {
				suggesting[c]++
			}
		}
		previous = t
		chosen++
	}
	for c, count := range suggesting {
		r.columns[c].resemblesLengths = count > 0 && 2*count >= chosen
	}
	return nil
}

// mayHaveUnnamedLengths reports whether nothing is known about the column's subject.
func (col *column) mayHaveUnnamedLengths() bool {
	return col.role == "" && col.unit == "" && !col.silent && !col.ignored && !col.dismissed
}

// namesOtherUnit reports whether a heading ends in a unit other than one of time, as "Current (A)" does.
func namesOtherUnit(heading string) bool {
	m := finalBrackets.FindStringSubmatch(heading)
	return m != nil && timeUnitOf(fold(m[1])) == 0
}

// cellsOfLength returns the column's texts that can mean the given length. It returns none if all cells are the same,
// because they then show no row that differs.
func (col *column) cellsOfLength(length time.Duration) []string {
	if len(col.texts) == 1 {
		return nil
	}
	lastWord := col.words[strings.LastIndex(col.words, " ")+1:]
	headingUnit := timeUnitOf(lastWord)
	if hourHeading.MatchString(col.words) { // it numbers the hours
		headingUnit = 0
	}
	var cells []string
	for _, cell := range col.texts {
		number, unit, ok := splitLength(cell)
		if !ok || minutesIn(cell) != 0 { // claimedLength reads the latter in any column
			continue
		}
		matches := func(unit time.Duration) bool { return wholeMinutes(number, unit) == int64(length.Minutes()) }
		switch {
		case unit != 0:
			ok = matches(unit)
		case headingUnit != 0:
			ok = matches(headingUnit)
		case clockCell.MatchString(cell):
			ok = slices.ContainsFunc(bareUnits, matches)
		default:
			ok = number >= smallestTellingNumber && slices.ContainsFunc(bareUnits, matches)
		}
		if ok {
			cells = append(cells, cell)
		}
	}
	return cells
}

// isLength reports whether a cell would state a length in a column of lengths.
func isLength(cell string) bool {
	number, _, ok := splitLength(cell)
	return ok && number > 0
}
