package batch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/internal/text/walltime"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/workbook"
)

// maxFaults limits the number of table faults or refused statements that are listed. Reading a table stops
// at this limit.
const maxFaults = 1000

// FaultsError lists what is wrong with a table.
type FaultsError []*tabular.Error

func (e FaultsError) Error() string { return strings.Join(e.Lines(), "\n") }

// Lines returns a heading, and a line for each fault.
func (e FaultsError) Lines() []string {
	heading := fmt.Sprintf("%d faults, so no statement was drafted:", len(e))
	switch {
	case len(e) > maxFaults:
		heading = fmt.Sprintf("more than %d faults, so no statement was drafted; the first are:", maxFaults)
	case len(e) == 1:
		heading = "1 fault, so no statement was drafted:"
	}
	lines := []string{heading}
	for _, fault := range e[:min(len(e), maxFaults)] {
		lines = append(lines, "  "+fault.Error())
	}
	return lines
}

// quoted matches the text of a cell in a fault.
var quoted = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// condensed reports the faults of a column once if they differ only in the cells that they quote. While a heading is
// unknown, it omits the faults about values that seem to be missing.
func (e FaultsError) condensed() FaultsError {
	asks := slices.ContainsFunc(e, func(f *tabular.Error) bool { return strings.HasPrefix(f.Reason, "unknown column") })
	groups := make(map[string]FaultsError)
	e = slices.DeleteFunc(e, func(f *tabular.Error) bool {
		name, _, _ := strings.Cut(f.Reason, ": ")
		if strings.Contains(name, " ") {
			return false
		}
		shape := quoted.ReplaceAllString(f.Reason, "")
		groups[shape] = append(groups[shape], f)
		return len(groups[shape]) > 1 || asks && f.Column == 0
	})
	for _, g := range groups {
		if len(g) > 1 {
			g[0].Reason += fmt.Sprintf(" (found in %d lines, up to line %d)", len(g), g[len(g)-1].Line)
		}
	}
	return e
}

// names maps each column, named like the equivalent flag for a single meter, to its accepted aliases.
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
	"seal":          {"seal number", "seal no", "seal no.", "new seal"},
	"table":         {"national table"},
	"certificate":   {"certificate number", "certificate no", "certificate no.", "verification certificate"},
	"from":          {"valid from", "verified from", "verified on", "verification date", "date of verification"},
	"until":         {"valid until", "valid to", "verified until"},
	"at":            {"effective from", "effective at"},
	"reason":        {"why"},
	"public-key":    {"key", "importer key"},
	"tls-spki":      {"tls key", "importer tls key"},
	stationKey:      {"station public key", "confirmed key"},
	serial:          {"serial number", "serial no", "serial no.", "meter serial", "meter serial number"},
}

// portuguese is like names for headings in Portuguese, which are the labels of the office's forms.
var portuguese = map[string][]string{
	"meter":         {"medidor"},
	"model":         {"modelo"},
	"type-approval": {"aprovação de modelo", "portaria de aprovação"},
	"rate":          {"taxa de amostragem"},
	"channels":      {"número de canais", "canais"},
	"spacing":       {"distância entre laços", "distância"},
	"site":          {"local"},
	"lane":          {"faixa"},
	"seal":          {"lacre", "nº do lacre", "número do lacre", "novo lacre"},
	"table":         {"tabela nacional"},
	"certificate":   {"certificado", "nº do certificado", "número do certificado"},
	"from":          {"válido desde", "data da verificação"},
	"until":         {"válido até"},
	"at":            {"em vigor desde"}, //nolint:misspell // Portuguese.
	"reason":        {"motivo"},
	"public-key":    {"chave pública", "chave pública do medidor"},
}

// parameterAliases is like names for the parameters of built-in modules. It has the labels of the office's forms.
var parameterAliases = map[string][]string{"channel_delay": {"delay between channels", "atraso entre canais"}}

// textColumns have identifiers or other text. All other columns have quantities, parameters or times.
var textColumns = []string{"meter", "model", "type-approval", "module", "algorithm", "site", "seal", "table",
	"certificate", "report", "reason", "public-key", "tls-spki", stationKey, recordDigest, serial}

// unitBehind matches a column name that ends in a unit, such as "spacing (mm)" or "rate [Hz]".
var unitBehind = regexp.MustCompile(`^(.*?)\s*[(\[]\s*([^)\]]+?)\s*[)\]]$`)

