package comparison

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/platform/workbook"
)

// Limits of a reference table.
const (
	MaxTableBytes = 16 << 20
	MaxRows       = 100_000

	maxTitles = 100 // rows that are searched for the header
	maxFaults = 100

	footerSearchRows = 100 // more than a footer can have
)

// A Table is a table of reference values whose cells have not been interpreted yet.
type Table struct {
	name    string
	digest  digest.Digest
	rows    []row
	footer  []footnote // the rows that were cut from the end
	remarks []string
	// pointIsDecimal is true if a full stop in a number must be a decimal point, because commas separate the columns.
	pointIsDecimal bool
	sheet          bool // the table comes from a workbook
}

// A footnote is a row of the footer, with its entry in Table.remarks.
type footnote struct {
	row
	remark string
}

// A row has either cells or, to save memory, only their plain texts.
type row struct {
	line  int
	cells []workbook.Cell
	plain []string
}

func (r row) width() int { return len(r.cells) + len(r.plain) }

func (r row) cell(column int) workbook.Cell {
	switch {
	case column < 0 || column >= r.width():
		return workbook.Cell{}
	case r.plain != nil:
		return workbook.Cell{Text: r.plain[column]}
	}
	return r.cells[column]
}

// all yields each cell with its column.
func (r row) all(yield func(int, workbook.Cell) bool) {
	for column := range r.width() {
		if !yield(column, r.cell(column)) {
			return
		}
	}
}

// equal reports whether two rows have the same cells.
func (r row) equal(other row) bool {
	for column, c := range r.all {
		if c != other.cell(column) {
			return false
		}
	}
	return r.width() == other.width()
}

// texts returns the row's cells as text. A cell without a value counts as a spreadsheet's error value.
func (r row) texts() (texts []string) {
	for _, c := range r.all {
		if c.Text == "" && c.Fault != "" {
			c.Text = "#N/A"
		}
		texts = append(texts, c.Text)
	}
	return texts
}

// FaultsError lists the cells of a reference table that cannot be read.
type FaultsError []*tabular.Error

func (e FaultsError) Error() string { return strings.Join(e.Lines(), "\n") }

// Lines returns a heading, and a line for each fault.
func (e FaultsError) Lines() []string {
	lines := []string{"the reference table cannot be read:"}
	for _, fault := range e {
		lines = append(lines, "  "+fault.Error())
	}
	if len(e) >= maxFaults {
		lines = append(lines, "  (further faults are not listed)")
	}
	return lines
}

func (e *FaultsError) add(r row, column int, err error) {
	if len(*e) < maxFaults {
		*e = append(*e, &tabular.Error{Line: r.line, Column: column + 1, Reason: err.Error()})
	}
}

func (e FaultsError) orNil() error {
	if len(e) == 0 {
		return nil
	}
	return e
}

