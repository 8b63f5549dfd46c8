package metering_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
)

// This file arranges rows as a table, and saves the table as utilities and spreadsheets do.

// table returns the cells of a file.
func (h *household) table(rows []row) [][]string {
	var headings, units []string
	for _, c := range h.columnsOf(h.fileDirection) {
		headings = append(headings, c.heading)
		units = append(units, c.unit)
	}
	lines := append(h.titles(rows), headings)
	if h.unitPlace == unitInRow {
		lines = append(lines, units)
	}
	for _, r := range h.arrange(rows) {
		var cells []string
		for _, c := range h.columnsOf(h.fileDirection) {
			cells = append(cells, c.cell(r))
		}
		lines = append(lines, cells)
		// In the hour that the clocks repeat, a copy cannot be told from the next interval with that time.
		if !h.hourRepeats && h.quirk("a row is repeated", 200) {
			lines = append(lines, cells)
		}
	}
	if h.quantity == amounts && h.layout != registerRows && units[0] == "" && h.quirk("a footer has the totals", 8) {
		lines = append(lines, h.footer(rows))
	}
	return lines
}

// titles returns the lines above the header.
func (h *household) titles(rows []row) (lines [][]string) {
	settings := h.settings
	if h.quirk("titles name the customer and the period", 4) {
		first := h.at(rows[0].index).Format(h.words.dates[0])
		last := h.at(rows[len(rows)-1].index).Format(h.words.dates[0])
		settings = append([][2]string{
			{h.words.customer, "30001234567"},
			{"Name", pick(h, "A. Costa", "Mary W Smith", "Real Estate, Ltd")},
			{h.words.period, first + " - " + last},
		}, settings...)
	}
	if len(settings) == 0 {
		return nil
	}
	switch h.oneQuirkOf("titles are sentences", "titles are pairs of cells", "titles are a table") {
	case "titles are sentences":
		for _, s := range settings {
			lines = append(lines, []string{fmt.Sprintf("%s: %s", s[0], s[1])})
		}
	case "titles are pairs of cells":
		for _, s := range settings {
			lines = append(lines, s[:])
		}
	default:
		lines = [][]string{{"Site"}, {"Home"}}
		for _, s := range settings {
			lines[0] = append(lines[0], s[0])
			lines[1] = append(lines[1], s[1])
		}
	}
	if h.quirk("an empty line follows the titles", 2) {
		lines = append(lines, nil)
	}
	return lines
}

// arrange returns one row for each line of the table's body.
func (h *household) arrange(rows []row) (body []row) {
	for _, r := range h.shorten(rows) {
		if r.state == absent {
			continue
		}
		if h.layout != registerRows {
			body = append(body, r)
			continue
		}
		for r.direction = range h.directions {
			if h.split && r.direction != h.fileDirection {
				continue
			}
			for r.part = range h.parts {
				if h.quantity == readings || !h.isOtherTariff(r.slot, r.part) {
					body = append(body, r)
				}
			}
		}
	}
	if h.sortKey != nil {
		slices.SortStableFunc(body, func(a, b row) int { return cmp.Compare(h.sortKey(a), h.sortKey(b)) })
	}
	if h.quirk("descending order", 5) {
		slices.Reverse(body)
	}
	if h.layout == registerRows && h.quirk("all imports precede the exports", 3) {
		slices.SortStableFunc(body, func(a, b row) int { return cmp.Compare(a.direction, b.direction) })
	}
	return body
}

func (h *household) footer(rows []row) []string {
	var sum row
	for _, r := range rows {
		if r.state == blank || r.state == absent {
			continue
		}
		for direction, parts := range r.parts {
			for part, amount := range parts {
				sum.parts[direction][part] += amount
			}
		}
	}
	cells := make([]string, len(h.columns))
	cells[0] = h.words.total
	for i, c := range h.columnsOf(h.fileDirection) {
		if c.unit != "" {
			cells[i] = c.cell(sum)
		}
	}
	return cells
}

// join returns the text of a table.
func (h *household) join(lines [][]string) string {
	width := 0
	if h.quirk("all lines are padded to one width", 4) {
		for _, cells := range lines {
			width = max(width, len(cells))
		}
		width += h.IntN(2)
		lines = append(lines, make([][]string, h.IntN(3))...)
	}
	var text strings.Builder
	if h.quirk("the first line names the separator", 20) {
		text.WriteString("sep=" + h.separator + "\n")
	}
	delete(h.answers, "--ignore-line")
	if h.quirk("a comment says that values may be estimated", 30) {
		text.WriteString("# Some values may have been estimated\n")
		h.answer("--ignore-line", fmt.Sprint(strings.Count(text.String(), "\n")))
	}
	quoteAll := h.quirk("every cell is quoted", 6)
	for _, line := range lines {
		cells := make([]string, max(width, len(line)))
		for i, cell := range line {
			cells[i] = cell
			if quoteAll || strings.Contains(cell, h.separator) {
				cells[i] = `"` + cell + `"`
			}
		}
		text.WriteString(strings.Join(cells, h.separator) + "\n")
	}
	return text.String()
}

// encode returns the bytes of a text, and the names of their line ends and their encoding.
func (h *household) encode(text string) (file []byte, description string) {
	lineEnds := h.oneQuirkOf("LF", "LF", "CRLF", "CRLF", "CR", "no final LF")
	switch lineEnds {
	case "CRLF":
		text = strings.ReplaceAll(text, "\n", "\r\n")
	case "CR":
		text = strings.ReplaceAll(text, "\n", "\r")
	case "no final LF":
		text = strings.TrimSuffix(text, "\n")
	}
	encoding := h.oneQuirkOf("UTF-8", "UTF-8", "UTF-8 with a BOM", "UTF-16")
	switch encoding {
	case "UTF-8 with a BOM":
		text = "\ufeff" + text
	case "UTF-16":
		text = must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text))
	}
	return []byte(text), encoding + ", " + lineEnds
}