// written lists the units as module parameters spell them. Column names may differ in case.
var written = []string{"mm", "cm", "m", "km", "um", "Hz", "kHz", "s", "ms", "us", "m/s", "mm/s", "km/h",
	"kg", "g", "t"}

// headingUnits matches what a heading may state about a time or a coordinate. The unit of a quantity is checked with
// each value.
var (
	ofTime       = regexp.MustCompile(`^((?i:[dmyatjhs/.: -]*|date|iso.*)|(UTC|GMT)( ?[-+][01]?\d(:[0-5]\d)?)?)$`)
	ofAngle      = regexp.MustCompile(`(?i)^([°º]?|deg|dd|wgs.?84|(decimal )?(degrees|graus)( decimais)?|decimal)$`)
	headingUnits = map[string]*regexp.Regexp{"from": ofTime, "until": ofTime, "at": ofTime, "last-intact": ofTime,
		"latitude": ofAngle, "longitude": ofAngle}
)

// cell is the value of one column in a line. column is 0 for a default that applies to all lines.
type cell struct {
	text, unit string
	column     int
	number     bool // stored as a number in a workbook
	unused     bool // the change cannot set it, so it must agree with the register
}

// line is a table row, with its cells keyed by flag name.
type line struct {
	row      int
	cells    map[string]cell
	faults   *FaultsError
	form     bool // its values were typed in a form
	unedited bool // it is a line of a listing, and changes no parameter
	listing  bool // its table comes from "lacre meter list --csv"

	demanded []approval.Field // the module's parameters that the line must give
}

// fold returns a heading in lower case, with one space between its words.
func fold(heading string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(heading), func(r rune) bool {
		return r == ' ' || r == '_' || r == '-' || r == '\u00a0'
	}), " ")
}

// spell returns whichever of the given flag or parameter names matches a column name. It prefers the exact name,
// because two parameters may differ only in case.
func spell(name string, wanted []string) (string, bool) {
	if slices.Contains(wanted, name) {
		return name, true
	}
	heading := fold(name)
	for _, w := range wanted {
		if heading == fold(w) || slices.Contains(slices.Concat(names[w], portuguese[w], parameterAliases[w]), heading) {
			return w, true
		}
	}
	return name, false
}

// Table is a table of meters, independent of its file format.
type Table struct {
	// Heading, if not nil, decides what a heading means. known is the column that it names, or "" if it is unknown.
	// Heading returns one of columns, LeaveOut, or known. It may be called several times for a heading.
	Heading func(heading, known string, columns []string) string
	// DateOrder is "day-first" or "month-first". If it is empty, the table must show the order.
	DateOrder string
	// Zone is the zone of dates, and of times without an offset. If it is nil, a date means midnight UTC, and a time
	// needs an offset.
	Zone *time.Location

	form bool // the values were typed in a form, which cannot ask for the order of day and month
	rows []tabular.Row
	// sheet holds a workbook's cells by line, and is nil for any other table. A point in a number is then always a
	// decimal point. A cell without a value, or merged with the one to its left, is a fault only in a used column.
	sheet map[int][]workbook.Cell
}

// LeaveOut is the result of Table.Heading for a column that is not to be read.
const LeaveOut = "-"

const (
	// maxRows limits the rows of a table. It allows for title rows in addition to the statements.
	maxRows = MaxStatements + 100
	// maxTitles is the number of rows that are searched for the header row.
	maxTitles = 1100
	// maxSeparators limits the number of cells in a text, including empty ones. It is checked before
	// parsing.
	maxSeparators = 8 << 20
)

var errTooMany = fmt.Errorf("a table can list at most %d meters, so split it into several tables", MaxStatements)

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

// head returns the index of the header row, or -1 if there is none. If no row names the column "meter", it is the
// first row with another known heading, so that the user can be asked about the rest.
func (t *Table) head() int {
	if head := t.naming([]string{"meter"}, maxTitles); head >= 0 {
		return head
	}
	return t.naming(slices.Collect(maps.Keys(names)), 20)
}

