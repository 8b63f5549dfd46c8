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

// times is how often an element stands there.
func times(e xml.StartElement, attributeName string) int {
	n, err := strconv.Atoi(attribute(e, attributeName))
	if err != nil || n < 1 {
		return 1
	}
	return min(n, 1<<24)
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
			row += times(e, "number-rows-repeated")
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

// row reads a row to its end, and repeats it.
func (p *pack) row(s *Sheet, d *xml.Decoder, e xml.StartElement, number int) error {
	before, column := len(s.Rows), 1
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
		cell, reason, err := openCell(d, c)
		if err != nil {
			return err
		}
		if reason != "" {
			return &CellError{s.Name, number, column, reason}
		}
		repeated := times(c, "number-columns-repeated")
		for i := 0; cell.Text != "" && i < repeated && !s.More; i++ {
			if err := p.put(s, number, column+i, cell); err != nil {
				return err
			}
		}
		column += repeated
	}
	if len(s.Rows) == before {
		return nil
	}
	same := s.Rows[before].Cells
	for i := 1; i < times(e, "number-rows-repeated") && len(s.Rows) <= p.maxRows; i++ {
		if err := p.spend(s, number+i, len(same), len(same)); err != nil {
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

// openCell reads a cell to its end; reason says why it has no text.
func openCell(d *xml.Decoder, e xml.StartElement) (cell Cell, reason string, err error) {
	shown, err := paragraphs(d)
	if err != nil {
		return cell, "", err
	}
	value := attribute(e, "value")
	switch kind := attribute(e, "value-type"); {
	case e.Name.Local == "covered-table-cell": // beneath a merged one
		return cell, "", nil
	case strings.HasPrefix(shown, "#") && attribute(e, "formula") != "" && (value == "" || value == "0") ||
		strings.HasPrefix(shown, "Err:"):
		return cell, fmt.Sprintf("the formula fails: %.40q; correct it, or write the value", shown), nil
	case kind == "date":
		at := attribute(e, "date-value")
		if whole, fraction, ok := strings.Cut(at, "."); ok && strings.Trim(fraction, "0123456789") == "" {
			at = whole
		}
		return Cell{Text: strings.TrimSuffix(at, "T00:00:00")}, "", nil
	case kind == "float" || kind == "currency" || kind == "percentage":
		v, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return cell, "", fmt.Errorf("%.40q is not a number: %w", value, err)
		}
		if kind == "percentage" {
			return Cell{Text: decimal(100*v) + "%"}, "", nil
		}
		if text := decimal(v); !decorated(shown, text) {
			return Cell{Text: text, Number: true}, "", nil
		}
		return Cell{Text: shown}, "", nil
	}
	return Cell{Text: shown}, "", nil
}

// decorated says that a whole number is shown with zeros before it or characters beside its digits
// that are more than marks of thousands and money: 00471, BR-001.
func decorated(shown, number string) bool {
	if shown == number || strings.ContainsAny(number, ".-") {
		return false
	}
	only := strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return r
		}
		return -1
	}, shown)
	zeros := strings.TrimLeft(only, "0")
	if zeros != strings.TrimLeft(number, "0") { // rounded, in thousands, with decimals
		return false
	}
	return len(only) > len(number) || strings.ContainsFunc(shown, func(r rune) bool {
		return r == '-' || r == '/' || r >= 'A' && r <= 'Z' || r >= 'a' && r <= 'z'
	})
}

// paragraphs is a cell's text, without its comment.
func paragraphs(d *xml.Decoder) (string, error) {
	var text strings.Builder
	inside := 0 // depth of the paragraph
	for depth := 1; depth > 0; {
		token, err := d.Token()
		if err != nil {
			return "", err
		}
		switch token := token.(type) {
		case xml.StartElement:
			switch token.Name.Local {
			case "annotation", "frame", "custom-shape":
				if err := d.Skip(); err != nil {
					return "", err
				}
				continue
			case "p":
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
	return text.String(), nil
}
