package workbook

import (
	"encoding/xml"
	"fmt"
	"strconv"
	"strings"
)

// openDocument reads an .ods file.
func (p *pack) openDocument() ([]Sheet, error) {
	var sheets []Sheet
	isSheet := false
	hidden := make(map[string]bool) // styles of tables that are not shown
	style := ""
	err := p.walk("content.xml", func(d *xml.Decoder, e xml.StartElement) error {
		switch e.Name.Local {
		case "spreadsheet":
			isSheet = true
		case "style":
			style = attribute(e, "name")
		case "table-properties":
			if attribute(e, "display") == "false" && len(hidden) < maxStyles {
				hidden[style] = true
			}
		case "table":
			if !isSheet || hidden[attribute(e, "style-name")] {
				return d.Skip()
			}
			s := Sheet{Name: attribute(e, "name")}
			if err := p.table(&s, d); err != nil {
				return err
			}
			if err := p.unmerge(&s); err != nil {
				return err
			}
			if sheets = append(sheets, s); len(sheets) > maxSheets {
				return fmt.Errorf("there are more than %d sheets", maxSheets)
			}
		}
		return nil
	})
	if err == nil && !isSheet {
		err = fmt.Errorf("this is an office document without sheets: give the workbook, or the table as CSV")
	}
	return sheets, err
}

// times returns an element's repeat or span count from the named attribute.
func times(e xml.StartElement, attributeName string) int {
	n := parsePosition(attribute(e, attributeName))
	return min(max(n, 1), 1<<24)
}

// table reads a table to its end.
func (p *pack) table(s *Sheet, d *xml.Decoder) error {
	row := 1
	for depth := 1; depth > 0; {
		token, err := d.Token()
		if err != nil {
			return err
		}
		e, begins := token.(xml.StartElement)
		switch _, ends := token.(xml.EndElement); {
		case ends:
			depth--
		case !begins:
		case e.Name.Local == "table-row":
			if err := p.row(s, d, e, row); err != nil {
				return err
			}
			row = min(row+times(e, "number-rows-repeated"), maxRowNumber+1)
		case e.Name.Local == "shapes" || e.Name.Local == "named-expressions" || e.Name.Local == "forms":
			if err := d.Skip(); err != nil {
				return err
			}
		default: // groups of rows, headers
			depth++
		}
	}
	return nil
}

// row reads a row to its end, and adds it as many times as it is repeated.
func (p *pack) row(s *Sheet, d *xml.Decoder, e xml.StartElement, number int) error {
	before, column := len(s.Rows), 1
	repeatedRows := times(e, "number-rows-repeated")
	for {
		token, err := d.Token()
		if err != nil {
			return err
		}
		if _, ends := token.(xml.EndElement); ends {
			break
		}
		c, begins := token.(xml.StartElement)
		if !begins {
			continue
		}
		cell, err := openCell(d, c)
		if err != nil {
			return err
		}
		rows, columns := times(c, "number-rows-spanned"), times(c, "number-columns-spanned")
		repeated := times(c, "number-columns-repeated")
		for i := 0; cell != (Cell{}) && i < repeated && !s.More; i++ {
			if err := p.put(s, number, column+i, cell); err != nil {
				return err
			}
			if rows == 1 && columns == 1 {
				continue
			}
			bottom := number + max(rows, repeatedRows) - 1
			if err := p.addMerge(s, merge{number, column + i, bottom, column + i + columns - 1}); err != nil {
				return err
			}
		}
		column = min(column+repeated, maxRowNumber+1) // put refuses far smaller columns
	}
	if len(s.Rows) == before {
		return nil
	}
	same := s.Rows[before].Cells
	for i := 1; i < repeatedRows && len(s.Rows) <= p.maxRows; i++ {
		if err := p.spend(s, number+i, len(same), len(same)); err != nil {
			return err
		}
		if err := p.spendText(same...); err != nil {
			return err
		}
		s.Rows = append(s.Rows, Row{Number: number + i, Cells: same})
	}
	if len(s.Rows) > p.maxRows {
		s.Rows, s.More = s.Rows[:p.maxRows], true
	}
	if v := attribute(e, "visibility"); v == "collapse" || v == "filter" {
		s.Hidden += len(s.Rows) - min(before, len(s.Rows))
	}
	return nil
}

