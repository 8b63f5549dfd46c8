package batch

import (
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
	"from":          {"valid from", "verified on", "verification date", "date of verification"},
	"until":         {"valid until", "valid to"},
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
	rows, err := tabular.Texts(text, maxRows)
	if at := (*tabular.Error)(nil); errors.As(err, &at) && at.Line > maxRows {
		err = fmt.Errorf("%w: %w", err, errTooMany)
	}
	return &Table{rows: rows}, err
}

// head is the row that names the columns; -1 without one.
func (t *Table) head() int {
	return slices.IndexFunc(t.rows[:min(len(t.rows), maxTitles)], func(r tabular.Row) bool {
		return slices.ContainsFunc(r.Cells, func(c string) bool {
			name, _ := spell(c, []string{"meter"})
			return name == "meter"
		})
	})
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
	columns := make([]cell, len(rows[head].Cells)) // text is the name
	for i, name := range rows[head].Cells {
		bare, unit := name, ""
		if part := unitBehind.FindStringSubmatch(name); part != nil {
			bare, unit = part[1], part[2]
			if i := slices.IndexFunc(written, func(u string) bool { return strings.EqualFold(u, unit) }); i >= 0 {
				unit = written[i]
			}
		}
		if name == "" || slices.ContainsFunc(ignore, func(s string) bool { return strings.EqualFold(s, name) }) {
			continue
		}
		known, ok := spell(bare, wanted)
		fault := func(format string, args ...any) {
			faults = append(faults, &tabular.Error{Line: rows[head].Line, Column: i + 1, Reason: fmt.Sprintf(format, args...)})
		}
		switch {
		case !ok:
			fault("no statement says %q: rename the column to one of %s, or leave it out with --ignore %q", name,
				strings.Join(wanted, ", "), name)
		case slices.ContainsFunc(columns, func(c cell) bool { return c.text == known }):
			fault("%q is a second column for %s: leave one out with --ignore", name, known)
		default:
			columns[i] = cell{text: known, unit: unit, column: i + 1}
		}
	}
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
		for i, text := range row.Cells {
			text = norm.NFC.String(strings.Join(strings.Fields(text), " ")) // one name, however it was typed
			if i >= len(columns) {
				faults = append(faults, &tabular.Error{Line: row.Line, Column: i + 1,
					Reason: fmt.Sprintf("%.40q stands in a column without a name", text)})
			} else if text != "" && columns[i].text != "" {
				l.cells[columns[i].text] = cell{text, columns[i].unit, columns[i].column, t.numbers[[2]int{row.Line, i + 1}]}
			}
		}
		lines = append(lines, l)
	}
	if len(lines) == 0 {
		return nil, fmt.Errorf("no line follows the names of the columns in line %d", rows[head].Line)
	}
	if len(faults) > 0 {
		return lines, faults
	}
	return lines, nil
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

// label is a text that may consist of digits, such as the number of a seal.
func (l *line) label(name string) string {
	text := l.text(name)
	if m := rewritten.FindStringSubmatch(text); m != nil {
		l.fault(name, "%q was written as a quantity by the program that saved the table: write %s", text, m[1])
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
	if last := text[len(text)-1]; last < '0' || last > '9' {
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
