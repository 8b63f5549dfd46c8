package office

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// A rowSource calls write for each row of a table, and stops at the first error.
type rowSource func(write func(cells []string) error) error

// exportFormats has the function that writes each file that can be exported.
var exportFormats = map[string]func(io.Writer, rowSource) error{
	"register.csv":  writeCSV,
	"register.xlsx": writeWorkbook,
}

// export sends the meters that the filter selects, in the form that the spreadsheet form reads.
//
// The rows stream into a temporary file, which is sent once it is complete. A failure therefore gives an error page.
// If the rows streamed into the response, a browser could save a part of the register as if it were all of it.
func (o *Office) export(r *request) error {
	name := r.PathValue("name")
	format := exportFormats[name]
	if format == nil {
		return errGone
	}
	file, err := os.CreateTemp("", "lacre-office-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // the answer does not depend on it.
	defer file.Close()           //nolint:errcheck // the file is discarded.
	present := r.desk.AtPresent().Network
	err = present.Replica(r.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		return format(file, func(write func([]string) error) error {
			return o.register.ExportUnguarded(ctx, client, r.filter(), time.Now(), write)
		})
	})
	if err != nil {
		return err
	}
	sizeBytes, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	if asOf := r.oldLedger.Load(); asOf != nil { // the table has no place for a notice
		name = strings.Replace(name, ".", "-as-of-"+asOf.UTC().Format("2006-01-02T150405Z")+".", 1)
	}
	return r.downloadFrom(name, file, sizeBytes)
}

// writeCSV writes a CSV file that begins with a byte order mark. Without the mark, Excel does not assume UTF-8.
func writeCSV(w io.Writer, rows rowSource) error {
	if _, err := io.WriteString(w, "\ufeff"); err != nil {
		return err
	}
	out := table.NewCSV(w)
	if err := rows(func(cells []string) error { return out.Row(table.Cells(cells)...) }); err != nil {
		return err
	}
	return out.Flush()
}

// columnLetters returns a spreadsheet's name for the column with index i.
func columnLetters(i int) string {
	if i >= 26 {
		return columnLetters(i/26-1) + columnLetters(i%26)
	}
	return string(rune('A' + i))
}

// These are the XML namespaces of a workbook.
const (
	schemas       = "http://schemas.openxmlformats.org/"
	mainNamespace = `xmlns="` + schemas + `spreadsheetml/2006/main"`
)

// writeWorkbook writes an .xlsx file in which every cell is formatted as text. A spreadsheet program therefore
// evaluates no formula, and keeps leading zeros and dates as they are written.
func writeWorkbook(w io.Writer, rows rowSource) error {
	const (
		relations = `<Relationships xmlns="` + schemas + `package/2006/relationships">`
		related   = schemas + "officeDocument/2006/relationships"
		types     = "application/vnd.openxmlformats-"
	)
	archive := zip.NewWriter(w)
	archive.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		return flate.NewWriter(w, flate.BestSpeed)
	})
	for _, part := range [][2]string{
		{"[Content_Types].xml", `<Types xmlns="` + schemas + `package/2006/content-types">` +
			`<Default Extension="rels" ContentType="` + types + `package.relationships+xml"/>` +
			`<Override PartName="/xl/workbook.xml" ContentType="` + types +
			`officedocument.spreadsheetml.sheet.main+xml"/>` +
			`<Override PartName="/xl/sheet.xml" ContentType="` + types +
			`officedocument.spreadsheetml.worksheet+xml"/>` +
			`<Override PartName="/xl/styles.xml" ContentType="` + types + `officedocument.spreadsheetml.styles+xml"/>` +
			`</Types>`},
		{"_rels/.rels", relations + `<Relationship Id="book" Type="` + related + `/officeDocument" ` +
			`Target="xl/workbook.xml"/></Relationships>`},
		{"xl/workbook.xml", `<workbook ` + mainNamespace + ` xmlns:r="` + related + `"><sheets>` +
			`<sheet name="meters" sheetId="1" r:id="sheet"/></sheets></workbook>`},
		{"xl/_rels/workbook.xml.rels", relations + `<Relationship Id="sheet" Type="` + related + `/worksheet" ` +
			`Target="sheet.xml"/><Relationship Id="styles" Type="` + related + `/styles" Target="styles.xml"/>` +
			`</Relationships>`},
		{"xl/styles.xml", `<styleSheet ` + mainNamespace + `><fonts><font/></fonts>` +
			`<fills><fill><patternFill/></fill></fills>` +
			`<borders><border/></borders><cellStyleXfs><xf/></cellStyleXfs>` +
			`<cellXfs><xf/><xf numFmtId="49" applyNumberFormat="1"/></cellXfs></styleSheet>`},
	} {
		entry, err := archive.Create(part[0])
		if err != nil {
			return err
		}
		if _, err := io.WriteString(entry, xml.Header+part[1]); err != nil {
			return err
		}
	}
	entry, err := archive.Create("xl/sheet.xml")
	if err != nil {
		return err
	}
	if err := writeWorksheet(entry, rows); err != nil {
		return err
	}
	return archive.Close()
}

// writeWorksheet writes the part of a workbook that contains the cells.
func writeWorksheet(w io.Writer, rows rowSource) error {
	_, err := fmt.Fprintf(w, `%s<worksheet %s><cols><col min="1" max="64" width="22" customWidth="1" style="1"/>`+
		`</cols><sheetData>`, xml.Header, mainNamespace)
	if err != nil {
		return err
	}
	var row bytes.Buffer
	count := 0
	err = rows(func(cells []string) error {
		count++
		line := strconv.Itoa(count)
		row.WriteString(`<row r="` + line + `">`)
		for c, text := range cells {
			for _, part := range [...]string{`<c r="`, columnLetters(c), line, `" s="1" t="inlineStr"><is><t>`} {
				row.WriteString(part)
			}
			text = strings.ReplaceAll(table.Cell(text), "_x", "_x005F_x")
			if err := xml.EscapeText(&row, []byte(text)); err != nil {
				return err
			}
			row.WriteString(`</t></is></c>`)
		}
		row.WriteString(`</row>`)
		_, err := row.WriteTo(w)
		return err
	})
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, `</sheetData></worksheet>`)
	return err
}
