package intervalfile

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// This file has the flags that name a line or a column of one file, although a command may have several files.

// whereFile limits the value of a flag to some files.
const whereFile = " where file="

// An answer is one value of such a flag.
type answer struct{ flag, value string }

// answers returns the values of all such flags.
func (o Options) answers() (all []answer) {
	add := func(flag string, values []string) {
		for _, value := range values {
			all = append(all, answer{flag, value})
		}
	}
	add("--ignore-line", o.IgnoredLines)
	add(ignoreFlag, o.IgnoredColumns)
	add(measuredFlag, o.MeasuredMarks)
	add(skipFlag, o.SkippedMarks)
	add(lengthFlag, o.LengthColumns)
	return all
}

// ownAnswers returns the values of a flag that apply to this file, without their conditions. Among several files, a
// value does not apply to one that isForOthers excludes.
func (r *reader) ownAnswers(flag string, values []string, isForOthers func(string) bool) (own []string) {
	for _, value := range values {
		text, name, limited := strings.Cut(value, whereFile)
		if limited && !r.hasName(name) || !limited && r.SeveralFiles && isForOthers(text) {
			continue
		}
		own = append(own, text)
		r.appliedAnswers = append(r.appliedAnswers, answer{flag, value})
	}
	return own
}

// hasName reports whether the file's path or name matches the value of "where file=".
func (r *reader) hasName(name string) bool {
	pattern := wildcard(filepath.ToSlash(name))
	return pattern.MatchString(filepath.ToSlash(r.File)) || pattern.MatchString(filepath.Base(r.File))
}

// lacksColumn reports whether the table has no column with a given number or heading.
func (r *reader) lacksColumn(name string) bool {
	_, err := r.named(name)
	return err != nil && r.matching(name) == nil
}

// lacksColumnOfMark is like lacksColumn for a value such as "Quality=G".
func (r *reader) lacksColumnOfMark(value string) bool {
	name, _, ok := strings.Cut(value, "=")
	return ok && r.lacksColumn(name)
}

// ignoredLines returns the lines of this file that --ignore-line names.
func (r *reader) ignoredLines() (lines []int, err error) {
	for _, list := range r.ownAnswers("--ignore-line", r.IgnoredLines, func(string) bool { return false }) {
		for text := range strings.SplitSeq(list, ",") {
			line, err := strconv.Atoi(strings.TrimSpace(text))
			if err != nil {
				return nil, ask(`--ignore-line %q: want the number of a line, as in 1 or "1 where file=a.csv"`, list)
			}
			lines = append(lines, line)
		}
	}
	return lines, nil
}

// checkAnswersApply fails if the value of a flag is meant for none of the tables.
func checkAnswersApply(tables []*Table, o Options) error {
	for _, a := range o.answers() {
		if !slices.ContainsFunc(tables, func(t *Table) bool { return slices.Contains(t.appliedAnswers, a) }) {
			return ask("%s %q matches none of the files: check the names of the column and the file", a.flag, a.value)
		}
	}
	return nil
}

// advise returns a flag with a value, as the user must give them so that they apply to this file alone.
func (r *reader) advise(flag, value string) string {
	if r.SeveralFiles {
		value += whereFile + filepath.ToSlash(r.File)
	}
	if _, err := strconv.Atoi(value); err == nil {
		return flag + " " + value
	}
	return fmt.Sprintf("%s %q", flag, value)
}

func (r *reader) ignoreLine(line int) string { return r.advise("--ignore-line", strconv.Itoa(line)) }

func (r *reader) ignoreColumn(c int) string { return r.advise(ignoreFlag, strconv.Itoa(c+1)) }
