// Package intervalfile reads an electricity meter's intervals from the tables that utilities, meters and data loggers
// export, and converts them to the counts that the module "interval" takes.
//
// Source: docs/energy.md, "Send your own counts".
//
// Invariants:
//   - If a table has two readings, Read returns a QuestionError that names the flags that settle it.
//   - A unit, zone, interval length or end time that the table states is used or checked.
//   - The conversion to counts is exact, or Read fails.
//   - Every row or column that is left out is reported in a remark.
package intervalfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/walltime"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Limits of a table.
const (
	MaxBytes = 64 << 20
	maxRows  = 600_000 // a year of intervals of one minute
)

// Options are the meter's parameters and the user's answers. An empty answer leaves the matter to the table.
type Options struct {
	Minutes, Constant int64          // interval_length and meter_constant
	Columns           [2][]string    // --import-column and --export-column
	Unit              string         // --energy-unit
	Energy            string         // --energy: "amounts", "readings" or "power"
	Net               bool           // --net
	AddColumns        bool           // --add-columns
	Times             string         // --times: "start", "end" or "numbered"
	Midnight          string         // --midnight: "opens" or "closes"
	DateOrder         string         // --date-order
	TimeColumns       []int          // --time-column, counted from 1
	SkipEstimates     bool           // --skip-estimates
	MeterNumber       string         // --meter-number
	IgnoredColumns    []string       // --ignore-column
	IgnoredLines      []int          // --ignore-line
	DecimalComma      bool           // --decimal-comma
	Zone              *time.Location // --zone
}

// A Table holds the intervals of one file.
type Table struct {
	Rows         []interval.Sample // one interval each, in ascending order; there may be gaps
	HasRegisters bool              // otherwise the rows' registers are 0
	HasEnergies  bool              // some counts were converted from energies
	Remarks      []string
}

// A QuestionError reports that a table is ambiguous, or that it contradicts the options.
type QuestionError string

func (e QuestionError) Error() string { return string(e) }

func ask(format string, args ...any) error { return QuestionError(fmt.Sprintf(format, args...)) }

func faultAt(line, column int, format string, args ...any) error {
	return &tabular.Error{Line: line, Column: column + 1, Reason: fmt.Sprintf(format, args...)}
}

// reader is the state of Read.
type reader struct {
	Options
	Table
	titles                   []string // the lines above the header
	headings                 []string
	units                    []string // of each column, according to its heading
	statedUnit, statedLength string   // according to the titles
	body                     []row
	commas                   bool // commas separate the columns
	timeColumns              []int
	status                   int    // column, or -1
	registers                [2]int // columns, or -1
	sources                  []source
	earliest, latest         int64 // times of the chosen rows, with or without a value, in minutes since 1970
	hasEnd                   bool  // every row states its start and its end
}

// A row is a row of the table with its time.
type row struct {
	tabular.Row
	instants []time.Time // two if the clocks repeat the time
	skipped  bool        // the time is written as the first minute of an hour that the clocks skip
}

func (r row) cell(column int) string {
	if column < 0 || column >= len(r.Cells) {
		return ""
	}
	return r.Cells[column]
}

func (r *reader) remark(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.Remarks, text) {
		r.Remarks = append(r.Remarks, text)
	}
}

// Read reads a table.
func Read(file []byte, o Options) (*Table, error) {
	r := &reader{Options: o, earliest: math.MaxInt64}
	if err := r.findBody(file); err != nil {
		return nil, err
	}
	if err := r.chooseColumns(); err != nil {
		return nil, err
	}
	if err := r.readTimes(); err != nil {
		return nil, err
	}
	all, err := r.readSeries()
	if err != nil {
		return nil, err
	}
	times := timesOf(all)
	if err := r.checkSteps(times); err != nil {
		return nil, err
	}
	if err := r.settle(all, times); err != nil {
		return nil, err
	}
	if step := leastStep(times); step < r.Minutes && !r.hasEnd {
		r.coarsen(all, times, step)
		times = timesOf(all)
	}
	if err := r.combine(all, times); err != nil {
		return nil, err
	}
	return &r.Table, nil
}

