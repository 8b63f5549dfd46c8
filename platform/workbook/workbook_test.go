package workbook

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// archive packs parts.
func archive(t testing.TB, parts map[string]string) []byte {
	t.Helper()
	var file bytes.Buffer
	w := zip.NewWriter(&file)
	for _, name := range slices.Sorted(func(yield func(string) bool) {
		for name := range parts {
			if !yield(name) {
				return
			}
		}
	}) {
		part, err := w.Create(name)
		if err == nil {
			_, err = part.Write([]byte(parts[name]))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

const (
	relation = `http://schemas.openxmlformats.org/officeDocument/2006/relationships`
	main     = `xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main" xmlns:r="` + relation + `"`
)

// sheetML is a workbook with some rows, as spreadsheet programs write it.
func sheetML(rows string) map[string]string {
	return map[string]string{
		"[Content_Types].xml": `<?xml version="1.0" encoding="UTF-8" standalone="yes"?><Types/>`,
		"_rels/.rels": `<Relationships><Relationship Id="rId1" Type="` + relation + `/officeDocument" ` +
			`Target="xl/workbook.xml"/></Relationships>`,
		"xl/workbook.xml": `<workbook ` + main + `><sheets><sheet name="Notes" sheetId="2" state="hidden" r:id="rId9"/>` +
			`<sheet name="Meters" sheetId="1" r:id="rId1"/></sheets></workbook>`,
		"xl/_rels/workbook.xml.rels": `<Relationships>` +
			`<Relationship Id="rId1" Type="` + relation + `/worksheet" Target="worksheets/sheet1.xml"/>` +
			`<Relationship Id="rId2" Type="` + relation + `/styles" Target="styles.xml"/>` +
			`<Relationship Id="rId3" Type="` + relation + `/sharedStrings" Target="/xl/sharedStrings.xml"/></Relationships>`,
		"xl/styles.xml": `<styleSheet ` + main + `><numFmts count="4"><numFmt numFmtId="164" formatCode="dd/mm/yyyy"/>` +
			`<numFmt numFmtId="165" formatCode="00000"/><numFmt numFmtId="166" formatCode="&quot;BR-&quot;000"/>` +
			`<numFmt numFmtId="167" formatCode="General"/></numFmts>` +
			`<cellStyleXfs><xf numFmtId="14"/></cellStyleXfs><cellXfs><xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="164"/>` +
			`<xf numFmtId="165"/><xf numFmtId="166"/><xf numFmtId="22"/><xf numFmtId="9"/><xf numFmtId="167"/></cellXfs></styleSheet>`,
		"xl/sharedStrings.xml": `<sst ` + main + `><si><t>Meter</t></si><si><r><t>km </t></r><r><rPr><b/></rPr><t>12</t></r>` +
			`<rPh sb="0" eb="1"><t>aloud</t></rPh></si><si><t xml:space="preserve"> a_x000D_b </t></si></sst>`,
		"xl/worksheets/sheet1.xml": `<worksheet ` + main + `><sheetData>` + rows + `</sheetData></worksheet>`,
	}
}

// only reads the one sheet of a file, as lines of cells with a bar between.
func only(t testing.TB, file []byte) string {
	t.Helper()
	sheets, err := Read(file, 100)
	if err != nil || len(sheets) != 1 {
		t.Fatalf("%d sheets, %v", len(sheets), err)
	}
	var text strings.Builder
	for _, r := range sheets[0].Rows {
		cells := make([]string, len(r.Cells))
		for i, c := range r.Cells {
			if cells[i] = c.Text; c.Number {
				cells[i] += "#"
			}
		}
		fmt.Fprintf(&text, "%d:%s\n", r.Number, strings.Join(cells, "|"))
	}
	return text.String()
}

func TestCellsAreAsTheSheetShowsThem(t *testing.T) {
	got := only(t, archive(t, sheetML(`<row r="2"><c r="A2" t="s"><v>0</v></c><c r="C2" t="s"><v>1</v></c>`+
		`<c r="D2" t="s"><v>2</v></c></row><row r="3"/><row r="4" spans="1:9"><c r="A4"><v>2500</v></c><c r="B4"><v>0.1</v></c>`+
		`<c r="C4"><v>0.30000000000000004</v></c><c r="D4" s="7"><v>2.125</v></c><c r="E4" t="inlineStr"><is><t>007</t></is></c>`+
		`<c r="F4" t="b"><v>1</v></c><c r="G4"><f>1+1</f><v>2</v></c><c r="H4" t="str"><f>A1</f><v>x</v></c><c r="I4" s="1"/></row>`+
		`<row r="5"><c r="A5" s="1"><v>46082</v></c><c r="B5" s="2"><v>46082</v></c><c r="C5" s="3"><v>471</v></c>`+
		`<c r="D5" s="4"><v>1</v></c><c r="E5" s="5"><v>46082.5</v></c><c r="F5" s="6"><v>0.05</v></c><c r="G5"><v>4711000000000</v></c>`+
		`<c r="H5" s="1"><v>63064</v></c></row>`)))
	want := "2:Meter||km 12| a b \n" +
		"4:2500#|0.1#|0.3#|2.125#|007|TRUE|2#|x\n" +
		"5:2026-03-01|2026-03-01|00471|BR-001|2026-03-01T12:00:00|5%|4711000000000#|2072-08-28\n"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestWhatAFormulaLacksIsSaid(t *testing.T) {
	for cell, want := range map[string]string{
		`<c r="B7"><f>A1</f></c>`:                         "the formula has no result",
		`<c r="B7" t="e"><f>1/0</f><v>#DIV/0!</v></c>`:    `the formula fails: "#DIV/0!"`,
		`<c r="ALM7"><v>1</v></c>`:                        "want at most 1000 columns",
		`<c r="B7" t="s"><v>99</v></c>`:                   "text \"99\" is missing",
		`<c r="B7"><v>1,5</v></c>`:                        "not a number",
		strings.Repeat("<a>", 200):                        "elements are nested more than",
		`<c r="B7">`:                                      "damaged",
		`<c r="B7"><v>` + strings.Repeat("1", 5) + `</c>`: "damaged",
	} {
		_, err := Read(archive(t, sheetML(`<row r="7">`+cell+`</row>`)), 100)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %q", cell, err, want)
		}
		if at, ok := errors.AsType[*CellError](err); ok && (at.Row != 7 || at.Sheet != "Meters") {
			t.Errorf("%s is at %+v", cell, at)
		}
	}
}

func TestALongNumberHasLostDigits(t *testing.T) {
	for value, lost := range map[string]bool{"999999999999999": false, "1E15": true, "2.02612150000471E17": true} {
		for _, parts := range []map[string]string{
			sheetML(`<row><c><v>` + value + `</v></c></row>`),
			sheetML(`<row><c s="4"><v>` + value + `</v></c></row>`), // shown as BR-001
			{"content.xml": string(openSheet(`<table:table-row><table:table-cell office:value-type="float" ` +
				`office:value="` + value + `"><text:p>` + value + `</text:p></table:table-cell></table:table-row>`))},
		} {
			_, err := Read(archive(t, parts), 100)
			if lost != (err != nil) || lost && !strings.Contains(err.Error(), "has lost digits") {
				t.Errorf("%s: got %v", value, err)
			}
		}
	}
}

const office = `<office:document-content xmlns:office="urn:oasis:names:tc:opendocument:xmlns:office:1.0" ` +
	`xmlns:table="urn:oasis:names:tc:opendocument:xmlns:table:1.0" xmlns:text="urn:oasis:names:tc:opendocument:xmlns:text:1.0" ` +
	`xmlns:style="urn:oasis:names:tc:opendocument:xmlns:style:1.0">`

func openSheet(rows string) []byte {
	return []byte(office + `<office:automatic-styles><style:style style:name="ta2"><style:table-properties table:display="false"/>` +
		`</style:style></office:automatic-styles><office:body><office:spreadsheet>` +
		`<table:table table:name="Old" table:style-name="ta2"><table:table-row/></table:table>` +
		`<table:table table:name="Meters"><table:table-column/>` + rows + `</table:table></office:spreadsheet></office:body>` +
		`</office:document-content>`)
}

func TestOpenDocumentsAreTheSame(t *testing.T) {
	got := only(t, archive(t, map[string]string{"content.xml": string(openSheet(
		`<table:table-row table:number-rows-repeated="2"><table:table-cell table:number-columns-repeated="1024"/></table:table-row>` +
			`<table:table-row><table:table-cell office:value-type="string"><text:p>km<text:s text:c="2"/>12 <text:span>São</text:span></text:p>` +
			`<office:annotation><text:p>a comment</text:p></office:annotation></table:table-cell>` +
			`<table:table-cell office:value-type="float" office:value="2500.5"><text:p>2.500,50</text:p></table:table-cell>` +
			`<table:table-cell office:value-type="float" office:value="471"><text:p>00471</text:p></table:table-cell>` +
			`<table:table-cell office:value-type="float" office:value="1"><text:p>BR-001</text:p></table:table-cell>` +
			`<table:table-cell office:value-type="float" office:value="2500"><text:p>2.500</text:p></table:table-cell>` +
			`<table:table-cell office:value-type="date" office:date-value="2026-03-01"><text:p>01.03.26</text:p></table:table-cell>` +
			`<table:table-cell office:value-type="percentage" office:value="0.05"><text:p>5%</text:p></table:table-cell></table:table-row>` +
			`<table:table-row-group><table:table-row table:number-rows-repeated="2"><table:table-cell table:number-columns-repeated="2" ` +
			`office:value-type="float" office:value="1"><text:p>1</text:p></table:table-cell></table:table-row></table:table-row-group>` +
			`<table:table-row table:number-rows-repeated="1048570"><table:table-cell/></table:table-row>`))}))
	want := "3:km  12 São|2500.5#|00471|BR-001|2500#|2026-03-01|5%\n4:1#|1#\n5:1#|1#\n"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestUnitsOfFormatsAreKept(t *testing.T) {
	for _, c := range []struct {
		code  string
		value float64
		want  string
	}{
		{`0.0 "m"`, 2.5, "2.5 m"}, {`0" m"`, 2.125, "2.125 m"}, {`0.00\ \m`, 2, "2 m"}, {`General" m"`, 2.5, "2.5 m"},
		{`#,##0 "mm"`, 2500, "2500 mm"}, {`0.0," m"`, 2500, "2.5 m"}, {`0.0,`, 2500, "2500"}, {`"km "0.0`, 12.5, "km 12.5"},
		{`0.0 "m"/"s"`, -1.5, "-1.5 m/s"}, {`0.0E+00 "1/K"`, 0.00095, "0.00095 1/K"}, {`0.0e+00`, 2500, "2500"},
		{`0.0\ [$m-416]`, 2.5, "2.5 m"}, {`[$R$-416]\ 0.00`, 2.5, "2.5"}, {`# ?/4 "m"`, 2.5, "2.5 m"},
		{`_(0.0_);(0.0)`, 2.5, "2.5"}, {`0.0 "m";[Red]-0.0 "m"`, 2.5, "2.5 m"}, {`d/m/yyyy`, 46082, "2026-03-01"},
		{`[>=1000]0.0," m";0" mm"`, 2500, "2.5 m"}, {`[>=1000]0.0," m";0" mm"`, 900, "900 mm"},
	} {
		if got := parseFormat(c.code).show(c.value, epoch1900); got.Text != c.want {
			t.Errorf("%v in the format %s is %q, want %q", c.value, c.code, got.Text, c.want)
		}
	}
	for _, c := range []struct {
		shown string
		value float64
		want  string // empty for a fault
	}{
		{"2,5 m", 2.5, "2.5 m"}, {"2.1 m", 2.125, "2.125 m"}, {"2,0 m", 2, "2 m"}, {"2.500 mm", 2500, "2500 mm"},
		{"0,00095 1/K", 0.00095, "0.00095 1/K"}, {"2 500 mm", 2500, "2500 mm"},
		{"3 m", 2.5, "2.5 m"}, {"-1,5 m/s", -1.5, "-1.5 m/s"}, {"9,5E-04 1/K", 0.00095, "0.00095 1/K"},
		{"2,50E+03", 2500, "2500"}, {"2 1/2", 2.5, "2.5"}, {"R$ 2,50", 2.5, "2.5"}, {"2,5 m", 2500, ""},
	} {
		if got := openNumber(c.value, c.shown); got.Text != c.want || (got.Fault != "") != (c.want == "") {
			t.Errorf("%v shown as %q is %+v, want %q", c.value, c.shown, got, c.want)
		}
	}
}

func TestANumberAsTextDoesNotLoseItsFormatsUnit(t *testing.T) {
	for text, refused := range map[string]bool{"2,5": true, "2,5 m": false} {
		parts := sheetML(`<row><c s="3" t="inlineStr"><is><t>` + text + `</t></is></c></row>`)
		parts["xl/styles.xml"] = strings.Replace(parts["xl/styles.xml"], `"00000"`, `"0.0\ \m"`, 1)
		if _, err := Read(archive(t, parts), 10); (err != nil) != refused {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestMergedCellsCountInEachRow(t *testing.T) {
	parts := sheetML("")
	parts["xl/worksheets/sheet1.xml"] = `<worksheet><sheetData><row r="1"><c><v>1</v></c><c><v>7</v></c></row>` +
		`<row r="2"><c><v>2</v></c><c><v>99</v></c></row><row r="3"><c r="B3"><v>99</v></c></row>` +
		`<row r="4"><c><v>4</v></c></row><row r="5"><c><v>5</v></c></row></sheetData>` +
		`<mergeCells><mergeCell ref="B1:C4"/></mergeCells></worksheet>`
	number := func(n, attributes string) string {
		return `<table:table-cell office:value-type="float" office:value="` + n + `" ` + attributes + `/>`
	}
	row := func(cells string) string { return `<table:table-row>` + cells + `</table:table-row>` }
	ods := openSheet(row(number("1", "")+number("7", `table:number-rows-spanned="4" table:number-columns-spanned="2"`)) +
		row(number("2", "")+`<table:covered-table-cell office:value-type="float" office:value="99"/>`) + row("") +
		row(number("4", "")) + row(number("5", "")))
	for name, parts := range map[string]map[string]string{"xlsx": parts, "ods": {"content.xml": string(ods)}} {
		if got, want := only(t, archive(t, parts)), "1:1#|7#|\n2:2#|7#|\n4:4#|7#|\n5:5#\n"; got != want {
			t.Errorf("%s: got\n%swant\n%s", name, got, want)
		}
	}
	parts["xl/worksheets/sheet1.xml"] = `<worksheet>` + strings.Repeat(`<row><c><v>1</v></c></row>`, 100) +
		strings.Repeat(`<mergeCell ref="B1:XFD1048576"/>`, 100) + `</worksheet>`
	if _, err := Read(archive(t, parts), 100); err == nil || !strings.Contains(err.Error(), "unmerge") {
		t.Errorf("overlapping ranges: %v", err)
	}
}

func TestFormulasThatWereNeverCalculatedHaveNoResult(t *testing.T) {
	xlsx := func(cell, calculation string) map[string]string {
		parts := sheetML(`<row>` + cell + `</row>`)
		parts["xl/workbook.xml"] = strings.Replace(parts["xl/workbook.xml"], "</sheets>", "</sheets>"+calculation, 1)
		return parts
	}
	ods := func(cell string) map[string]string {
		return map[string]string{"content.xml": string(openSheet(`<table:table-row>` + cell + `</table:table-row>`))}
	}
	const onLoad = `<calcPr fullCalcOnLoad="1"/>`
	for name, c := range map[string]struct {
		parts   map[string]string
		refused bool
		stale   int
	}{
		"a placeholder":        {xlsx(`<c><f>1+1</f><v>0</v></c>`, onLoad), true, 0},
		"a stored result":      {xlsx(`<c><f>1+1</f><v>2</v></c>`, onLoad), false, 1},
		"the result 0":         {xlsx(`<c><f>1-1</f><v>0</v></c>`, ""), false, 0},
		"the number 0":         {xlsx(`<c><v>0</v></c>`, onLoad), false, 0},
		"no text":              {xlsx(`<c t="str"><f>A2</f></c>`, ""), true, 0},
		"an empty text":        {xlsx(`<c t="str"><f>""</f><v></v></c>`, ""), false, 0},
		"ods, no result":       {ods(`<table:table-cell table:formula="of:=1+1"/>`), true, 0},
		"ods, an empty result": {ods(`<table:table-cell table:formula="of:=T(1)"><text:p/></table:table-cell>`), false, 0},
	} {
		sheets, err := Read(archive(t, c.parts), 10)
		if c.refused != (err != nil) || err != nil && !strings.Contains(err.Error(), "line 1, column 1: "+noResult) ||
			err == nil && sheets[0].Stale != c.stale {
			t.Errorf("%s: %+v, %v", name, sheets, err)
		}
	}
}

func TestPartsMayBeNamedWithBackslashes(t *testing.T) {
	parts := make(map[string]string)
	for name, text := range sheetML(`<row><c t="s"><v>0</v></c></row>`) {
		parts[strings.ReplaceAll(name, "/", `\`)] = text
	}
	if got := only(t, archive(t, parts)); got != "1:Meter\n" {
		t.Errorf("got %q", got)
	}
}

func TestSheetsAreBounded(t *testing.T) {
	full := archive(t, map[string]string{"content.xml": string(openSheet(`<table:table-row table:number-rows-repeated="99999">` +
		`<table:table-cell office:value-type="string"><text:p>x</text:p></table:table-cell></table:table-row>`))})
	sheets, err := Read(full, 10)
	if err != nil || len(sheets[0].Rows) != 10 || !sheets[0].More {
		t.Errorf("%v: %d rows", err, len(sheets[0].Rows))
	}
	rows := strings.Repeat(`<row><c><v>1</v></c></row>`, 11)
	if sheets, err = Read(archive(t, sheetML(rows)), 10); err != nil || len(sheets[0].Rows) != 10 || !sheets[0].More {
		t.Errorf("%v: %+v", err, sheets)
	}
	small, err := zip.NewReader(bytes.NewReader(full), int64(len(full)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (&pack{archive: small, maxUnpacked: 500, maxRows: 10}).openDocument(); !errors.Is(err,
		errUnpacked) {
		t.Errorf("a file that unpacks to more than the bound: %v", err)
	}
	for _, other := range []map[string]string{{"a.csv": "x"}, {"[Content_Types].xml": "", "xl/workbook.bin": ""},
		{"content.xml": office + `<office:body><office:text/></office:body></office:document-content>`}} {
		if _, err := Read(archive(t, other), 10); err == nil {
			t.Errorf("%v is read as a workbook", other)
		}
	}
}

func TestFormatsSayWhatANumberIs(t *testing.T) {
	for code, want := range map[string]string{
		"General": "1234", "0": "1234", "0.00": "1234", "#,##0": "1234", "000000": "001234", `0000\-00`: "0012-34",
		`"No. "0`: "No. 1234", `0" mm"`: "1234 mm", "[$-416]d mmm yyyy": "1903-05-18", "[Red]0": "1234", "0%": "123400%",
		"yyyy-mm-dd;@": "1903-05-18", "@": "1234", "0.00E+00": "1234", `#,##0.00 "€"`: "1234", "[h]:mm": "1903-05-18",
	} {
		if got := parseFormat(code).show(1234, epoch1900); got.Text != want {
			t.Errorf("%s shows %q, want %q", code, got.Text, want)
		}
	}
}

// Whatever a part holds, a sheet's rows ascend and are bounded. The seeds are parts and not files, for
// a file's checksum keeps the fuzzer out of them.
func FuzzSheet(f *testing.F) {
	f.Add([]byte(`<worksheet><sheetData><row r="1"><c r="A1" s="1"><v>46082</v></c><c r="C1" t="s"><v>0</v></c></row></sheetData></worksheet>`),
		[]byte(`<sst><si><r><t>a</t></r></si></sst>`), []byte(`<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="14"/></cellXfs></styleSheet>`))
	f.Add([]byte(`<worksheet><row hidden="1"><c t="inlineStr"><is><t>_x000D_</t></is></c><c><f>1</f><v>-1e300</v></c></row></worksheet>`),
		[]byte(``), []byte(`<styleSheet><numFmt numFmtId="0" formatCode="[h]&quot;a&quot;00"/><cellXfs><xf numFmtId="0"/></cellXfs></styleSheet>`))
	f.Add(openSheet(`<table:table-row table:number-rows-repeated="3"><table:table-cell office:value-type="float" office:value="1" `+
		`table:number-columns-repeated="3"><text:p>01</text:p></table:table-cell></table:table-row>`), []byte(nil), []byte(nil))
	f.Add([]byte(`<worksheet><row><c><v>1</v></c></row><row><c r="C2"><v>2</v></c></row>`+
		`<mergeCell ref="A1:B2"/></worksheet>`),
		[]byte(``), []byte(`<styleSheet><numFmt numFmtId="0" formatCode="[>1]0.0,\m;General"/>`+
			`<cellXfs><xf numFmtId="0"/></cellXfs></styleSheet>`))
	f.Fuzz(func(t *testing.T, sheet, texts, styles []byte) {
		parts := sheetML("")
		parts["xl/worksheets/sheet1.xml"], parts["xl/sharedStrings.xml"], parts["xl/styles.xml"] = string(sheet), string(texts), string(styles)
		for _, file := range [][]byte{archive(t, parts), archive(t, map[string]string{"content.xml": string(sheet)})} {
			sheets, err := Read(file, 20)
			if err != nil {
				continue
			}
			for _, s := range sheets {
				last := 0
				for _, r := range s.Rows {
					if r.Number <= last || len(r.Cells) == 0 || len(r.Cells) > maxColumns || len(s.Rows) > 20 ||
						s.Hidden > len(s.Rows) {
						t.Fatalf("row %d after %d of %d, with %d cells; %d hidden", r.Number, last, len(s.Rows), len(r.Cells), s.Hidden)
					}
					last = r.Number
				}
			}
		}
	})
}

// Whatever a file is, it is read or refused.
func FuzzRead(f *testing.F) {
	f.Add(archive(f, sheetML(`<row><c><v>1</v></c></row>`)))
	f.Add(archive(f, map[string]string{"content.xml": string(openSheet(""))}))
	f.Fuzz(func(_ *testing.T, file []byte) { Read(file, 20) })
}

// Repeated rows share their cells here, but not in the program that reads them.
func TestRepeatedRowsCountAsCells(t *testing.T) {
	file := archive(t, map[string]string{"content.xml": string(openSheet(
		`<table:table-row table:number-rows-repeated="99999"><table:table-cell table:number-columns-repeated="1000" ` +
			`office:value-type="string"><text:p>x</text:p></table:table-cell></table:table-row>`))})
	if _, err := Read(file, 100_000); err == nil || !strings.Contains(err.Error(), "cells: save the sheet alone") {
		t.Errorf("100,000,000 cells: %v", err)
	}
}

func TestALargePartIsRefusedUnread(t *testing.T) {
	var file bytes.Buffer
	w := zip.NewWriter(&file)
	_, err := w.CreateRaw(&zip.FileHeader{Name: "content.xml", UncompressedSize64: maxUnpackedBytes + 1})
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(file.Bytes(), 10); !errors.Is(err, errUnpacked) {
		t.Errorf("got %v, want %v", err, errUnpacked)
	}
}
