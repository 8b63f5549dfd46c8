package tabular

import (
	"fmt"
	"slices"
	"strings"
)

// Options describe what is known about a table of numbers. With the zero value, the format is detected from the
// file.
type Options struct {
	Separator    rune // column separator; 0 means that it is detected from the file
	DecimalComma bool // true: "0,25"; false with a Separator: "0.25"; false without one: detected
	MaxRows      int  // limit on the rows of numbers
	MaxColumns   int
}

// Numbers is a table of numbers.
type Numbers struct {
	Lines   []int // line number of each row, 1-based
	Columns []Column
	Remarks []string // what was left out, for the user
	Notes   []Row    // titles, headers, settings beside the numbers, comments and the footer
	// Gap is the line number of an empty line among the numbers, where a row may be missing, or 0 if there is none.
	// Doubled line ends do not count as a gap, because the same number of empty lines then follows every row.
	Gap int
}

// Column is one column that is not empty.
type Column struct {
	Number   int       // 1-based, as in the file
	Names    []string  // the texts directly above it, from the bottom up
	Clock    bool      // dates, times of day or both: Values are seconds since midnight
	TimeUnit string    // that follows each number, as in "0.5 ms"; usually empty
	Values   []float64 // one for each row
	// Fraction and Digits give the written precision: the largest number of digits that a value has after its
	// decimal mark, and in total.
	Fraction, Digits int
}

// ReadNumbers reads a table of numbers. Titles, headers and units may precede the first row of numbers, settings and
// a column of remarks may be beside the numbers, and a footer may follow them. Every other cell must be a number, or a
// time in a column of times. Lines that begin with # and have no further cells are comments. An error about a line is
// an *Error.
func ReadNumbers(text string, o Options) (*Numbers, error) {
	text, said, err := lines(text)
	if err != nil {
		return nil, err
	}
	t := table{Options: o, separator: o.Separator, point: o.Separator != 0 && !o.DecimalComma}
	if t.separator == 0 {
		t.separator, t.found = said, said == 0
	}
	if t.found {
		t.separator = separatorOfNumbers(text)
		if o.DecimalComma && t.separator == ',' && !strings.Contains(text, `"`) {
			t.separator = ';'
		}
	}
	s := splitter{separator: t.separator, maxRows: o.MaxRows, spareRows: maxHead, maxColumns: o.MaxColumns, numbers: true}
	if t.rows, err = s.split(text); err != nil {
		return nil, err
	}
	all := t.rows
	t.rows, t.remarks = CutFooter(all, t.isComment)
	t.notes = slices.Clone(all[len(t.rows):])
	t.cutRemarks()
	t.cutTimeUnits()
	if err := t.cutSettings(); err != nil {
		return nil, err
	}
	if err := t.cutHead(); err != nil {
		return nil, err
	}
	if err := t.cutTail(); err != nil {
		return nil, err
	}
	if err := t.decide(); err != nil {
		return nil, err
	}
	n, err := t.numbers()
	if err != nil {
		return nil, err
	}
	if err := n.firstRow(t.rows[0]); err != nil {
		return nil, err
	}
	n.Gap = gap(text, n.Lines)
	return n, nil
}

// gap returns the line number of an empty line between two rows, ignoring empty lines that occur equally between all
// rows.
func gap(text string, rows []int) int {
	number := 0
	row := 0 // the index of the next row
	last := 0
	usual, run := 0, 0 // empty lines above the second row, and above the next one
	for line := range strings.Lines(text) {
		number++
		switch {
		case row == len(rows):
			return 0
		case strings.TrimSpace(line) == "" && row > 0:
			run, last = run+1, number
		case number == rows[row]:
			if row == 1 {
				usual = run
			}
			if row > 0 && run != usual {
				return last
			}
			row, run = row+1, 0
		}
	}
	return 0
}

