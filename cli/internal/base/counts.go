package base

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/cli/internal/intervalfile"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// CountsForm is the help text on the recordings of an interval meter.
const CountsForm = `For an interval meter, a recording is a table of intervals or register readings,
such as a utility's export, and needs no --rate. The columns "start", "import",
"export", "status", "import_register" and "export_register" need no flags;
without a unit such as kWh, their numbers are the metering chip's counts. If a
table is ambiguous, the command names the flag that settles it. --import-column
and --export-column take a heading or a number, add up all that they match (*
stands for any text), and may select rows: "Volume where Register=Offtake*".`

// ZoneOfTables completes the help text of --zone for a command that reads tables of intervals.
const ZoneOfTables = "of an interval meter's times that have no offset"

// TableFlags declares the flags that describe an interval meter's tables.
func (r *RecordingFlags) TableFlags(f *pflag.FlagSet) {
	t := &r.table
	f.StringArrayVar(&t.Columns[interval.Import], "import-column", nil,
		"an interval meter's `COLUMN` of energy drawn from the grid (repeat)")
	f.StringArrayVar(&t.Columns[interval.Export], "export-column", nil,
		"an interval meter's `COLUMN` of energy fed into the grid (repeat)")
	f.StringVar(&t.Unit, "energy-unit", "", "unit of those columns: kWh, Wh, MWh or counts (default: from the file)")
	f.StringVar(&t.Energy, "energy", "", `those columns have "amounts" for each interval, or a register's "readings"`)
	f.StringVar(&t.Times, "times", "", `the times mark each interval's "start" or "end" (default: from the file)`)
	f.StringVar(&t.DateOrder, "date-order", "", `"day-first" or "month-first" (default: from the file)`)
}

// ReadCounts reads the recordings of an interval meter, and prints what it skipped.
func (r *RecordingFlags) ReadCounts(a *App) ([]*intervalfile.Table, error) {
	if o := r.Options; len(o.Scales) > 0 || o.Offset != 0 || o.Wide || r.separator != "" {
		return nil, Usage("a table of intervals is read as it is: leave out --scale, --offset, --wide and --separator")
	}
	if rate := r.Options.RateHz; rate != 0 && Millihertz(rate) != interval.RateMillihertz {
		return nil, Usage("--rate is %g Hz, but an interval meter has no sample rate: leave out --rate", rate)
	}
	o := r.table
	if err := errors.Join(r.timeColumns(), oneOf("energy-unit", o.Unit, "kWh", "Wh", "MWh", "mWh", "counts"),
		oneOf("energy", o.Energy, "amounts", "readings"), oneOf("times", o.Times, "start", "end"),
		oneOf("date-order", o.DateOrder, "day-first", "month-first")); err != nil {
		return nil, err
	}
	o.TimeColumns = r.Options.TimeColumns
	o.DecimalComma = r.Options.DecimalComma
	o.Zone = a.Zone.Given
	list := make([]*intervalfile.Table, len(r.Files))
	for i, file := range r.Files {
		b, err := userfile.Read(file, intervalfile.MaxBytes)
		if err != nil {
			return nil, err
		}
		var question intervalfile.QuestionError
		if list[i], err = intervalfile.Read(b, o); errors.As(err, &question) {
			return nil, Usage("%s: %w", file, err)
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		for _, remark := range list[i].Remarks {
			a.Say("%s: %s", file, remark)
		}
	}
	return list, nil
}

// oneOf checks that a flag is empty or has one of the given values.
func oneOf(flag, value string, values ...string) error {
	if value != "" && !slices.Contains(values, value) {
		return Usage("--%s is %q; want one of %s", flag, value, strings.Join(values, ", "))
	}
	return nil
}

// samplesOfCounts is Read for an interval meter. Each file must fit into one sample.
func (r *RecordingFlags) samplesOfCounts(a *App) ([][][]int16, error) {
	tables, err := r.ReadCounts(a)
	if err != nil {
		return nil, err
	}
	list := make([][][]int16, len(tables))
	for i, table := range tables {
		if len(table.Rows) > interval.MaxIntervals {
			return nil, fmt.Errorf("%s has %d intervals, but one sample holds at most %d: split the file", r.Files[i],
				len(table.Rows), interval.MaxIntervals)
		}
		s := table.Rows[0]
		for _, row := range table.Rows[1:] {
			if next := s.Next(r.table.Minutes); row.StartMinute != next.StartMinute {
				return nil, fmt.Errorf("%s has a gap at %s, but one sample holds consecutive intervals: split the file",
					r.Files[i], notation.Time(next.Start()))
			}
			s.Intervals = append(s.Intervals, row.Intervals...)
		}
		list[i] = s.Channels()
	}
	return list, nil
}
