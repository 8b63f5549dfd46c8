package command

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
)

// measurementsRun is the command line of `meter measurements`.
type measurementsRun struct {
	target
	trust       trustFlags
	from, until int64 // Unix nanoseconds; 0: not given
	csv, follow bool
	out         string
	sum         []string

	usable []measurements.Place // rows that the file shows as usable, until they are rechecked
}

func newMeterMeasurements(a *app) *cobra.Command {
	var r measurementsRun
	c := a.reading(&cobra.Command{
		Use:   "measurements METER",
		Short: "List a meter's certified measurements as a table, CSV or JSON",
		Long: `Lists what a meter measured, with names and units: values and their uncertainties, the
considered value where a national table applies, refusals, and the assessment: whether
the value may be used. A late or contested value is in parentheses; a corrected one is left out.

Every row is verified before it is printed: its receipt by the trust bundle, and names, units
and considered value by the statements on the ledger. The command stops at the first row that
is not the certified one. Times are those of the meter's clock, in UTC; --zone changes the
table for people, but not CSV and JSON.

--csv and --json (one object per line) have all values; the table has those with an
uncertainty. --out FILE adds to FILE: run the same command again, after an interruption or
every night, and it continues where FILE ends, without a gap or a double row. Samples that
reached the ledger late are added at the end.

--sum NAME sums a value over the time, such as the energy of each interval, and says whether
any measurement is missing. A register that only counts up is shown as last less first.

"lacre affected --module" lists the measurements of all meters.

Exit code: 0 all rows are verified, 1 a row is refuted, 2 the trust bundle is too old to tell.`,
		Example: `  lacre meter measurements my-meter --from 2026-01-31 --until 2026-02-01
  lacre meter measurements my-meter --csv --out speeds.csv
  lacre meter measurements my-meter --json --follow
  lacre meter measurements my-scale --from 2026-01-01 --until 2026-02-01 --sum mass
  lacre meter measurements my-meter --server ledger.example:7401 --spki HEX --trust trust --csv`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runMeasurements(c.Context(), &r, args[0]) },
	})
	r.flags(c)
	r.trust.flags(c)
	f := c.Flags()
	momentVar(f, &r.from, "from", "earliest capture time")
	momentVar(f, &r.until, "until", "end of the time, not included")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	f.BoolVar(&r.follow, "follow", false, "go on as the meter measures, until Ctrl-C")
	f.StringVar(&r.out, "out", "", "file to add the rows to, with --csv or --json")
	valuesVar(c, &r.sum, "sum", "`name` of a value to sum, instead of a list (repeat for more)")
	return c
}

func (a *app) measurementsOptions(ctx context.Context, r *measurementsRun,
	meter string) (o measurements.Options, err error) {
	o.Meter, o.FromUnixNano, o.UntilUnixNano = meter, r.from, r.until
	o.Zone = a.zone.given
	if err := checkPeriod(r.from, r.until); err != nil {
		return o, err
	}
	r.out = fileOrStdout(r.out)
	switch {
	case a.json && r.csv:
		return o, usage("give --json or --csv, not both")
	case r.out != "" && !a.json && !r.csv:
		return o, usage("give --csv or --json with --out: a table for people cannot be continued")
	case len(r.sum) > 0 && (r.csv || r.follow || r.out != ""):
		return o, usage("--sum prints totals, not rows: leave out --csv, --follow and --out")
	case r.follow && r.until != 0:
		return o, usage("--follow goes on until Ctrl-C: leave out --until")
	}
	if err := checkOutputs([]string{r.out}, r.trust.file); err != nil {
		return o, err
	}
	if o.Trust, err = r.trust.required(&r.target); err != nil {
		return o, err
	}
	o.Trust, err = r.newer(ctx, "", o.Trust)
	return o, err
}

// rowsTo is where rows go, and what ends it.
func (a *app) rowsTo(r *measurementsRun, o *measurements.Options) (out measurements.Writer, done func() error,
	err error) {
	dropped := func(column string, counter uint64) {
		a.say("warning: from counter %d on the meter also gives %s, for which the table has no column; "+
			"begin another file from there", counter, column)
	}
	switch {
	case r.out != "":
		file, err := measurements.Open(r.out, o.Meter, a.json)
		if err != nil {
			return nil, nil, err
		}
		if c, ok := file.Writer.(*measurements.CSV); ok {
			c.Dropped = dropped
		}
		o.Have, r.usable = file.Have, file.Usable
		return file, file.Close, nil
	case a.json:
		out = measurements.NewJSON(a.out)
	case r.csv:
		c := measurements.NewCSV(&plainWriter{out: a.out})
		c.Dropped = dropped
		out = c
	default:
		out = a.rowTable()
	}
	return out, out.Flush, nil
}

// rowTable returns a table for people on stdout.
func (a *app) rowTable() *measurements.Table {
	t := measurements.NewTable(&plainWriter{out: a.out})
	t.Zone = a.zone.given
	return t
}

// plainWriter writes whole lines as plain does.
type plainWriter struct {
	out  io.Writer
	line []byte // begun
}

func (w *plainWriter) Write(text []byte) (int, error) {
	w.line = append(w.line, text...)
	whole := bytes.LastIndexByte(w.line, '\n') + 1
	_, err := io.WriteString(w.out, plain(string(w.line[:whole])))
	w.line = append(w.line[:0], w.line[whole:]...)
	return len(text), err
}