// naming returns the index of the first row, within a limit, that names one of the columns, or -1. If the header cells
// are merged across several rows, it returns the last.
func (t *Table) naming(columns []string, limit int) int {
	for i, r := range t.rows[:min(len(t.rows), limit)] {
		at := slices.IndexFunc(r.Cells, func(c string) bool {
			_, is := spell(c, columns)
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

// tidy normalises white space and Unicode composition.
func tidy(text string) string { return norm.NFC.String(strings.Join(strings.Fields(text), " ")) }

// splitUnit splits a column name from its trailing unit.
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

// ignored returns the indexes of the columns that the caller wants ignored. If a given name matches no column exactly,
// it is also compared with each column's aliases and with the column's name without its unit.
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

// layout describes a table's columns.
type layout struct {
	columns []cell       // each cell's text is the column name, or empty if the column is not used
	ignored map[int]bool // by index
	listing bool         // the table comes from "lacre meter list --csv"
	unused  []string     // the columns of the register that the change cannot set
}

const unusableUnit = "%q states %q, which cannot be applied to its values: convert them, and change the heading"

// layout parses the header row.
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
		bare, unit := splitHeading(tidy(name), accepted)
		known, ok := spell(bare, accepted)
		if !ok { // "algorithm" comes first, because it is also an alias of "module"
			if known, ok = spell(bare, append([]string{"algorithm"}, listed...)); !ok || known == "parameters" && !out.listing {
				known = ""
			}
		}
		if t.Heading != nil && name != "" && !out.ignored[i] {
			known = t.Heading(tidy(name), known, wanted)
			out.ignored[i] = known == LeaveOut
		}
		switch reason := t.stored(head.Line, i).Fault; {
		case reason != "":
			fault("%s", reason)
		case name == "" || out.ignored[i]:
		case !slices.Contains(accepted, known) && !slices.Contains(listed, known):
			fault("unknown column %[1]q: name it with --column \"%[2]s=NAME\", where NAME is one of %[3]s, or leave it "+
				"out with --ignore %[2]q", name, tidy(name), strings.Join(wanted, ", "))
		case slices.ContainsFunc(out.columns, func(c cell) bool { return c.text == known }):
			fault("%q is a second column for %s: leave one out with --ignore", name, known)
		case headingUnits[known] != nil && !headingUnits[known].MatchString(unit):
			fault(unusableUnit, name, unit)
		default:
			out.columns[i] = cell{text: known, unit: unit, column: i + 1, unused: !slices.Contains(accepted, known)}
			if out.columns[i].unused {
				out.unused = append(out.unused, name)
			}
		}
	}
	return out
}

// unitCell matches a cell that may be a unit, such as "mm", "[Hz]" or "1/K". The group omits the brackets.
var unitCell = regexp.MustCompile(`^[(\[]?((?:1/)?[\pL%°][^()\[\]]*)[)\]]?$`)

// isRowOfUnits reports whether a row has a unit, and nothing else in any used column. It therefore names no meter.
func (l *layout) isRowOfUnits(row tabular.Row) bool {
	found := false
	for i, text := range row.Cells[:min(len(row.Cells), len(l.columns))] {
		name := l.columns[i].text
		if name == "" || text == "" || text == "-" {
			continue
		}
		if slices.Contains(textColumns, name) || !unitCell.MatchString(tidy(text)) {
			return false
		}
		found = true
	}
	return found
}

// applyUnits gives each column the unit that a row of units has below its heading.
func (l *layout) applyUnits(row tabular.Row, faults *FaultsError) {
	for i, text := range row.Cells[:min(len(row.Cells), len(l.columns))] {
		c := &l.columns[i]
		part := unitCell.FindStringSubmatch(tidy(text))
		if c.text == "" || part == nil {
			continue
		}
		_, unit := splitUnit("(" + part[1] + ")")
		fault := func(format string, args ...any) {
			reason := fmt.Sprintf(format, args...)
			*faults = append(*faults, &tabular.Error{Line: row.Line, Column: i + 1, Reason: reason})
		}
		switch {
		case c.unit != "" && c.unit != unit:
			fault("the unit is %q here, but %q in the heading: correct one", unit, c.unit)
		case headingUnits[c.text] != nil && !headingUnits[c.text].MatchString(unit):
			fault(unusableUnit, c.text, unit)
		default:
			c.unit = unit
		}
	}
}

// read finds the header row, skipping any titles, and returns the lines below it. Empty cells get their defaults from
// the given map.
func (t *Table) read(wanted, ignore []string, all map[string]string) ([]*line, error) {
	rows, head := t.rows, t.head()
	if head < 0 {
		return nil, fmt.Errorf("the table has no header line: one column must be called \"meter\", and the others can be "+
			"%s",
			strings.Join(wanted[1:], ", "))
	}
	if n := len(rows) - head - 1; n > MaxStatements {
		return nil, fmt.Errorf("%d lines follow the header line: %w", n, errTooMany)
	}
	var faults FaultsError
	layout := t.layout(rows[head], wanted, ignore, &faults)
	for name := range all {
		if !slices.Contains(wanted, name) {
			return nil, fmt.Errorf("cannot set %q for all meters: want one of %s", name, strings.Join(wanted[1:], ", "))
		}
	}
	header := rows[head]
	body := rows[head+1:]
	if len(body) > 0 && layout.isRowOfUnits(body[0]) {
		layout.applyUnits(body[0], &faults)
		header.Cells = slices.Concat(header.Cells, body[0].Cells) // a unit such as dd/mm/yyyy gives the order of dates
		body = body[1:]
	}
	lines := make([]*line, 0, len(body))
	for _, row := range body {
		if len(faults) > maxFaults {
			return nil, faults
		}
		l := &line{row: row.Line, cells: make(map[string]cell), faults: &faults, form: t.form, listing: layout.listing}
		for name, text := range all {
			l.cells[name] = cell{text: text}
		}
		if t.fill(l, row, &layout) {
			l.expandParameters(wanted)
			lines = append(lines, l)
		}
	}
	lines = t.resolveTimes(lines, header, &faults)
	if len(faults) > 0 {
		return lines, faults
	}
	if len(lines) == 0 {
		return nil, fmt.Errorf("the table has no data after its header in line %d", rows[head].Line)
	}
	return lines, nil
}

// resolveTimes decides the order of day and month for the whole table, and rewrites the times in RFC 3339. It returns
// the lines in which that succeeded.
func (t *Table) resolveTimes(lines []*line, head tabular.Row, faults *FaultsError) []*line {
	var stamps []walltime.Stamp
	columns, given := []string{"from", "until", "at", "last-intact"}, walltime.Order(t.DateOrder)
	for _, l := range lines {
		for _, name := range columns {
			if s, ok := walltime.Parse(l.text(name)); ok && l.cells[name].column > 0 {
				stamps = append(stamps, s)
			}
		}
	}
	order, question := walltime.OrderOf(stamps, strings.Join(head.Cells, " "), given)
	asks := question != nil && !t.form
	if asks {
		*faults = append(*faults, &tabular.Error{Line: head.Line, Reason: question.Error()})
	}
	return slices.DeleteFunc(lines, func(l *line) (failed bool) {
		for _, name := range columns {
			c, order := l.cells[name], order
			if c.text == "" {
				continue
			} else if c.column == 0 { // a default is not part of the file
				order = given
			}
			text, err := walltime.Resolve(c.text, order, cmp.Or(walltime.Offset(c.unit), t.Zone))
			if err != nil {
				l.fault(name, "%v", err)
			}
			c.text, failed = text, failed || err != nil || asks && !strings.HasSuffix(text, "Z")
			l.cells[name] = c
		}
		return failed
	})
}

// fill copies a row's cells into l and reports whether the line should be drafted. It returns false if a
// used cell is unreadable, or if the row is empty apart from ignored columns.
func (t *Table) fill(l *line, row tabular.Row, layout *layout) bool {
	filled, readable := false, true
	for i, raw := range row.Cells {
		stored := t.stored(row.Line, i)
		text := tidy(raw)
		fault := func(reason string) {
			*l.faults = append(*l.faults, &tabular.Error{Line: row.Line, Column: i + 1, Reason: reason})
		}
		reason := cmp.Or(stored.Fault, t.textFault(raw))
		filled = filled || !layout.ignored[i] && text+reason != ""
		switch {
		case i >= len(layout.columns) && text+reason != "":
			fault(cmp.Or(reason, fmt.Sprintf("%.40q is in a column without a name", text)))
		case i >= len(layout.columns) || layout.columns[i].text == "":
		case reason != "" || stored.Covered:
			fault(cmp.Or(reason, "the cell is merged with the one to its left: unmerge them, and give each column its value"))
			readable = false
		case text != "":
			if layout.listing {
				text = table.Unguard(text)
			}
			c := layout.columns[i]
			l.cells[c.text] = cell{text, c.unit, c.column, stored.Number, c.unused}
			isRecorded := !c.unused && slices.Contains(textColumns, c.text) // compare checks an unused cell
			if lost := tabular.Rounded(text); lost != "" && isRecorded {
				l.fault(c.text, "%s", lost)
				readable = false
			}
		}
	}
	return filled && readable
}

// textFault returns the reason why a cell's text is not a valid value, or "" if it is valid.
func (t *Table) textFault(text string) string {
	switch {
	case tabular.ErrorValue(text):
		return fmt.Sprintf("%.40q is a spreadsheet error, not a value: correct the cell", text)
	case t.sheet == nil: // in CSV, a line break may come from a stray quotation mark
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

// needs returns the text of a required cell, and records a fault if it is empty.
func (l *line) needs(name string) string {
	if !l.has(name) {
		l.fault(name, "is missing")
	}
	return l.text(name)
}

// rewritten matches an identifier that a program reformatted as a quantity, such as "4711.0" for 4711.
var rewritten = regexp.MustCompile(`^(\d+)\.0+$`)

// seal returns the number of the seal. It is text, but may consist only of digits, and spreadsheets tend to rewrite
// such cells.
func (l *line) seal() string {
	const name = "seal"
	text := l.freeText(name)
	if m := rewritten.FindStringSubmatch(text); m != nil {
		l.fault(name, "%q was reformatted as a quantity by the program that saved the table: write %s", text, m[1])
	}
	return text
}

// moment returns the time in a cell. If the cell is empty, it returns the given default.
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

// compare records a fault for each cell that the change cannot set and that differs from the meter's row in the
// register. It skips the columns in listedOnly, which change without a statement.
func (l *line) compare(m *ledgerv1.ListedMeter, change string) {
	m = objections.RowAsCorrected(m)
	var values []string
	for _, p := range m.GetParameters() {
		values = append(values, p.GetName()+": "+approval.Value{Unit: p.GetUnit(), Scale: int(p.GetScale()),
			Number: p.GetNumber(), Text: p.GetText()}.Readable())
	}
	v := m.GetVerification()
	for name, has := range map[string]string{"certificate": v.GetCertificate(), "seal": m.GetSeal(),
		"from": notation.Second(v.GetValidFromUnixNano()), "until": notation.Second(v.GetValidUntilUnixNano()),
		"site": m.GetSite().GetName(), "lane": fmt.Sprint(m.GetSite().GetLane()), "type-approval": m.GetTypeApproval(),
		"module": m.GetModule(), "algorithm": fmt.Sprintf("%x", m.GetAlgorithm()), "model": m.GetModel(),
		"parameters": strings.Join(values, "; ")} {
		number, _ := record.SplitCertificate(has)
		if c := l.cells[name]; c.unused && !isExported(c.text, has) && !isExported(c.text, number) {
			l.fault(name, "%.300q differs from the ledger's %.300q, and %q cannot record it: change it separately (a seal, "+
				"site or parameter with \"parameters\"), or leave the column out with --ignore", c.text, has, change)
		}
	}
}

// thousands matches numbers such as "2.500", whose separator marks thousands or decimals depending on the
// locale. A second separator or an exponent removes the ambiguity.
var thousands = regexp.MustCompile(`^[-+−]?[1-9]\d{0,2}[.,]\d{3}([^\d.,eE].*|[eE][^-+\d].*)?$`)

// spacedThousands matches the whole part of a number such as "1 000".
var spacedThousands = regexp.MustCompile(`^[-+−]?[1-9]\d{0,2}(?: \d{3}\b)+`)

// quantity returns a cell in the syntax of module parameters: a number with a decimal point, followed by a unit. The
// unit defaults to that of the column, and then to the given unit.
func (l *line) quantity(name, usual string) string {
	c := l.cells[name]
	if thousands.MatchString(c.text) && !c.number {
		whole := strings.NewReplacer(".", "", ",", "").Replace(c.text)
		l.fault(name, "%q is ambiguous, because its separator may mark decimals or thousands: write %s, or write the "+
			"fraction with more or fewer than three decimals",
			c.text, whole)
		return ""
	}
	text := strings.ReplaceAll(c.text, ",", ".")
	if groups := spacedThousands.FindString(text); groups != "" {
		text = strings.ReplaceAll(groups, " ", "") + text[len(groups):]
	}
	if last := text[len(text)-1]; last < '0' || last > '9' || strings.Trim(text, "0123456789.+-−eE ") != "" {
		return text
	}
	if c.unit != "" {
		usual = c.unit
	}
	if usual == "1" { // dimensionless
		return text
	}
	return strings.TrimSpace(text + " " + usual)
}

// number returns a cell's quantity as an integer in the unit and scale of f, or 0 if the cell is empty.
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

// count returns a cell's whole number, or 0 if the cell is empty.
func (l *line) count(name string) uint32 {
	n := l.number(name, approval.Field{Name: name, Unit: "1"})
	if n < 0 || n > math.MaxUint32 {
		l.fault(name, "%q is out of range", l.text(name))
		return 0
	}
	return uint32(n)
}

// degrees returns a latitude or longitude in steps of 1e-7 degrees. A separator always marks decimals here.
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
