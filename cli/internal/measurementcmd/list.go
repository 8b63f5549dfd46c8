package measurementcmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/view"
)

// measurementsRun holds the flags of "meter measurements".
type measurementsRun struct {
	queryFlags
	follow bool
	out    string
	sum    []string

	file   *measurements.File // nil without --out
	result base.Result
}

// NewMeterMeasurements returns the command "lacre meter measurements".
func NewMeterMeasurements(a *base.App) *cobra.Command {
	var r measurementsRun
	c := a.Reading(&cobra.Command{
		Use:   "measurements METER",
		Short: "List a meter's certified measurements as a table, CSV or JSON",
		Long: `Lists a meter's measurements: the values with their names, units and
uncertainties, the considered value where a national table applies, any refusal,
and an assessment of whether the value may be used. A late or contested value is
shown in parentheses, and a value that was later corrected is omitted. To list
the measurements of all meters, use "lacre affected --module".

Every row is verified before it is printed. The receipt is checked against the
trust bundle, and the names, units and considered value against the statements
on the ledger. The command stops at the first row that fails. Times come from
the meter's clock and are in UTC. --zone applies to the table, but not to CSV or
JSON.

--from and --until are capture times. Intervals and charging sessions can be
captured much later, so use "lacre meter bill" for the energy of a period.

The table shows only values that have an uncertainty. --csv and --json (one
object per line) include all values. --out FILE appends to FILE, so you can
rerun the same command after an interruption, or every night, without missing or
duplicating a row. Samples that reached the ledger late are appended at the end.
Earlier rows get today's assessment.

--sum NAME totals a value over the period, such as the energy of each interval,
and reports whether any measurement is missing. For a cumulative register, the
total is the last reading minus the first.

Exit code: 0 if all rows are verified; 1 if a row is refuted; 2 if no replica
is recent (see --stale), or the trust bundle is too old to decide. With --sum or
--strict, also 1 if a value may not be used, and 2 if that is unknown or a
measurement may be missing. Refusals and canaries do not count.`,
		Example: `  lacre meter measurements my-meter --from 2026-01-31 --until 2026-02-01
  lacre meter measurements my-meter --csv --out speeds.csv
  lacre meter measurements my-meter --json --follow
  lacre meter measurements my-scale --from 2026-01-01 --until 2026-02-01 --sum mass
  lacre meter measurements my-meter --server ledger.example:7401 --spki HEX --trust trust --csv`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if (r.csv || a.JSON) && r.from == 0 && r.until == 0 {
				a.NoEffect(c, "on CSV or JSON without --from or --until", "zone")
			}
			if len(r.sum) > 0 && !a.StrictGiven {
				a.Strict = true
			}
			return runMeasurements(c.Context(), a, &r, args[0])
		},
	})
	r.Flags(c)
	r.trust.Flags(c)
	r.StaleFlag(c, view.DefaultLimit)
	f := c.Flags()
	base.MomentVar(f, &r.from, "from", "earliest capture time")
	base.MomentVar(f, &r.until, "until", "end of the period, exclusive")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	f.BoolVar(&r.follow, "follow", false, "keep listing new measurements until interrupted")
	f.StringVarP(&r.out, "out", "o", "", "`file` to append the rows to; needs --csv or --json")
	base.ValuesVar(c, &r.sum, "sum", "`name` of a value to total instead of listing rows (repeatable)")
	a.StrictOnRequest(c)
	a.Summarising(c)
	base.IgnoredWith(c, "csv", "details")
	return c
}

// checkFlags fails if the flags contradict each other.
func (r *measurementsRun) checkFlags(a *base.App) error {
	if err := r.checkPeriodAndFormat(a); err != nil {
		return err
	}
	switch {
	case r.out != "" && !a.JSON && !r.csv:
		return base.Usage("give --csv or --json with --out: a text table cannot be appended to")
	case len(r.sum) > 0 && (r.csv || r.follow || r.out != ""):
		return base.Usage("--sum prints totals, not rows: leave out --csv, --follow and --out")
	case r.follow && r.until != 0:
		return base.Usage("--follow runs until interrupted: leave out --until")
	}
	return base.CheckOutputs([]string{r.out}, r.trust.File)
}

