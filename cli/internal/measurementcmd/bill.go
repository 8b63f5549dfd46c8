package measurementcmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// NewMeterBill returns the command "lacre meter bill".
func NewMeterBill(a *base.App) *cobra.Command {
	var r billRun
	c := a.Reading(&cobra.Command{
		Use:   "bill METER...",
		Short: "Show a meter's opening and closing readings for a billing period",
		Long: `Adds up a meter's measurement windows, starting from its first, and prints the
registers at the start and end of the period and the difference to be billed.
Imported and exported energy have separate registers. A window belongs to the
period in which it begins. The permissible error is not deducted.

Every window is verified first. The bill is complete only if no counter is
missing and the windows cover the whole period. Anything missing is listed with
the reason. Energy that was delivered twice is billed once. If the amount depends
on something that the signed data cannot decide, the bill names that assumption
beside its verdict.

For an interval meter, each interval is a window, and the readings are the
meter's own. --every divides the period into steps, which add up to the total.
Dates, days and months are in UTC unless you give --zone. Several meters give
one bill for a replaced meter, which lists any gap or overlap between them.

--tariffs gives the energy of each tariff period, in the local time of --zone.
A boundary inside an interval is refused. The file covers every time once:

  name,days,from,until
  peak,mon-fri,18:00,21:00
  off-peak,mon-fri,21:00,18:00
  off-peak,sat sun holiday,00:00,24:00
  holiday,2026-12-25

--out writes an interval meter's records with their proofs. From that file,
"lacre receipt verify" and the check page recompute the bill offline. The
command lists the hours outside the period that the file reveals.

For a charging station, the bill adds up the sessions that ended in the period
and names the register used. It is complete only if readings before and after
the period show that every page and every watt-hour is accounted for. Leave out
--from for a station's first bill.

--deliveries declares that each measurement is a separate delivery, as at a fuel
dispenser. The bill is then complete if every delivery has an undisputed value,
no counter is missing, no two equal recordings overlap, and a later sample or
heartbeat closes the period. Without --until, that period ends at the newest
heartbeat.

--all bills every waveform meter, interval meter and charging station separately,
in one pass over the blocks. With --json it prints one object per line.

Exit code: 0 if the bill is complete; 1 if a window is refuted; 2 if something
is missing, no replica is recent (see --stale), or the trust bundle is too old
to decide. With --strict, 1 also if a billed value may not be used.`,
		Example: `  lacre meter bill my-station --from 2026-01-01 --until 2026-02-01
  lacre meter bill my-station --from 2026-01-31T18:00:00Z --until 2026-01-31T19:30:00Z --csv
  lacre meter bill my-water-meter --sum volume --json
  lacre meter bill my-pump --deliveries --sum volume --from 2026-01-01 --until 2026-02-01
  lacre meter bill my-home --from 2026-03-01 --until 2026-04-01 --zone Europe/Berlin --every day
  lacre meter bill my-home --from 2026-03-01 --until 2026-04-01 --zone Europe/Berlin --tariffs tariffs.csv
  lacre meter bill my-home --from 2026-03-01 --until 2026-04-01 --zone Europe/Berlin --out bill.zip
  lacre meter bill old-meter new-meter --from 2026-01-01 --until 2026-02-01 --every 15m --csv
  lacre meter bill --all --from 2026-01-01 --until 2026-02-01 --csv`,
		RunE: func(c *cobra.Command, args []string) error { return runBill(c.Context(), a, &r, args) },
	})
	r.Flags(c)
	r.trust.Flags(c)
	r.StaleFlag(c, view.DefaultLimit)
	f := c.Flags()
	base.MomentVar(f, &r.from, "from", "beginning of the period (default: the meter's first reading)")
	base.MomentVar(f, &r.until, "until", "end of the period, exclusive (default: the meter's newest reading)")
	base.ValuesVar(c, &r.values, "sum", "`name` of a value to sum (repeatable; default: all energy values)")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	f.StringVar(&r.every, "every", "",
		"`length` of the steps: day, month, 1h, or minutes such as 15m (default: no steps)")
	f.StringVar(&r.tariffs, "tariffs", "", "`file` with a table of tariff periods; needs --zone")
	f.StringVarP(&r.out, "out", "o", "", "also write a ZIP `file` from which the customer recomputes the bill")
	f.BoolVar(&r.all, "all", false, "bill every electricity meter of the ledger; needs --csv or --json")
	f.BoolVar(&r.deliveries, "deliveries", false,
		"each measurement is a separate delivery; nothing flows between them")
	a.StrictFlag(c)
	a.Summarising(c)
	base.IgnoredWith(c, "csv", "details")
	base.Rare(c, "details", "deliveries")
	return c
}

