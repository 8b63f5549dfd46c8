package tariff

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const (
	header       = "name,days,from,until"
	headerRemedy = "begin the table with the line " + header
)

// columnOf maps each accepted heading to its column. The column "remarks" is optional, and has no effect.
var columnOf = map[string]string{
	"name": "name", "period": "name", "tariff": "name",
	"days": "days", "day": "days",
	"from": "from", "start": "from",
	"until": "until", "to": "until", "end": "until",
	"remarks": "remarks",
}

// An entry is a row below the header.
type entry struct {
	line                    int
	name, days, from, until string
}

// readTable returns the rows below the header of a file, and the lines above it.
func readTable(content []byte) (entries []entry, titles []string, err error) {
	rows, err := readRows(content)
	if err != nil {
		return nil, nil, err
	}
	headerAt := slices.IndexFunc(rows, isHeader)
	if headerAt < 0 {
		return nil, nil, remedy.With(errors.New("it has no header"), headerRemedy)
	}
	for _, row := range rows[:headerAt] {
		if slices.ContainsFunc(row.Cells, isHolidayWord) {
			return nil, nil, remedy.With(fmt.Errorf("line %d: a holiday is above the header", row.Line), headerRemedy)
		}
		titles = append(titles, strings.Join(row.Cells, " "))
	}
	columns, err := parseHeader(rows[headerAt].Cells)
	if err != nil {
		return nil, nil, fmt.Errorf("line %d: %w", rows[headerAt].Line, err)
	}
	for _, row := range rows[headerAt+1:] {
		e, err := newEntry(row, columns)
		if err != nil {
			return nil, nil, err
		}
		entries = append(entries, e)
	}
	return entries, titles, nil
}

// readRows returns the rows that are neither empty nor comments, with single spaces between the words of a cell.
func readRows(content []byte) ([]tabular.Row, error) {
	text, err := userfile.Text(content)
	if err != nil {
		return nil, err
	}
	lineEnds := strings.NewReplacer("\r\n", "\n", "\r", "\n")
	lines := strings.Split(lineEnds.Replace(string(text)), "\n")
	for i, line := range lines {
		if isComment(line) {
			lines[i] = ""
		}
	}
	rows, err := tabular.Texts(strings.Join(lines, "\n"), len(lines))
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		for i, cell := range row.Cells {
			row.Cells[i] = strings.Join(strings.Fields(cell), " ")
		}
	}
	return rows, nil
}

// isComment reports whether line begins with "# ", perhaps in quotes. The space distinguishes a comment from a failed
// formula, such as #REF!.
func isComment(line string) bool { return strings.HasPrefix(strings.TrimLeft(line, `" `)+" ", "# ") }

// isHeader reports whether row has most of the headings.
func isHeader(row tabular.Row) bool {
	known := 0
	for _, cell := range row.Cells {
		if columnOf[strings.ToLower(cell)] != "" {
			known++
		}
	}
	return known >= 3
}

// parseHeader returns the column of each heading, or "" for an empty heading.
func parseHeader(headings []string) ([]string, error) {
	columns := make([]string, len(headings))
	for i, heading := range headings {
		column := columnOf[strings.ToLower(heading)]
		switch {
		case heading == "":
		case column == "":
			return nil, remedy.With(fmt.Errorf("the column %.40q is unknown", heading),
				"keep only the columns "+header+"; a bill has no prices or seasons")
		case slices.Contains(columns, column):
			return nil, remedy.With(fmt.Errorf("two columns mean %q", column), "remove one of them")
		}
		columns[i] = column
	}
	for column := range strings.SplitSeq(header, ",") {
		if !slices.Contains(columns, column) {
			return nil, remedy.With(fmt.Errorf("the column %q is missing", column), headerRemedy)
		}
	}
	return columns, nil
}

func newEntry(row tabular.Row, columns []string) (entry, error) {
	cells := map[string]string{}
	for i, cell := range row.Cells {
		if cell == "" {
			continue
		}
		if i >= len(columns) || columns[i] == "" {
			return entry{}, remedy.With(fmt.Errorf("line %d, column %d: %.40q has no heading", row.Line, i+1, cell),
				`keep only the columns `+header+`, and separate days with spaces, as in "sat sun"`)
		}
		cells[columns[i]] = cell
	}
	e := entry{line: row.Line, name: cells["name"], days: cells["days"], from: cells["from"], until: cells["until"]}
	return e, nil
}
