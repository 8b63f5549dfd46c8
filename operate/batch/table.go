package batch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/platform/tabular"
)

// maxFaults is how many faults of a table, or refused statements, are listed. A table is not read beyond them.
const maxFaults = 1000

// FaultsError lists what is wrong with a table.
type FaultsError []*tabular.Error

func (e FaultsError) Error() string {
	var b strings.Builder
	if len(e) > maxFaults {
		fmt.Fprintf(&b, "more than %d faults, so no statement was drafted; the first are:", maxFaults)
	} else {
		fmt.Fprintf(&b, "%d faults, so no statement was drafted:", len(e))
	}
	for _, fault := range e[:min(len(e), maxFaults)] {
		fmt.Fprintf(&b, "\n  %v", fault)
	}
	return b.String()
}

// names are what offices call a column, by the flag that says the same of one meter.
var names = map[string][]string{
	"meter":         {"meter id", "id", "instrument", "device"},
	"model":         {"type", "meter model"},
	"type-approval": {"model certificate", "pattern approval"},
	"module":        {"software", "algorithm"},
	"rate":          {"sample rate", "sampling rate"},
	"channels":      {"loops", "number of loops"},
	"spacing":       {"loop spacing", "loop distance", "distance"},
	"site":          {"place", "location"},
	"latitude":      {"lat"},
	"longitude":     {"lon", "long"},
	"lane":          {"lane number"},
	"seal":          {"seal number", "seal no", "seal no."},
	"table":         {"national table"},
	"certificate":   {"certificate number", "certificate no", "certificate no.", "verification certificate"},
	"from":          {"valid from", "verified from", "verified on", "verification date", "date of verification"},
	"until":         {"valid until", "valid to", "verified until"},
	"at":            {"effective from", "effective at"},
	"reason":        {"why"},
	"public-key":    {"key"},
	"tls-spki":      {"tls key"},
}

// unitBehind is a unit in a column's name: "spacing (mm)", "rate [Hz]".
var unitBehind = regexp.MustCompile(`^(.*?)\s*[(\[]\s*([^)\]]+?)\s*[)\]]$`)

// written are the units as modules' parameters have them; a column's name may have other capitals.
var written = []string{"mm", "cm", "m", "km", "um", "Hz", "kHz", "s", "ms", "us", "m/s", "mm/s", "km/h", "kg", "g", "t"}

// cell is what a line says in a column; column is 0 if it holds for all lines.
type cell struct {
	text, unit string
	column     int
	number     bool // and no text, in a workbook
}

// line is a row of an office's table, by the flags' names.
type line struct {
	row    int
	cells  map[string]cell
	faults *FaultsError
}

// spell gives a column's name as a flag or a module's parameter has it.
func spell(name string, wanted []string) (string, bool) {
	alike := func(a string) string {
		return strings.Join(strings.FieldsFunc(strings.ToLower(a), func(r rune) bool {
			return r == ' ' || r == '_' || r == '-' || r == '\u00a0'
		}), " ")
	}
	for _, w := range wanted {
		if alike(name) == alike(w) || slices.Contains(names[w], alike(name)) {
			return w, true
		}
	}
	return name, false
}

// Table is an office's table, whatever program saved it.
type Table struct {
	rows []tabular.Row
	// numbers are the cells, by line and column, that a workbook has as numbers: their point is a
	// decimal one.
	numbers map[[2]int]bool
	// unreadable has the reason for each cell of a workbook that has no value, and covered the cells that are merged
	// with the one to their left. Both are faults only in a column that is used.
	unreadable map[[2]int]string
	covered    map[[2]int]bool
}

const (
	// maxRows leaves room for titles.
	maxRows = MaxStatements + 100
	// maxTitles is how far down the names of the columns may be.
	maxTitles = 1100
	// maxSeparators bounds the cells of a text, empty ones included, before any is read.
	maxSeparators = 8 << 20
)

var errTooMany = fmt.Errorf("a table can list at most %d meters, so make several", MaxStatements)

// ParseTable reads a table's text, such as CSV.
func ParseTable(text string) (*Table, error) {
	for _, separator := range []string{",", ";", "\t", "|"} {
		if n := strings.Count(text, separator); n > maxSeparators {
			return &Table{}, fmt.Errorf("it has %d cells, want at most %d: delete the unused columns", n, maxSeparators)
		}
	}
	rows, err := tabular.Paragraphs(text, maxRows)
	if at := (*tabular.Error)(nil); errors.As(err, &at) && at.Line > maxRows {
		err = fmt.Errorf("%w: %w", err, errTooMany)
	}
	return &Table{rows: rows}, err
}

// head is the row that names the columns; -1 without one. Of names that are merged over several rows, it is the last.
func (t *Table) head() int {
	for i, r := range t.rows[:min(len(t.rows), maxTitles)] {
		at := slices.IndexFunc(r.Cells, func(c string) bool {
			_, is := spell(c, []string{"meter"})
			return is
		})
		if at < 0 {
			continue
		}
		for i+1 < len(t.rows) && at < len(t.rows[i+1].Cells) && t.rows[i+1].Cells[at] == r.Cells[at] {
			i++
		}
		return i
	}
	return -1
}

