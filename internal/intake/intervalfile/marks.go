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
	if r.measuredMarks, err = r.parseMarks(measuredFlag, r.MeasuredMarks); err != nil {
		return err
	}
	if r.skippedMarks, err = r.parseMarks(skipFlag, r.SkippedMarks); err != nil {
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
		name, text, ok := strings.Cut(value, "=")
		if !ok {
			return nil, ask(`%s %q: want a column and a mark, as in "Quality=G" or "3=G"`, flag, value)
		}
		columns, err := r.named(name)
		if err != nil {
			return nil, ask("%s %q: %v", flag, value, err)
		}

		for _, c := range columns {
			if !r.columns[c].mayQualifyRows() {
				return nil, ask("%s %q: %s is ignored, or has the energy or the time: give the column of the marks",
					flag, value, r.name(c))
			}
			marks = append(marks, r.declareMark(c, strings.TrimSpace(text)))
			r.noteAnswer(flag, c, strings.TrimSpace(text))
		}
	}
	return marks, nil
}

// declareMark makes column c a column of marks, and returns the mark with the given text.
func (r *reader) declareMark(c int, text string) mark {
	col := &r.columns[c]
	if col.marks == noMarks {
		col.marks = qualityMarks
		col.declared = true
	}
	col.use(roleMarks)
	return mark{c, text}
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

// checkMarks asks if a value that would be signed has a mark whose meaning is unknown. Beside an empty cell, even "N/A"
// may say that the value is missing.
func (r *reader) checkMarks(t row, besideEmpty bool) {
	for c, cell := range t.Cells {
		use := markUse{mark{c, cell}, besideEmpty}
		if c >= len(r.columns) || r.columns[c].role != roleMarks || r.checkedMarks[use] {
			continue
		}
		saysNoValue := besideEmpty && cell != "" && isEmpty(cell)
		isKnown := !saysNoValue && r.columns[c].knowsMark(cell)
		if !isKnown && !r.isDeclaredMeasured(t, c) {
			r.leaveOpen(c, "line %d has the unknown mark %.40q in %s: %s", t.Line, cell, r.name(c),
				r.markRemedy(c, cell))
		}
		if len(r.checkedMarks) < maxMeanings {
			r.checkedMarks[use] = true
		}
	}
}

func (r *reader) markRemedy(c int, cell string) string {
	value := fmt.Sprintf("%d=%s", c+1, cell)
	return fmt.Sprintf("give %s if such rows are measured, or %s to leave gaps if they are not; if the column means "+
		"something else, give %s", r.advise(measuredFlag, value), r.advise(skipFlag, value), r.ignoreColumn(c))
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
