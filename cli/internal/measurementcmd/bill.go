package measurementcmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/notation"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/blocks"
	"github.com/lacre-metrology/lacre/internal/objections"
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
the reason. Energy that was delivered twice is billed once.

For an interval meter, each interval is a window, and the readings are the
meter's own. --every divides the period into steps, which add up to the total.
Dates, days and months are in UTC unless you give --zone. Several meters give
one bill for a replaced meter, which lists any gap or overlap between them.

For a charging station, the bill adds up the sessions that ended in the period
and names the register used. It is complete only if readings before and after
the period show that every page and every watt-hour is accounted for. Leave out
--from for a station's first bill.

--deliveries declares that each measurement is a separate delivery, as at a fuel
dispenser. The bill is then complete if every delivery has an undisputed value,
no counter is missing, and a later sample or heartbeat closes the period.
Without --until, that period ends at the newest heartbeat.

--all bills every waveform meter, interval meter and charging station separately,
in one pass over the blocks. With --json it prints one object per line.

Exit code: 0 if the bill is complete; 1 if a window is refuted; 2 if something
is missing or the trust bundle is too old to decide.`,
		Example: `  lacre meter bill my-station --from 2026-01-01 --until 2026-02-01
  lacre meter bill my-station --from 2026-01-31T18:00:00Z --until 2026-01-31T19:30:00Z --csv
  lacre meter bill my-water-meter --sum volume --json
  lacre meter bill my-pump --deliveries --sum volume --from 2026-01-01 --until 2026-02-01
  lacre meter bill my-home --from 2026-03-01 --until 2026-04-01 --zone Europe/Berlin --every day
  lacre meter bill old-meter new-meter --from 2026-01-01 --until 2026-02-01 --every 15m --csv
  lacre meter bill --all --from 2026-01-01 --until 2026-02-01 --csv`,
		RunE: func(c *cobra.Command, args []string) error { return runBill(c.Context(), a, &r, args) },
	})
	r.Flags(c)
	r.trust.Flags(c)
	f := c.Flags()
	base.MomentVar(f, &r.from, "from", "beginning of the period (default: the meter's first reading)")
	base.MomentVar(f, &r.until, "until", "end of the period, exclusive (default: the meter's newest reading)")
	base.ValuesVar(c, &r.values, "sum", "`name` of a value to sum (repeatable; default: all energy values)")
	base.Alias(f, "sum", "value")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	f.StringVar(&r.every, "every", "", "length of the steps: day, month, 1h, or minutes such as 15m (default: no steps)")
	f.BoolVar(&r.all, "all", false, "bill every electricity meter of the ledger; needs --csv or --json")
	f.BoolVar(&r.deliveries, "deliveries", false, "each measurement is a separate delivery; nothing flows between them")
	return c
}

// billRun holds the flags of "meter bill".
type billRun struct {
	measurementsRun
	values     []string
	every      string
	all        bool
	deliveries bool
}

// check returns the options that the flags select.
func (r *billRun) check(a *base.App, meters []string) (o bills.Options, err error) {
	o = bills.Options{FromUnixNano: r.from, UntilUnixNano: r.until, Zone: a.Zone.Given, Values: r.values,
		Deliveries: r.deliveries}
	switch {
	case r.all && r.deliveries:
		return o, base.Usage("--all bills only electricity meters: with --deliveries, give a METER")
	case r.all && len(meters) > 0:
		return o, base.Usage("give METER or --all, not both")
	case r.all && (r.from == 0 || r.until == 0):
		return o, base.Usage("--all needs --from and --until")
	case r.all && r.every != "":
		return o, base.Usage("--all has no steps: leave out --every, and run the command for each period")
	case r.all && !r.csv && !a.JSON:
		return o, base.Usage("--all prints a table for programs: give --csv or --json")
	case !r.all && len(meters) == 0:
		return o, base.Usage("give a METER, several meters that replaced one another, or --all")
	}
	for i, meter := range meters {
		if slices.Contains(meters[:i], meter) {
			return o, base.Usage("meter %s is given twice", meter)
		}
	}
	if r.every != "" {
		if o.Every, err = bills.ParseEvery(r.every); err != nil {
			return o, base.Usage("--every: %w", err)
		}
	}
	return o, nil
}

func runBill(ctx context.Context, a *base.App, r *billRun, meters []string) error {
	period, err := r.check(a, meters)
	if err != nil {
		return err
	}
	o, err := measurementsOptions(ctx, a, &r.measurementsRun, strings.Join(meters, " "))
	if err != nil {
		return err
	}
	label := "counters"
	if r.all {
		label = "blocks"
	}
	bar := progress.New(a.Err, label)
	defer bar.Stop()
	o.Progress = func(done, total uint64) { bar.Set(int(done), int(total)) }
	complete := false
	err = r.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		ledger := bills.Ledger{Client: client, Trust: o.Trust, Progress: o.Progress}
		if r.all {
			complete, err = r.printAll(ctx, a, ledger, period, bar.Stop)
			return err
		}
		if o.Reveals, err = base.Present(client).Reveals(ctx, o.Trust); err != nil {
			return err
		}
		if ledger.Reveals, err = objections.Of(o.Reveals); err != nil {
			return err
		}
		if len(meters) == 1 && period.Every == 0 && !r.deliveries {
			b, err := measurements.ReadBill(ctx, client, o, r.values)
			if err == nil {
				bar.Stop()
				complete = b.Complete
				if r.csv {
					return b.WriteCSV(&base.PlainWriter{Out: a.Out})
				}
				return a.Print(b, b.String())
			}
			if !errors.Is(err, measurements.ErrIntervals) {
				return err
			}
		}
		b, err := ledger.Read(ctx, meters, period)
		if err != nil {
			return err
		}
		bar.Stop()
		complete = b.Complete
		return r.print(a, b)
	})
	switch {
	case errors.Is(err, bills.ErrNotDeliveries):
		return base.Usage("%w: leave out --deliveries", err)
	case errors.Is(err, blocks.ErrRefuted), errors.Is(err, history.ErrRefuted):
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	case err != nil:
		return base.Judged(ctx, err)
	case !complete:
		return base.Exit(base.ExitUndecidable)
	}
	return nil
}

func (r *billRun) print(a *base.App, b *bills.Bill) error {
	if !r.csv {
		return a.Print(b, b.String())
	}
	for _, note := range b.Notes {
		a.Say("note: %s", note)
	}
	for _, problem := range b.Problems() {
		a.Say("%s", problem)
	}
	out := bills.NewCSV(&base.PlainWriter{Out: a.Out}, len(b.Steps) > 0)
	return errors.Join(out.Write(b), out.Flush())
}

// printAll prints the bills of all meters, and reports whether all are complete. It calls the last argument before
// each bill.
func (r *billRun) printAll(ctx context.Context, a *base.App, ledger bills.Ledger, o bills.Options,
	stopProgress func()) (complete bool, err error) {
	var write func(*bills.Bill) error
	var flush func() error
	if r.csv {
		out := bills.NewCSV(&base.PlainWriter{Out: a.Out}, false)
		write, flush = out.Write, out.Flush
	} else {
		out := bufio.NewWriter(a.Out)
		lines := json.NewEncoder(out)
		write, flush = func(b *bills.Bill) error { return lines.Encode(b) }, out.Flush
	}
	stopProgress = sync.OnceFunc(stopProgress)
	s, err := ledger.All(ctx, o, func(b *bills.Bill) error {
		stopProgress()
		return write(b)
	})
	if stopProgress(); err != nil {
		if s.Bills > 0 {
			err = errors.Join(fmt.Errorf("the table ends after %d meters: %w", s.Bills, err), flush())
		}
		return false, err
	}
	if err := flush(); err != nil {
		return false, err
	}
	a.Say("bills: %d, of which %d incomplete; from %d samples in %d certified blocks, as of %s", s.Bills, s.Incomplete,
		s.Samples, s.Blocks, notation.Second(s.AsOf.UnixNano()))
	if s.Noted > 0 && r.csv {
		a.Say("bills with notes, which only --json shows: %d", s.Noted)
	}
	if s.Others > 0 {
		a.Say("meters left out, because their module is not energy, interval or ocmf: %d", s.Others)
	}
	if s.Idle > 0 {
		a.Say("meters left out, because they have no data in this period and were not in service: %d", s.Idle)
	}
	if s.Bills == 0 {
		return false, errors.New("no waveform meter, interval meter or charging station was in service in this period")
	}
	return s.Incomplete == 0, nil
}
