package comparison

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
)

// The headings that are recognised without an option, in the form that fold returns.
var (
	keyNames = map[Pairing][]string{
		ByName:    {"name", "file", "file name", "filename", "recording", "nome", "arquivo", "gravação"},
		ByCounter: {"counter", "contador"},
		ByTime: {"time", "timestamp", "time stamp", "date time", "datetime", "date and time", "date/time", "captured",
			"captured at", "capturedat", "hora", "horário", "data e hora", "data/hora"},
	}
	dateNames      = []string{"date", "data"}
	rateNames      = []string{"rate", "sample rate", "sampling rate", "taxa de amostragem"}
	referenceNames = []string{"reference", "reference value", "ref", "true value", "truth", "referência",
		"valor de referência"}
	uncertaintyNames = []string{"uncertainty", "expanded uncertainty", "reference uncertainty", "standard uncertainty",
		"incerteza", "incerteza expandida"}
	// portuguese translates the names of common quantities.
	portuguese = map[string]string{"speed": "velocidade", "power": "potência", "energy": "energia", "mass": "massa"}
)

var (
	bracketed = regexp.MustCompile(`^(.*?)\s*[(\[]\s*([^)\]]*?)[\s,;]*[)\]]$`)
	suffixed  = regexp.MustCompile(`^(.+?)(?: in | em | / |, |[ _])([^ _]+)$`)
	coverage  = regexp.MustCompile(`(?i)[ ,;_]*(?:\(\s*k\s*=\s*([\d.,]*\d)\s*\)|\bk\s*=\s*([\d.,]*\d)[,;]?)`)
	numeric   = regexp.MustCompile(`^[-+−±]?[.,]?\d`)
)

func fold(name string) string {
	return tidy(strings.NewReplacer("_", " ", "-", " ").Replace(strings.ToLower(name)))
}

// A column is a heading, split into its parts.
type column struct {
	index      int
	heading    string
	name, unit string
	k          string // the coverage factor that the heading states, if any
}

// split separates a unit that follows the column's name without brackets, as in "power_W". It does so only if that
// unit converts to one of the given units.
func (c column) split(units ...string) column {
	part := suffixed.FindStringSubmatch(c.name)
	converts := func(to string) bool { return factor(part[2], to) != nil }
	if len(part) > 2 && (c.unit == "" || c.unit == part[2]) && slices.ContainsFunc(units, converts) {
		c.name, c.unit = part[1], part[2]
	}
	return c
}

func (c column) named(names ...string) bool { return slices.Contains(names, fold(c.name)) }

// is reports whether an option names the column, with or without its unit.
func (c column) is(option string) bool {
	return fold(option) == fold(c.heading) || c.named(fold(option))
}

func columnsOf(r row) []column {
	columns := make([]column, r.width())
	for i, cell := range r.all {
		c := column{index: i, heading: cell.Text, name: cell.Text}
		if part := coverage.FindStringSubmatch(c.name); part != nil {
			c.k, c.name = part[1]+part[2], tidy(coverage.ReplaceAllString(c.name, ""))
		}
		if part := bracketed.FindStringSubmatch(c.name); part != nil {
			c.name, c.unit = part[1], part[2]
		}
		columns[i] = c
	}
	return columns
}

// A layout is a table whose header row has been located.
type layout struct {
	*Table
	line    int // line number of the header
	columns []column
	body    []row
	by      Pairing
	key     column
	zone    *time.Location // of the times that have no offset, once they are read
}

func hasNumber(r row) bool {
	for _, c := range r.all {
		if numeric.MatchString(c.Text) {
			return true
		}
	}
	return false
}

// header returns the index of the header row, or -1. It is the first row that names a key column and has no number.
// A row that also has a unit or names the reference takes precedence, so that a title such as "Name, Smith" is
// skipped.
func (t *Table) header(isKey func(column) bool) int {
	first := -1
	for i, r := range t.rows[:min(len(t.rows), maxTitles)] {
		columns := columnsOf(r)
		if len(columns) < 2 || hasNumber(r) || !slices.ContainsFunc(columns, isKey) {
			continue
		}
		if slices.ContainsFunc(columns, func(c column) bool { return c.unit != "" || c.named(referenceNames...) }) {
			return i
		}
		if first < 0 || first == i-1 {
			first = i
		}
		if i+1 < len(t.rows) && t.rows[i+1].width() == len(columns) && hasNumber(t.rows[i+1]) && len(columns) > 2 {
			break
		}
	}
	return first
}

// layout finds the header and the key column. ways lists the pairings that the measurements allow.
func (t *Table) layout(o *Options, ways ...Pairing) (*layout, error) {
	switch {
	case o.By != "" && !slices.Contains(ways, o.By):
		return nil, optionError("--by is %q, but recordings are paired by name, and a meter's measurements by counter "+
			"or time", o.By)
	case o.By != "":
		ways = []Pairing{o.By}
	case o.KeyColumn != "" && len(ways) > 1:
		return nil, optionError("give --by counter or --by time with --key-column")
	}
	wayOf := func(c column) Pairing {
		for _, way := range ways {
			if o.KeyColumn != "" && c.is(o.KeyColumn) || o.KeyColumn == "" && c.named(keyNames[way]...) {
				return way
			}
		}
		return ""
	}
	isKey := func(c column) bool { return wayOf(c) != "" }
	at := t.header(isKey)
	if at < 0 {
		return nil, optionError("%s has no header with a column of values and one called %q: rename the column that "+
			"identifies the measurements, or choose it with --key-column", t.name, cmp.Or(o.KeyColumn, string(ways[0])))
	}
	l := &layout{Table: t, line: t.rows[at].line, columns: columnsOf(t.rows[at])}
	key, err := l.only("identifies the measurements", "--by or --key-column", isKey)
	if err != nil {
		return nil, err
	}
	l.key, l.by = *key, wayOf(*key)
	rest := t.rows[at+1:]
	if len(rest) > 0 && l.takeUnits(rest[0]) {
		rest = rest[1:]
	}
	var faults FaultsError
	for _, r := range rest {
		if r.width() > len(l.columns) {
			faults.add(r, r.width()-1, fmt.Errorf("the cell has no heading in line %d: name its column or, if numbers "+
				"have decimal commas, separate the columns with semicolons", l.line))
		}
		if !r.equal(t.rows[at]) { // printed tables repeat their header
			l.body = append(l.body, r)
		}
	}
	if len(l.body) == 0 {
		return nil, fmt.Errorf("%s has no reference values below its header in line %d", t.name, l.line)
	}
	return l, faults.orNil()
}

