package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/indexer"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

func newDaily(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "daily",
		Short: "Write and check the daily files that everybody may see",
		Long: `The daily files say for each day and meter how much was measured and refused, how the values
were distributed, what is missing, and what is odd. The statistics page reads them.`,
	}, newDailyWrite(a), newDailyCheck(a), newDailyOutliers(a))
}

// dailyRun is the command line of `daily write` and `daily check`.
type dailyRun struct {
	replayRun
	follow bool
	every  time.Duration
}

// dayRead is a day as --json tells it.
type dayRead struct {
	Day          string   `json:"day"`
	Provisional  bool     `json:"provisional"`
	Meters       int      `json:"meters"`
	Measurements uint64   `json:"measurements"`
	Outliers     int      `json:"outliers,omitempty"`
	Different    []string `json:"different,omitempty"` // files, by "daily check"
}

func dayReadOf(d *indexer.Day) dayRead {
	t := d.Summary.Totals
	return dayRead{Day: d.Summary.Day, Provisional: d.Summary.Provisional, Meters: t.Meters,
		Measurements: t.Measured + t.Refused + t.Late}
}

func newDailyWrite(a *app) *cobra.Command {
	var r dailyRun
	c := a.reading(&cobra.Command{
		Use:   "write DIR",
		Short: "Write the daily files of a ledger",
		Long: `Reads the ledger and writes one file for each meter and day, one with all meters, and one
with what needs attention. Run it again to add newer days: it continues where it ended.

A day is closed once no late sample can be added to it any more; its files then never
change, and anybody who may read the measurements gets the same bytes. Days that can
still change are written too, and are marked as provisional. Days are UTC days; with
--zone, --from and --until select all that overlap the local period.

Every block must be certified. The signatures of meters and endorsers are not verified
again; "lacre audit" does that.

--ledger names a replica's data directory (of a stopped replica, or a copy), or HOST:PORT
of a running one. If only observers may read measurements, give your key with --as.`,
		Example: `  lacre daily write statistics
  lacre daily write statistics --follow --every 5m
  lacre daily write statistics --from 2026-01-01 --until 2026-02-01 --ledger copy/data --trust trust`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runDailyWrite(c.Context(), &r, args[0]) },
	})
	r.dailyFlags(c)
	c.Flags().BoolVar(&r.follow, "follow", false, "continue with new blocks, until interrupted")
	durationVar(c.Flags(), &r.every, "every", time.Minute, "with --follow: how often to look for more")
	return c
}

func (r *dailyRun) dailyFlags(c *cobra.Command) {
	r.flags(c)
	f := c.Flags()
	momentVar(f, &r.from, "from", "first day (default: the day after the newest that is there, or the ledger's first)")
	momentVar(f, &r.until, "until", "day after the last")
}

func (r *dailyRun) options(ctx context.Context, zone *time.Location) (o indexer.Options, err error) {
	if err := checkPeriod(r.from, r.until); err != nil {
		return o, err
	}
	if day := int64(24 * time.Hour); zone != nil { // the files keep UTC days: take all that overlap the period
		r.from, r.until = r.from/day*day, (r.until+day-1)/day*day
	}
	for name, at := range map[string]int64{"from": r.from, "until": r.until} {
		if at%int64(24*time.Hour) != 0 {
			return o, usage("--%s is within a day; days begin at midnight UTC, so write a date alone", name)
		}
	}
	if r.from != 0 {
		o.From = time.Unix(0, r.from).UTC()
	}
	if r.until != 0 {
		o.Until = time.Unix(0, r.until).UTC()
	}
	o.Trust, _, err = r.begin(ctx)
	return o, err
}

func (a *app) runDailyWrite(ctx context.Context, r *dailyRun, dir string) (err error) {
	if r.follow && r.every <= 0 {
		return usage("--every is %v; want more than 0", r.every)
	}
	o, err := r.options(ctx, a.zone.given)
	if err != nil {
		return err
	}
	d, err := indexer.OpenDirectory(dir, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	next, kept, err := d.Next()
	if err != nil {
		return err
	}
	if o.Kept = kept; o.From.IsZero() {
		o.From = next
	}
	if r.follow {
		o.Every, o.Failed = r.every, func(err error) { a.say("the ledger cannot be read, trying again: %v", err) }
	}
	bar := a.blocksBar(&o)
	defer bar.Stop()
	days, provisional := 0, 0
	err = r.ask(ctx, r.ledger, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		return indexer.Read(ctx, client, o, func(day *indexer.Day) error {
			if err := d.Write(day); err != nil {
				return err
			}
			if day.Summary.Provisional {
				provisional++
			} else {
				days++
			}
			if r.follow || a.json {
				bar.Stop()
				return a.print(dayReadOf(day), dayReadOf(day).String())
			}
			return nil
		})
	})
	bar.Stop()
	if other := (*indexer.OtherFileError)(nil); errors.As(err, &other) {
		return &exitError{code: ExitRefuted, err: err}
	}
	if err == nil && !a.json && !r.follow {
		a.say("%d closed days and %d that can still change were written to %s", days, provisional, dir)
	}
	return err
}

func (d dayRead) String() string {
	text := fmt.Sprintf("%s  %d measurements of %d meters", d.Day, d.Measurements, d.Meters)
	if d.Provisional {
		text += ", can still change"
	}
	return text + "\n"
}

func (a *app) blocksBar(o *indexer.Options) *progress.Progress {
	bar := progress.New(a.err, "blocks")
	o.Progress = func(p indexer.Progress) { bar.Set(int(p.Height+1), int(p.Newest+1)) }
	return bar
}