// findBody splits the file into titles, header and body, and drops a footer.
func (r *reader) findBody(file []byte) error {
	text, err := userfile.Text(file)
	if err != nil {
		return err
	}
	if json.Valid(text) {
		return errors.New("this is JSON, not a table: export the intervals as CSV")
	}
	rows, err := tabular.Texts(string(text), maxRows)
	if err != nil {
		return err
	}
	r.commas = !strings.ContainsAny(string(text), ";\t|")
	rows = slices.DeleteFunc(rows, func(t tabular.Row) bool { return len(t.Cells) == 1 && t.Cells[0][0] == '#' })
	has := func(t tabular.Row, part func(walltime.Stamp) bool) bool {
		return slices.ContainsFunc(t.Cells, func(cell string) bool { return slices.ContainsFunc(stampsIn(cell), part) })
	}
	first := slices.IndexFunc(rows, func(t tabular.Row) bool {
		return slices.ContainsFunc(t.Cells, quantity.MatchString) && has(t, walltime.Stamp.HasDate) &&
			has(t, func(s walltime.Stamp) bool { return s.HasClock })
	})
	if first < 0 {
		return errors.New(`it has no interval: want a header such as "start,import (kWh)" and rows such as ` +
			`"2026-01-31 00:15,0.25"; totals for days or months have no time of day and ` +
			`cannot be sent, so export one row for each interval of at most 60 minutes`)
	}
	for c, cell := range rows[first].Cells {
		if stampsIn(cell) != nil {
			r.timeColumns = append(r.timeColumns, c)
		}
	}
	for first > 0 && has(rows[first-1], walltime.Stamp.HasDate) { // rows without a value
		first--
	}
	if first == 0 || len(rows[first-1].Cells) < 2 || slices.ContainsFunc(rows[first-1].Cells, quantity.MatchString) {
		return faultAt(rows[first].Line, -1, `this is the first row with a time and a number, but there is no header `+
			`directly above it: correct the previous line, or add one such as "start,import,export"`)
	}
	head := rows[:first]
	r.headings = slices.Clone(head[first-1].Cells)
	if first > 1 && len(head[first-2].Cells) <= len(r.headings) && onlyUnits(head[first-2].Cells) {
		head[first-2], head[first-1] = head[first-1], head[first-2] // the units are above the headings
		r.headings = head[first-1].Cells
	}
	if first > 1 && len(head[first-2].Cells) >= len(r.headings) && onlyUnits(r.headings) {
		r.headings, first = slices.Clone(head[first-2].Cells), first-1
		for c, unit := range head[first].Cells {
			if above := unitOf(r.headings[c]); above == "" {
				r.headings[c] = strings.TrimSpace(r.headings[c] + " " + unit)
			} else if unitOf(unit) != "" && unitOf(unit) != above {
				return faultAt(head[first].Line, c, "the unit is %s here, but %s in the heading: correct one", unit, above)
			}
		}
	}
	for _, t := range head[:first-1] {
		title := strings.Join(t.Cells, " ")
		if unit := unitOf(title); saysUnit.MatchString(title) && wattHours(unit) != nil {
			r.statedUnit = unit
		} else if m := onlyUnit.FindStringSubmatch(title); m != nil {
			r.statedUnit = cmp.Or(unit, m[1])
		}
		if m := saysLength.FindStringSubmatch(title); m != nil {
			r.statedLength = m[1]
		}
		r.titles = append(r.titles, title)
	}
	for _, heading := range r.headings {
		r.units = append(r.units, unitOf(heading))
	}
	// A row with no digit where its time belongs is not an interval.
	rows, r.Remarks = tabular.CutFooter(rows[len(head):], func(t tabular.Row) bool {
		return !strings.ContainsAny(row{Row: t}.cell(r.timeColumns[0]), "0123456789")
	})
	for _, t := range rows {
		if !slices.Equal(t.Cells, head[first-1].Cells) { // joined files repeat their header
			r.body = append(r.body, row{Row: t})
		}
	}
	return nil
}

