// Package table writes tables: as CSV for programs and spreadsheets, and as aligned text for people.
//
// Source: RFC 4180, but with LF line endings.
//
// Invariant: no cell of a CSV file begins like a formula, unless the caller marks it as Verbatim.
package table

import (
	"encoding/csv"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

var oneLine = strings.NewReplacer("\r\n", " ", "\n", " ", "\r", " ")

// Guard replaces line breaks with spaces, and prefixes an apostrophe if a spreadsheet would take the text for a
// formula. Guarding a text twice changes nothing more.
func Guard(text string) string {
	if strings.ContainsAny(text, "\r\n") {
		text = oneLine.Replace(text)
	}
	if text != "" && strings.ContainsAny(text[:1], "=+-@\t") {
		return "'" + text
	}
	return text
}

// Verbatim is a cell that is not guarded, such as a decimal number that may be negative. It must not be a user's text.
type Verbatim string

// CSV writes rows to a buffer. After a write has failed, Row and Flush keep returning the error.
type CSV struct{ out *csv.Writer }

// NewCSV returns a CSV that writes to w. It begins with the heading, if there is one.
func NewCSV(w io.Writer, heading ...string) *CSV {
	c := &CSV{csv.NewWriter(w)}
	if len(heading) > 0 {
		_ = c.Row(Cells(heading)...) // Flush reports the error
	}
	return c
}

// Row writes a row. It formats each cell as fmt.Sprint does, and guards those that are not Verbatim.
func (c *CSV) Row(cells ...any) error {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		switch cell := cell.(type) {
		case Verbatim:
			texts[i] = string(cell)
		case string:
			texts[i] = Guard(cell)
		default:
			texts[i] = Guard(fmt.Sprint(cell))
		}
	}
	return c.out.Write(texts)
}

// Flush writes any buffered rows.
func (c *CSV) Flush() error {
	c.out.Flush()
	return c.out.Error()
}

// Cells converts texts to the cells of a row.
func Cells(texts []string) []any {
	cells := make([]any, len(texts))
	for i, text := range texts {
		cells[i] = text
	}
	return cells
}

// Format returns a whole CSV file.
func Format(heading []string, rows [][]any) string {
	var b strings.Builder
	c := NewCSV(&b, heading...)
	for _, row := range rows {
		_ = c.Row(row...) // writing to memory cannot fail
	}
	_ = c.Flush()
	return b.String()
}

// Text is a table with two spaces between its columns. The zero value is empty and aligned on the left.
type Text struct {
	Right bool // align the cells on the right
	rows  strings.Builder
}

// Row adds a row. Its last cell is not aligned, and a tab within a cell begins another cell. A row with only one cell
// ends all columns, so the rows after it are aligned separately.
func (t *Text) Row(cells ...string) { t.rows.WriteString(strings.Join(cells, "\t") + "\n") }

// String returns the aligned rows.
func (t *Text) String() string {
	var flags uint
	if t.Right {
		flags = tabwriter.AlignRight
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', flags)
	_, _ = io.WriteString(w, t.rows.String()) // writing to memory cannot fail
	_ = w.Flush()
	return b.String()
}
