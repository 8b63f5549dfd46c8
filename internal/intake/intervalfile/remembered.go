package intervalfile

import (
	"fmt"
	"slices"
	"strings"
)

// This file has the answers about marks and columns that a meter remembers, and the questions that lack one.

// The flags whose values a meter remembers.
const (
	measuredFlag = "--measured-mark"
	skipFlag     = "--skip-mark"
	lengthFlag   = "--length-column"
	ignoreFlag   = "--ignore-column"
)

// A ColumnAnswer is the value of a flag that describes a column. It names the column by its heading, because a later
// table may have another order.
type ColumnAnswer struct {
	Flag    string `json:"flag"`
	Heading string `json:"heading"`
	Value   string `json:"value,omitempty"` // the mark, or the unit of the lengths
}

// String returns the answer as a user gives it.
func (a ColumnAnswer) String() string {
	if a.Flag == ignoreFlag {
		return fmt.Sprintf("%s %.60q", a.Flag, a.Heading)
	}
	return fmt.Sprintf("%s %.100q", a.Flag, a.Heading+"="+a.Value)
}

func (a ColumnAnswer) isMark() bool { return a.Flag == measuredFlag || a.Flag == skipFlag }

// contradicts reports whether two answers cannot both be true.
func (a ColumnAnswer) contradicts(other ColumnAnswer) bool {
	areDifferentMarks := a.isMark() && other.isMark() && a.Value != other.Value
	return a.Heading == other.Heading && a != other && !areDifferentMarks
}

// ColumnAnswers are the answers that a meter remembers, or those of one command.
type ColumnAnswers []ColumnAnswer

// Check fails if an answer is not one that Read returns.
func (list ColumnAnswers) Check() error {
	for _, a := range list {
		isLength := a.Flag == lengthFlag && lengthUnits[a.Value] != 0
		if known := a.isMark() || isLength || a.Flag == ignoreFlag; !known || a.Heading == "" {
			return fmt.Errorf("%s is not an answer about a column", a)
		}
	}
	return nil
}

// With returns the list with the answers of one command in place of those that they contradict. It leaves out answers
// that contradict each other, as those for two files may.
func (list ColumnAnswers) With(given ColumnAnswers) (merged ColumnAnswers) {
	for _, a := range slices.Concat(list, given) {
		if !slices.ContainsFunc(given, a.contradicts) && !slices.Contains(merged, a) {
			merged = append(merged, a)
		}
	}
	return merged
}

// onlyColumn returns the column with exactly the given heading, or -1 if there is none or more than one.
func (r *reader) onlyColumn(heading string) int {
	c := slices.Index(r.headings, heading)
	if heading == "" || c < 0 || slices.Contains(r.headings[c+1:], heading) {
		return -1
	}
	return c
}

// noteAnswer records the value of a flag for column c, if the heading identifies the column.
func (r *reader) noteAnswer(flag string, c int, value string) {
	if r.onlyColumn(r.headings[c]) == c {
		r.Answers = append(r.Answers, ColumnAnswer{flag, r.headings[c], value})
	}
}

// recallAnswers applies the remembered answers that neither the flags nor the table contradict.
func (r *reader) recallAnswers() error {
	for _, a := range r.Remembered {
		c := r.onlyColumn(a.Heading)
		if c < 0 || slices.Contains(r.Answers, a) || slices.ContainsFunc(r.Answers, a.contradicts) {
			continue
		}
		col := &r.columns[c]
		hidesEstimate := a.Flag == measuredFlag && col.clearlyMarksEstimate(a.Value)
		if hidesEstimate || !col.mayQualifyRows() {
			continue
		}
		switch a.Flag {
		case measuredFlag:
			r.measuredMarks = append(r.measuredMarks, r.declareMark(c, a.Value))
		case skipFlag:
			r.skippedMarks = append(r.skippedMarks, r.declareMark(c, a.Value))
		case lengthFlag:
			if r.Energy == readings { // each applies at its time
				col.ignoredBefore = true
			} else {
				col.declareLengths(lengthUnits[a.Value])
			}
		case ignoreFlag:
			col.ignoredBefore = true
		}
		r.remark("the meter remembers the answer %s", a)
	}
	return nil
}

// mayQualifyRows reports whether a flag can give the column marks or lengths.
func (col *column) mayQualifyRows() bool {
	hasEnergyOrTime := col.silent && col.role != ""
	return !col.ignored && !hasEnergyOrTime
}

// leaveOpen records a question about column c, which Read returns with all others. The reading continues only to find
// those.
func (r *reader) leaveOpen(c int, format string, args ...any) {
	if r.columns[c].ignoredBefore || len(r.openQuestions) >= maxListed {
		return
	}
	if question := fmt.Sprintf(format, args...); !slices.Contains(r.openQuestions, question) {
		r.openQuestions = append(r.openQuestions, question)
	}
}

// isExplained reports whether a column is used or ignored, or has a heading that says what it is about.
func (col *column) isExplained() bool {
	_, namesLengths := announcesLengths(col.words)
	hasKnownHeading := namesLengths || col.silent || col.unit != "" || col.words == "remarks"
	return hasKnownHeading || col.role != "" || col.ignored || col.dismissed
}

// findUnexplainedNumbers asks about the unexplained columns of numbers, because they may have the lengths of the rows
// or codes for estimates.
func (r *reader) findUnexplainedNumbers() {
	isNumeric := func(cell string) bool { return isNumber(cell) || isLength(cell) }
	var unexplained []int
	for c, col := range r.columns {
		if !col.isExplained() && !col.ignoredBefore && slices.ContainsFunc(col.texts, isNumeric) {
			unexplained = append(unexplained, c)
		}
	}
	if len(unexplained) == 0 {
		return
	}

	c := unexplained[0]
	finding := r.name(c) + " has numbers of unknown meaning:"
	if len(unexplained) > 1 {
		finding = "the columns " + r.names(unexplained) + " have numbers of unknown meaning, and each needs an " +
			"answer: for the first,"
	}
	r.leaveOpen(c, "%s give %s (or =s, =h) if they are the lengths of the rows, %s if that code marks a measured row, "+
		"or %s if they say nothing about the chosen energies", finding, r.advise(lengthFlag, fmt.Sprint(c+1, "=min")),
		r.advise(measuredFlag, fmt.Sprint(c+1, "=", r.columns[c].texts[0])), r.ignoreColumn(c))
}

// openQuestionsErr returns the questions that have no answer, or nil.
func (r *reader) openQuestionsErr() error {
	if len(r.openQuestions) == 0 || r.Attested {
		return nil
	}
	return QuestionError(strings.Join(r.openQuestions, "; also, "))
}