// takeUnits reads a row of units below the header, and reports whether r is one.
func (l *layout) takeUnits(r row) bool {
	if hasNumber(r) || strings.Trim(r.cell(l.key.index).Text, "-[]()") != "" || r.width() > len(l.columns) {
		return false
	}
	for i, cell := range r.all {
		if unit := strings.Trim(cell.Text, "[]()"); unit != "-" && l.columns[i].unit == "" {
			l.columns[i].unit = unit
		}
	}
	return true
}

// only returns the column that matches, or nil if none does. It is an error if several do.
func (l *layout) only(purpose, option string, matches func(column) bool) (*column, error) {
	var found *column
	var headings []string
	for _, c := range l.columns {
		if matches(c) {
			found, headings = &c, append(headings, c.heading)
		}
	}
	if len(headings) > 1 {
		return nil, optionError("%s, line %d: it is unclear which of the columns %s %s: choose one with %s, or rename "+
			"the others", l.name, l.line, quoted(headings), purpose, option)
	}
	return found, nil
}

// required is like the method only, but it is also an error if no column matches.
func (l *layout) required(purpose, option string, matches func(column) bool) (*column, error) {
	c, err := l.only(purpose, option, matches)
	if c != nil || err != nil {
		return c, err
	}
	var headings []string
	for _, c := range l.columns {
		headings = append(headings, c.heading)
	}
	return nil, optionError("%s, line %d: no column %s: choose one of %s with %s", l.name, l.line, purpose,
		quoted(headings), option)
}

// valueColumns finds the columns of the reference values and of their uncertainties. The latter may be nil.
func (l *layout) valueColumns(o *Options, f approval.Field) (value, uncertainty *column, err error) {
	for i, c := range l.columns {
		l.columns[i] = c.split(f.Unit, "%")
	}
	converts := func(c column) bool { return c.unit != "" && factor(c.unit, f.Unit) != nil }
	const statesU = "has the uncertainties"
	if o.UncertaintyColumn != "" {
		uncertainty, err = l.required(statesU, "--uncertainty-column", func(c column) bool {
			return c.is(o.UncertaintyColumn)
		})
	} else {
		uncertainty, err = l.only(statesU, "--uncertainty-column", func(c column) bool {
			symbol := c.named("u") && (c.unit == "" || converts(c) || factor(c.unit, "%") != nil) // U is also a voltage
			return symbol || c.named(uncertaintyNames...) || c.named(fold(f.Name+approval.UncertaintySuffix),
				fold(f.Name+" uncertainty"))
		})
	}
	if err != nil {
		return nil, nil, err
	}
	if u := uncertainty; u != nil && (u.k != "" && u.k != "2" || u.named("standard uncertainty") || u.name == "u" &&
		u.k == "" && o.UncertaintyColumn == "") {
		return nil, nil, fmt.Errorf("%s, line %d: column %q does not seem to have expanded uncertainties with k = 2: "+
			"convert them if necessary, and call the column \"uncertainty\"", l.name, l.line, u.heading)
	}
	others := slices.DeleteFunc(slices.Clone(l.columns), func(c column) bool {
		return c.index == l.key.index || uncertainty != nil && c.index == uncertainty.index
	})
	value, err = l.referenceColumn(others, o.Column, f)
	return value, uncertainty, err
}

// referenceColumn returns the column with the given heading, or else the only one that is called the reference, or
// else one with the quantity's plain name if no other may hold it. A unit is not enough: a speed limit has one too.
func (l *layout) referenceColumn(columns []column, heading string, f approval.Field) (*column, error) {
	name := fold(f.Name)
	nome := cmp.Or(portuguese[name], name)
	plain := func(c column) bool { return c.named(name, nome, "value", "valor") }
	found := slices.DeleteFunc(slices.Clone(columns), func(c column) bool {
		if heading != "" {
			return !c.is(heading)
		}
		return !c.named(referenceNames...) &&
			!c.named("reference "+name, "ref "+name, name+" reference", name+" ref", nome+" de referência")
	})
	if heading == "" && len(found) == 0 && slices.ContainsFunc(columns, plain) {
		found = slices.DeleteFunc(slices.Clone(columns), func(c column) bool {
			mentions := func(word string) bool { return strings.Contains(fold(c.name), word) }
			return !plain(c) && (c.unit == "" || factor(c.unit, f.Unit) == nil) &&
				!slices.ContainsFunc([]string{name, nome, "radar", "laser", "refer"}, mentions)
		})
	}
	if len(found) == 1 {
		return &found[0], nil
	}
	var headings []string
	for _, c := range columns {
		headings = append(headings, c.heading)
	}
	return nil, &OptionError{Columns: headings, Reason: fmt.Sprintf("%s, line %d: it is unclear which column has the "+
		"reference values of %s: choose one of %s with --column", l.name, l.line, f.Name, quoted(headings))}
}
