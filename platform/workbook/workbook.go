// Package workbook reads the sheets of an .xlsx or .ods file as text.
//
// Sources: ECMA-376 part 1 (SpreadsheetML) and part 2 (packages); OASIS OpenDocument 1.3.
//
// Invariants:
//   - A cell's text is what a person sees in the sheet: a date is a date, and 00471 keeps its zeros. A number has
//     all its digits, a decimal point, no thousands separators, and the unit of its format.
//   - A cell that is merged over several rows counts in each of them.
//   - A formula is read as its result. One without a result, or with an error, is refused with its position, and
//     never treated as an empty cell.
//   - The file, its parts, sheets, rows, cells and texts are limited in size or number, and so is the unpacked
//     size. Cells and texts that the file repeats count each time, against an allowance for the bytes read so far.
package workbook

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
)

const (
	// MaxFileBytes bounds a file.
	MaxFileBytes = 32 << 20
	// maxUnpackedBytes limits the total unpacked size of the parts that are read. An .ods file takes about 140
	// bytes per cell.
	maxUnpackedBytes = 320 << 20
	maxSheets        = 256
	maxColumns       = 1000    // as in package tabular
	maxRowNumber     = 1 << 30 // keeps sums of positions within a 32-bit int
	maxCells         = 4 << 20 // limit for all sheets together
	maxDepth         = 100     // limit on the nesting of elements
	maxTexts         = 2 << 20
	maxStyles        = 1 << 16
	maxParts         = 1 << 16
	maxTokenBytes    = 4 << 20 // limit on one tag, or on the text between two tags
	maxAttributes    = 1000    // limit for one tag
	maxFormatBytes   = 1024    // limit on the code of a number format; Excel allows 255 characters
)

// Cell is a cell's text.
type Cell struct {
	Text   string
	Number bool // the sheet stores it as a number, not as text
	// Covered is set for an empty cell that is merged with the value to its left.
	Covered bool
	// Fault is why the cell has no value, such as a formula without a result. Only ReadLeniently returns such cells.
	Fault string
}

// Row is a row that is not empty, without the empty cells at its end.
type Row struct {
	Number int // 1-based, as the sheet counts
	Cells  []Cell
}

// Sheet is one table of a workbook.
type Sheet struct {
	Name string
	Rows []Row
	More bool // the sheet has more rows than the caller's limit
	// Hidden counts the returned rows that the sheet does not show, such as those that a filter leaves out.
	Hidden int
	// Stale counts the formulas whose stored result is used although the workbook asks to recalculate it.
	Stale int
}

// Is reports whether a file begins like a workbook, or like any other ZIP archive.
func Is(file []byte) bool { return bytes.HasPrefix(file, []byte("PK\x03\x04")) }

// Read reads all sheets that are not hidden, up to maxRows rows of each.
func Read(file []byte, maxRows int) ([]Sheet, error) {
	sheets, err := ReadLeniently(file, maxRows)
	for _, s := range sheets {
		for _, r := range s.Rows {
			for i, c := range r.Cells {
				if c.Fault != "" {
					return nil, &CellError{s.Name, r.Number, i + 1, c.Fault}
				}
			}
		}
	}
	return sheets, err
}

// ReadLeniently is like Read, but returns a cell without a value with its Fault. The caller must refuse each such
// cell that it uses.
func ReadLeniently(file []byte, maxRows int) ([]Sheet, error) {
	if len(file) > MaxFileBytes {
		return nil, fmt.Errorf("the workbook has %d bytes, want at most %d MiB: save the sheet alone, or as CSV",
			len(file), MaxFileBytes>>20)
	}
	archive, err := zip.NewReader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, fmt.Errorf("the workbook is damaged: %w; copy the file again", err)
	}
	if n := len(archive.File); n > maxParts {
		return nil, fmt.Errorf("the workbook has %d parts, want at most %d: save the sheet alone, or as CSV", n, maxParts)
	}
	p := &pack{archive: archive, maxUnpacked: maxUnpackedBytes, maxRows: maxRows}
	sheets, err := p.sheets()
	return sheets, filelimit.ShortenError(err)
}

// sheets reads the workbook in the format that its parts indicate.
func (p *pack) sheets() ([]Sheet, error) {
	switch {
	case p.find("content.xml") != nil:
		return p.openDocument()
	case p.find("[Content_Types].xml") != nil && p.find("xl/workbook.bin") == nil:
		return p.spreadsheetML()
	}
	return nil, errors.New("this workbook cannot be read: save the sheet as .xlsx, .ods or CSV")
}

