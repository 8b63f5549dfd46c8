// Package tabular reads tables as people save them: from a program of their own,
// a data logger or a spreadsheet in any country.
//
// Source: RFC 4180 (comma-separated values) for quotes and line ends; what
// spreadsheets and numerical programs write beyond it.
//
// Invariants:
//   - What separates columns, and which decimal mark numbers have, is found from
//     the file as a whole, never cell by cell. Where the file leaves a doubt, the
//     reader stops and says how to remove it.
//   - No row is skipped among the numbers. Only rows above the first row of numbers,
//     comments, and rows that are empty throughout below the last one count for nothing.
//   - Every refusal names the line, and where there is one the column and the cell.
//   - Time and memory grow with the text, whose lines and rows are bounded.
package tabular

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// MaxLineBytes bounds a line: what has longer ones is no table.
const MaxLineBytes = 64 << 10

// maxCells bounds a row: spreadsheets add empty cells, but not that many.
const maxCells = 1000

// maxHead is how many rows may stand above a table, comments included.
const maxHead = 1000

// Error says where a table cannot be read, and why.
type Error struct {
	Line   int // 1-based
	Column int // 1-based; 0: the whole line
	Reason string
}

func (e *Error) Error() string {
	if e.Column == 0 {
		return fmt.Sprintf("line %d: %s", e.Line, e.Reason)
	}
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Reason)
}

// Row is one row of cells, without the space around them.
type Row struct {
	Line    int // 1-based; that on which it begins
	Cells   []string
	comment bool // its line begins with #
}

// cell is empty beyond the last one.
func (r Row) cell(i int) string {
	if i < len(r.Cells) {
		return r.Cells[i]
	}
	return ""
}

// width is the number of cells without the empty ones at the end.
func (r Row) width() int {
	n := len(r.Cells)
	for n > 0 && r.Cells[n-1] == "" {
		n--
	}
	return n
}

// lines gives text one kind of line end, and refuses endless lines. A first line
// such as "sep=;", which tells a spreadsheet the separator, becomes an empty one.
func lines(text string) (_ string, separator rune, err error) {
	if strings.Contains(text, "\r") {
		text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	}
	number, rest := 1, text
	for ; len(rest) > MaxLineBytes; number++ {
		end := strings.IndexByte(rest[:MaxLineBytes+1], '\n')
		if end < 0 {
			return "", 0, &Error{Line: number, Reason: fmt.Sprintf("it has more than %d bytes: "+
				"a table has one row on each line; is it the right file?", MaxLineBytes)}
		}
		rest = rest[end+1:]
	}
	first, rest, _ := strings.Cut(text, "\n")
	if said, ok := strings.CutPrefix(strings.Trim(first, `" `), "sep="); ok && said != "" {
		r, _ := utf8.DecodeRuneInString(said)
		return "\n" + rest, r, nil
	}
	return text, 0, nil
}

// split reads the rows of text that lines gave. With comments, lines that begin
// with # are rows that are marked, whatever quotes they hold.
func split(text string, separator rune, maxRows int, comments bool) ([]Row, error) {
	var aside []Row
	if comments && strings.Contains(text, "#") {
		text, aside = setAside(text, separator)
		if len(aside) > maxRows {
			return nil, &Error{Line: aside[maxRows].Line, Reason: fmt.Sprintf("more than %d comments", maxRows)}
		}
	}
	in := csv.NewReader(strings.NewReader(text))
	in.Comma, in.FieldsPerRecord = separator, -1
	in.TrimLeadingSpace = separator != '\t' // else it swallows empty cells
	var rows []Row
	for {
		cells, err := in.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		var parse *csv.ParseError
		switch {
		case errors.As(err, &parse) && errors.Is(err, csv.ErrQuote):
			return nil, &Error{Line: parse.StartLine, Reason: "a quotation mark opens a cell and does not close it; " +
				"remove it, or write two inside a quoted cell"}
		case errors.As(err, &parse):
			return nil, &Error{Line: parse.StartLine, Reason: "a quotation mark is inside a cell; " +
				"remove it, or quote the cell and write two"}
		case err != nil:
			return nil, err
		}
		line, _ := in.FieldPos(0)
		if len(cells) > maxCells {
			return nil, &Error{Line: line, Reason: fmt.Sprintf("it has %d cells, want at most %d; "+
				"is it the right file?", len(cells), maxCells)}
		}
		for i, cell := range cells {
			cells[i] = strings.TrimSpace(cell)
		}
		if strings.Join(cells, "") == "" && (len(cells) == 1 || separator == ' ') {
			continue // a line of spaces
		}
		for len(aside) > 0 && aside[0].Line < line {
			rows, aside = append(rows, aside[0]), aside[1:]
		}
		if rows = append(rows, Row{Line: line, Cells: cells}); len(rows) > maxRows {
			return nil, &Error{Line: line, Reason: fmt.Sprintf("more than %d rows", maxRows)}
		}
	}
	return append(rows, aside...), nil
}

// setAside takes the lines that begin with # out of text, and leaves empty ones.
func setAside(text string, separator rune) (string, []Row) {
	var rows []Row
	var rest strings.Builder
	number := 0
	for line := range strings.Lines(text) {
		number++
		if !strings.HasPrefix(line, "#") {
			rest.WriteString(line)
			continue
		}
		rest.WriteByte('\n')
		cells := strings.Split(strings.TrimSpace(line), string(separator))
		if separator == ' ' {
			cells = strings.Fields(line)
		}
		for i, cell := range cells {
			cells[i] = strings.TrimSpace(cell)
		}
		rows = append(rows, Row{Line: number, Cells: cells, comment: true})
	}
	return rest.String(), rows
}

// Texts reads a table of words, such as a list of names: all its rows that are not
// empty, without empty cells at their ends. What separates the cells is what stands
// first in the lines, and must be the same in all.
func Texts(text string, maxRows int) ([]Row, error) {
	rows, err := Paragraphs(text, maxRows)
	for _, r := range rows {
		for c, cell := range r.Cells {
			if reason := OneLine(cell); reason != "" {
				return nil, &Error{r.Line, c + 1, reason}
			}
		}
	}
	return rows, err
}

// OneLine returns why a cell is refused if it has a line break, and otherwise "".
func OneLine(cell string) (reason string) {
	if !strings.Contains(cell, "\n") {
		return ""
	}
	return fmt.Sprintf("%.40q goes over several lines; write it in one", cell)
}

// Paragraphs is like Texts, but accepts quoted cells with line breaks.
func Paragraphs(text string, maxRows int) ([]Row, error) {
	text, separator, err := lines(text)
	if err != nil {
		return nil, err
	}
	if separator == 0 {
		if separator, err = firstSeparator(text); err != nil {
			return nil, err
		}
	}
	rows, err := split(text, separator, maxRows, false)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(r Row) bool { return r.width() == 0 })
	for i, r := range rows {
		rows[i].Cells = r.Cells[:r.width()]
	}
	return rows, nil
}
