package intervalfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/walltime"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// findBody splits the file into titles, header, body and footer.
func (r *reader) findBody(file []byte) error {
	rows, err := r.splitRows(file)
	if err != nil {
		return err
	}
	first := slices.IndexFunc(rows, func(t tabular.Row) bool {
		return isTimedRow(t) || r.Times == numbered && isNumberedRow(t)
	})
	if first < 0 && r.EmptyCells == zero { // as in a month without export
		first = r.firstWithoutValue(rows)
	}
	if first < 0 {
		return r.noIntervals(rows)
	}
	for c, cell := range rows[first].Cells {
		if stampsIn(cell) != nil {
			r.timeColumns = append(r.timeColumns, c)
		}
	}
	for first > 0 && hasStamp(rows[first-1], walltime.Stamp.HasDate) { // rows without a value
		first--
	}
	if first == 0 || !mayEndHead(rows[first-1]) {
		return r.noHeader(rows[first].Line)
	}
	header, err := r.readHead(rows[:first])
	if err != nil {
		return err
	}
	// A row with no digit where its time belongs is not an interval.
	body, remarks := tabular.CutFooter(rows[first:], func(t tabular.Row) bool {
		hasChosenTime := len(r.TimeColumns) > 0 && stampsIn(row{Row: t}.cell(r.TimeColumns[0]-1)) != nil
		return !hasChosenTime && !hasDigit(row{Row: t}.cell(r.timeColumns[0]))
	})
	r.Remarks = append(r.Remarks, remarks...)
	for _, t := range rows[first+len(body):] {
		if err := r.addNote(t, footerNote); err != nil {
			return err
		}
	}
	return r.setBody(body, header)
}

// noHeader explains why no header is above the first row of the body.
func (r *reader) noHeader(line int) error {
	if slices.ContainsFunc(r.ignoredNotes, func(n *note) bool { return n.Line == line-1 && mayEndHead(n.Row) }) {
		return ask(`line %d is ignored, but seems to be the header: leave out --ignore-line, or name the file that it `+
			`is meant for, as in --ignore-line "%[1]d where file=NAME"`, line-1)
	}
	return faultAt(line, -1, `this is the first row with a time and a number, but there is no header directly above `+
		`it: correct the previous line, or add one such as "start,import,export"; if this line is a title, give %s`,
		r.ignoreLine(line))
}

// setBody keeps the rows that do not repeat the header, as joined files do. A header below new titles begins another
// table, which may be of another meter or direction.
func (r *reader) setBody(rows []tabular.Row, header tabular.Row) error {
	r.body = make([]row, 0, len(rows))
	for _, t := range rows {
		if !slices.Equal(t.Cells, header.Cells) {
			r.body = append(r.body, row{Row: t})
		} else if len(r.body) > 0 && r.isTitle(r.body[len(r.body)-1]) {
			return faultAt(t.Line, -1, "this is the header of a second table: save each table with its titles as a "+
				"separate file")
		}
	}
	return nil
}

func (r *reader) isTitle(t row) bool {
	return r.TimeColumns == nil && stampsIn(t.cell(r.timeColumns[0])) == nil && len(t.Cells) != len(r.headings)
}

