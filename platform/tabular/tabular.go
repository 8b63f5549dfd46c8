// Package tabular reads tables as people save them, from a custom program, a data logger or a spreadsheet in any
// locale.
//
// Source: RFC 4180 (comma-separated values) for quotes and line ends; what
// spreadsheets and numerical programs write beyond it.
//
// Invariants:
//   - The column separator and the decimal mark are detected from the whole file, never cell by cell. If the file
//     is ambiguous, the reader fails and explains how to resolve the ambiguity.
//   - No row among the numbers is skipped. The reader sets aside only rows above the first row of numbers,
//     comments, settings and remarks beside the numbers, and a footer. It reports all but the first two.
//   - Text that is not UTF-8 is refused.
//   - Every error names the line and, where applicable, the column and the cell.
//   - Time and memory grow with the text. Its lines, its rows and the cells of a row are limited while it is read.
package tabular

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
)

// MaxLineBytes limits the length of a line. A file with longer lines is not a table.
const MaxLineBytes = 64 << 10

// maxLines limits the lines of a text, including empty ones.
const maxLines = 8 << 20

// maxCells limits the cells in a row. Spreadsheets add empty cells, but not that many.
const maxCells = 1000

// maxHead is the maximum number of rows above a table, including comments.
const maxHead = 1000

// Error reports where and why a table cannot be read.
type Error struct {
	Line   int // 1-based
	Column int // 1-based; 0 means the whole line
	Reason string
}

func (e *Error) Error() string {
	if e.Column == 0 {
		return fmt.Sprintf("line %d: %s", e.Line, filelimit.Shorten(e.Reason))
	}
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, filelimit.Shorten(e.Reason))
}

// Row is one row of cells, without the space around them.
type Row struct {
	Line    int // 1-based; the line on which the row begins
	Cells   []string
	comment bool // its line begins with #
}

// cell returns cell i, or "" if the row is shorter.
func (r Row) cell(i int) string {
	if i < len(r.Cells) {
		return r.Cells[i]
	}
	return ""
}

// width returns the number of cells, excluding trailing empty ones.
func (r Row) width() int {
	n := len(r.Cells)
	for n > 0 && r.Cells[n-1] == "" {
		n--
	}
	return n
}

// checkEncoding fails at the first line that is not UTF-8. Nothing in such a text shows its code page.
func checkEncoding(text string) error {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if !utf8.ValidString(line) {
			return &Error{Line: number, Reason: `the text is not in UTF-8, and its encoding is unknown: save the ` +
				`file in UTF-8, which spreadsheets call "CSV UTF-8"`}
		}
	}
	return nil
}

// lines normalises line ends, and rejects too many or overlong lines and text that is not UTF-8. If the first line is
// a separator hint for spreadsheets, such as "sep=;", it blanks that line and returns the separator.
func lines(text string) (_ string, separator rune, err error) {
	if strings.Contains(text, "\r") {
		text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	}
	if strings.Count(text, "\n") > maxLines {
		return "", 0, &Error{Line: maxLines + 1, Reason: fmt.Sprintf("more than %d lines; is it the right file?", maxLines)}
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
	if err := checkEncoding(text); err != nil {
		return "", 0, err
	}
	first, rest, _ := strings.Cut(text, "\n")
	if said, ok := strings.CutPrefix(strings.Trim(first, `" `), "sep="); ok && said != "" {
		r, _ := utf8.DecodeRuneInString(said)
		return "\n" + rest, r, nil
	}
	return text, 0, nil
}

// Texts reads a table of text, such as a list of names. It returns all non-empty rows, without trailing empty
// cells. The separator is the first one that occurs in each line. If that differs, as it may in titles, it is the one
// that the most consecutive lines have equally often. Columns may also be aligned with spaces below a header.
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

// OneLine returns the reason for refusing a cell that contains a line break. It returns "" for any other cell.
func OneLine(cell string) (reason string) {
	if !strings.Contains(cell, "\n") {
		return ""
	}
	return fmt.Sprintf("%.40q spans several lines; write it on one line", cell)
}

// forcedText matches a cell such as ="0123", which exports write so that a spreadsheet keeps all digits.
var forcedText = regexp.MustCompile(`(?m)(^|[,;\t|])=("[\w.-]+")`)

// Paragraphs is like Texts, but accepts quoted cells with line breaks.
func Paragraphs(text string, maxRows int) ([]Row, error) {
	text, separator, err := lines(text)
	if err != nil {
		return nil, err
	}
	if _, err := countRows(text, maxRows, 0); err != nil { // detecting the separator takes longer
		return nil, err
	}
	if strings.Contains(text, `="`) {
		text = forcedText.ReplaceAllString(text, "$1$2")
	}
	if separator == 0 {
		steady := steadySeparator(text)
		if separator, err = firstSeparator(text); err != nil && steady != 0 { // a title or a footer may differ
			separator, err = steady, nil
		} else if steady == 0 {
			if aligned, ok := tabbed(text); ok {
				text = aligned
				separator = '\t'
				err = nil
			}
		}
		if err != nil {
			return nil, err
		}
	}
	s := splitter{separator: separator, maxRows: maxRows}
	rows, err := s.split(text)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(r Row) bool { return r.width() == 0 })
	for i, r := range rows {
		rows[i].Cells = r.Cells[:r.width()]
	}
	return rows, nil
}
