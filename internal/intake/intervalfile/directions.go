package intervalfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// A Lack describes the direction for which a table has no column. The table's rows have 0 in that direction.
type Lack struct {
	Direction int
	Evidence  string // why the meter seems to have energy in that direction, or ""

	labels []string // of the chosen series
}

// DirectionName returns "import" or "export".
func DirectionName(direction int) string { return directions[direction] }

// ChooseByFile is the remedy if only their names tell files apart.
const ChooseByFile = `if import and export are in separate files with the same headings, name each file, as in ` +
	`--import-column "2 where file=IMPORT.csv" --export-column "2 where file=EXPORT.csv"`

// narrowColumnOptions removes the values of --import-column and --export-column that are meant for other files.
func (r *reader) narrowColumnOptions() error {
	var own [2][]string
	for d, list := range r.Columns {
		var applied []string
		for _, text := range list {
			if choice, ok := r.inThisFile(text); ok {
				own[d] = append(own[d], choice)
				applied = append(applied, text)
			}
		}
		if len(list) > 0 && !slices.ContainsFunc(own[d], r.findsCells) {
			if err := r.unlessJoined(r.unmatched(d, own[d])); err != nil {
				return err
			}
			own[d] = nil
			continue
		}
		r.applied[d] = applied
	}

	// A file that no flag matches may have the usual heading of the direction that has no flag.
	if r.chosen() && len(own[0])+len(own[1]) == 0 {
		for d, list := range r.Columns {
			if r.hasUsualHeading(d) == (len(list) > 0) {
				return r.unjoinedErr
			}
		}
	}
	r.Columns = own
	return nil
}

// inThisFile returns a choice of columns without its condition "where file=NAME", and reports whether the file meets
// that condition. A column with the heading "file" takes precedence.
func (r *reader) inThisFile(text string) (choice string, ok bool) {
	choice, name, found := strings.Cut(text, whereFile)
	if !found || r.matching("file") != nil {
		return text, true
	}
	return choice, r.hasName(name)
}

// findsCells reports whether the table has the column and the rows that a choice names.
func (r *reader) findsCells(choice string) bool {
	_, _, err := r.parseChoice(choice)
	return err == nil
}

// unmatched explains why none of a direction's choices finds a cell.
func (r *reader) unmatched(direction int, choices []string) error {
	if len(choices) == 0 {
		return ask("--%s-column %q names another file: check the name", directions[direction], r.Columns[direction][0])
	}
	_, _, err := r.parseChoice(choices[0])
	return ask("--%s-column %q: %v", directions[direction], choices[0], err)
}

func (r *reader) hasUsualHeading(direction int) bool {
	return slices.ContainsFunc(r.headings, func(heading string) bool {
		part := usual.FindStringSubmatch(words(heading))
		return len(part) > 1 && part[1] == directions[direction]
	})
}

// unlessJoined returns err if the file is the only one. Otherwise it keeps err for Join, which returns it unless other
// files have the direction that this one lacks.
func (r *reader) unlessJoined(err error) error {
	if !r.SeveralFiles {
		return err
	}
	if r.unjoinedErr == nil {
		r.unjoinedErr = err
	}
	return nil
}

// checkChosenDirections fails if a table has export alone without a flag that says so, or if nothing says which of
// several files has which direction.
func (r *reader) checkChosenDirections() error {
	for _, s := range r.sources {
		opposite := source{direction: 1 - s.direction, column: s.column, where: -1}
		if r.SeveralFiles && s.where < 0 && slices.Contains(r.sources, opposite) {
			return ask("%s is chosen as both import and export: choose each by its heading; %s", r.name(s.column),
				ChooseByFile)
		}
	}
	if r.chosen() || r.hasDirection(interval.Import) {
		return nil
	}
	return r.unlessJoined(ask("it has export, but no import: give the file of import with another --recording in the "+
		"same command, or choose the columns with --import-column; if the meter has no import, give --export-column %d",
		r.sources[0].column+1))
}

// recordLack records the direction that the table lacks, if any.
func (r *reader) recordLack(all []*series) {
	for d := range directions {
		if r.Net || r.hasDirection(d) {
			continue
		}
		r.Lack = &Lack{Direction: d, Evidence: r.leftOutEnergy(d)}
		for _, s := range all {
			r.Lack.labels = append(r.Lack.labels, s.label)
		}
	}
}

// leftOutEnergy describes a column or a row that was not chosen, although it has energy of the given direction.
func (r *reader) leftOutEnergy(direction int) string {
	hasEnergy := func(t row, c int) bool { return !isZero(t.cell(c)) && isNumber(t.cell(c)) }
	for c, col := range r.columns {
		if col.silent || col.marks != noMarks || !r.mayHaveEnergy(c) || !namesOnly(col.words, direction) {
			continue
		}
		if col.unit == "" && r.columns[r.sources[0].column].unit != "" {
			continue // this table gives the units of its energies
		}
		if slices.ContainsFunc(r.body, func(t row) bool { return hasEnergy(t, c) }) {
			return fmt.Sprintf("%s is left out, and is not zero", r.name(c))
		}
	}
	for _, t := range r.body {
		if slices.ContainsFunc(r.sources, func(s source) bool { return s.selects(t) }) {
			continue
		}
		for _, s := range r.sources {
			named := r.meaningAt(t, s.where).direction
			if named[direction] && !named[1-direction] && hasEnergy(t, s.column) {
				return fmt.Sprintf("line %d (%.40q) is left out, and is not zero", t.Line, t.cell(s.where))
			}
		}
	}
	return ""
}

// namesOnly reports whether a folded text names a direction, and not the opposite one.
func namesOnly(text string, direction int) bool {
	return saysDirection[direction].MatchString(text) && !saysDirection[1-direction].MatchString(text)
}

// isCalled reports whether the labels of all chosen series name the given direction.
func (l *Lack) isCalled(direction int) bool {
	return !slices.ContainsFunc(l.labels, func(label string) bool { return !namesOnly(label, direction) })
}

// lacks reports whether the table has no column for a direction.
func (t *Table) lacks(direction int) bool { return t.Lack != nil && t.Lack.Direction == direction }

// complements reports whether one table has only import, and the other only export.
func (t *Table) complements(other *Table) bool {
	return t.Lack != nil && other.lacks(1-t.Lack.Direction)
}

func (t *Table) hasEnergy(direction int) bool {
	return slices.ContainsFunc(t.Rows, func(s interval.Sample) bool { return s.Intervals[0].Energy[direction] > 0 })
}
