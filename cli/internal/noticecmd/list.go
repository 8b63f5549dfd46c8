package noticecmd

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// maxListRows limits the rows of a list of measurements.
const maxListRows = 1_000_000

// maxInvalidRows limits the rows that name no measurement, each of which is reported.
const maxInvalidRows = 100_000

// listRow is one row of a list of measurements.
type listRow struct {
	line    int // line number; 0 if the measurement came from the command line
	meter   string
	counter uint64
	err     error // why the row does not name a measurement
}

var (
	// decoration matches the horizontal lines and the row count that psql and sqlite3 print around a table.
	decoration = regexp.MustCompile(`^(?:[-+=\s\x{2500}-\x{257f}]{5,}|\(\d+ \pL+\))$`)
	// wholeNumber matches a counter. It allows "12.0" and "12,00", but not "12.000", which may mean twelve thousand.
	wholeNumber = regexp.MustCompile(`^(\d+)(?:[.,]00?)?$`)
)

// readList reads a list of measurements from a file, or from stdin if name is "-".
func readList(name string, stdin io.Reader) ([]listRow, error) {
	var text []byte
	var err error
	if name == "-" {
		name = "standard input"
		text, err = readStream(stdin)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	} else {
		text, err = userfile.ReadText(name)
		if err != nil {
			return nil, err
		}
	}
	list, err := parseList(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return list, nil
}

// readStream is like userfile.ReadText for a list that is not in a file.
func readStream(r io.Reader) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, userfile.MaxTextBytes+1))
	if err != nil {
		return nil, err
	}
	if len(content) > userfile.MaxTextBytes {
		return nil, fmt.Errorf("more than %s; split the list", userfile.Size(userfile.MaxTextBytes))
	}
	return userfile.Text(content)
}

// parseList parses a table with the columns meter and counter. A table without a header must have exactly those two
// columns, in that order. An invalid row is returned with its error, so that the other rows can still be used.
func parseList(text string) ([]listRow, error) {
	rows, err := tabular.Paragraphs(strings.ReplaceAll(text, "│", "|"), maxListRows) // as in sqlite3 -box
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, isDecoration)
	if !slices.ContainsFunc(rows, func(r tabular.Row) bool { return len(r.Cells) > 1 }) {
		for i, r := range rows { // the columns are separated by spaces
			rows[i].Cells = strings.Fields(r.Cells[0])
		}
	}
	columns := listColumns{meter: 0, counter: 1, width: 2}
	var header []string
	if at := slices.IndexFunc(rows, isListHeader); at >= 0 {
		if columns, err = columnsOf(rows[at]); err != nil {
			return nil, err
		}
		for _, title := range rows[:at] {
			if columns.parse(title).err == nil {
				return nil, &tabular.Error{Line: title.Line, Reason: fmt.Sprintf(
					"a measurement comes before the header in line %d; move the header to the top", rows[at].Line)}
			}
		}
		header = rows[at].Cells
		rows = rows[at+1:]
	}
	var list []listRow
	invalid := 0
	for _, r := range rows {
		if slices.Equal(r.Cells, header) { // concatenated exports repeat the header
			continue
		}
		row := columns.parse(r)
		if row.err != nil {
			invalid++
		}
		if invalid > maxInvalidRows {
			return nil, fmt.Errorf("more than %d rows name no measurement (line %d: %w); is it the right file?",
				maxInvalidRows, row.line, row.err)
		}
		list = append(list, row)
	}
	if header == nil && len(list) > 0 && !slices.ContainsFunc(list, func(l listRow) bool { return l.err == nil }) {
		return nil, fmt.Errorf(`no header names the columns "meter" and "counter", and no row is METER,COUNTER `+
			"(line %d: %w)", list[0].line, list[0].err)
	}
	return list, nil
}

// listColumns locates the two columns of a list.
type listColumns struct{ meter, counter, width int }

func isMeterColumn(name string) bool {
	return slices.Contains([]string{"meter", "meter_id", "meter id", "meter-id"}, strings.ToLower(name))
}

func isCounterColumn(name string) bool { return strings.EqualFold(name, "counter") }

func isDecoration(r tabular.Row) bool { return decoration.MatchString(strings.Join(r.Cells, "")) }

func isListHeader(r tabular.Row) bool {
	return slices.ContainsFunc(r.Cells, isMeterColumn) && slices.ContainsFunc(r.Cells, isCounterColumn)
}

func columnsOf(header tabular.Row) (listColumns, error) {
	names := header.Cells
	c := listColumns{
		meter:   slices.IndexFunc(names, isMeterColumn),
		counter: slices.IndexFunc(names, isCounterColumn),
		width:   len(names),
	}
	if slices.ContainsFunc(names[c.meter+1:], isMeterColumn) ||
		slices.ContainsFunc(names[c.counter+1:], isCounterColumn) {
		return c, &tabular.Error{Line: header.Line, Reason: "the header names the meter or the counter twice; " +
			"rename or remove one of the columns"}
	}
	return c, nil
}

func (c listColumns) parse(r tabular.Row) listRow {
	var l listRow
	switch n := len(r.Cells); {
	case n > c.width: // an unquoted separator may have shifted another number into the counter's column
		l.err = fmt.Errorf("the row has %d cells, want %d; name every column in a header, "+
			"and quote any cell that contains the separator", n, c.width)
	case n <= max(c.meter, c.counter) || r.Cells[c.meter] == "": // such as a row of totals
		l.err = fmt.Errorf("%.80q lacks the meter or the counter", strings.Join(r.Cells, ","))
	default:
		l = parseListRow(r.Cells[c.meter], r.Cells[c.counter])
	}
	l.line = r.Line
	return l
}

// parseListRow validates a meter id and a counter.
func parseListRow(meter, counter string) listRow {
	if err := record.CheckID(meter); err != nil {
		return listRow{err: errors.New("invalid meter: " + err.Error())} // not wrapped: its remedy is for programmers
	}
	if digits := wholeNumber.FindStringSubmatch(counter); digits != nil {
		if n, err := strconv.ParseUint(digits[1], 10, 63); err == nil && n > 0 {
			return listRow{meter: meter, counter: n}
		}
	}
	return listRow{meter: meter,
		err: fmt.Errorf("invalid counter %.40q: want a whole number from 1, without thousands separators", counter)}
}

// String identifies the row in messages.
func (l listRow) String() string {
	switch {
	case l.err != nil:
		return fmt.Sprintf("line %d", l.line)
	case l.line == 0:
		return fmt.Sprintf("%s %d", l.meter, l.counter)
	}
	return fmt.Sprintf("line %d (%s %d)", l.line, l.meter, l.counter)
}
