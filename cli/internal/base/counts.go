package base

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
)

// CountsForm is the help text on the recordings of an interval meter.
const CountsForm = `For an interval meter, a recording is a table of intervals or register readings,
such as a utility's export, and needs no --rate. The columns "start", "import",
"export", "status", "import_register" and "export_register" need no flags;
without a unit such as kWh, their numbers are the metering chip's counts. If a
table is ambiguous, or has estimates, two meters or a total beside its parts,
the command names the flag that settles it. --import-column and --export-column
take a heading or a number, add up all that they match (* stands for any text),
and may select rows or files: "Volume where Register=Offtake*", "2 where
file=in*.csv". Files that have only import are joined with those that have only
export, if one command gives both.`

// ZoneOfTables completes the help text of --zone for a command that reads tables of intervals.
const ZoneOfTables = "of an interval meter's times that have no offset"

// TableFlags declares the flags that describe an interval meter's tables.
func (r *RecordingFlags) TableFlags(f *pflag.FlagSet) {
	t := &r.table
	f.StringArrayVar(&t.Columns[interval.Import], "import-column", nil,
		"an interval meter's `COLUMN` of energy drawn from the grid (repeat)")
	f.StringArrayVar(&t.Columns[interval.Export], "export-column", nil,
		"an interval meter's `COLUMN` of energy fed into the grid (repeat)")
	f.StringVar(&t.Unit, "energy-unit", "",
		"unit of those columns: kWh, Wh, MWh or counts, or kW, W or MW for power (default: from the file)")
	f.StringVar(&t.Energy, "energy", "",
		`those columns have "amounts" for each interval, a register's "readings", or each interval's mean "power"`)
	f.BoolVar(&t.DecimalPoint, "decimal-point", false, "in those columns, the point of 1.234 is a decimal point")
	f.BoolVar(&t.Thousands, "thousands", false,
		"in those columns, 1.234 means 1234 with --decimal-comma, and 1,234 does with --decimal-point")
	f.BoolVar(&t.Net, "net", false, "a negative number in those columns is energy in the opposite direction")
	f.StringVar(&t.EmptyCells, "empty-cells", "", `an empty cell in those columns means "zero", or leaves a "gap"`)
	f.BoolVar(&t.AddColumns, "add-columns", false, "add up those columns even if one looks like the total of others")
	f.StringVar(&t.Times, "times", "",
		`the times mark each interval's "start" or "end", or a day's intervals are "numbered" (default: from the file)`)
	f.StringVar(&t.Midnight, "midnight", "", `00:00 "opens" or "closes" the date beside it (default: from the file)`)
	f.StringVar(&t.Clock, "clock", "",
		`when the clocks change, times are "local" times of day, or "counted" from midnight (default: from the file)`)
	f.Int64Var(&t.NumberedMinutes, "numbered-minutes", 0,
		"each numbered interval lasts this many `MINUTES` (default: from the file)")
	f.StringVar(&t.DateOrder, "date-order", "", `"day-first" or "month-first" (default: from the file)`)
	f.BoolVar(&t.SkipEstimates, "skip-estimates", false, "leave a gap for each row that is marked as estimated")
	f.StringArrayVar(&t.MeasuredMarks, "measured-mark", nil,
		"the rows with this `COLUMN=MARK` are measured, as in Quality=G (repeat)")
	f.StringArrayVar(&t.SkippedMarks, "skip-mark", nil,
		"the rows with this `COLUMN=MARK` are not measured: leave a gap for each (repeat)")
	f.StringArrayVar(&t.LengthColumns, "length-column", nil,
		"this `COLUMN=UNIT` has the length of each row in s, min or h, as in Mins=min (repeat)")
	f.StringVar(&t.MeterNumber, "meter-number", "", "read only the rows of the meter with this `NUMBER` in the table")
	f.BoolVar(&r.renumbered, "renumbered", false,
		"the table is of the same meter as the earlier ones, although it has another meter number")
	f.StringArrayVar(&t.IgnoredColumns, "ignore-column", nil,
		"a `COLUMN` that says nothing about the chosen energies, although it seems to (repeat)")
	f.StringArrayVar(&t.IgnoredLines, "ignore-line", nil,
		"the `NUMBER` of a title line that says nothing about the chosen energies, although it seems to (repeat)")
}