// splitRows returns the rows of a file, without comments and ignored lines.
func (r *reader) splitRows(file []byte) ([]tabular.Row, error) {
	if err := CheckFormat(file); err != nil {
		return nil, err
	}
	text, err := userfile.Text(file)
	if err != nil {
		return nil, err
	}
	if json.Valid(text) {
		return nil, errors.New("this is JSON, not a table: export the intervals as CSV")
	}
	all, err := tabular.Paragraphs(string(text), maxRows)
	if err != nil {
		return nil, err
	}
	ignored, err := r.ignoredLines()
	if err != nil {
		return nil, err
	}

	r.commas = !bytes.ContainsAny(text, ";\t|")
	rows := all[:0]
	for _, t := range all {
		if err := joinLines(t); err != nil {
			return nil, err
		}
		switch {
		case slices.Contains(ignored, t.Line):
			err = r.addNote(t, ignoredNote)
			r.remark("line %d is ignored: %.60q", t.Line, strings.Join(t.Cells, " "))
		case len(t.Cells) == 1 && strings.HasPrefix(t.Cells[0], "#"):
			err = r.addNote(t, commentNote)
		default:
			rows = append(rows, t)
		}
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// joinLines puts each cell on one line, such as a heading above its unit. It fails if a later line has a digit,
// because a stray quotation mark may then have swallowed rows.
func joinLines(t tabular.Row) error {
	for c, cell := range t.Cells {
		_, rest, broken := strings.Cut(cell, "\n")
		if hasDigit(rest) {
			return faultAt(t.Line, c, "%s", tabular.OneLine(cell))
		}
		if broken {
			t.Cells[c] = strings.Join(strings.Fields(cell), " ")
		}
	}
	return nil
}

// readHead reads the rows above the body, and returns the header. A row of units may be above or below the header.
func (r *reader) readHead(head []tabular.Row) (header tabular.Row, err error) {
	header = head[len(head)-1]
	titles := head[:len(head)-1]
	var unitRow tabular.Row
	if len(titles) > 0 {
		switch above := titles[len(titles)-1]; {
		case len(above.Cells) <= len(header.Cells) && onlyUnits(above.Cells):
			unitRow = above
			titles = titles[:len(titles)-1]
		case len(above.Cells) >= len(header.Cells) && onlyUnits(header.Cells):
			unitRow = header
			header = above
			titles = titles[:len(titles)-1]
		}
	}
	r.headings = slices.Clone(header.Cells)
	for c, unit := range unitRow.Cells {
		if stated := unitOf(r.headings[c]); stated == "" {
			r.headings[c] = strings.TrimSpace(r.headings[c] + " " + unit)
		} else if unitOf(unit) != "" && unitOf(unit) != stated {
			return header, faultAt(unitRow.Line, c, "the unit is %s here, but %s in the heading: correct one",
				unit, stated)
		}
	}
	for _, t := range titles {
		if err := r.addNote(t, titleNote); err != nil {
			return header, err
		}
	}
	return header, nil
}

// firstWithoutValue returns the index of the first interval in a table that has no values, or -1.
func (r *reader) firstWithoutValue(rows []tabular.Row) int {
	first := slices.IndexFunc(rows, hasTime)
	if first < 0 && r.Times == numbered {
		return firstEmptyNumberedRow(rows)
	}
	return first
}

// noIntervals explains why no row is an interval.
func (r *reader) noIntervals(rows []tabular.Row) error {
	const hoursOfShortestDay = 23
	i := slices.IndexFunc(rows, isNumberedRow)
	hasEmptyIntervals := r.firstWithoutValue(rows) >= 0
	if i < 0 && !hasEmptyIntervals {
		i = firstEmptyNumberedRow(rows)
	}
	switch {
	case i >= 0 && countNumbers(rows[i]) >= hoursOfShortestDay:
		return errors.New("it seems to have one row for each day and a column for each interval: " + exportIntervals)
	case i >= 0:
		return ask("line %d has a date but no time of day: give --times numbered if a column numbers each day's "+
			"intervals from 1; totals for days or months cannot be sent", rows[i].Line)
	case hasEmptyIntervals:
		return errors.New("it has no interval with a number: export the period again, or give --empty-cells zero if " +
			"an empty cell means no energy")
	}
	if err := explainDayNumbers(rows); err != nil {
		return err
	}
	return errors.New(`it has no interval: want a header such as "start,import (kWh)" and rows such as ` +
		`"2026-01-31 00:15,0.25"; totals for days or months have no time of day and ` +
		`cannot be sent, so export one row for each interval of at most 60 minutes`)
}

// dayNumber matches the days since 1900 by which a spreadsheet stores the dates from 1982 to 2064.
var dayNumber = regexp.MustCompile(`^[345]\d{4}(?:[.,]\d+)?$`)

// explainDayNumbers returns an error if the first row with two numbers has no date, but a number that may be one.
func explainDayNumbers(rows []tabular.Row) error {
	i := slices.IndexFunc(rows, func(t tabular.Row) bool { return countNumbers(t) > 1 })
	if i < 0 || hasStamp(rows[i], walltime.Stamp.HasDate) {
		return nil
	}
	c := slices.IndexFunc(rows[i].Cells, dayNumber.MatchString)
	if c < 0 {
		return nil
	}
	return faultAt(rows[i].Line, c, "the row has no date, and %.40q looks like a spreadsheet's day number: format the "+
		"column as a date with a time, such as 2026-01-31 00:15, and save the file again", rows[i].Cells[c])
}

// mayEndHead reports whether a row can be the header, or the row of units below it.
func mayEndHead(t tabular.Row) bool {
	return countNumbers(t) == 0 && (len(t.Cells) > 1 || onlyUnits(t.Cells))
}

func isTimedRow(t tabular.Row) bool { return countNumbers(t) > 0 && hasTime(t) }

func hasTime(t tabular.Row) bool { return hasStamp(t, walltime.Stamp.HasDate) && hasStamp(t, hasClock) }

func isNumberedRow(t tabular.Row) bool {
	return countNumbers(t) > 1 && hasStamp(t, walltime.Stamp.HasDate)
}

// firstEmptyNumberedRow returns the index of the first row that may be a numbered interval without a value, or -1.
func firstEmptyNumberedRow(rows []tabular.Row) int {
	const minColumns = 3 // the date, the number and a value
	if !slices.ContainsFunc(rows, func(t tabular.Row) bool { return len(t.Cells) >= minColumns }) {
		return -1
	}
	return slices.IndexFunc(rows, func(t tabular.Row) bool {
		return slices.ContainsFunc(t.Cells, intervalNumber.MatchString) && hasStamp(t, walltime.Stamp.HasDate)
	})
}

func hasClock(s walltime.Stamp) bool { return s.HasClock }

func hasStamp(t tabular.Row, wanted func(walltime.Stamp) bool) bool {
	return slices.ContainsFunc(t.Cells, func(cell string) bool { return slices.ContainsFunc(stampsIn(cell), wanted) })
}

func hasDigit(text string) bool { return strings.ContainsAny(text, "0123456789") }

func countNumbers(t tabular.Row) (n int) {
	for _, cell := range t.Cells {
		if isNumber(cell) {
			n++
		}
	}
	return n
}