// openOutput returns the writer for the rows and a function that flushes or closes it.
func openOutput(a *base.App, r *measurementsRun, o *measurements.Options) (out measurements.Writer, done func() error,
	err error) {
	dropped := func(column string, counter uint64) {
		a.Say("warning: from counter %d on the meter also reports %s, for which the table has no column; "+
			"start a new file from that counter", counter, column)
	}
	switch {
	case r.out != "":
		file, err := measurements.Open(r.out, o.Meter, a.JSON)
		if err != nil {
			return nil, nil, err
		}
		file.Dropped = dropped
		o.Have = file.Have
		r.file = file
		return file, file.Close, nil
	case a.JSON:
		out = measurements.NewJSON(a.Out)
	case r.csv:
		c := measurements.NewCSV(&base.PlainWriter{Out: a.Out})
		c.Dropped = dropped
		out = c
	case a.Brief():
		out = a.NewNarrowTable()
	default:
		out = a.RowTable()
	}
	return out, out.Flush, nil
}

func runMeasurements(ctx context.Context, a *base.App, r *measurementsRun, meter string) error {
	r.out = base.FileOrStdout(r.out)
	if err := r.checkFlags(a); err != nil {
		return err
	}
	present, err := r.ledger(a)
	if err != nil {
		return err
	}
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	replica := &renewedView{}
	if replica.open, err = present.OrReplaced().Connect(ctx); err != nil { // such rows are assessed as unknown
		return err
	}
	if replica.View, err = replica.open(); err != nil {
		return base.Judged(ctx, err)
	}
	o := r.readerOptions(a, meter, replica.Trust)
	out, done, err := openOutput(a, r, &o)
	if err != nil {
		return err
	}
	bar := progress.New(a.Err, "counters")
	defer bar.Stop()
	rowsShowProgress := r.out == "" && len(r.sum) == 0 && progress.Scrolls(a.Out)
	if !r.follow && !rowsShowProgress {
		o.Progress = func(counter, newest uint64) { bar.Set(int(counter), int(newest)) }
	}
	totals := measurements.NewTotals(meter, r.sum, o.Have)
	totals.Zone = o.Zone
	reader := measurements.New(replica, o)
	err = r.writeRows(ctx, a, replica, reader, totals, out)
	bar.Stop()
	// A period without measurements produces an empty table, so that a nightly job does not fail on a quiet day.
	if none, ok := errors.AsType[*measurements.NoneError](err); ok && none.First != "" && len(r.sum) == 0 {
		a.Say("%v", none)
		err = done()
	} else if err = errors.Join(err, done()); err == nil {
		err = r.printTotals(a, totals, out)
	}
	if err == nil && a.Strict {
		r.result.Incomplete, err = r.whyIncomplete(ctx, replica, reader, totals)
	}
	if err != nil {
		return base.JudgedRow(err)
	}
	return a.Judge(&r.result, base.ExitOK)
}

// printTotals prints the sums, or else the counts that follow the rows in out.
func (r *measurementsRun) printTotals(a *base.App, totals *measurements.Totals, out measurements.Writer) error {
	switch {
	case r.follow:
		a.Say("stopped after %s, each verified", plural.Count(totals.Measurements, "measurement"))
	case len(r.sum) > 0 && a.Brief():
		return printTotal(a, totals, totals.Complete, totals.Assessment)
	case len(r.sum) > 0:
		return a.Print(totals, escape.Fields(totals).String())
	case totals.Measurements == 0:
		a.Say("nothing new since %s was written", r.out)
	default:
		_, isTable := out.(*measurements.Table)
		sayTotals(a, *totals, isTable)
	}
	return nil
}

