package intervalfile

import (
	"fmt"
	"slices"
	"strings"
)

// An Explanation says how one part of a file was understood.
type Explanation struct {
	Subject string `json:"subject"`
	Meaning string `json:"meaning"`
}

func (r *reader) explain(subject, format string, args ...any) {
	r.Explanations = append(r.Explanations, Explanation{subject, fmt.Sprintf(format, args...)})
}

// account explains the reading, and reports every column, row and note that it does not use.
func (r *reader) account(all []*series) {
	switch r.Energy {
	case readings:
		r.explain("numbers", "a register's readings at each row's time, for intervals of %d min", r.Minutes)
	case power:
		r.explain("numbers", "mean power, for intervals of %d min; times mark the %s", r.Minutes, r.Times)
	default:
		r.explain("numbers", "amounts of energy, for intervals of %d min; times mark the %s", r.Minutes, r.Times)
	}
	r.reportColumns(all)
	r.reportRows()
	r.reportNotes()
}

func (r *reader) reportColumns(all []*series) {
	var unused []int
	for c, col := range r.columns {
		subject := fmt.Sprintf("column %d", c+1)
		switch {
		case col.role == roleEnergy:
			for _, s := range all {
				if s.column == c {
					r.explain(subject, "%.60q gives %s", r.headings[c], r.describe(s))
				}
			}
		case col.role != "":
			r.explain(subject, "%.60q gives %s", r.headings[c], col.role)
		case r.headings[c] != "" || len(col.texts) > 0:
			r.explain(subject, "%.60q is left out", r.headings[c])
			unused = append(unused, c)
		}
	}
	if len(unused) > 0 {
		r.remark("these columns are left out: %s", r.names(unused))
	}
}

func (r *reader) describe(s *series) string {
	text := "the " + directions[s.direction]
	if len(s.units) > 0 {
		text += " in " + strings.Join(s.units, " or ")
	}
	if s.where >= 0 {
		text += fmt.Sprintf(", in the rows of %.60q", s.key)
	}
	if r.Net {
		text += "; negative numbers are " + directions[1-s.direction]
	}
	return text
}

// reportRows reports the rows that no "where" selects.
func (r *reader) reportRows() {
	var keys []string
	unselected := 0
	for _, t := range r.body {
		if r.isChosen(t) {
			continue
		}
		unselected++
		if key := t.cell(r.sources[0].where); len(keys) <= maxListed && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	if unselected > 0 {
		r.remark("%d of its rows are left out, with %s in %s", unselected, quoted(keys), r.name(r.sources[0].where))
	}
}

// quoted lists the first texts for a message.
func quoted(texts []string) string {
	var list []string
	for _, text := range texts[:min(len(texts), maxListed)] {
		list = append(list, fmt.Sprintf("%.40q", text))
	}
	if len(list) < len(texts) {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}
