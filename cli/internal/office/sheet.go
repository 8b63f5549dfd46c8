package office

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/internal/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
)

var spreadsheetForm = &form{"spreadsheet", routine, []field{choice("change", among("form.", batch.Changes()...)).must(),
	upload("spreadsheet").must(), text("sheet"), text("ignore"), reason}, manyMeters}

func manyMeters(s *submission) (string, error) {
	t := drafting.Batch{Change: s.text("change"), Name: s.files["spreadsheet"][0].name, Ignore: s.list("ignore")}
	if why := s.text("reason"); why != "" {
		t.ForAll = map[string]string{"reason": why}
	}
	rows, remark, err := batch.ReadTable(s.path("spreadsheet"), s.text("sheet"))
	if err != nil {
		return "", &drafting.InputError{Field: "spreadsheet", Err: err}
	}
	if t.Rows = rows; remark != "" {
		s.Note(s.withoutPaths(remark))
	}
	next, err := s.draftTable(t)
	if faults, ok := errors.AsType[batch.FaultsError](err); ok {
		s.fault("cells", "fault.cells", len(faults))
		s.sheet = s.newSheet(rows, faults)
		return "", errFaults
	}
	if err != nil { // the file's name is shown beside the field
		return "", &drafting.InputError{Field: "spreadsheet", Err: errors.New(strings.TrimPrefix(err.Error(), t.Name+": "))}
	}
	return next, nil
}

// A sheet is the lines of a spreadsheet that have faults, below the names of its columns.
type sheet struct {
	Letters []string
	Lines   []sheetLine
}

type sheetLine struct {
	Number int
	Cells  []sheetCell
	Faults []message // faults in columns that are missing or not shown
}

type sheetCell struct {
	Text   string
	Faults []message
}

// maxSheetColumns bounds the width of a sheet on the page. Faults in later columns are listed beside their line.
const maxSheetColumns = 52

// maxLinkedCells bounds the cells that the summary of faults links to.
const maxLinkedCells = 10

// columnPrefix matches the column's name at the start of a fault.
var columnPrefix = regexp.MustCompile(`^[a-z_-]+: `)

// newSheet places faults in their cells. It also adds the first of them to the summary, because a cell may be outside
// the window.
func (s *submission) newSheet(t *batch.Table, faults batch.FaultsError) *sheet {
	byLine := make(map[int]batch.FaultsError)
	width := 0
	for _, f := range faults {
		byLine[f.Line], width = append(byLine[f.Line], f), max(width, f.Column)
	}
	var shown sheet
	for i, row := range t.Rows() {
		if i == 0 {
			width = min(max(width, len(row.Cells)), maxSheetColumns)
		} else if byLine[row.Line] == nil {
			continue
		}
		line := sheetLine{Number: row.Line, Cells: make([]sheetCell, width)}
		for c, text := range row.Cells[:min(width, len(row.Cells))] {
			line.Cells[c].Text = text
		}
		for _, f := range byLine[row.Line] {
			link := fault{fmt.Sprint("cell-", row.Line), s.say("sheet.line", row.Line), s.explain(f.Reason)}
			if c := t.ColumnOf(f) - 1; c >= 0 && c < width {
				link = fault{fmt.Sprint(link.Field, "-", c), s.say("sheet.cell", fmt.Sprint(columnLetters(c), row.Line)),
					s.explain(columnPrefix.ReplaceAllString(f.Reason, ""))}
				line.Cells[c].Faults = append(line.Cells[c].Faults, link.message)
			} else {
				line.Faults = append(line.Faults, link.message)
			}
			if len(s.faults) <= maxLinkedCells {
				s.faults = append(s.faults, link)
			}
		}
		shown.Lines = append(shown.Lines, line)
	}
	for c := range width {
		shown.Letters = append(shown.Letters, columnLetters(c))
	}
	return &shown
}