// billRun holds the flags of "meter bill".
type billRun struct {
	queryFlags
	values     []string // --sum
	every      string
	tariffs    string
	out        string
	all        bool
	deliveries bool
}

// runBill prints one bill for meters, which replaced one another, or with --all a bill for each meter of the ledger.
func runBill(ctx context.Context, a *base.App, r *billRun, meters []string) error {
	if err := r.checkSelection(a, meters); err != nil {
		return err
	}
	if err := r.checkOut(a, meters); err != nil {
		return err
	}
	options, err := r.billOptions(a)
	if err != nil {
		return err
	}
	if err := r.checkPeriodAndFormat(a); err != nil {
		return err
	}
	present, err := r.ledger(a)
	if err != nil {
		return err
	}

	progressUnit := "counters"
	if r.all {
		progressUnit = "blocks"
	}
	bar := progress.New(a.Err, progressUnit)
	defer bar.Stop()
	printer := &billPrinter{app: a, flags: &r.queryFlags, options: options, bar: bar}

	var complete bool
	err = present.View(ctx, func(ctx context.Context, v *view.View) (err error) {
		ledger := bills.Ledger{Client: v, Trust: v.Trust, Progress: printer.showProgress}
		switch {
		case r.all:
			complete, err = printer.printAll(ctx, ledger)
		case r.out != "":
			complete, err = printer.printWithFile(ctx, ledger, meters[0], r.out)
		default:
			complete, err = printer.printOne(ctx, ledger, meters)
		}
		return err
	})
	switch {
	case errors.Is(err, bills.ErrNotDeliveries):
		return base.Usage("%w: leave out --deliveries", err)
	case errors.Is(err, bills.ErrNotIntervals):
		return base.Usage("%w: leave out --out", err)
	case errors.Is(err, blocks.ErrRefuted), errors.Is(err, history.ErrRefuted):
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	case err != nil:
		return base.Judged(ctx, err)
	case !complete:
		return a.Judge(&printer.result, base.ExitUndecidable) // the bill lists what is missing
	}
	return a.Judge(&printer.result, base.ExitOK)
}

// checkSelection fails unless the command line has either distinct meters, or --all and the flags that suit it.
func (r *billRun) checkSelection(a *base.App, meters []string) error {
	if !r.all {
		return checkMeters(meters)
	}
	switch {
	case r.deliveries:
		return base.Usage("--all bills only electricity meters: with --deliveries, give a METER")
	case len(meters) > 0:
		return base.Usage("give METER or --all, not both")
	case r.from == 0 || r.until == 0:
		return base.Usage("--all needs --from and --until")
	case r.every != "":
		return base.Usage("--all has no steps: leave out --every, and run the command for each period")
	case !r.csv && !a.JSON:
		return base.Usage("--all prints a table for programs: give --csv or --json")
	}
	return nil
}

func checkMeters(meters []string) error {
	if len(meters) == 0 {
		return base.Usage("give a METER, several meters that replaced one another, or --all")
	}
	for i, meter := range meters {
		if slices.Contains(meters[:i], meter) {
			return base.Usage("meter %s is given twice", meter)
		}
	}
	return nil
}

