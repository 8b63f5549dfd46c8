package intervalfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/warn"
)

// A markStyle is how a column tells estimates from measurements.
type markStyle int

const (
	noMarks       markStyle = iota // only a word such as "estimated" marks a row
	qualityMarks                   // under a heading such as "Quality", codes such as E do too
	estimateFlags                  // under a heading such as "Estimated", anything but "no" does
	measuredFlags                  // under a heading such as "Measured", "no" does
)

// markStyle decides from the heading, or else from the texts, how a column marks estimates.
func (col *column) markStyle() markStyle {
	besidesEstimate := fillers.ReplaceAllString(saysEstimate.ReplaceAllString(col.words, ""), "")
	switch {
	case saysEstimate.MatchString(col.words) && strings.TrimSpace(besidesEstimate) == "":
		return estimateFlags
	case col.unit != "":
		return noMarks
	case qualityHeading.MatchString(col.words),
		saysEstimate.MatchString(col.words) && namesMeasured.MatchString(col.words):
		return qualityMarks
	case len(col.words) > 3 && saysMeasured.MatchString(strings.TrimPrefix(col.words, "is ")) &&
		(len(col.texts) <= 2 || !slices.ContainsFunc(col.texts, isNumber)):
		return measuredFlags
	case col.has("E") && (col.has("A") || col.has("R")) && col.knowsAllMarks(),
		col.has("A") && col.has("S") && len(col.texts) == 2,
		col.words != "remarks" && slices.ContainsFunc(col.texts, namesMeasurement):
		return qualityMarks
	}
	return noMarks
}

// namesMeasurement reports whether a cell is a word such as "measured", which shows that its column has marks.
func namesMeasurement(cell string) bool {
	text := fold(cell)
	return namesMeasured.MatchString(text) && saysMeasured.MatchString(text)
}

// namesEstimate reports whether a cell marks an estimate under any heading.
func namesEstimate(cell string) bool { return cell != "" && new(column).marksEstimate(cell) }

// marksEstimate reports whether a cell of the column marks its row as not measured.
func (col *column) marksEstimate(cell string) bool {
	text := fold(cell)
	if negated := negation.ReplaceAllString(text, ""); negated != text && !saysMeasured.MatchString(text) {
		unmeasured := saysMeasured.MatchString(negated) && !strings.Contains(negated, "valid")
		return col.marks != noMarks && (unmeasured || saysUnmeasured.FindString(text) == text)
	}
	if saysEstimate.MatchString(text) {
		return !otherSubject.MatchString(text)
	}
	switch col.marks {
	case estimateFlags:
		return !isEmpty(cell) && !saysNo.MatchString(text) && (text == "v" || !saysMeasured.MatchString(text))
	case measuredFlags:
		return saysNo.MatchString(text)
	case qualityMarks:
		if text == "e" && italianHeading.MatchString(col.words) && col.has("S") && len(col.texts) == 2 {
			return false
		}
		return cell == "*" || estimateCode.MatchString(text) || saysUnmeasured.MatchString(text)
	default:
		return false
	}
}

// isAmount reports whether a cell is a number with a unit, as under "Estimated (kWh)". --ignore-column dismisses such
// a cell, but no other that may mark an estimate.
func (col *column) isAmount(cell string) bool { return col.unit != "" && isNumber(cell) }

// clearlyMarksEstimate is like marksEstimate, but only for marks that --measured-mark cannot dismiss: a word such as
// "estimated", a yes or no, or a code in a column that also marks rows as measured.
func (col *column) clearlyMarksEstimate(cell string) bool {
	if !col.marksEstimate(cell) {
		return false
	}
	text := fold(cell)
	switch {
	case saysEstimate.MatchString(text):
		return true
	case col.marks == qualityMarks:
		return estimateCode.MatchString(text) && slices.ContainsFunc(col.texts, func(other string) bool {
			return saysMeasured.MatchString(fold(other))
		})
	default:
		return col.unit == "" && len(col.texts) <= 2
	}
}

func (col *column) knowsAllMarks() bool {
	return !slices.ContainsFunc(col.texts, func(cell string) bool { return !col.knowsMark(cell) })
}

// isEstimate reports whether a row's value is marked as not measured. Such a value needs --skip-estimates or
// --skip-mark.
func (r *reader) isEstimate(s *series, t row) (bool, error) {
	const remedy = "estimates are never signed, so give --skip-estimates to leave gaps that measured values can fill"
	if r.isSkipped(t) {
		return true, nil
	}
	number := t.cell(s.column)
	if s.onlyEstimates && !isEmpty(number) && !isZero(number) {
		if !r.SkipEstimates {
			return false, ask("line %d has a value in %s: %s", t.Line, r.name(s.column), remedy)
		}
		return true, nil
	}
	for c, cell := range t.Cells {
		if !r.meaningAt(t, c).estimate || r.isDeclaredMeasured(t, c) {
			continue
		}
		if !r.SkipEstimates && !isEmpty(number) {
			return false, ask("line %d is marked as estimated or not measured, by %.40q in %s: %s; %s", t.Line, cell,
				r.name(c), remedy, r.falseAlarmRemedy(c, cell))
		}
		r.columns[c].use(roleMarks)
		return true, nil
	}
	return false, nil
}

// falseAlarmRemedy returns what to do if a cell of column c only seems to mark an estimate.
func (r *reader) falseAlarmRemedy(c int, cell string) string {
	col := &r.columns[c]
	declare := "if such rows are measured, give " + r.advise(measuredFlag, fmt.Sprintf("%d=%s", c+1, cell))
	switch {
	case col.clearlyMarksEstimate(cell):
		return "this mark cannot be ignored"
	case col.isAmount(cell):
		return "if the column means something else, give " + r.ignoreColumn(c)
	case col.ignored:
		return declare + " instead of " + ignoreFlag
	default:
		return declare
	}
}

// dropEstimates removes the values of all series at each time for which one series has only an estimate.
func (r *reader) dropEstimates(all []*series) {
	estimated := make(map[int64]bool)
	for _, s := range all {
		for _, v := range s.values {
			if v.estimate {
				estimated[v.time()] = true
			}
		}
	}
	for _, s := range all {
		s.values = slices.DeleteFunc(s.values, func(v value) bool { return estimated[v.time()] })
	}
	r.estimatedTimes = estimated
	r.Estimates = len(estimated)
	if r.Estimates > 0 {
		r.remark(warn.Gap+"the estimates for %d of its times are left out; send the measured values to fill the gaps",
			r.Estimates)
	}
}

// checkEstimateNote fails if a note mentions estimates, and no column shows which rows they are.
func (r *reader) checkEstimateNote(n *note) error {
	if !n.mentionsEstimates() {
		return nil
	}
	for c, col := range r.columns {
		hasMarks := col.marks != noMarks && (!col.declared || r.hasDeclaredMark(c))
		if !col.ignored && (hasMarks || !col.silent && slices.ContainsFunc(col.texts, namesEstimate)) {
			return nil
		}
	}
	return ask("line %d says %.60q, and estimates are never signed: give %s if all rows are measured, or %s if a "+
		"column marks the estimates; otherwise export only measured values",
		n.Line, n.text, r.ignoreLine(n.Line), r.advise("--skip-mark", "COLUMN=MARK"))
}

func (n *note) mentionsEstimates() bool {
	text := fold(n.text)
	return saysEstimate.MatchString(text) && !otherSubject.MatchString(text) && !negation.MatchString(text)
}