// tidy returns one form of a text, however it was typed.
func tidy(text string) string { return norm.NFC.String(strings.Join(strings.Fields(text), " ")) }

// splitUnit splits a column's name from the unit behind it.
func splitUnit(name string) (bare, unit string) {
	part := unitBehind.FindStringSubmatch(name)
	if part == nil {
		return name, ""
	}
	if i := slices.IndexFunc(written, func(u string) bool { return strings.EqualFold(u, part[2]) }); i >= 0 {
		return part[1], written[i]
	}
	return part[1], part[2]
}

// ignored returns the columns that ignore names, by index. A name that no column has exactly may lack the unit, or be
// another name of the same column.
func ignored(head, ignore []string) map[int]bool {
	columns := make(map[int]bool)
	for _, name := range ignore {
		same := func(column string) bool { return strings.EqualFold(tidy(column), tidy(name)) }
		exact := slices.ContainsFunc(head, same)
		for i, column := range head {
			bare, _ := splitUnit(tidy(column))
			if _, similar := spell(bare, []string{tidy(name)}); same(column) || similar && !exact {
				columns[i] = true
			}
		}
	}
	return columns
}

// layout is what a table's columns mean.
type layout struct {
	columns []cell       // text is the name; empty for a column that is not used
	ignored map[int]bool // by index
	listing bool         // the table comes from "lacre meter list --csv"
	unused  []string     // the columns of a listing that the change cannot set
}

// layout reads the row that names the columns.
func (t *Table) layout(head tabular.Row, wanted, ignore []string, faults *FaultsError) layout {
	out := layout{columns: make([]cell, len(head.Cells)), ignored: ignored(head.Cells, ignore),
		listing: isListing(head.Cells)}
	accepted := wanted
	if out.listing {
		accepted = listingColumns(wanted)
	}
	for i, name := range head.Cells {
		fault := func(format string, args ...any) {
			*faults = append(*faults, &tabular.Error{Line: head.Line, Column: i + 1, Reason: fmt.Sprintf(format, args...)})
		}
		bare, unit := splitUnit(tidy(name))
		known, ok := spell(bare, accepted)
		_, isListed := spell(bare, listed)
		switch reason := t.unreadable[[2]int{head.Line, i + 1}]; {
		case reason != "":
			fault("%s", reason)
		case name == "" || out.ignored[i]:
		case !ok && out.listing && isListed:
			out.unused = append(out.unused, name)
		case !ok:
			fault("no statement says %q: rename the column to one of %s, or leave it out with --ignore %q", name,
				strings.Join(wanted, ", "), tidy(name))
		case slices.ContainsFunc(out.columns, func(c cell) bool { return c.text == known }):
			fault("%q is a second column for %s: leave one out with --ignore", name, known)
		default:
			out.columns[i] = cell{text: known, unit: unit, column: i + 1}
		}
	}
	return out
}

// read finds the row that names the columns, below any titles, and the lines below it. What is
// given for all lines fills their empty cells.
func (t *Table) read(wanted, ignore []string, all map[string]string) ([]*line, error) {
	rows, head := t.rows, t.head()
	if head < 0 {
		return nil, fmt.Errorf("no line names the columns: one must be called \"meter\", and the others can be %s",
			strings.Join(wanted[1:], ", "))
	}
	if n := len(rows) - head - 1; n > MaxStatements {
		return nil, fmt.Errorf("%d lines follow the names of the columns: %w", n, errTooMany)
	}
	var faults FaultsError
	layout := t.layout(rows[head], wanted, ignore, &faults)
	for name := range all {
		if !slices.Contains(wanted, name) {
			return nil, fmt.Errorf("no statement says %q for all meters: want one of %s", name, strings.Join(wanted[1:], ", "))
		}
	}
	lines := make([]*line, 0, len(rows)-head-1)
	for _, row := range rows[head+1:] {
		if len(faults) > maxFaults {
			return nil, faults
		}
		l := &line{row.Line, make(map[string]cell), &faults}
		for name, text := range all {
			l.cells[name] = cell{text: text}
		}
		if t.fill(l, row, &layout) {
			l.expandParameters(wanted)
			lines = append(lines, l)
		}
	}
	if len(faults) > 0 {
		return lines, faults
	}
	if len(lines) == 0 {
		return nil, fmt.Errorf("no line follows the names of the columns in line %d", rows[head].Line)
	}
	return lines, nil
}