// openCell reads a cell to its end.
func openCell(d *xml.Decoder, e xml.StartElement) (cell Cell, err error) {
	shown, displayed, err := paragraphs(d)
	if err != nil {
		return cell, err
	}
	value, formula := attribute(e, "value"), attribute(e, "formula") != ""
	if !displayed {
		shown = attribute(e, "string-value")
	}
	switch kind := attribute(e, "value-type"); {
	case e.Name.Local == "covered-table-cell": // a cell that a merged cell covers
		return cell, nil
	case strings.HasPrefix(shown, "#") && formula && (value == "" || value == "0") ||
		strings.HasPrefix(shown, "Err:"):
		return failed(shown), nil
	case formula && !displayed && shown == "" && (value == "" || value == "0") && attribute(e, "date-value") == "":
		return Cell{Fault: noResult}, nil
	case kind == "date":
		at := attribute(e, "date-value")
		if whole, fraction, ok := strings.Cut(at, "."); ok && strings.Trim(fraction, "0123456789") == "" &&
			(!strings.Contains(shown, ":") || !strings.ContainsAny(shown[strings.LastIndex(shown, ":"):], ".,")) {
			at = whole // the sheet shows no decimals
		}
		return Cell{Text: strings.TrimSuffix(at, "T00:00:00")}, nil
	case kind == "float" || kind == "currency" || kind == "percentage":
		v, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return cell, fmt.Errorf("%.40q is not a number: %w", value, err)
		}
		if hasLostDigits(v) {
			return roundedCell(v), nil
		}
		if kind == "percentage" {
			return Cell{Text: decimal(100*v) + "%"}, nil
		}
		if kind == "currency" {
			return Cell{Text: decimal(v), Number: true}, nil
		}
		return openNumber(v, shown), nil
	}
	return Cell{Text: shown}, nil
}

// decorated reports whether a whole number is displayed with leading zeros, or with characters other than thousands
// separators and currency signs, as in 00471 or BR-001.
func decorated(shown, number string) bool {
	if shown == number || strings.ContainsAny(number, ".-") {
		return false
	}
	only := onlyDigits(shown)
	zeros := strings.TrimLeft(only, "0")
	if zeros != strings.TrimLeft(number, "0") { // the display is rounded, scaled to thousands, or has decimals
		return false
	}
	return len(only) > len(number) || strings.ContainsFunc(shown, func(r rune) bool {
		return r == '-' || r == '/' || r >= 'A' && r <= 'Z' || r >= 'a' && r <= 'z'
	})
}

// paragraphs returns a cell's text, without its comment, and whether it has a paragraph at all.
func paragraphs(d *xml.Decoder) (_ string, found bool, _ error) {
	var text strings.Builder
	inside := 0 // nesting depth inside the paragraph
	for depth := 1; depth > 0; {
		token, err := d.Token()
		if err != nil {
			return "", false, err
		}
		switch token := token.(type) {
		case xml.StartElement:
			switch token.Name.Local {
			case "annotation", "frame", "custom-shape":
				if err := d.Skip(); err != nil {
					return "", false, err
				}
				continue
			case "p":
				found = true
				if text.Len() > 0 && inside == 0 {
					text.WriteByte('\n')
				}
				if inside == 0 {
					inside = depth + 1
				}
			case "s":
				text.WriteString(strings.Repeat(" ", min(times(token, "c"), 20)))
			case "tab", "line-break":
				text.WriteByte(' ')
			}
			depth++
		case xml.EndElement:
			if depth == inside {
				inside = 0
			}
			depth--
		case xml.CharData:
			if inside > 0 {
				text.Write(token)
			}
		}
	}
	return text.String(), found, nil
}
