package workbook

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"

	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
)

var (
	// errUnpacked reports that a file unpacks to more than any real table needs.
	errUnpacked = fmt.Errorf("the workbook unpacks to more than %d MiB: save the sheet alone, or as CSV",
		maxUnpackedBytes>>20)
	errRepeatedText = errors.New("the workbook's cells repeat too much text for its size: " +
		"remove long texts that many cells have, or save the sheet as CSV")
)

// tokens reads the XML of a part. The decoder keeps a whole token and every open element in memory, so tokens limits
// them while they are read.
type tokens struct {
	part    io.Reader
	pack    *pack
	decoder *xml.Decoder // reads from this value

	tokenBytes int // read since the last token
	depth      int
}

func newTokens(part io.Reader, p *pack) *tokens {
	t := &tokens{part: part, pack: p}
	t.decoder = xml.NewDecoder(t)
	return t
}

// Read implements io.Reader for the decoder.
func (t *tokens) Read(into []byte) (int, error) {
	left := t.pack.maxUnpacked - t.pack.unpackedBytes
	if left <= 0 {
		return 0, errUnpacked
	}
	if t.tokenBytes > maxTokenBytes {
		return 0, fmt.Errorf("a tag or a text has more than %d MiB", maxTokenBytes>>20)
	}
	n, err := t.part.Read(into[:min(len(into), left)])
	t.pack.unpackedBytes += n
	t.tokenBytes += n
	return n, err
}

// Token implements xml.TokenReader.
func (t *tokens) Token() (xml.Token, error) {
	t.tokenBytes = 0
	token, err := t.decoder.RawToken()
	switch token := token.(type) {
	case xml.StartElement:
		t.depth++
		if len(token.Attr) > maxAttributes {
			return nil, fmt.Errorf("a tag has more than %d attributes", maxAttributes)
		}
	case xml.EndElement:
		t.depth--
	}
	if t.depth > maxDepth {
		return nil, fmt.Errorf("elements are nested more than %d deep", maxDepth)
	}
	return token, err
}

// spend counts cells against the bound on all sheets.
func (p *pack) spend(s *Sheet, row, column, cells int) error {
	p.cells += cells
	if p.cells > maxCells {
		return &CellError{s.Name, row, column,
			fmt.Sprintf("the workbook has more than %d cells: save the sheet alone", maxCells)}
	}
	if allowed := filelimit.SheetCells(p.unpackedBytes); p.cells > allowed {
		return &CellError{s.Name, row, column, fmt.Sprintf("for its size, the workbook may have at most %d "+
			"cells: save the sheet alone, without unused columns, or as CSV", allowed)}
	}
	return nil
}

// spendText counts the text of cells against the allowance. Repeated cells share their text here, but not in the
// program that reads them.
func (p *pack) spendText(cells ...Cell) error {
	for _, c := range cells {
		p.textBytes += len(c.Text)
		if p.textBytes > filelimit.TextBytes(p.unpackedBytes) {
			return errRepeatedText
		}
	}
	return nil
}
