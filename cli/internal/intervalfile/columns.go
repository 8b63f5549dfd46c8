package intervalfile

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var directions = [2]string{"import", "export"}

// A source is a column of energies, possibly limited to some rows.
type source struct {
	direction, column int
	where             int            // the column that selects the rows, or -1
	pattern           *regexp.Regexp // what that column must contain
}

var (
	notWord = regexp.MustCompile(`[^\pL\pN]+`)
	// usual matches the names of energy columns that need no flag. The groups are the direction and the tariff.
	usual = regexp.MustCompile(`^(import|export)(?: (?:t|tariff ?)(\d))?$`)
)

// words returns a heading in lower case, without its unit and its punctuation.
func words(heading string) string {
	return strings.TrimSpace(notWord.ReplaceAllString(strings.ToLower(unitInText.ReplaceAllString(heading, " ")), " "))
}

// name describes a column for a message.
func (r *reader) name(column int) string {
	return fmt.Sprintf("column %d (%.60q)", column+1, r.headings[column])
}

func (r *reader) names(columns []int) string {
	var list []string
	for _, c := range columns[:min(len(columns), 12)] {
		list = append(list, fmt.Sprintf("%d %.60q", c+1, r.headings[c]))
	}
	if len(list) < len(columns) {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}

// chooseColumns finds the meaning of each column, from the options or else from the headings.
func (r *reader) chooseColumns() error {
	chosen := len(r.Columns[0])+len(r.Columns[1]) > 0
	for _, row := range r.body {
		for c, cell := range row.Cells {
			if cell != "" && (c >= len(r.headings) || r.headings[c] == "" && !chosen && !slices.Contains(r.timeColumns, c)) {
				return faultAt(row.Line, c, "%.40q is in a column without a heading: name the column or, if numbers have "+
					"decimal commas, separate the columns with semicolons", cell)
			}
		}
	}
	if err := r.chooseTimeColumns(); err != nil {
		return err
	}
	for d, list := range r.Columns {
		for _, text := range list {
			if err := r.addSources(d, text); err != nil {
				return ask("--%s-column %q: %v", directions[d], text, err)
			}
		}
	}
	r.status, r.registers = -1, [2]int{-1, -1}
	var others []int
	seen, unclear := make(map[string]bool), false
	for c, heading := range r.headings {
		name := words(heading)
		part := usual.FindStringSubmatch(name)
		register := slices.Index(directions[:], strings.TrimSuffix(name, " register"))
		switch {
		case slices.Contains(r.timeColumns, c), name == "remarks", heading == "",
			slices.ContainsFunc(r.sources, func(s source) bool { return s.column == c || s.where == c }):
			continue
		case part != nil && !chosen:
			r.sources = append(r.sources, source{direction: slices.Index(directions[:], part[1]), column: c, where: -1})
			unclear = unclear || seen[part[1]] || part[2] == "" && seen[part[1]+" tariff"] // a total beside its parts
			seen[part[1]+" tariff"] = true
		case name == "status" && (!chosen || !slices.ContainsFunc(r.body, func(t row) bool {
			return strings.Trim(t.cell(c), "0123456789.,") != ""
		})):
			r.status = c
		case part == nil && register >= 0:
			r.registers[register], r.HasRegisters = c, true
		case unitCell.MatchString(r.body[0].cell(c)) || lengthCell.MatchString(r.body[0].cell(c)):
			continue // readSeries checks these cells
		default:
			unit := r.units[c]
			others, unclear = append(others, c), unclear || unit == "" || unit == counts || wattHours(unit) != nil
			continue
		}
		if seen[name] {
			return ask("there are two columns %q: rename one, or choose one by its number with --import-column", name)
		}
		seen[name] = true
	}
	has := func(d int) bool {
		return slices.ContainsFunc(r.sources, func(s source) bool { return s.direction == d })
	}
	if !chosen && (unclear || !has(0)) {
		return ask("it is unclear which columns have the energy: choose them with --import-column and --export-column, "+
			"from %s", r.names(r.matching("*")))
	}
	for d, c := range r.registers {
		if r.HasRegisters && c < 0 && has(d) {
			return fmt.Errorf(`the column "%s_register" is missing: give both registers, or neither`, directions[d])
		} else if c >= 0 && !has(d) {
			return fmt.Errorf("the column %q is missing: add it, or remove its register", directions[d])
		}
	}
	if len(others) > 0 {
		r.remark("these columns are left out: %s", r.names(others))
	}
	return nil
}

// addSources adds the columns that one option names, as in "3", "Tariff *" or "Volume where Register=Offtake*".
func (r *reader) addSources(direction int, text string) error {
	s := source{direction: direction, where: -1}
	name, condition, filtered := strings.Cut(text, " where ")
	columns, err := r.named(name)
	if err != nil {
		return err
	}
	if filtered {
		name, value, ok := strings.Cut(condition, "=")
		where, err := r.named(name)
		if err != nil {
			return err
		}
		if !ok || len(where) > 1 {
			return ask(`want one column and a value after "where", as in "Volume where Register=Offtake*"`)
		}
		s.where, s.pattern = where[0], wildcard(value)
		if !slices.ContainsFunc(r.body, func(t row) bool { return s.pattern.MatchString(t.cell(s.where)) }) {
			return ask("no row has that value in %s; the first has %.40q", r.name(s.where), r.body[0].cell(s.where))
		}
	}
	if len(columns) > 1 {
		r.remark("the %s is the sum of the columns %s", directions[direction], r.names(columns))
	}
	for _, s.column = range columns {
		r.sources = append(r.sources, s)
	}
	return nil
}

// named returns the columns that a number or a heading names. Only a heading with * may name several.
func (r *reader) named(name string) ([]int, error) {
	if n, err := strconv.Atoi(strings.TrimSpace(name)); err == nil && n >= 1 && n <= len(r.headings) {
		return []int{n - 1}, nil
	}
	columns := r.matching(name)
	switch {
	case len(columns) == 0:
		return nil, ask("no such column; give a heading or a number from %s", r.names(r.matching("*")))
	case len(columns) > 1 && !strings.Contains(name, "*"):
		return nil, ask("give the number of one of the columns %s", r.names(columns))
	}
	return columns, nil
}

// matching returns the columns whose headings match, except those of times.
func (r *reader) matching(name string) (columns []int) {
	pattern := wildcard(name)
	for c, heading := range r.headings {
		if (pattern.MatchString(heading) || pattern.MatchString(words(heading))) && !slices.Contains(r.timeColumns, c) {
			columns = append(columns, c)
		}
	}
	return columns
}

// wildcard returns a pattern that matches text in any case, with * standing for any characters.
func wildcard(text string) *regexp.Regexp {
	quoted := regexp.QuoteMeta(strings.TrimSpace(string([]rune(text)))) // the conversion replaces invalid UTF-8
	return regexp.MustCompile(`(?i)^` + strings.ReplaceAll(quoted, `\*`, `.*`) + `$`)
}
