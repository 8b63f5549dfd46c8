package batch

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/platform/workbook"
)

// ReadTable reads a table of meters from a CSV file or a workbook. If there are several sheets, it reads
// the named one, or else the only one with a meter column. The remark describes any assumptions that were
// made.
func ReadTable(path, sheet string) (t *Table, remark string, err error) {
	file, err := userfile.Read(path, userfile.MaxTextBytes)
	if err != nil {
		return nil, "", err
	}
	switch {
	case workbook.Is(file):
		t, remark, err = fromWorkbook(file, sheet)
	case sheet != "":
		err = errors.New("it is not a workbook, so it has no sheets: leave out --sheet")
	default:
		t, err = fromText(file)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", path, err)
	}
	if line := t.dropFooter(); line > 0 {
		remark = strings.TrimPrefix(remark+". It ", ". It ") + fmt.Sprintf("has a footer or a total from line %d on, "+
			"which was skipped", line)
	}
	if remark != "" {
		remark = path + " " + remark
	}
	return t, remark, nil
}

var (
	total   = regexp.MustCompile(`(?i)^(sub.?|grand )?(total|totais|soma)( geral| (de|of) \pL+)?( ?:.*)?(\t[-\d.,]+)*$`)
	caption = regexp.MustCompile(`^\pL[\pL ]{3,}: [^\t]*$`)
)

// dropFooter removes totals and captions below the last meter. It returns the first line that it removed, or 0.
// It is stricter than tabular.CutFooter, because a meter's row, such as "BR 003;recall", need not contain a number.
func (t *Table) dropFooter() (first int) {
	for head := t.head(); head >= 0 && len(t.rows) > head+2; t.rows = t.rows[:len(t.rows)-1] {
		row := t.rows[len(t.rows)-1]
		text := strings.Join(slices.Compact(slices.DeleteFunc(slices.Clone(row.Cells), isEmpty)), "\t")
		if total.MatchString(text) || caption.MatchString(text) {
			first = row.Line
		} else if text != "" {
			break
		}
	}
	return first
}

func isEmpty(text string) bool { return text == "" }

func fromText(file []byte) (*Table, error) {
	if bytes.HasPrefix(file, []byte("\xd0\xcf\x11\xe0")) {
		return nil, errors.New("this is a workbook in the old format (.xls), or it is protected by a password: save " +
			"it as .xlsx without a password, or as CSV")
	}
	text, err := userfile.Text(file)
	if err != nil {
		return nil, err
	}
	return ParseTable(string(text))
}

func fromWorkbook(file []byte, wanted string) (t *Table, remark string, err error) {
	sheets, err := workbook.ReadLeniently(file, maxRows)
	if err != nil {
		return nil, "", err
	}
	names := func(list []workbook.Sheet) string {
		quoted := make([]string, len(list))
		for i, s := range list {
			quoted[i] = fmt.Sprintf("%q", s.Name)
		}
		return strings.Join(quoted, ", ")
	}
	all := sheets
	if wanted != "" {
		sheets = slices.DeleteFunc(slices.Clone(all), func(s workbook.Sheet) bool {
			return !strings.EqualFold(strings.TrimSpace(s.Name), strings.TrimSpace(wanted))
		})
		if len(sheets) == 0 {
			return nil, "", fmt.Errorf("there is no sheet %q; the workbook has %s", wanted, names(all))
		}
	} else if len(sheets) > 1 {
		sheets = slices.DeleteFunc(slices.Clone(all), func(s workbook.Sheet) bool {
			return fromSheet(&s).naming([]string{"meter"}, maxTitles) < 0
		})
	}
	switch {
	case len(sheets) == 0:
		return nil, "", fmt.Errorf("none of the sheets (%s) has a header line: one column must be called \"meter\"",
			names(all))
	case len(sheets) > 1:
		return nil, "", fmt.Errorf("several sheets list meters: choose one of %s with --sheet", names(sheets))
	}
	s := &sheets[0]
	if s.More {
		return nil, "", fmt.Errorf("sheet %q has more than %d rows: %w", s.Name, maxRows, errTooMany)
	}
	if len(all) > 1 {
		remark = fmt.Sprintf("has %d sheets, of which %q was read", len(all), s.Name)
	}
	if s.Hidden > 0 {
		if remark != "" {
			remark += ". Sheet " + fmt.Sprintf("%q", s.Name) + " "
		}
		remark += "has " + plural.Phrase(s.Hidden, "hidden or filtered row, which is included",
			"hidden or filtered rows, which are included")
	}
	if s.Stale > 0 {
		if remark != "" {
			remark += ". It "
		}
		remark += fmt.Sprintf("has %s marked for recalculation; the stored results were read, so "+
			"check them, or open and save the workbook", plural.Phrase(s.Stale, "formula that is", "formulas that are"))
	}
	return fromSheet(s), remark, nil
}

func fromSheet(s *workbook.Sheet) *Table {
	t := &Table{rows: make([]tabular.Row, len(s.Rows)), sheet: make(map[int][]workbook.Cell, len(s.Rows))}
	for i, r := range s.Rows {
		t.sheet[r.Number] = r.Cells
		t.rows[i] = tabular.Row{Line: r.Number, Cells: make([]string, len(r.Cells))}
		for c, cell := range r.Cells {
			t.rows[i].Cells[c] = strings.TrimSpace(cell.Text)
		}
	}
	return t
}

// stored returns how a workbook stores the cell with index i in a line. It returns the zero value for any other table.
func (t *Table) stored(line, i int) workbook.Cell {
	if cells := t.sheet[line]; i < len(cells) {
		return cells[i]
	}
	return workbook.Cell{}
}