// billOptions returns the options that the flags select.
func (r *billRun) billOptions(a *base.App) (bills.Options, error) {
	options := bills.Options{
		FromUnixNano:  r.from,
		UntilUnixNano: r.until,
		Zone:          a.Zone.Given,
		Values:        r.values,
		Deliveries:    r.deliveries,
	}
	if r.every != "" {
		every, err := bills.ParseEvery(r.every)
		if err != nil {
			return bills.Options{}, base.Usage("--every: %w", err)
		}
		options.Every = every
	}
	if r.tariffs != "" {
		tariffs, err := r.readTariffs(a)
		if err != nil {
			return bills.Options{}, err
		}
		options.Tariffs = tariffs
	}
	return options, nil
}

// readTariffs reads the file of --tariffs, after checking that the other flags suit it.
func (r *billRun) readTariffs(a *base.App) (*bills.Tariffs, error) {
	if r.deliveries {
		return nil, base.Usage("deliveries cannot be divided into tariff periods: leave out --tariffs")
	}
	if a.Zone.Given == nil {
		return nil, base.Usage("tariff periods are in local time: give --zone, such as America/Sao_Paulo or UTC")
	}
	content, err := userfile.Read(r.tariffs, bills.MaxTariffsBytes)
	if err != nil {
		return nil, fmt.Errorf("--tariffs: %w", err)
	}
	tariffs, err := bills.ParseTariffs(content)
	if err != nil {
		return nil, fmt.Errorf("--tariffs: %s: %w", r.tariffs, err)
	}
	for _, title := range tariffs.Titles() {
		a.Say("note: %s: the title %.80q has no effect", r.tariffs, title)
	}
	return tariffs, nil
}

// A billPrinter reads bills from a ledger and prints them.
type billPrinter struct {
	app     *base.App
	flags   *queryFlags
	options bills.Options
	bar     *progress.Progress // must be stopped before any output, which would otherwise share its line
	result  base.Result
}

func (p *billPrinter) showProgress(done, total uint64) { p.bar.Set(int(done), int(total)) }

// printOne prints the joint bill of meters, and reports whether it is complete.
//
// A bill has one of two forms, whose CSV and JSON differ. The simple form, [measurements.Bill], is for one meter
// without --every, --tariffs or --deliveries, unless that is an interval meter. All other bills have the general
// form, [bills.Bill].
func (p *billPrinter) printOne(ctx context.Context, ledger bills.Ledger, meters []string) (complete bool, err error) {
	mayBeSimple := len(meters) == 1 && p.options.Every == 0 && p.options.Tariffs == nil && !p.options.Deliveries
	if mayBeSimple {
		query := p.flags.readerOptions(p.app, meters[0], ledger.Trust)
		query.Progress = p.showProgress
		bill, err := measurements.ReadBill(ctx, ledger.Client, query, p.options.Values)
		switch {
		case errors.Is(err, measurements.ErrIntervals):
			// It is an interval meter, so continue with the general form.
		case err != nil:
			return false, err
		default:
			return bill.Complete, p.printSimpleForm(bill)
		}
	}

	bill, err := ledger.Read(ctx, meters, p.options)
	if err != nil {
		return false, err
	}
	return bill.Complete, p.printGeneralForm(bill)
}

func (p *billPrinter) printSimpleForm(bill *measurements.Bill) error {
	p.bar.Stop()
	if bill.Windows > 0 {
		p.noteBill(bill.Meter, bill.Complete, bill.Assessment)
	} else { // the assessment is that of a window that was not billed
		p.noteBill(bill.Meter, bill.Complete, nil)
	}
	if !p.flags.csv {
		return printTotal(p.app, bill, bill.Complete, bill.Assessment)
	}
	p.sayLines(bill.Assumptions.Lines())
	return bill.WriteCSV(&base.PlainWriter{Out: p.app.Out})
}

