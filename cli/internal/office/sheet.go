package office

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

var spreadsheetForm = &form{"spreadsheet", routine, []field{
	choice("change", among("form.", batch.Changes()...)).must(),
	upload("spreadsheet").must(), text("sheet"), text("ignore"), reason,
	choice("date-order", among("order.", "day-first", "month-first")), tick("ask-again"), carryDoubts}, manyMeters}

func manyMeters(s *submission) (string, error) {
	t := drafting.Batch{Change: s.text("change"), Name: s.files["spreadsheet"][0].name, Ignore: s.list("ignore")}
	if why := s.text("reason"); why != "" {
		t.ForAll = map[string]string{"reason": why}
	}
	rows, remark, err := batch.ReadTable(s.path("spreadsheet"), s.text("sheet"))
	if err != nil {
		return "", &usererr.InputError{Field: "spreadsheet", Err: err}
	}
	t.Rows = rows
	if remark != "" {
		s.Note(s.withoutPaths(remark))
	}
	rows.Zone = s.zone
	rows.DateOrder = s.text("date-order")
	rows.Heading = s.headings()
	next, err := s.draftTable(t)
	if faults, ok := errors.AsType[batch.FaultsError](err); ok {
		faults = slices.DeleteFunc(faults, func(f *tabular.Error) bool { // questions are asked in the form
			order := f.Column == 0 && strings.Contains(f.Reason, "--date-order")
			if order {
				s.refused("date-order", errors.New(f.Reason))
			}
			return order || strings.HasPrefix(f.Reason, "unknown column")
		})
		if len(faults) > 0 {
			s.fault("cells", "fault.cells", len(faults))
			s.sheet = s.newSheet(rows, faults)
		}
		return "", errFaults
	}
	if err != nil { // the file's name is shown beside the field
		cause := strings.TrimPrefix(err.Error(), t.Name+": ")
		return "", &usererr.InputError{Field: "spreadsheet", Err: errors.New(cause)}
	}
	return next, nil
}

// headings returns a function for batch.Table.Heading, which adds a question to the form for each unknown heading. It
// stores the answers in the examiner's configuration directory. An answer applies to one kind of change, so a column
// that is left out of one kind is not lost in another.
func (s *submission) headings() func(heading, known string, columns []string) string {
	var stored map[string]string
	dir, noDir := os.UserConfigDir()
	file := filepath.Join(dir, "lacre", "headings.json")
	text, err := userfile.ReadText(file)
	if err = cmp.Or(noDir, err); err == nil {
		err = filelimit.UnmarshalJSON(text, &stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.Note(fmt.Sprintf("the remembered headings in %s cannot be read: %v", file, err))
	}
	stored = maps.Collect(maps.All(stored)) // never nil
	return func(heading, known string, columns []string) string {
		if known != "" {
			return known
		}
		key := s.text("change") + ": " + strings.ToLower(heading)
		answer := s.askHeading(heading, columns, stored[key])
		if answer != "" && answer != stored[key] && noDir == nil {
			stored[key] = answer
			text, err := json.MarshalIndent(stored, "", "  ")
			err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700), durable.WriteFile(file, text, 0o600))
			if err != nil {
				s.Note("the choices cannot be remembered: " + err.Error())
			}
		}
		return answer
	}
}

// askHeading adds a question about a heading to the form, and returns the answer or "".
func (s *submission) askHeading(heading string, columns []string, remembered string) string {
	in := input{field: choice("heading-"+digest.Plain([]byte(heading)).String(), nil).must(),
		Label: s.say("heading.label", heading), Options: []option{{batch.LeaveOut, s.say("heading.omit")}}}
	if i := slices.IndexFunc(s.asked, func(other input) bool { return other.Name == in.Name }); i >= 0 {
		return s.asked[i].Value
	}
	for _, c := range columns {
		in.Options = append(in.Options, option{c, cmp.Or(s.words("field", c), s.term(c))})
	}
	in.Value = s.text(in.Name)
	if !s.values.Has(in.Name) && s.text("ask-again") == "" {
		in.Value = remembered
	}
	if i := slices.IndexFunc(in.Options, func(o option) bool { return o.Value == in.Value }); i < 0 {
		in.Value, in.Faults = "", []fault{{in.Name, in.Label, message{Text: s.say("heading.ask")}}}
	} else if in.Value == remembered {
		s.Note(fmt.Sprintf("remembered choice for the column %q: %s", heading, in.Options[i].Label))
	}
	s.asked, s.faults = append(s.asked, in), append(s.faults, in.Faults...)
	return in.Value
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