// fill puts a row's cells into its line. It reports whether the line is to be drafted, which it is not if a used cell
// has no value, or if the row is empty outside the ignored columns.
func (t *Table) fill(l *line, row tabular.Row, layout *layout) bool {
	filled, readable := false, true
	for i, raw := range row.Cells {
		at, text := [2]int{row.Line, i + 1}, tidy(raw)
		fault := func(reason string) {
			*l.faults = append(*l.faults, &tabular.Error{Line: row.Line, Column: i + 1, Reason: reason})
		}
		reason := cmp.Or(t.unreadable[at], t.textFault(raw))
		filled = filled || !layout.ignored[i] && text+reason != ""
		switch {
		case i >= len(layout.columns) && text+reason != "":
			fault(cmp.Or(reason, fmt.Sprintf("%.40q stands in a column without a name", text)))
		case i >= len(layout.columns) || layout.columns[i].text == "":
		case reason != "" || t.covered[at]:
			fault(cmp.Or(reason, "the cell is merged with the one to its left: unmerge them, and give each column its value"))
			readable = false
		case text != "":
			if layout.listing {
				text = unquote(text)
			}
			c := layout.columns[i]
			l.cells[c.text] = cell{text, c.unit, c.column, t.numbers[at]}
		}
	}
	return filled && readable
}

// textFault returns why a cell's text is not a value, or "".
func (t *Table) textFault(text string) string {
	switch {
	case tabular.ErrorValue(text):
		return fmt.Sprintf("%.40q is a spreadsheet's error, not a value: correct the cell", text)
	case t.numbers == nil: // in CSV, a line break may come from a stray quotation mark
		return tabular.OneLine(text)
	}
	return ""
}

func (l *line) fault(name, format string, args ...any) {
	*l.faults = append(*l.faults, &tabular.Error{Line: l.row, Column: l.cells[name].column,
		Reason: name + ": " + strings.TrimPrefix(fmt.Sprintf(format, args...), name+": ")})
}

func (l *line) has(name string) bool { return l.cells[name].text != "" }

func (l *line) text(name string) string { return l.cells[name].text }

// needs is text that must be there.
func (l *line) needs(name string) string {
	if !l.has(name) {
		l.fault(name, "is missing")
	}
	return l.text(name)
}

// rewritten is a number on a plate or a paper after a program took it for a quantity: 4711 became "4711.0".
var rewritten = regexp.MustCompile(`^(\d+)\.0+$`)

// shortened is a long number after a spreadsheet cut it to a few digits, such as "4.71E+12".
var shortened = regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`)

// seal returns the number of the seal: text that may consist of digits, which spreadsheets tend to rewrite.
func (l *line) seal() string {
	const name = "seal"
	text := l.text(name)
	if m := rewritten.FindStringSubmatch(text); m != nil {
		l.fault(name, "%q was written as a quantity by the program that saved the table: write %s", text, m[1])
	}
	if shortened.MatchString(text) {
		l.fault(name, "%q has lost digits: format the column as text, and write the number again", text)
	}
	return text
}

// moment is a time; otherwise if there is none.
func (l *line) moment(name string, otherwise int64) int64 {
	if !l.has(name) {
		return otherwise
	}
	at, err := notation.ParseMoment(l.text(name))
	if err != nil {
		l.fault(name, "%v", err)
	}
	return at
}

// thousands can be a whole number or a fraction, as countries write them; a number with a second mark or an exponent
// is no such.
var thousands = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}[.,]\d{3}([^\d.,eE].*|[eE][^-+\d].*)?$`)

// quantity writes a number as a module's parameters are read: with a decimal point, and the
// column's unit, or else the usual one if there is any, behind it.
func (l *line) quantity(name, usual string) string {
	c := l.cells[name]
	if thousands.MatchString(c.text) && !c.number {
		whole := strings.NewReplacer(".", "", ",", "").Replace(c.text)
		l.fault(name, "%q can be a fraction or a number of thousands: write %s, or the fraction with one digit more or less",
			c.text, whole)
		return ""
	}
	text := strings.ReplaceAll(c.text, ",", ".")
	if last := text[len(text)-1]; last < '0' || last > '9' || strings.Trim(text, "0123456789.+-−eE ") != "" {
		return text
	}
	if c.unit != "" {
		usual = c.unit
	}
	if usual == "1" { // is not written
		return text
	}
	return strings.TrimSpace(text + " " + usual)
}

// number is a quantity in steps of a field, 0 if the line has none.
func (l *line) number(name string, f approval.Field) int64 {
	if !l.has(name) {
		return 0
	}
	text := l.quantity(name, f.Unit)
	if text == "" {
		return 0
	}
	n, err := f.Parse(text)
	if err != nil {
		l.fault(name, "%v", err)
	}
	return n
}

// degrees are a latitude or longitude in steps of 1e-7; three digits are no thousands there.
func (l *line) degrees(name string, most int64) int32 {
	if !l.has(name) {
		return 0
	}
	text := strings.TrimSpace(strings.TrimSuffix(strings.ReplaceAll(l.text(name), ",", "."), "°"))
	n, err := approval.Field{Name: name, Unit: "1", Scale: -7}.Parse(text)
	if err != nil || n > most*1e7 || n < -most*1e7 {
		l.fault(name, "%q is not a number of degrees from -%d to %d with at most 7 decimals, such as -23.55", l.text(name),
			most, most)
		return 0
	}
	return int32(n)
}

// parameters are the names of all that approved modules must know of a meter.
func parameters(schemas []approval.Schema) []string {
	all := make(map[string]bool)
	for _, s := range schemas {
		for _, f := range s.Parameters {
			all[f.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
