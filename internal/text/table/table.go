// Package table writes tables: as CSV for programs and spreadsheets, and as aligned text for people.
//
// Source: RFC 4180, but with LF line endings.
//
// Invariant: no cell of a CSV file contains a formula or a control character other than a tab, unless the caller marks
// it as Verbatim.
package table

import (
	"bufio"
	"fmt"
	"io"
	"regexp"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/internal/text/escape"
)

var oneLine = strings.NewReplacer("\r\n", " ", "\n", " ", "\r", " ")

// Cell prepares text for a cell that is typed as text, as in a workbook. It replaces line breaks with spaces, and
// escapes control characters.
func Cell(text string) string {
	if strings.ContainsAny(text, "\r\n") {
		text = oneLine.Replace(text)
	}
	return escape.Controls(text)
}

const (
	formulaSigns = "=+-@"
	// otherSeparators may take the place of the comma. Brazilian spreadsheets split lines at semicolons.
	otherSeparators = ";\t"
)

var (
	innerFormula = regexp.MustCompile(`([;\t][ "]*)([-=+@])`)
	innerGuard   = regexp.MustCompile(`([;\t][ "]*)'([-=+@])`)
)

// Guard is like Cell for a CSV file, whose cells have no type. It also puts an apostrophe before whatever a
// spreadsheet could take for a formula: at the start, and after a semicolon or a tab. Guarding a text twice changes
// nothing more.
func Guard(text string) string {
	text = Cell(text)
	if strings.ContainsAny(text, otherSeparators) {
		text = innerFormula.ReplaceAllString(text, "$1'$2")
	}
	if strings.IndexAny(text, formulaSigns+"\t") == 0 {
		return "'" + text
	}
	return text
}

// Unguard removes the apostrophes that Guard puts before formulas.
func Unguard(text string) string {
	if rest, ok := strings.CutPrefix(text, "'"); ok && strings.IndexAny(rest, formulaSigns) == 0 {
		text = rest
	}
	return innerGuard.ReplaceAllString(text, "$1$2")
}

// Verbatim is a cell that is not guarded, such as a decimal number that may be negative. It must not be a user's text.
type Verbatim string

// CSV writes rows to a buffer. After a write has failed, Row and Flush keep returning the error.
type CSV struct{ out *bufio.Writer }

// NewCSV returns a CSV that writes to w. It begins with the heading, if there is one.
func NewCSV(w io.Writer, heading ...string) *CSV {
	c := &CSV{bufio.NewWriter(w)}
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
			texts[i] = quote(string(cell))
		case string:
			texts[i] = quote(Guard(cell))
		default:
			texts[i] = quote(Guard(fmt.Sprint(cell)))
		}
	}
	_, err := c.out.WriteString(strings.Join(texts, ",") + "\n")
	return err
}

// quote quotes a cell if package csv would, or if it has a formula after another separator.
func quote(text string) string {
	first, _ := utf8.DecodeRuneInString(text)
	const endOfPostgresData = `\.`
	isAmbiguous := strings.ContainsAny(text, ",\"\r\n") || unicode.IsSpace(first) || text == endOfPostgresData
	hidesFormula := strings.ContainsAny(text, otherSeparators) && innerGuard.MatchString(text)
	if !isAmbiguous && !hidesFormula {
		return text
	}
	return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
}

// Flush writes any buffered rows.
func (c *CSV) Flush() error { return c.out.Flush() }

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

// Row adds a row. Each cell is escaped, so that it stays in its line and its column. The last cell is not aligned. A
// row with only one cell ends all columns, so the rows after it are aligned separately.
func (t *Text) Row(cells ...string) {
	for i, cell := range cells {
		if i > 0 {
			t.rows.WriteByte('\t')
		}
		t.rows.WriteString(escape.Line(cell))
	}
	t.rows.WriteByte('\n')
}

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
