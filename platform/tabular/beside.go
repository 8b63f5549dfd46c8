package tabular

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file removes the text that loggers and people write in the rows of numbers.

var (
	remarksHeading = regexp.MustCompile(`(?i)^(?:remarks?|comments?|notes?|observaç(?:ão|ões)|obs\.?|comentários?)$`)
	// timeWithUnit matches a cell such as "0.5 ms". The groups are the number and the unit.
	timeWithUnit = regexp.MustCompile(`^(.*\d)[ \x{a0}]?([mµμun]?s)$`)
)

// maxRemarkHeadings limits the cells that cutRemarks examines as headings.
const maxRemarkHeadings = 8

// cutRemarks removes the columns that have a heading such as "Remarks", and nothing but words below it.
func (t *table) cutRemarks() {
	examined := 0
	for i, head := range t.rows[:min(len(t.rows), maxHead)] {
		for c, cell := range head.Cells {
			if examined == maxRemarkHeadings {
				return
			}
			if remarksHeading.MatchString(cell) {
				examined++
				t.cutWords(t.rows[i:], c)
			}
		}
	}
}

// cutWords moves column c of rows to t.notes, if the first row is a header and the column has nothing but words.
func (t *table) cutWords(rows []Row, c int) {
	head := rows[0]
	hasValue := func(r Row) bool { return r.cell(c) != "" && kindOf(r.cell(c)) != words }
	if head.comment || head.width() < 2 || head.kinds()[number] > 0 || slices.ContainsFunc(rows, hasValue) {
		return
	}
	t.remarks = append(t.remarks, fmt.Sprintf("column %d (%q) is not a channel, and is left out", c+1, head.Cells[c]))
	for _, r := range rows {
		if r.cell(c) != "" && !r.comment {
			t.notes = append(t.notes, Row{Line: r.Line, Cells: []string{r.Cells[c]}})
			r.Cells[c] = ""
		}
	}
}

// cutTimeUnits removes the unit from the cells of each column whose last number has a unit of time, and records it.
// A cell with another unit stays, and is later refused.
func (t *table) cutTimeUnits() {
	last := len(t.rows) - 1
	for last >= 0 && (t.rows[last].comment || t.rows[last].width() == 0) {
		last--
	}
	if last < 0 {
		return
	}
	t.timeUnits = make(map[int]string)
	for c, cell := range t.rows[last].Cells {
		m := timeWithUnit.FindStringSubmatch(cell)
		if len(m) < 2 || kindOf(m[1]) != number {
			continue
		}
		t.timeUnits[c] = m[2]
		for _, r := range slices.Backward(t.rows[:last+1]) {
			bare, found := strings.CutSuffix(r.cell(c), m[2])
			if bare = strings.TrimSpace(bare); found && kindOf(bare) == number {
				r.Cells[c] = bare
			} else if !r.comment && r.kinds()[number] == 0 {
				break // the header, above which settings keep their units
			}
		}
	}
}