func (p *billPrinter) printGeneralForm(bill *bills.Bill) error {
	p.bar.Stop()
	p.noteBill(bill.Meter, bill.Complete, bill.Assessment)
	if !p.flags.csv {
		return printTotal(p.app, bill, bill.Complete, bill.Assessment)
	}
	// Notes, problems and assumptions go to standard error, so that standard output has only the table.
	for _, note := range bill.Notes {
		p.app.Say("note: %s", note)
	}
	p.sayLines(bill.Problems())
	p.sayLines(bill.Assumptions.Lines())
	withSteps := len(bill.Steps) > 0
	table := p.newCSV(withSteps)
	writeErr := table.Write(bill)
	flushErr := table.Flush()
	return errors.Join(writeErr, flushErr)
}

func (p *billPrinter) sayLines(lines []string) {
	for _, line := range lines {
		p.app.Say("%s", line)
	}
}

func (p *billPrinter) newCSV(withSteps bool) *bills.CSV {
	out := &base.PlainWriter{Out: p.app.Out}
	if p.options.Tariffs != nil {
		return bills.NewTariffCSV(out, withSteps)
	}
	return bills.NewCSV(out, withSteps)
}

// printAll prints a bill for each electricity meter of the ledger, and reports whether all are complete.
func (p *billPrinter) printAll(ctx context.Context, ledger bills.Ledger) (complete bool, err error) {
	table := p.newTable()
	stopProgress := sync.OnceFunc(p.bar.Stop)
	summary, err := ledger.All(ctx, p.options, func(bill *bills.Bill) error {
		stopProgress()
		p.noteBill(bill.Meter, bill.Complete, bill.Assessment)
		return table.Write(bill)
	})
	stopProgress()
	if err != nil {
		if summary.Bills == 0 {
			return false, err
		}
		// Print the buffered bills too, so that the table does not end within a row.
		flushErr := table.Flush()
		err = fmt.Errorf("the table ends after %s: %w", plural.Count(summary.Bills, "meter"), err)
		return false, errors.Join(err, flushErr)
	}
	if err := table.Flush(); err != nil {
		return false, err
	}

	p.printSummary(summary)
	if summary.Bills == 0 {
		return false, errors.New("no waveform meter, interval meter or charging station was in service in this period")
	}
	return summary.Incomplete == 0, nil
}

// printSummary prints to standard error what --all has billed and what it has left out.
func (p *billPrinter) printSummary(s bills.Summary) {
	p.app.Say("bills: %d, of which %d incomplete; from %s in %s, as of %s",
		s.Bills, s.Incomplete, plural.Count(s.Samples, "sample"), plural.Count(s.Blocks, "certified block"),
		notation.Second(s.AsOf.UnixNano()))
	if s.Assuming > 0 {
		p.app.Say("bills that are complete only if their assumptions hold: %d", s.Assuming)
	}
	if s.Noted > 0 && p.flags.csv {
		p.app.Say("bills with notes, which only --json shows: %d", s.Noted)
	}
	if s.Others > 0 {
		p.app.Say("meters left out, because their module is not energy, interval or ocmf: %d", s.Others)
	}
	if s.Idle > 0 {
		p.app.Say("meters left out, because they have no data in this period and were not in service: %d", s.Idle)
	}
}

// A billTable is the buffered output of --all.
type billTable interface {
	Write(*bills.Bill) error
	Flush() error
}

func (p *billPrinter) newTable() billTable {
	if p.flags.csv {
		const withSteps = false
		return p.newCSV(withSteps)
	}
	buffer := bufio.NewWriter(p.app.Out)
	return jsonTable{buffer: buffer, encoder: escape.NewEncoder(buffer)}
}

// A jsonTable writes each bill as one line of JSON.
type jsonTable struct {
	buffer  *bufio.Writer
	encoder *json.Encoder // writes to buffer
}

func (t jsonTable) Write(bill *bills.Bill) error { return t.encoder.Encode(bill) }
func (t jsonTable) Flush() error                 { return t.buffer.Flush() }