// pack is a workbook's archive, which consists of several parts.
type pack struct {
	archive     *zip.Reader
	maxUnpacked int // in bytes
	maxRows     int

	opened        []*zip.File
	unpackedBytes int     // read so far
	cells         int     // kept so far
	textBytes     int     // in the cells that are kept
	merges        []merge // merged ranges of the sheet that is being read
}

func (p *pack) find(name string) *zip.File {
	name = strings.TrimPrefix(name, "/")
	for _, f := range p.archive.File {
		// ECMA-376 part 2 ignores case. Some Windows programs write backslashes.
		if strings.EqualFold(strings.TrimPrefix(strings.ReplaceAll(f.Name, `\`, "/"), "/"), name) {
			return f
		}
	}
	return nil
}

// walk calls the callback for each element of a part, starting at the root. The callback may read from the decoder up
// to the end of that element, but no further.
func (p *pack) walk(name string, element func(d *xml.Decoder, e xml.StartElement) error) error {
	f := p.find(name)
	if f == nil {
		return fmt.Errorf("the workbook is damaged: it has no %s", name)
	}
	if f.UncompressedSize64 > maxUnpackedBytes {
		return errUnpacked
	}
	if slices.Contains(p.opened, f) { // its bytes would add to the allowances twice
		return fmt.Errorf("the workbook is damaged: it refers to %s twice", name)
	}
	p.opened = append(p.opened, f)
	part, err := f.Open()
	if err != nil {
		return fmt.Errorf("the workbook is damaged: %s: %w", name, err)
	}
	defer part.Close()
	if err := walk(newTokens(part, p), element); err != nil {
		if errors.Is(err, errStop) {
			return nil
		}
		var plain *CellError
		if errors.Is(err, errUnpacked) || errors.Is(err, errRepeatedText) || errors.As(err, &plain) {
			return err
		}
		return fmt.Errorf("the workbook is damaged: %s: %w", name, err)
	}
	return nil
}

// errStop ends a walk early.
var errStop = errors.New("enough")

func walk(part xml.TokenReader, element func(d *xml.Decoder, e xml.StartElement) error) error {
	d := xml.NewTokenDecoder(part)
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if e, ok := token.(xml.StartElement); ok {
			if err := element(d, e); err != nil {
				return err
			}
		}
	}
}

// attribute returns an element's attribute by its local name, because prefixes and even namespaces differ between
// editions of the formats.
func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

// CellError reports which cell cannot be read, and why.
type CellError struct {
	Sheet       string
	Row, Column int // 1-based
	Reason      string
}

func (e *CellError) Error() string {
	return filelimit.Shorten(fmt.Sprintf("sheet %q, line %d, column %d: %s", e.Sheet, e.Row, e.Column, e.Reason))
}

// put stores a cell in the sheet's last row, first starting a new row if the row number differs.
func (p *pack) put(s *Sheet, row, column int, c Cell) error {
	if c == (Cell{}) {
		return nil
	}
	if column < 1 || column > maxColumns {
		return &CellError{s.Name, row, column, fmt.Sprintf("want at most %d columns; is it the right sheet?", maxColumns)}
	}
	if row > maxRowNumber {
		return &CellError{s.Name, row, column, fmt.Sprintf("want at most %d rows; is the file damaged?", maxRowNumber)}
	}
	if n := len(s.Rows); n == 0 || s.Rows[n-1].Number != row {
		s.Rows = append(s.Rows, Row{Number: row})
	}
	last := &s.Rows[len(s.Rows)-1]
	if err := p.widen(s, last, column); err != nil {
		return err
	}
	last.Cells[column-1] = c
	return p.spendText(c)
}

// parsePosition returns the row number or count in s, or 0 if there is none. It returns maxRowNumber+1 for every larger
// number, so that the result does not depend on the size of an int.
func parsePosition(s string) int {
	n, _ := strconv.Atoi(s) // on an error, n is 0 or the nearest int
	return min(max(n, 0), maxRowNumber+1)
}

// widen adds empty cells to a row until it has the column.
func (p *pack) widen(s *Sheet, r *Row, column int) error {
	more := max(column-len(r.Cells), 0)
	r.Cells = append(r.Cells, make([]Cell, more)...)
	return p.spend(s, r.Number, column, more)
}

// noResult is the Fault of a formula that no program has calculated.
const noResult = "the formula has no result: open the workbook in a spreadsheet program, " +
	"recalculate it and save it again"

// failed returns the cell of a formula whose result is an error, such as #N/A.
func failed(shown string) Cell {
	return Cell{Fault: fmt.Sprintf("the formula fails: %.40q; correct it, or write the value", shown)}
}
