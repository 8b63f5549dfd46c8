package tabular

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

var (
	// headings matches a word with the unit that follows it.
	headings = regexp.MustCompile(`\S+(?: [(\[]\S+)?`)
	// setting matches the cells of a row that gives a quantity or lists units, and so is not part of the header.
	setting = regexp.MustCompile(`[)\]]\t\d|\t[\d.,]+ ?\pL|^[^\t]*(?i:units?)\t`)
)

// cutHead finds the first row of numbers and checks the rows directly above it. A row with a malformed number is
// not accepted as a header.
func (t *table) cutHead() error {
	first := slices.IndexFunc(t.rows, func(r Row) bool { return r.numeric(2) })
	if first < 0 { // try a single column; in a wider table, a lone number would be a title
		first = slices.IndexFunc(t.rows, func(r Row) bool { return r.numeric(1) })
	}
	if first < 0 {
		return t.noNumbers()
	}
	if rest := t.rows[first:]; len(rest) > 1 && rest[0].cell(0) == "" && countsUp(rest[0].Cells) &&
		rest[1].cell(0) != "" && rest[1].numeric(2) {
		first++ // ",0,1": a header of column numbers, above numbered rows
	}
	t.head, t.rows = t.rows[:first], t.rows[first:]
	t.notes = slices.Concat(t.head, t.notes)
	for i, r := range t.head {
		if t.separator == ' ' && r.width() > t.rows[0].width() { // as in "# U (V) I (A)"
			t.head[i].Cells = headings.FindAllString(strings.TrimLeft(strings.Join(r.Cells, " "), "# "), -1)
			t.head[i].comment = r.comment && t.head[i].width() > 0
		}
	}
	for i := first - 1; i >= 0; i-- {
		r := t.head[i]
		if r.width() == 0 || r.comment && kindOf(r.Cells[0]) != spoilt {
			continue
		}
		wrong := t.notHeader(r)
		if wrong != nil {
			return wrong
		}
		break // rows above the header are titles and settings
	}
	return nil
}

// numeric reports whether a row has at least the given count of numbers, including dates and times, and nothing
// else.
func (r Row) numeric(least int) bool {
	have := r.kinds()
	return !r.comment && have[number] > 0 && have[number]+have[clock] >= least && have[spoilt]+have[words] == 0
}

// kinds counts the cells of each kind.
func (r Row) kinds() (have [words + 1]int) {
	for _, cell := range r.Cells {
		have[kindOf(cell)]++
	}
	return have
}

// notHeader returns an error if r, the row above the first row of numbers, is a damaged data row rather than a
// header.
func (t *table) notHeader(r Row) error {
	values := 0
	word := -1
	hole := -1
	for c := range max(len(r.Cells), t.rows[0].width()) {
		switch kindOf(r.cell(c)) {
		case spoilt:
			return &Error{r.Line, c + 1, notNumber(r.cell(c))}
		case number, clock:
			values++
		case words:
			word = c
		case empty:
			hole = c
		}
	}
	switch {
	case values == 0, countsUp(r.Cells), word >= 0 && r.width() != t.rows[0].width():
		return nil
	case word >= 0:
		return &Error{r.Line, word + 1, notNumber(r.cell(word))}
	}
	return &Error{r.Line, hole + 1, emptyCell}
}

// noNumbers returns the error for a table that has no row of numbers.
func (t *table) noNumbers() error {
	for _, r := range t.rows {
		values, word := 0, -1
		for c, cell := range r.Cells {
			switch kind := kindOf(cell); {
			case r.comment && kind != spoilt:
			case kind == number:
				values++
			case kind == spoilt, kind == words && unicode.IsDigit(rune(cell[0])):
				return &Error{r.Line, c + 1, notNumber(cell)}
			case kind == words:
				word = c
			}
		}
		if values > 0 && word >= 0 {
			return &Error{r.Line, word + 1, notNumber(r.Cells[word])}
		}
	}
	if len(t.rows) == 0 {
		return errors.New("the file is empty")
	}
	return errors.New("the file has no row of numbers")
}

// countsUp reports whether the cells contain two or more numbers that count up from 0 or 1. Programs number unnamed
// columns in this way.
func countsUp(cells []string) bool {
	next, numbers := -1, 0
	for _, cell := range cells {
		if kindOf(cell) != number {
			continue
		}
		n, err := strconv.Atoi(cell)
		if err != nil || next < 0 && n > 1 || next >= 0 && n != next || n < 0 {
			return false
		}
		next = n + 1
		numbers++
	}
	return numbers > 1
}

func numbersColumns(r Row) string {
	return fmt.Sprintf("line %d (%s) numbers the columns: it is a header, not a sample", r.Line, strings.Join(r.Cells,
		", "))
}

// names returns the texts directly above a column, from the bottom up.
func (t *table) names(column int) []string {
	var names []string
	for i := len(t.head) - 1; i >= 0 && len(names) < 3; i-- {
		r := t.head[i]
		name := strings.TrimSpace(strings.TrimLeft(r.cell(column), "# "))
		if r.width() == 0 || r.width() < 2 && (!r.comment || len(t.used) > 1) || kindOf(name) == clock ||
			len(names) > 0 && setting.MatchString(strings.Join(r.Cells, "\t")) {
			break
		}
		names = append(names, name)
	}
	return names
}

// firstRow re-examines a first row of whole numbers, which may be a header.
func (n *Numbers) firstRow(r Row) error {
	if len(n.Lines) < 3 {
		return nil
	}
	jumps, columns := 0, 0
	counts, next := true, 0.0 // 0.0, 1.0 or 1.0, 2.0 and so on could be column numbers or a sample
	for _, c := range n.Columns {
		if c.Clock {
			continue
		}
		if first, _ := numeralOf(r.cell(c.Number - 1)); first.exponent != 0 || c.Values[0] != math.Trunc(c.Values[0]) {
			return nil
		}
		if columns == 0 {
			next = min(c.Values[0], 1)
		}
		counts, next = counts && next >= 0 && c.Values[0] == next, next+1
		columns++
		largest := 0.0
		for j := 2; j < len(c.Values); j++ {
			largest = max(largest, math.Abs(c.Values[j]-c.Values[j-1]))
		}
		if math.Abs(c.Values[1]-c.Values[0]) > 8*largest {
			jumps++
		}
	}
	switch {
	case jumps > 0 && countsUp(r.Cells):
		n.Remarks = append(n.Remarks, numbersColumns(r))
		n.Lines = n.Lines[1:]
		for i := range n.Columns {
			n.Columns[i].Values = n.Columns[i].Values[1:]
		}
	case (jumps == columns || jumps > 0 && counts) && len(n.Lines) > 8:
		return &Error{Line: r.Line, Reason: fmt.Sprintf("%.60q differs greatly from the following rows: "+
			"delete the line if it is a header, or correct it", strings.Join(r.Cells, ", "))}
	}
	return nil
}