// timesOf returns the times at which any series has a value, in minutes since 1970 and in ascending order.
func timesOf(all []*series) (times []int64) {
	for _, s := range all {
		times = slices.AppendSeq(times, maps.Keys(s.values))
	}
	slices.Sort(times)
	return slices.Compact(times)
}

func leastStep(times []int64) int64 {
	least := int64(math.MaxInt64)
	for i := 1; i < len(times); i++ {
		least = min(least, times[i]-times[i-1])
	}
	return least
}

// checkSteps checks that the times are those of the meter's intervals, or of equal parts of them.
func (r *reader) checkSteps(times []int64) error {
	least := r.Minutes
	if len(times) > 1 && !r.hasEnd {
		least = leastStep(times)
	}
	if r.Minutes%least != 0 || least < r.Minutes && r.HasRegisters {
		return r.otherLength(fmt.Sprintf("the closest rows are %d min apart", least), least)
	}
	for i, t := range times {
		if t%least != 0 {
			return fmt.Errorf("it has a row for %s, but the meter's intervals start at multiples of %d minutes, UTC: "+
				"check the times and their zone", timeOf(t), r.Minutes)
		}
		if i < 3 || r.hasEnd || r.Energy == readings {
			continue
		}
		if step := t - times[i-1]; step > r.Minutes && times[i-2] == t-2*step && times[i-3] == t-3*step {
			return r.otherLength(fmt.Sprintf(`from %s on, the rows are %d min apart (if these are gaps, add a column `+
				`"end")`, timeOf(times[i-3]), step), step)
		}
	}
	return nil
}

// coarsen reduces rows that are step minutes apart to the meter's intervals. An interval that lacks one of its parts
// becomes a gap. Data loggers keep their older data in longer steps, so consecutive whole intervals may come before or
// after the short rows.
func (r *reader) coarsen(all []*series, times []int64, step int64) {
	from, until := int64(math.MaxInt64), int64(0) // the period of the short rows
	for i, t := range times[1:] {
		if t-times[i] < r.Minutes || t%r.Minutes != 0 {
			from, until = min(from, times[i]), t
		}
	}
	r.remark("from %s until %s, rows that are %d min apart are combined into intervals of %d min", timeOf(from),
		timeOf(until), step, r.Minutes)
	if r.Times == end {
		step = -step
	}
	for _, s := range all {
		long := func(t int64) bool { _, ok := s.values[t]; return ok && (t < from || t > until) }
		whole := make(map[int64]value)
		for t, v := range s.values {
			ok := t%r.Minutes == 0
			if r.Energy != readings && (!long(t) || !long(t-r.Minutes) && !long(t+r.Minutes)) {
				for part := t + step; ok && part%r.Minutes != 0; part += step {
					var w value
					w, ok = s.values[part]
					v.counts, v.status = v.counts+w.counts, v.status|w.status
				}
			}
			if ok {
				whole[t] = v
			}
		}
		s.values = whole
	}
}

// otherLength returns the error for intervals whose length is not the meter's.
func (r *reader) otherLength(finding string, minutes int64) error {
	remedy := "export intervals of that length"
	if minutes >= 1 && minutes <= 60 {
		remedy += fmt.Sprintf(`, or register a meter with --parameter "interval_length=%d min"`, minutes)
	}
	return fmt.Errorf("%s, but the meter's interval_length is %d min: %s", finding, r.Minutes, remedy)
}

func timeOf(minute int64) string { return notation.Time(time.Unix(60*minute, 0)) }

