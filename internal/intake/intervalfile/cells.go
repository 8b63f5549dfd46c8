package intervalfile

import (
	"strconv"
	"strings"
	"unicode"
)

// maxMeanings bounds the cache of meaningAt.
const maxMeanings = 100_000

// A meaning describes how a cell qualifies the energies in its row.
type meaning struct {
	unit      string
	onlyUnit  bool    // the cell has nothing but the unit
	minutes   int64   // the length of the row, oddLength, calendarLength, or 0
	estimate  bool    // the row is not measured
	direction [2]bool // the cell names the import, or the export
}

// meaningAt returns the meaning of a cell. Each distinct text of a column is examined once.
func (r *reader) meaningAt(t row, c int) meaning {
	text := t.cell(c)
	if text == "" || r.columns[c].silent {
		return meaning{}
	}
	col := &r.columns[c]
	if col.marks == noMarks && !col.hasLengths && !strings.ContainsFunc(text, unicode.IsLetter) {
		return meaning{}
	}
	m, known := col.meanings[text]
	if !known {
		m = col.meaningOf(text)
		if r.cachedMeanings < maxMeanings {
			r.cachedMeanings++
			col.meanings[text] = m
		}
	}
	return m
}

func (col *column) meaningOf(text string) (m meaning) {
	if col.marks == noMarks && isNumber(text) {
		return meaning{minutes: col.minutesOf(text)}
	}
	if col.ignored {
		return meaning{estimate: col.marksEstimate(text) && !col.isAmount(text)}
	}
	m.estimate = col.marksEstimate(text)
	if col.words == "remarks" || col.marks != noMarks && len(text) == 1 { // as a mark, W is not a unit
		return m
	}
	if unitCell.MatchString(text) {
		m.unit = unitOf(text)
		m.onlyUnit = true
	} else if found := mentionedUnits(text); len(found) == 1 {
		m.unit = found[0]
	}
	m.minutes = col.minutesOf(text)
	folded := fold(text)
	for d, pattern := range saysDirection {
		m.direction[d] = pattern.MatchString(folded)
	}
	return m
}

// digitsValue returns the value of the few digits that a pattern has matched, or 0 if there are none.
func digitsValue(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}

// checkDirections fails if a column calls some rows of one series import, and others export.
func (r *reader) checkDirections(s *series, rows []row) error {
	examples := make(map[int][2]string)
	for _, t := range rows {
		for c, cell := range t.Cells {
			named := r.meaningAt(t, c).direction
			if named[0] == named[1] {
				continue
			}
			direction := 0
			if named[1] {
				direction = 1
			}
			if r.Net && (direction != s.direction) == isNegative(t.cell(s.column)) || isZero(t.cell(s.column)) {
				direction = s.direction // the label agrees with the sign, or does not matter
			}
			pair := examples[c]
			pair[direction] = cell
			examples[c] = pair
			if pair[0] != "" && pair[1] != "" && pair[0] != pair[1] {
				return ask(`%s has both %.40q and %.40q: choose the rows of each direction, as in --import-column `+
					`"%d where %d=VALUE", or give %s`, r.name(c), pair[0], pair[1], s.column+1, c+1, r.ignoreColumn(c))
			}
		}
	}
	return nil
}
