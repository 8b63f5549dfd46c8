package intervalfile

import (
	"fmt"
	"slices"
	"strings"
)

// A mark is a text in one column.
type mark struct {
	column int
	text   string
}

// declareMarks applies --measured-mark and --skip-mark.
func (r *reader) declareMarks() (err error) {
	if r.measuredMarks, err = r.parseMarks("--measured-mark", r.MeasuredMarks); err != nil {
		return err
	}
	if r.skippedMarks, err = r.parseMarks("--skip-mark", r.SkippedMarks); err != nil {
		return err
	}

	for _, m := range r.measuredMarks {
		if slices.Contains(r.skippedMarks, m) {
			return ask("both --measured-mark and --skip-mark name %.40q in %s: leave out one", m.text, r.name(m.column))
		}
		if r.columns[m.column].clearlyMarksEstimate(m.text) {
			return ask("%.40q in %s marks an estimate, and estimates are never signed: give --skip-estimates instead "+
				"of --measured-mark", m.text, r.name(m.column))
		}
	}
	return nil
}

// parseMarks returns the marks that the values of a flag name. Their columns become columns of marks.
func (r *reader) parseMarks(flag string, values []string) (marks []mark, err error) {
	for _, value := range values {
		name, text, ok := strings.Cut(asUTF8(value), "=")
		if !ok {
			return nil, ask(`%s %q: want a column and a mark, as in "Quality=G" or "3=G"`, flag, value)
		}
		columns, err := r.named(name)
		if err != nil {
			return nil, ask("%s %q: %v", flag, value, err)
		}

		for _, c := range columns {
			col := &r.columns[c]
			if col.ignored || col.silent && col.role != "" {
				return nil, ask("%s %q: %s is ignored, or has the energy or the time: give the column of the marks",
					flag, value, r.name(c))
			}
			if col.marks == noMarks {
				col.marks = qualityMarks
			}
			col.use(roleMarks)
			marks = append(marks, mark{c, strings.TrimSpace(text)})
		}
	}
	return marks, nil
}

// isSkipped reports whether a row has a mark that --skip-mark names.
func (r *reader) isSkipped(t row) bool {
	return slices.ContainsFunc(r.skippedMarks, func(m mark) bool { return t.cell(m.column) == m.text })
}

// isDeclaredMeasured reports whether --measured-mark names the mark in column c of a row.
func (r *reader) isDeclaredMeasured(t row, c int) bool {
	return slices.Contains(r.measuredMarks, mark{c, t.cell(c)})
}

// checkMarks fails if a row that would be signed has a mark whose meaning is unknown.
func (r *reader) checkMarks(t row) error {
	for c, cell := range t.Cells {
		if c >= len(r.columns) || r.columns[c].role != roleMarks || r.acceptedMarks[mark{c, cell}] {
			continue
		}
		switch {
		case r.isDeclaredMeasured(t, c) || r.columns[c].knowsMark(cell):
		case r.isUniformAndHarmless(c):
			r.remark("every row has %.40q in %s, which is taken as measured", cell, r.name(c))
		default:
			return ask("line %d has the unknown mark %.40q in %s: %s", t.Line, cell, r.name(c), markRemedy(c, cell))
		}
		r.acceptedMarks[mark{c, cell}] = true
	}
	return nil
}

func markRemedy(c int, cell string) string {
	return fmt.Sprintf("give --measured-mark %q if such rows are measured, or --skip-mark %[1]q to leave gaps if they "+
		"are not; if the column means something else, give --ignore-column %d", fmt.Sprintf("%d=%s", c+1, cell), c+1)
}

// isUniformAndHarmless reports whether all rows with a value have the same mark in column c, and nothing in the table
// casts doubt on that mark. A code with a digit other than 0 is never harmless.
func (r *reader) isUniformAndHarmless(c int) bool {
	texts := r.columns[c].texts
	if len(texts) != 1 || slices.ContainsFunc(r.notes, (*note).mentionsEstimates) {
		return false
	}
	text := fold(texts[0])
	if text == "" || saysDoubtful.MatchString(text) || !isZero(text) {
		return false
	}
	return !slices.ContainsFunc(r.body, func(t row) bool { return r.hasValue(t) && t.cell(c) != texts[0] })
}

// knowsMark reports whether a cell is empty, stands for a measurement or an estimate, or describes something else.
func (col *column) knowsMark(cell string) bool {
	text := fold(cell)
	if isEmpty(cell) || saysMeasured.MatchString(text) || estimateCode.MatchString(text) || col.marksEstimate(cell) {
		return true
	}
	if col.marks == noMarks && col.role == roleMarks || col.marks == estimateFlags {
		return true // free text, or a "no" under "Estimated"
	}
	if col.marks == measuredFlags {
		return saysYes.MatchString(text)
	}
	if negated := negation.ReplaceAllString(text, ""); negated != text {
		return saysEstimate.MatchString(negated) || saysUnmeasured.MatchString(negated)
	}
	m := col.meaningOf(cell)
	return m.unit != "" || m.minutes != 0
}