// settle decides whether the numbers are amounts or readings, and which end of an interval the times mark.
func (r *reader) settle(all []*series, times []int64) error {
	stated := r.statedTimes()
	for _, s := range all {
		if r.Energy == "" && !r.HasRegisters && (!s.counts || stated != start) && s.looksLikeReadings(times) {
			return ask("the numbers in %s hardly ever fall: give --energy readings if they are a register's readings, or "+
				"--energy amounts if each is the energy of one interval", r.name(s.column))
		}
	}
	switch {
	case r.Energy == readings && (r.Times != "" || r.HasRegisters):
		return ask("--energy readings takes each number as the reading at its row's time: leave out --times and the " +
			"register columns")
	case r.Energy == readings && r.hasEnd:
		return ask("the rows have two times: choose the time of the reading with --time-column")
	case r.Energy == readings:
		r.HasRegisters = true
	case r.Times == "" && stated == "":
		return ask("it does not say whether %s marks the start or the end of each interval: give --times start or "+
			"--times end", r.name(r.timeColumns[0]))
	case r.Times == "":
		r.Times = stated
	case stated != "" && stated != r.Times:
		return ask("--times is %s, but %s marks the %s: leave out --times", r.Times, r.name(r.timeColumns[0]), stated)
	}
	return nil
}

// combine adds up the series of each direction, and makes a row of each interval for which none is missing.
func (r *reader) combine(all []*series, times []int64) error {
	// Tariffs that take turns have one value in each interval. In all other cases, every series must have a value.
	var needed [2]int
	for _, s := range all {
		needed[s.direction]++
	}
	for d := range needed {
		if r.Energy != readings && !slices.ContainsFunc(times, func(t int64) bool { return filled(all, d, t) > 1 }) {
			needed[d] = min(needed[d], 1)
		}
	}
	var next interval.Sample // what the previous row implies
	for _, t := range times {
		one := interval.Sample{StartMinute: uint32(t), Intervals: make([]interval.Counts, 1)}
		line := 0
		found := [2]int{}
		if r.Times == end {
			one.StartMinute -= uint32(r.Minutes)
		}
		for _, s := range all {
			v, ok := s.values[t]
			if ok && r.Energy == readings {
				later, closed := s.values[t+r.Minutes]
				if closed && later.counts < v.counts {
					return faultAt(later.line, s.column, "the reading is lower than the one in line %d: empty the cell "+
						"if it is wrong, or split the file here if the meter was replaced", v.line)
				}
				ok, v.register = closed, one.Registers[s.direction]+v.counts
				v.counts, v.status = later.counts-v.counts, v.status|later.status
			}
			if !ok {
				continue
			}
			c := &one.Intervals[0]
			sum := uint64(c.Energy[s.direction]) + v.counts
			if max(sum, v.counts) > math.MaxUint32 {
				return faultAt(v.line, s.column, "%d is not a count that one interval can hold (0 to %d): check the "+
					"unit, --energy and meter_constant", sum, uint32(math.MaxUint32))
			}
			c.Energy[s.direction] = uint32(sum)
			c.Status |= v.status
			one.Registers[s.direction] = v.register
			line, found[s.direction] = v.line, found[s.direction]+1
		}
		if found != needed {
			continue
		}
		if r.HasRegisters && one.StartMinute == next.StartMinute && one.Registers != next.Registers {
			return faultAt(line, -1, "the registers (import, export) are %d, but the previous row leads to %d: give the "+
				"readings at the start of each interval", one.Registers, next.Registers)
		}
		r.Rows = append(r.Rows, one)
		next = one.Next(r.Minutes)
		if one.Intervals[0].Status > interval.PowerWasCut {
			next = interval.Sample{} // the counts of a flagged row prove nothing
		}
	}
	if len(r.Rows) == 0 {
		return errors.New("it has no interval with a value in every chosen column: check --import-column and " +
			"--export-column; an interval needs two readings if the numbers are readings")
	}
	expected := r.latest/r.Minutes - r.earliest/r.Minutes + 1
	if r.Times == end {
		expected = (r.latest+r.Minutes-1)/r.Minutes - (r.earliest+r.Minutes-1)/r.Minutes + 1
	}
	if r.Energy == readings {
		expected--
	}
	if missing := expected - int64(len(r.Rows)); missing > 0 {
		r.remark("warning: %d of its %d intervals have no row or lack a value; a bill lists the gaps", missing, expected)
	}
	return nil
}

// filled returns how many series of a direction have a value for a time.
func filled(all []*series, direction int, minute int64) (n int) {
	for _, s := range all {
		if _, ok := s.values[minute]; ok && s.direction == direction {
			n++
		}
	}
	return n
}