// renewedView forwards calls to the newest view.
type renewedView struct {
	*view.View
	open func() (*view.View, error)
}

// renew opens a new view, and gives a reader its trust bundle. It reports whether that bundle has changed.
func (r *renewedView) renew(reader *measurements.Reader) (extended bool, err error) {
	v, err := r.open()
	if err != nil {
		return false, err
	}
	extended = v.Trust.Digest() != r.Trust.Digest()
	if extended {
		reader.Extend(v.Trust)
	}
	r.View = v
	return extended, nil
}

// writeRows writes the measurements certified so far. With --follow it continues until ctx is cancelled, which is not
// an error, and waits while no recent replica responds.
func (r *measurementsRun) writeRows(ctx context.Context, a *base.App, replica *renewedView,
	reader *measurements.Reader, totals *measurements.Totals, out measurements.Writer) error {
	if err := r.writeNewRows(ctx, reader, totals, out); err != nil {
		return err
	}
	if err := r.updateEarlierRows(ctx, a, replica, reader); err != nil {
		return err
	}
	if !r.follow {
		return reader.Conclude(ctx, totals)
	}

	lost := false // the user has been told that no replica answers
	for sleep.For(ctx, followEvery) == nil {
		err := r.writeLaterRows(ctx, replica, reader, totals, out)
		switch {
		case ctx.Err() != nil:
		case err == nil && lost:
			a.Say("a replica answers again; nothing was left out")
		case err != nil && !isTransient(err):
			return err
		case err != nil && !lost:
			a.Say("%v; asking again until a replica answers", err)
		}
		lost = err != nil
	}
	return out.Flush()
}

// updateEarlierRows gives the rows that the output file already had today's assessment.
func (r *measurementsRun) updateEarlierRows(ctx context.Context, a *base.App, replica *renewedView,
	reader *measurements.Reader) error {
	if r.file == nil || len(r.file.Earlier) == 0 {
		return nil
	}
	for row, err := range reader.Recheck(ctx, r.file.Earlier) {
		if err != nil {
			return err
		}
		r.noteRow(row)
		if err := r.file.Write(row); err != nil {
			return err
		}
	}
	if err := r.file.Update(); err != nil {
		return err
	}
	a.SayChanged(r.out, r.file.Changed)
	if !a.Strict {
		return nil
	}
	return r.result.NoteEquivocations(ctx, replica.View)
}

// writeLaterRows is like writeNewRows under a new view.
func (r *measurementsRun) writeLaterRows(ctx context.Context, replica *renewedView, reader *measurements.Reader,
	totals *measurements.Totals, out measurements.Writer) error {
	if _, err := replica.renew(reader); err != nil {
		return err
	}
	for {
		rowErr := r.writeNewRows(ctx, reader, totals, out)
		judged, ok := errors.AsType[*base.ExitError](base.JudgedRow(rowErr))
		if !ok || judged.Code != base.ExitUndecidable {
			return rowErr
		}
		// A row is undecidable if the configuration changed after the view was opened.
		if extended, err := replica.renew(reader); err != nil || !extended {
			return cmp.Or(err, rowErr)
		}
	}
}

// isTransient reports whether err means that the replicas are unreachable, shutting down or without a quorum.
func isTransient(err error) bool {
	return base.Unreached(err) || reason.Of(err) == reason.NotReady || errors.As(err, new(*view.StaleError))
}

// writeNewRows writes or sums the rows added since the last call.
func (r *measurementsRun) writeNewRows(ctx context.Context, reader *measurements.Reader, totals *measurements.Totals,
	out measurements.Writer) error {
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return reader.Unknown(ctx, err)
		}
		if err := totals.Add(row); err != nil {
			return err
		}
		r.noteRow(row)
		if len(r.sum) > 0 {
			continue
		}
		if err := out.Write(row); err != nil {
			return err
		}
	}
	return out.Flush()
}

// followEvery is the polling interval of --follow.
const followEvery = time.Second