// table is the intermediate form of Numbers.
type table struct {
	Options
	separator rune
	found     bool // the separator was detected from the lines
	point     bool // the decimal mark is known to be a point
	head      []Row
	notes     []Row
	rows      []Row // the rows of numbers, after cutHead and cutTail
	used      []int // the columns that are not empty, 0-based
	remarks   []string
	timeUnits map[int]string // that followed the numbers, by column
}

// cutTail drops comments and trailing empty rows, and finds the columns.
func (t *table) cutTail() error {
	t.notes = append(t.notes, slices.DeleteFunc(slices.Clone(t.rows), func(r Row) bool { return !t.isComment(r) })...)
	t.rows = slices.DeleteFunc(t.rows, t.isComment)
	for n := len(t.rows); t.rows[n-1].width() == 0; n-- {
		t.rows = t.rows[:n-1]
	}
	rows := t.rows
	for i, r := range rows {
		if r.width() == 0 {
			return &Error{Line: r.Line, Reason: "the cells are empty, and numbers follow: a missing row changes the result, " +
				"so export the table again; delete the line only if nothing is missing there"}
		}
		if i == t.MaxRows {
			return &Error{Line: r.Line, Reason: fmt.Sprintf("more than %d rows of numbers", t.MaxRows)}
		}
	}
	for c := range rows[0].Cells {
		if rows[0].cell(c) != "" {
			t.used = append(t.used, c)
		}
	}
	return checkColumns(rows[0], t.MaxColumns)
}

// isComment reports whether a line among the numbers that begins with # is a comment. A line with further cells is
// a data row whose first cell is invalid.
func (t *table) isComment(r Row) bool {
	if !r.comment {
		return false
	}
	further := r.width() > 1
	if t.separator == ' ' {
		further = further && kindOf(r.Cells[r.width()-1]) == number
	}
	return !further && kindOf(r.Cells[0]) != spoilt
}

// numbers parses every cell.
func (t *table) numbers() (*Numbers, error) {
	n := &Numbers{Lines: make([]int, len(t.rows)), Columns: make([]Column, len(t.used)), Remarks: t.remarks,
		Notes: t.notes}
	for i, c := range t.used {
		n.Columns[i] = Column{Number: c + 1, Names: t.names(c), Values: make([]float64, len(t.rows))}
		n.Columns[i].Clock = kindOf(t.rows[0].cell(c)) == clock
		n.Columns[i].TimeUnit = t.timeUnits[c]
	}
	for i, r := range t.rows {
		n.Lines[i] = r.Line
		for c := range max(len(r.Cells), t.used[len(t.used)-1]+1) {
			at := slices.Index(t.used, c)
			if at < 0 && r.cell(c) == "" {
				continue
			}
			if at < 0 {
				return nil, &Error{r.Line, c + 1, fmt.Sprintf("%.40q is in a column that is empty in line %d; every row must "+
					"have numbers in the same columns", r.cell(c), t.rows[0].Line)}
			}
			if err := n.Columns[at].set(i, r.cell(c)); err != "" {
				return nil, &Error{r.Line, c + 1, err}
			}
		}
	}
	return n, nil
}

// set parses a cell and stores its value. It returns a description of the problem, or "".
func (c *Column) set(row int, cell string) (wrong string) {
	if c.Clock {
		seconds, fraction, ok := clockOf(cell)
		if !ok {
			return fmt.Sprintf("%.40q is not a time, but the cells above it are", cell)
		}
		if row == 0 {
			c.Fraction = fraction
		}
		c.Values[row], c.Fraction = seconds, max(c.Fraction, fraction)
		return ""
	}
	if cell == "" {
		return emptyCell
	}
	n, ok := numeralOf(cell)
	if !ok {
		return notNumber(cell)
	}
	v, ok := value(cell)
	if !ok {
		return fmt.Sprintf("%.40q is too large a number", cell)
	}
	c.Values[row] = v
	c.Fraction = max(c.Fraction, n.fraction-n.exponent)
	c.Digits = max(c.Digits, n.whole+n.fraction)
	return ""
}
