package workbook

import (
	"encoding/xml"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// epoch1900 is day 0 of most workbooks. It compensates for the nonexistent day 1900-02-29, which those workbooks
// count.
var epoch1900 = time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC)

// listed is a sheet as the workbook lists it.
type listed struct{ name, relation string }

// spreadsheetML reads an .xlsx file.
func (p *pack) spreadsheetML() ([]Sheet, error) {
	main, err := p.relations("_rels/.rels", "")
	if err != nil {
		return nil, err
	}
	book := main["officeDocument"]
	if book == "" {
		book = "xl/workbook.xml"
	}
	var list []listed
	r := &cellReader{pack: p, epoch: epoch1900}
	err = p.walk(book, func(_ *xml.Decoder, e xml.StartElement) error {
		switch e.Name.Local {
		case "workbookPr":
			if isSet(e, "date1904") {
				r.epoch = time.Date(1904, 1, 1, 0, 0, 0, 0, time.UTC)
			}
		case "calcPr":
			r.recalculate = isSet(e, "fullCalcOnLoad")
		case "sheet":
			if state := attribute(e, "state"); state != "" && state != "visible" {
				return nil
			}
			if list = append(list, listed{attribute(e, "name"), attribute(e, "id")}); len(list) > maxSheets {
				return fmt.Errorf("there are more than %d sheets", maxSheets)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	parts, err := p.relations(path.Join(path.Dir(book), "_rels", path.Base(book)+".rels"), path.Dir(book))
	if err != nil {
		return nil, err
	}
	if r.texts, err = p.sharedTexts(parts["sharedStrings"]); err != nil {
		return nil, err
	}
	if r.formats, err = p.formats(parts["styles"]); err != nil {
		return nil, err
	}
	sheets := make([]Sheet, 0, len(list))
	for _, l := range list {
		part, ok := parts[l.relation]
		if !ok {
			return nil, fmt.Errorf("the workbook is damaged: sheet %q is missing", l.name)
		}
		s := Sheet{Name: l.name}
		if err := p.worksheet(part, &s, r); err != nil {
			return nil, err
		}
		if err := p.unmerge(&s); err != nil {
			return nil, err
		}
		sheets = append(sheets, s)
	}
	return sheets, nil
}

// isSet reports whether a boolean attribute is true.
func isSet(e xml.StartElement, name string) bool {
	on := attribute(e, name)
	return on == "1" || on == "true"
}

// relations returns the parts that a part refers to, keyed by id. Parts whose type occurs only once can also be
// looked up by the last word of that type.
func (p *pack) relations(name, folder string) (map[string]string, error) {
	parts := make(map[string]string)
	if p.find(name) == nil {
		return parts, nil
	}
	err := p.walk(name, func(_ *xml.Decoder, e xml.StartElement) error {
		if e.Name.Local != "Relationship" || attribute(e, "TargetMode") == "External" || len(parts) > 8*maxSheets {
			return nil
		}
		target := strings.ReplaceAll(attribute(e, "Target"), `\`, "/")
		if !strings.HasPrefix(target, "/") {
			target = path.Join("/", folder, target)
		}
		kind := path.Base(attribute(e, "Type"))
		parts[attribute(e, "Id")], parts[kind] = target, target
		return nil
	})
	return parts, err
}

// sharedTexts returns the shared strings, which cells refer to by index.
func (p *pack) sharedTexts(name string) (texts []string, err error) {
	if name == "" {
		return nil, nil
	}
	err = p.walk(name, func(d *xml.Decoder, e xml.StartElement) error {
		if e.Name.Local != "si" {
			return nil
		}
		text, err := runs(d)
		if texts = append(texts, text); len(texts) > maxTexts {
			return fmt.Errorf("there are more than %d texts", maxTexts)
		}
		return err
	})
	return texts, err
}

// escaped matches SpreadsheetML's escape for a character that XML cannot contain.
var escaped = regexp.MustCompile(`_x([0-9A-Fa-f]{4})_`)

// runs returns the text in an element, without phonetic annotations.
func runs(d *xml.Decoder) (string, error) {
	var text strings.Builder
	aloud, inText := 0, false
	for depth := 1; depth > 0; {
		token, err := d.Token()
		if err != nil {
			return "", err
		}
		switch token := token.(type) {
		case xml.StartElement:
			depth++
			inText = token.Name.Local == "t"
			if token.Name.Local == "rPh" {
				aloud = depth
			}
		case xml.EndElement:
			if depth == aloud {
				aloud = 0
			}
			depth--
			inText = false
		case xml.CharData:
			if inText && aloud == 0 {
				text.Write(token)
			}
		}
	}
	return escaped.ReplaceAllStringFunc(text.String(), func(s string) string {
		n, _ := strconv.ParseUint(s[2:6], 16, 16) // the pattern has four digits
		return string(max(rune(n), ' '))
	}), nil
}

// formats returns the number formats, indexed by cell style.
func (p *pack) formats(name string) (styles []format, err error) {
	if name == "" {
		return nil, nil
	}
	own := make(map[string]format)
	inCells := false
	err = p.walk(name, func(_ *xml.Decoder, e xml.StartElement) error {
		switch e.Name.Local {
		case "numFmt":
			code := attribute(e, "formatCode")
			if len(code) > maxFormatBytes {
				return fmt.Errorf("a number format has more than %d bytes", maxFormatBytes)
			}
			if !inCells && len(own) < maxStyles {
				own[attribute(e, "numFmtId")] = parseFormat(code)
			}
		case "cellXfs":
			inCells = true
		case "cellStyles", "dxfs":
			return errStop
		case "xf":
			if !inCells {
				return nil
			}
			id := attribute(e, "numFmtId")
			f, ok := own[id]
			if n, err := strconv.Atoi(id); !ok && err == nil {
				f = builtIn(n)
			}
			if styles = append(styles, f); len(styles) > maxStyles {
				return fmt.Errorf("there are more than %d styles", maxStyles)
			}
		}
		return nil
	})
	return styles, err
}

// cellReader holds the tables that cells refer to by index.
type cellReader struct {
	pack    *pack
	epoch   time.Time
	texts   []string
	formats []format
	// recalculate is set if the workbook asks for its formulas to be calculated when it is opened. Libraries that
	// cannot calculate formulas request this, and store 0 as each result.
	recalculate bool
}

// worksheet reads the cells of a sheet.
func (p *pack) worksheet(name string, s *Sheet, r *cellReader) error {
	row := 0
	column := 0
	hidden := false
	return p.walk(name, func(d *xml.Decoder, e xml.StartElement) error {
		switch e.Name.Local {
		case "row":
			row, column = row+1, 0
			row = max(row, parsePosition(attribute(e, "r")))
			hidden = isSet(e, "hidden")
		case "c":
			column++
			if n := columnOf(attribute(e, "r")); n >= column {
				column = n
			}
			cell, err := r.cell(d, e, s)
			if err != nil {
				return err
			}
			before := len(s.Rows)
			if err := p.put(s, row, column, cell); err != nil {
				return err
			}
			if hidden && len(s.Rows) > before {
				s.Hidden++
			}
			if len(s.Rows) > p.maxRows {
				s.Rows, s.More = s.Rows[:p.maxRows], true
				return errStop
			}
		case "mergeCell":
			if m, ok := parseMerge(attribute(e, "ref")); ok {
				return p.addMerge(s, m)
			}
		case "conditionalFormatting", "dataValidations", "extLst":
			return d.Skip()
		}
		return nil
	})
}

// columnOf returns the column number of a cell reference, such as 28 for AB7, or 0 if it has no column.
func columnOf(reference string) (n int) {
	for _, c := range []byte(reference) {
		if c < 'A' || c > 'Z' || n > maxColumns {
			break
		}
		n = 26*n + int(c-'A') + 1
	}
	return n
}

// cell reads a cell of a sheet to its end.
func (r *cellReader) cell(d *xml.Decoder, e xml.StartElement, s *Sheet) (cell Cell, err error) {
	var value strings.Builder
	formula := false
	stored := false
	inValue := false
	for depth := 1; depth > 0; {
		token, err := d.Token()
		if err != nil {
			return cell, err
		}
		switch token := token.(type) {
		case xml.StartElement:
			switch token.Name.Local {
			case "is":
				text, err := runs(d)
				if err != nil {
					return cell, err
				}
				value.WriteString(text)
				stored = true
				continue // runs() has consumed the end element
			case "f":
				formula = true
			}
			depth++
			inValue = token.Name.Local == "v"
			stored = stored || inValue
		case xml.EndElement:
			depth--
			inValue = false
		case xml.CharData:
			if inValue {
				value.Write(token)
			}
		}
	}
	text, kind := value.String(), attribute(e, "t")
	if formula && (!stored || text == "" && (kind != "str" || r.recalculate) || text == "0" && r.recalculate) {
		return Cell{Fault: noResult}, nil
	}
	if formula && r.recalculate {
		s.Stale++
	}
	var shown format
	if style, plain := strconv.Atoi(attribute(e, "s")); plain == nil && style >= 0 && style < len(r.formats) {
		shown = r.formats[style]
	}
	cell, err = r.value(text, kind, shown)
	if unit := strings.TrimSpace(shown.after); unit != "" && kind != "" && kind != "n" &&
		bareNumber.MatchString(cell.Text) {
		err = r.pack.spendText(cell) // the fault drops the text, but matching it took time
		cell = Cell{Fault: fmt.Sprintf("%.40q is text, so the unit %.20q of its format does not apply: "+
			"write it as a number, or with its unit", cell.Text, unit)}
	}
	return cell, err
}

// value converts a stored text to a cell, given the text's kind and its number format.
func (r *cellReader) value(text, kind string, shown format) (cell Cell, err error) {
	switch {
	case text == "":
		return cell, nil
	case kind == "s":
		i, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || i < 0 || i >= len(r.texts) {
			return cell, fmt.Errorf("text %.20q is missing", text)
		}
		return Cell{Text: r.texts[i]}, nil
	case kind == "e":
		return failed(text), nil
	case kind == "b":
		return Cell{Text: map[bool]string{true: "TRUE", false: "FALSE"}[strings.TrimSpace(text) == "1"]}, nil
	case kind == "str" || kind == "inlineStr":
		return Cell{Text: text}, nil
	case kind == "d": // ISO 8601
		return Cell{Text: strings.TrimSuffix(text, "T00:00:00")}, nil
	}
	v, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil {
		return cell, fmt.Errorf("%.40q is not a number: %w", text, err)
	}
	return shown.show(v, r.epoch), nil
}
