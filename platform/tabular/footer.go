package tabular

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// maxFooter is the maximum number of rows in a footer.
const maxFooter = 50

const totals = `(?:sub|grand )?(?:totals?|totais|totaal|totale|sum|summe|gesamt|soma|suma|mean|average|avg|m[eé]dia)`

var (
	// label matches a cell that cannot be the name of a row of data.
	label = regexp.MustCompile(`(?i)^(?:` + totals + `|\pL.*:|\(?\d+ (?:rows?|records?|linhas?|registros?)\b.*)$`)
	// summary matches a cell that begins like the label of a statistic. In a column of names, it might be a name.
	summary = regexp.MustCompile(`(?i)^(?:` + totals + `|m[ií]n(?:imum|im[oa])?|m[aá]x(?:imum|im[oa])?|count|std|stdev|` +
		`standard dev\pL*|desvio|median|rms)(?:$|\PL)`)
)

// CutFooter returns rows without the totals and notes at their end, and a remark for the user on each row that it
// leaves out. It always keeps the first row. A total needs a label such as "Total", and a note must have no number in
// a separate cell, so a damaged row of data stays. If foreign is not nil, it identifies further rows of the footer.
func CutFooter(rows []Row, foreign func(Row) bool) (body []Row, remarks []string) {
	end := len(rows)
	certain := len(rows) // rows[certain:] is a footer even below a column of names
	column := 0
	for ; end > max(1, len(rows)-maxFooter); end-- {
		r := rows[end-1]
		at := slices.IndexFunc(r.Cells, func(cell string) bool { return cell != "" })
		have, first := r.kinds(), r.cell(max(at, 0))
		note := kindOf(first) == words && have[number]+have[clock]+have[spoilt] == 0 && strings.Contains(first, " ") &&
			!unicode.IsDigit(rune(first[0]))
		data := have[number] > 0 && have[clock] > 0
		if at < 0 || note || !data && label.MatchString(first) || foreign != nil && foreign(r) {
			if certain == end {
				certain--
			}
			continue
		}
		column = at
		if data || !summary.MatchString(first) {
			break
		}
	}
	if end < certain && rows[end-1].kinds()[clock] == 0 && kindOf(rows[end-1].cell(column)) != number {
		end = certain
	}
	for _, r := range rows[end:] {
		if r.width() > 0 && !r.comment {
			remarks = append(remarks, fmt.Sprintf("line %d is left out as a footer: %.60q", r.Line,
				strings.TrimSpace(strings.Join(r.Cells, " "))))
		}
	}
	return rows[:end], remarks
}

// cutSettings moves the settings that oscilloscopes write beside their numbers to t.notes. A setting is a label with
// the cells after it, in columns that the last row leaves empty.
func (t *table) cutSettings() error {
	if len(t.rows) == 0 || !t.rows[len(t.rows)-1].numeric(2) {
		return nil
	}
	last, before := t.rows[len(t.rows)-1], len(t.notes)
rows:
	for _, r := range slices.Backward(t.rows) {
		for c, cell := range last.Cells {
			if cell != "" && kindOf(r.cell(c)) != kindOf(cell) {
				break rows // the header, or a damaged row
			}
		}
		for c := len(r.Cells) - 1; c >= 0; c-- {
			if last.cell(c)+last.cell(c+1) != "" || kindOf(r.Cells[c]) != words || c > 0 && r.Cells[c-1] != "" &&
				last.cell(c-1) == "" {
				continue
			}
			if len(t.notes)-before == t.MaxRows+maxHead {
				return &Error{Line: r.Line, Reason: fmt.Sprintf("more than %d texts are beside the numbers: "+
					"delete their columns", t.MaxRows+maxHead)}
			}
			end := c
			for r.cell(end) != "" && last.cell(end) == "" {
				end++
			}
			t.notes = append(t.notes, Row{Line: r.Line, Cells: slices.Clone(r.Cells[c:end])})
			clear(r.Cells[c:end])
		}
	}
	slices.Reverse(t.notes[before:])
	if len(t.notes) > before {
		t.remarks = append(t.remarks, fmt.Sprintf("the texts beside the numbers, from line %d on, are not samples",
			t.notes[before].Line))
	}
	return nil
}