func (a *app) runMeasurements(ctx context.Context, r *measurementsRun, meter string) error {
	o, err := a.measurementsOptions(ctx, r, meter)
	if err != nil {
		return err
	}
	out, done, err := a.rowsTo(r, &o)
	if err != nil {
		return err
	}
	bar := progress.New(a.err, "counters")
	defer bar.Stop()
	if !r.follow && (r.out != "" || len(r.sum) > 0 || !progress.Scrolls(a.out)) { // else the rows show how far it is
		o.Progress = func(counter, newest uint64) { bar.Set(int(counter), int(newest)) }
	}
	totals := measurements.NewTotals(meter, r.sum, o.Have)
	totals.Zone = o.Zone
	err = a.writeRows(ctx, r, o, totals, out)
	bar.Stop()
	// A quiet day is a table without rows, not a failure of the job that asks every night.
	if none, ok := errors.AsType[*measurements.NoneError](err); ok && none.First != "" && len(r.sum) == 0 {
		a.say("%v", none)
		return done()
	}
	if err = errors.Join(err, done()); err != nil {
		return judgedRow(err)
	}
	switch {
	case r.follow:
		a.say("stopped after %d measurements, each verified", totals.Measurements)
	case len(r.sum) > 0:
		return a.print(totals, totals.String())
	case totals.Measurements == 0:
		a.say("nothing new since %s was written", r.out)
	default:
		a.say("%s", strings.TrimSuffix(totals.String(), "\n"))
	}
	return nil
}

// sayStale warns of rows that a continued file shows as usable although they no longer are.
func (a *app) sayStale(path string, stale []measurements.Stale) {
	var rows uint64
	for _, s := range stale {
		rows += s.Counters.Count()
	}
	if rows == 0 {
		return
	}
	a.say("warning: %d of the rows already in %s have since been contested or corrected, and the file does not show "+
		"it; write a new file to update them", rows, path)
	for _, s := range stale {
		a.say("  %s", s)
	}
}

// anyReplica is the replica that is asked at the moment.
type anyReplica struct{ grpc.ClientConnInterface }

// writeRows reads and writes what is certified by now. With --follow it goes on until ctx ends, which is no error
// then; from a replica that no longer answers it changes to another one.
func (a *app) writeRows(ctx context.Context, r *measurementsRun, o measurements.Options, totals *measurements.Totals,
	out measurements.Writer) error {
	var replica anyReplica
	reader := measurements.New(ledgerv1.NewLedgerServiceClient(&replica), o)
	following, lost := false, false
	for {
		err := r.call(ctx, recordv1.Role_ROLE_REPLICA, func(ctx context.Context, c grpc.ClientConnInterface) error {
			replica.ClientConnInterface = c
			for {
				if err := r.newRows(ctx, reader, totals, out); err != nil {
					if following && r.extend(ctx, c, reader, &o, err) {
						continue
					}
					return err
				}
				stale, err := reader.Recheck(ctx, r.usable)
				if err != nil {
					return err
				}
				a.sayStale(r.out, stale)
				if r.usable = nil; !r.follow {
					return reader.Conclude(ctx, totals)
				}
				if lost {
					a.say("a replica answers again; nothing was left out")
				}
				following, lost = true, false
				if err := pause(ctx, followEvery); err != nil {
					return err
				}
			}
		})
		switch {
		case following && ctx.Err() != nil:
			return out.Flush()
		case !following || !passing(err):
			return err
		case !lost:
			a.say("%v; asking again until a replica answers", err)
		}
		lost = true
		_ = pause(ctx, followEvery) // its end is found above
	}
}

// passing says that another replica, or the same one later, may answer: this one is gone, or stopping.
func passing(err error) bool { return unreached(err) || reason.Of(err) == reason.NotReady }

// extend has the reader go on when a row is beyond the trust bundle, because the network was changed meanwhile.
func (r *measurementsRun) extend(ctx context.Context, c grpc.ClientConnInterface, reader *measurements.Reader,
	o *measurements.Options, why error) bool {
	var judged *exitError
	if !errors.As(judgedRow(why), &judged) || judged.code != ExitUndecidable {
		return false
	}
	later := change.Newer(ctx, ledgerv1.NewLedgerServiceClient(c), o.Trust)
	if later.Digest() == o.Trust.Digest() {
		return false
	}
	o.Trust = later
	reader.Extend(later)
	return true
}

// newRows writes or sums what came since the last call.
func (r *measurementsRun) newRows(ctx context.Context, reader *measurements.Reader, totals *measurements.Totals,
	out measurements.Writer) error {
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return reader.Unknown(ctx, err)
		}
		if err := totals.Add(row); err != nil {
			return err
		}
		if len(r.sum) > 0 {
			continue
		}
		if err := out.Write(row); err != nil {
			return err
		}
	}
	return out.Flush()
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// followEvery is how often the ledger is asked for more.
const followEvery = time.Second

// judgedRow gives what stopped a list the exit code of its verdict.
func judgedRow(err error) error {
	var row *measurements.RowError
	var bundle *receipt.BundleError
	var unknown *measurements.UnknownValueError
	switch {
	case errors.As(err, &unknown):
		return usage("--sum: %w", err)
	case errors.As(err, &row):
		return &exitError{code: exitOf(row.Verdict), err: err}
	case errors.As(err, &bundle):
		return &exitError{code: exitOf(bundle.Verdict), err: err}
	}
	return err
}