// tableOptions checks the flags for tables of intervals, and returns them.
func (r *RecordingFlags) tableOptions(a *App) (intervalfile.Options, error) {
	o := r.table
	wave := r.Options
	if len(wave.Scales) > 0 || wave.Offset != 0 || r.round || wave.Wide || wave.Whole || r.separator != "" {
		return o, Usage("a table of intervals is read as it is: leave out --scale, --offset, --round, --wide, " +
			"--whole and --separator")
	}
	if rate := r.Options.RateHz; rate != 0 && Millihertz(rate) != interval.RateMillihertz {
		return o, Usage("--rate is %g Hz, but an interval meter has no sample rate: leave out --rate", rate)
	}
	if o.Energy == "readings" && o.EmptyCells == "zero" {
		return o, Usage("an empty reading is unknown, and never zero: leave out --empty-cells zero")
	}
	err := errors.Join(r.timeColumns(),
		oneOf("energy-unit", o.Unit, "kWh", "Wh", "MWh", "mWh", "counts", "kW", "W", "MW"),
		oneOf("energy", o.Energy, "amounts", "readings", "power"),
		oneOf("empty-cells", o.EmptyCells, "zero", "gap"),
		oneOf("times", o.Times, "start", "end", "numbered"),
		oneOf("midnight", o.Midnight, "opens", "closes"),
		oneOf("clock", o.Clock, "local", "counted"),
		oneOf("date-order", o.DateOrder, "day-first", "month-first"))
	o.TimeColumns = r.Options.TimeColumns
	o.DecimalComma = r.Options.DecimalComma
	o.Zone = a.Zone.Given
	o.SeveralFiles = len(r.Files) > 1
	o.Remembered = r.Remembered
	o.Attested = r.rerun
	return o, err
}

// ForIntervals declares that the recordings are tables of an interval meter with the given parameters.
func (r *RecordingFlags) ForIntervals(parameters []int64) {
	parameters = IntervalParameters(parameters)
	r.table.Minutes = parameters[interval.ParameterLength]
	r.table.Constant = parameters[interval.ParameterConstant]
	r.Options.RateHz = cmp.Or(r.Options.RateHz, interval.RateMillihertz/1000)
}

// ReadCounts reads and joins the recordings of an interval meter, and prints what it skipped.
func (r *RecordingFlags) ReadCounts(a *App) ([]*intervalfile.Table, error) {
	if _, err := r.tableOptions(a); err != nil { // a wrong flag is reported before a missing file
		return nil, err
	}
	tables := make([]*intervalfile.Table, len(r.Files))
	for i, file := range r.Files {
		if err := checkCompanion(file); err != nil {
			return nil, err
		}
		content, err := r.readFile(file, intervalfile.MaxBytes)
		if err != nil {
			return nil, err
		}
		if tables[i], err = r.ParseCounts(a, file, content); err != nil {
			return nil, err
		}
	}
	return r.JoinCounts(a, tables)
}

// ParseCounts reads the content of one file. JoinCounts must follow.
func (r *RecordingFlags) ParseCounts(a *App, file string, content []byte) (*intervalfile.Table, error) {
	options, err := r.tableOptions(a)
	if err != nil {
		return nil, err
	}
	options.File = file
	table, err := intervalfile.Read(content, options)
	if err != nil {
		return nil, usageIfQuestion(fmt.Errorf("%s: %w", file, err))
	}
	for _, remark := range table.Remarks {
		a.Say("%s: %s", file, remark)
	}
	r.Answered = append(r.Answered, table.Answers...)
	return table, nil
}

// JoinCounts checks that the tables are of this meter, joins those that have only import with those that have only
// export, and prints what it left out.
func (r *RecordingFlags) JoinCounts(a *App, tables []*intervalfile.Table) ([]*intervalfile.Table, error) {
	numbers, accepted, err := r.MeterNumbers.Admit(tables, r.renumbered)
	if err != nil {
		return nil, Usage("%w", err)
	}
	r.MeterNumbers = numbers
	if accepted != "" {
		a.Say("%s", accepted)
	}

	tables, err = intervalfile.Join(tables, r.table)
	if err != nil {
		return nil, usageIfQuestion(err)
	}
	for _, table := range tables {
		if table.Parts == nil {
			continue
		}
		for _, remark := range table.Remarks {
			a.Say("%s: %s", table.Name, remark)
		}
	}
	return tables, nil
}

// usageIfQuestion returns err, as a usage error if a flag settles it.
func usageIfQuestion(err error) error {
	if errors.As(err, new(intervalfile.QuestionError)) {
		return Usage("%w", err)
	}
	return err
}

// oneOf checks that a flag is empty or has one of the given values.
func oneOf(flag, value string, values ...string) error {
	if value != "" && !slices.Contains(values, value) {
		return Usage("--%s is %q; want one of %s", flag, value, strings.Join(values, ", "))
	}
	return nil
}

// samplesOfCounts is Read for an interval meter. Each table must fit into one sample.
func (r *RecordingFlags) samplesOfCounts(a *App) ([][][]int16, error) {
	tables, err := r.ReadCounts(a)
	if err != nil {
		return nil, err
	}
	list := make([][][]int16, len(tables))
	r.names = make([]string, len(tables))
	for i, table := range tables {
		r.names[i] = table.Name
		if len(table.Rows) > interval.MaxIntervals {
			return nil, fmt.Errorf("%s has %d intervals, but one sample holds at most %d: split the file", table.Name,
				len(table.Rows), interval.MaxIntervals)
		}
		s := table.Rows[0]
		for _, row := range table.Rows[1:] {
			if next := s.Next(r.table.Minutes); row.StartMinute != next.StartMinute {
				return nil, fmt.Errorf("%s has a gap at %s, but one sample holds consecutive intervals: split the file",
					table.Name, notation.Time(next.Start()))
			}
			s.Intervals = append(s.Intervals, row.Intervals...)
		}
		list[i] = s.Channels()
	}
	return list, nil
}
