package tabular

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
)

// maxRowBytes limits a row whose quoted cells span several lines.
const maxRowBytes = 256 << 10

// splitter parses the text that lines() returned into rows. It applies each limit while it reads.
type splitter struct {
	separator  rune
	maxRows    int
	spareRows  int // rows beyond maxRows, for titles and footers
	maxColumns int // limit on the filled cells in a row of numbers, if numbers is set
	// numbers is set for a table of numbers. Lines that begin with # then become rows that are marked as comments, and
	// quotes in them are not interpreted.
	numbers bool
}

func (s *splitter) split(text string) ([]Row, error) {
	var aside []Row
	if s.numbers && strings.Contains(text, "#") {
		var err error
		if text, aside, err = s.setAside(text); err != nil {
			return nil, err
		}
	}
	count, err := countRows(text, s.maxRows, s.spareRows)
	if err != nil {
		return nil, err
	}

	in := csv.NewReader(strings.NewReader(text))
	in.Comma = s.separator
	in.FieldsPerRecord = -1
	in.TrimLeadingSpace = s.separator != '\t' // with tabs, trimming would swallow empty cells
	in.ReuseRecord = true
	rows := slices.Grow([]Row(nil), count+len(aside))
	for {
		r, err := readRow(in)
		if errors.Is(err, io.EOF) {
			return append(rows, aside...), nil
		}
		if err != nil {
			return nil, err
		}
		if r.width() == 0 && (len(r.Cells) == 1 || s.separator == ' ') {
			continue // a line of spaces
		}
		if s.numbers && r.width() > s.maxColumns && r.numeric(2) {
			if err := checkColumns(r, s.maxColumns); err != nil {
				return nil, err
			}
		}
		for len(aside) > 0 && aside[0].Line < r.Line {
			rows, aside = append(rows, aside[0]), aside[1:]
		}
		rows = keep(rows, r)
		if len(rows) > s.maxRows+s.spareRows {
			return nil, tooManyRows(r.Line, s.maxRows)
		}
	}
}

// readRow returns the next row, whose cells are valid until the next call.
func readRow(in *csv.Reader) (Row, error) {
	cells, err := in.Read()
	var parse *csv.ParseError
	switch {
	case errors.As(err, &parse) && errors.Is(err, csv.ErrQuote):
		return Row{}, &Error{Line: parse.StartLine, Reason: "a quotation mark opens a cell and does not close it; " +
			"remove it, or write two inside a quoted cell"}
	case errors.As(err, &parse):
		return Row{}, &Error{Line: parse.StartLine, Reason: "a quotation mark is inside a cell; " +
			"remove it, or quote the cell and double the mark"}
	case err != nil:
		return Row{}, err
	}
	line, _ := in.FieldPos(0)
	if len(cells) > maxCells {
		return Row{}, &Error{Line: line, Reason: fmt.Sprintf("it has %d cells, want at most %d; "+
			"is it the right file?", len(cells), maxCells)}
	}
	for i, cell := range cells {
		cells[i] = strings.TrimSpace(cell)
	}
	return Row{Line: line, Cells: cells}, nil
}

// keep appends a copy of r to rows. Spreadsheets pad every row with empty cells, so below the titles and headers,
// which callers see as they are, the copy ends with the last filled cell.
func keep(rows []Row, r Row) []Row {
	if len(rows) >= maxHead {
		r.Cells = r.Cells[:max(r.width(), 1)]
	}
	r.Cells = slices.Clone(r.Cells)
	return append(rows, r)
}

// setAside replaces the lines that begin with # by empty lines, and returns them as rows.
func (s *splitter) setAside(text string) (_ string, comments []Row, err error) {
	var rest strings.Builder
	var cells []string // reused, because keep copies it
	number := 0
	for line := range strings.Lines(text) {
		number++
		if !strings.HasPrefix(line, "#") {
			rest.WriteString(line)
			continue
		}
		if len(comments) == s.maxRows+s.spareRows {
			return "", nil, &Error{Line: number, Reason: fmt.Sprintf("more than %d comments", s.maxRows)}
		}
		rest.WriteByte('\n')
		parts := strings.SplitSeq(strings.TrimSpace(line), string(s.separator))
		if s.separator == ' ' {
			parts = strings.FieldsSeq(line)
		}
		cells = cells[:0]
		for cell := range parts {
			cells = append(cells, strings.TrimSpace(cell))
		}
		comments = keep(comments, Row{Line: number, Cells: cells, comment: true})
	}
	return rest.String(), comments, nil
}

// countRows counts the rows of a text without parsing their cells, and refuses too many rows and too long a row. It
// leaves out empty lines and rulers, so the count is never too high.
func countRows(text string, maxRows, spareRows int) (rows int, err error) {
	number := 0
	start := 0 // the line on which the row begins
	rowBytes := 0
	quoted := false // the previous line ends inside quotation marks
	for line := range strings.Lines(text) {
		number++
		if !quoted {
			start = number
			rowBytes = 0
			if strings.TrimFunc(line, isFiller) != "" {
				rows++
			}
		}
		if rows > maxRows+spareRows {
			return 0, tooManyRows(start, maxRows)
		}
		if rowBytes += len(line); rowBytes > maxRowBytes {
			return 0, &Error{Line: start, Reason: fmt.Sprintf("a quotation mark is not closed within %d bytes; "+
				"remove it, or quote the cell and double the mark", maxRowBytes)}
		}
		if strings.Count(line, `"`)%2 == 1 {
			quoted = !quoted
		}
	}
	return rows, nil
}

// isFiller reports whether a line that consists of r may be empty or a ruler.
func isFiller(r rune) bool { return unicode.IsSpace(r) || r == '-' || r == '=' || r == '"' }

func tooManyRows(line, maxRows int) error {
	return &Error{Line: line, Reason: fmt.Sprintf("more than %d rows", maxRows)}
}

// checkColumns refuses a row of numbers with more than maxColumns filled cells.
func checkColumns(r Row, maxColumns int) error {
	filled := 0
	for _, cell := range r.Cells {
		if cell != "" {
			filled++
		}
	}
	if filled > maxColumns {
		return &Error{Line: r.Line, Reason: fmt.Sprintf("%d columns, want at most %d", filled, maxColumns)}
	}
	return nil
}