func newDailyCheck(a *app) *cobra.Command {
	var r dailyRun
	c := a.reading(&cobra.Command{
		Use:   "check DIR",
		Short: "Check daily files by making them again from the ledger",
		Long: `Reads the ledger, makes the files of each closed day in DIR again, and compares them byte
for byte. So an observer checks what somebody else publishes. Nothing is written.

Exit code: 0 all are the same; 1 some differ, are missing, or are too many.`,
		Example: `  lacre daily check statistics
  lacre daily check statistics --from 2026-01-31 --until 2026-02-01 --json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runDailyCheck(c.Context(), &r, args[0]) },
	})
	r.dailyFlags(c)
	return c
}

// dailyCheck is what `daily check` prints.
type dailyCheck struct {
	Days      int      `json:"days"`
	Different []string `json:"different"` // files
	// Older days do not say what speaks against measurements: an older release wrote them.
	Older []string `json:"older,omitempty"`
	// Unassessed days have no file that lists contested and corrected measurements.
	Unassessed []string `json:"unassessed,omitempty"`
}

func (a *app) runDailyCheck(ctx context.Context, r *dailyRun, dir string) error {
	o, err := r.options(ctx, a.zone.given)
	if err != nil {
		return err
	}
	d, err := indexer.OpenDirectory(dir, false)
	if err != nil {
		return fmt.Errorf("%w\n       Remedy: give the directory that \"lacre daily write\" made, or a copy of it", err)
	}
	spans := d.Index().Spans
	if len(spans) == 0 {
		return fmt.Errorf("%s has no closed day: there is nothing to compare yet", dir)
	}
	first, err := daily.ParseDay(spans[0].First)
	if err != nil {
		return err
	}
	last, err := daily.ParseDay(spans[len(spans)-1].Last)
	if err != nil {
		return err
	}
	if o.From.Before(first) {
		o.From = first
	}
	if end := last.AddDate(0, 0, 1); o.Until.IsZero() || o.Until.After(end) {
		o.Until = end
	}
	bar := a.blocksBar(&o)
	defer bar.Stop()
	result := dailyCheck{Different: []string{}}
	err = r.ask(ctx, r.ledger, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		return indexer.Read(ctx, client, o, func(day *indexer.Day) error {
			if day.Summary.Provisional || !d.Has(day.Summary.Day) {
				return nil
			}
			different, err := d.Compare(day)
			result.Days, result.Different = result.Days+1, append(result.Different, different...)
			return err
		})
	})
	bar.Stop()
	if err != nil {
		return err
	}
	if result.Older, err = d.Older(); err != nil {
		return err
	}
	if result.Unassessed, err = d.Unassessed(); err != nil {
		return err
	}
	if n := len(result.Unassessed); n > 0 {
		a.say("%d days do not list contested and corrected measurements; \"lacre daily write --from %s\" adds that",
			n, result.Unassessed[0])
	}
	var b strings.Builder
	if n := len(result.Older); n > 0 {
		fmt.Fprintf(&b, "%d days do not say whether a seal was broken or an approval withdrawn, %s the first: an "+
			"older release wrote them\n", n, result.Older[0])
	}
	for _, name := range result.Different {
		fmt.Fprintf(&b, "different: %s\n", name)
	}
	fmt.Fprintf(&b, "%d days compared, %d files differ\n", result.Days, len(result.Different))
	if err := a.print(result, b.String()); err != nil {
		return err
	}
	if len(result.Different) > 0 {
		return exit(ExitRefuted)
	}
	return nil
}

// dailyOdd is what `daily outliers` prints.
type dailyOdd struct {
	*daily.Outliers
	Objections []daily.Objection `json:"objections,omitzero"`
}

func newDailyOutliers(a *app) *cobra.Command {
	return a.reading(&cobra.Command{
		Use:   "outliers DIR [DAY]",
		Short: "List what needs attention on a day",
		Long: `Reads the daily files, and lists what was stated against measurements of a day, such as a
broken seal or a withdrawn approval. Then comes what is odd, the most striking first:
endorsers that disagree, missing measurements, silent meters, values that pile up at a
limit, changed distributions and refusal rates. That something is odd proves nothing
against anybody.

The default is the newest closed day.`,
		Example: `  lacre daily outliers statistics
  lacre daily outliers statistics 2026-01-31 --json`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(_ *cobra.Command, args []string) error {
			files := daily.Open(os.DirFS(args[0]))
			index, err := files.Index()
			if err != nil {
				return fmt.Errorf("%w\n       Remedy: give the directory that \"lacre daily write\" made", err)
			}
			if len(args) == 1 {
				if len(index.Spans) == 0 {
					return usage("no day is closed yet: give one of %s", strings.Join(index.Provisional, ", "))
				}
				args = append(args, index.Spans[len(index.Spans)-1].Last)
			}
			odd, err := files.Outliers(args[1])
			if err != nil {
				return err
			}
			day, err := files.Summary(args[1])
			if err != nil {
				return err
			}
			var b strings.Builder
			for _, o := range day.Objections {
				fmt.Fprintf(&b, "%s\n", o)
			}
			for _, o := range odd.Outliers {
				fmt.Fprintf(&b, "%s  %s\n  %s.\n  It may be nobody's fault: %s\n", o.Meter, o.Kind, o.What, o.Innocent)
			}
			fmt.Fprintf(&b, "%s: %d outliers\n", odd.Day, len(odd.Outliers))
			return a.print(dailyOdd{odd, day.Objections}, b.String())
		},
	})
}
