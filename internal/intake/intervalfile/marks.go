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

// A markUse is a mark beside a number, or beside an empty cell that would be read as zero.
type markUse struct {
	mark
	besideEmpty bool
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
	for _, value := range r.ownAnswers(flag, values, r.lacksColumnOfMark) {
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
				col.declared = true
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

// hasDeclaredMark reports whether some row has a mark in column c that --measured-mark or --skip-mark names.
func (r *reader) hasDeclaredMark(c int) bool {
	return slices.ContainsFunc(r.body, func(t row) bool {
		return r.isDeclaredMeasured(t, c) || slices.Contains(r.skippedMarks, mark{c, t.cell(c)})
	})
}

// checkMarks fails if a value that would be signed has a mark whose meaning is unknown. Beside an empty cell, any such
// mark may say that the value is missing, even "N/A" or one that every row has.
func (r *reader) checkMarks(t row, besideEmpty bool) error {
	for c, cell := range t.Cells {
		use := markUse{mark{c, cell}, besideEmpty}
		if c >= len(r.columns) || r.columns[c].role != roleMarks || r.acceptedMarks[use] {
			continue
		}
		saysNoValue := besideEmpty && cell != "" && isEmpty(cell)
		switch {
		case r.isDeclaredMeasured(t, c):
		case !saysNoValue && r.columns[c].knowsMark(cell):
		case !besideEmpty && r.isUniformAndHarmless(c):
			r.remark("every row has %.40q in %s, which is taken as measured", cell, r.name(c))
		default:
			return ask("line %d has the unknown mark %.40q in %s: %s", t.Line, cell, r.name(c),
				r.markRemedy(c, cell))
		}
		r.acceptedMarks[use] = true
	}
	return nil
}

func (r *reader) markRemedy(c int, cell string) string {
	value := fmt.Sprintf("%d=%s", c+1, cell)
	return fmt.Sprintf("give %s if such rows are measured, or %s to leave gaps if they are not; if the column means "+
		"something else, give %s", r.advise("--measured-mark", value), r.advise("--skip-mark", value),
		r.ignoreColumn(c))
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