// ReadTable reads a CSV, .xlsx or .ods file. The report shows the last element of name. sheet selects one of a
// workbook's sheets, and may be empty if there is only one.
func ReadTable(name string, file []byte, sheet string) (t *Table, err error) {
	t = &Table{name: filepath.Base(name), digest: digest.Plain(file)}
	switch {
	case len(file) > MaxTableBytes:
		err = fmt.Errorf("it has more than %s: split the table", userfile.Size(MaxTableBytes))
	case workbook.Is(file):
		err = t.readWorkbook(file, sheet)
	case sheet != "":
		err = errors.New("it is not a workbook, so it has no sheets: leave out --sheet")
	default:
		err = t.readText(file)
	}
	if err == nil && len(t.rows) == 0 {
		err = errors.New("the table is empty")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	last := t.rows[max(len(t.rows)-footerSearchRows, 0):]
	texts := make([]tabular.Row, len(last))
	for i, r := range last {
		texts[i] = tabular.Row{Line: r.line, Cells: r.texts()}
	}
	kept, footer := tabular.CutFooter(texts, nil)
	bodyRows := len(t.rows) - len(last) + len(kept)
	for i, remark := range footer { // t.rows has no empty row, so each one that is cut has a remark
		note := footnote{t.rows[bodyRows+i], "In the reference table, " + remark + "."}
		t.footer = append(t.footer, note)
		t.remarks = append(t.remarks, note.remark)
	}
	t.rows = t.rows[:bodyRows]
	return t, nil
}

func (t *Table) readText(file []byte) error {
	if bytes.HasPrefix(file, []byte("\xd0\xcf\x11\xe0")) {
		return errors.New("it is an .xls workbook, or has a password: save it as .xlsx without a password, or as CSV")
	}
	text, err := userfile.Text(file)
	if err != nil {
		return err
	}
	rows, err := tabular.Paragraphs(string(text), MaxRows)
	if err != nil {
		return err
	}
	t.pointIsDecimal = !bytes.ContainsAny(text, ";\t|")
	for at, r := range rows {
		rows[at] = tabular.Row{} // so that a large table is not in memory twice
		t.addText(r)
	}
	return nil
}

// addText is like add for a row of a text.
func (t *Table) addText(r tabular.Row) {
	if slices.ContainsFunc(r.Cells, func(c string) bool { return tabular.OneLine(c) != "" }) {
		cells := make([]workbook.Cell, len(r.Cells))
		for i, c := range r.Cells {
			cells[i] = workbook.Cell{Text: c, Fault: tabular.OneLine(c)}
		}
		t.add(r.Line, cells)
		return
	}
	for i, c := range r.Cells {
		r.Cells[i] = tidy(c)
	}
	t.keep(row{line: r.Line, plain: r.Cells})
}

func (t *Table) readWorkbook(file []byte, wanted string) error {
	sheets, err := workbook.ReadLeniently(file, MaxRows)
	if err != nil {
		return err
	}
	var names []string
	sheets = slices.DeleteFunc(sheets, func(s workbook.Sheet) bool {
		names = append(names, s.Name)
		return len(s.Rows) == 0 || wanted != "" && !strings.EqualFold(tidy(s.Name), tidy(wanted))
	})
	if len(sheets) > 1 { // leave out notes, unless no sheet has a usual header
		sheets = slices.DeleteFunc(sheets, func(s workbook.Sheet) bool { return !hasHeader(s) })
	}
	if len(sheets) != 1 {
		return fmt.Errorf("choose the sheet of reference values with --sheet: the workbook has %s", quoted(names))
	}
	s := sheets[0]
	if s.More {
		return fmt.Errorf("sheet %q has more than %d rows: split the table", s.Name, MaxRows)
	}
	t.sheet, t.name = true, t.name+", sheet "+s.Name
	if s.Hidden > 0 {
		t.remarks = append(t.remarks, fmt.Sprintf("The sheet's hidden or filtered rows (%d) are included.", s.Hidden))
	}
	if s.Stale > 0 {
		t.remarks = append(t.remarks, "The workbook asks to recalculate its formulas. Their stored results were read.")
	}
	for _, r := range s.Rows {
		t.add(r.Number, r.Cells)
	}
	return nil
}

// hasHeader reports whether a sheet has a header row with a usual name for a key column.
func hasHeader(s workbook.Sheet) bool {
	var t Table
	for _, r := range s.Rows[:min(len(s.Rows), maxTitles)] {
		t.add(r.Number, r.Cells)
	}
	names := slices.Concat(keyNames[ByName], keyNames[ByCounter], keyNames[ByTime])
	return t.header(func(c column) bool { return c.named(names...) }) >= 0
}

// add tidies the cells of a row, and keeps it.
func (t *Table) add(line int, cells []workbook.Cell) {
	for i := range cells {
		cells[i].Text = tidy(cells[i].Text)
	}
	for len(cells) > 0 && cells[len(cells)-1].Text+cells[len(cells)-1].Fault == "" {
		cells = cells[:len(cells)-1]
	}
	t.keep(row{line: line, cells: cells})
}

// keep appends a row unless it is empty or a comment.
func (t *Table) keep(r row) {
	isComment := r.width() == 1 && strings.HasPrefix(r.cell(0).Text, "#")
	if r.width() > 0 && !isComment {
		t.rows = append(t.rows, r)
	}
}

// tidy normalises white space and Unicode composition.
func tidy(text string) string { return norm.NFC.String(strings.Join(strings.Fields(text), " ")) }

// quoted lists the first few names for a message.
func quoted(names []string) string {
	const most = 20
	var list []string
	for _, name := range names[:min(len(names), most)] {
		list = append(list, fmt.Sprintf("%.60q", name))
	}
	if len(names) > most {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}
