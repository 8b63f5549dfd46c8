package auditor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/indexer"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	ledgerblocks "github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// NewDaily returns the command "lacre daily".
func NewDaily(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "daily",
		Short: "Write and check the public daily statistics",
		Long: `The daily files contain statistics for each day and meter: the numbers of
measurements and refusals, the distribution of values, missing samples and
outliers. The web site's statistics page is built from them.`,
	}, newDailyWrite(a), newDailyCheck(a), newDailyList(a), newDailyOutliers(a))
}

// dailyRun holds the flags of "daily write" and "daily check".
type dailyRun struct {
	base.ReplayRun
	follow bool
	every  time.Duration
}

// dayRead is the JSON output for one day.
type dayRead struct {
	Day          string   `json:"day"`
	Provisional  bool     `json:"provisional"`
	Meters       int      `json:"meters"`
	Measurements uint64   `json:"measurements"`
	Outliers     int      `json:"outliers,omitempty"`
	Different    []string `json:"different,omitempty"` // files that differ, for "daily check"
}

func dayReadOf(d *indexer.Day) dayRead {
	t := d.Summary.Totals
	return dayRead{Day: d.Summary.Day, Provisional: d.Summary.Provisional, Meters: t.Meters,
		Measurements: t.Measured + t.Refused + t.Late}
}

func newDailyWrite(a *base.App) *cobra.Command {
	var r dailyRun
	c := a.Reading(&cobra.Command{
		Use:   "write DIR",
		Short: "Write the daily files of a ledger",
		Long: `Reads the ledger and writes, for each day, one file per meter, a summary of all
meters, and a list of what needs attention. Run it again to add newer days; it
continues where it stopped.

A day is closed once no late sample can be added to it. Its files then never
change, and anyone who may read the measurements can reproduce them byte for
byte. Days that are still open are written too, and marked as provisional. Days
are in UTC. With --zone, --from and --until select every UTC day that overlaps
the local period.

Every block must be certified. The signatures of meters and endorsers are not
verified again; use "lacre audit" for that. The ledger must contain the blocks
that closed the days in DIR. If a recovery has dropped one, the command stops,
even with --follow, and changes nothing: write to a new directory.

--ledger is the HOST:PORT of a running replica, or the data directory of a
stopped replica or a copy of it. If only observers may read measurements, give
your key with --as.

Exit code: 0 if the days were written; 1 if a closed day in DIR differs from
the ledger, or its block was dropped; 2 if the ledger ends before a closed day
in DIR, or the keys in force do not confirm it, as in an old copy.`,
		Example: `  lacre daily write statistics
  lacre daily write statistics --follow --every 5m
  lacre daily write statistics --from 2026-01-01 --until 2026-02-01 --ledger copy/data --trust trust`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runDailyWrite(c.Context(), a, &r, args[0]) },
	})
	r.dailyFlags(a, c)
	c.Flags().BoolVar(&r.follow, "follow", false, "keep reading new blocks until interrupted")
	base.DurationVar(c.Flags(), &r.every, "every", time.Minute, "with --follow: how often to check for new blocks")
	base.OnlyWith(c, "follow", "every")
	return c
}

func (r *dailyRun) dailyFlags(a *base.App, c *cobra.Command) {
	replayFlags(a, c, &r.ReplayRun)
	f := c.Flags()
	base.MomentVar(f, &r.From, "from",
		"first day (default: the day after the newest one written, or the ledger's first day)")
	base.MomentVar(f, &r.Until, "until", "end of the period, exclusive")
}

func (r *dailyRun) options(ctx context.Context, zone *time.Location) (o indexer.Options, err error) {
	if err := drafting.CheckPeriod(r.From, r.Until); err != nil {
		return o, err
	}
	if day := int64(24 * time.Hour); zone != nil { // the files cover UTC days: select all that overlap the period
		r.From, r.Until = r.From/day*day, (r.Until+day-1)/day*day
	}
	for name, at := range map[string]int64{"from": r.From, "until": r.Until} {
		if at%int64(24*time.Hour) != 0 {
			return o, base.Usage("--%s is within a day; days begin at midnight UTC, so give a date without a time", name)
		}
	}
	if r.From != 0 {
		o.From = time.Unix(0, r.From).UTC()
	}
	if r.Until != 0 {
		o.Until = time.Unix(0, r.Until).UTC()
	}
	o.Trust, _, err = r.Begin(ctx)
	return o, err
}

func runDailyWrite(ctx context.Context, a *base.App, r *dailyRun, dir string) (err error) {
	if r.follow && r.every <= 0 {
		return base.Usage("--every is %v; want more than 0", r.every)
	}
	if r.follow {
		a.QueueErr()
		a.QueueOut() // the result is in the files
	}
	o, err := r.options(ctx, a.Zone.Given)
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
		return dailyWriteExit(ctx, err)
	}
	o.Kept = kept
	if o.From.IsZero() {
		o.From = next
	}
	if r.follow {
		o.Every, o.Failed = r.every, func(err error) { a.Say("the ledger cannot be read, trying again: %v", err) }
	}
	bar := blocksBar(a, &o)
	defer bar.Stop()
	days, provisional := 0, 0
	err = r.Audited().Ask(ctx, r.Ledger, func(ctx context.Context, v *view.View) error {
		return indexer.Read(ctx, v, o, func(day *indexer.Day) error {
			if err := d.Write(day); err != nil {
				return err
			}
			if day.Summary.Provisional {
				provisional++
			} else {
				days++
			}
			if r.follow || a.JSON {
				bar.Stop()
				return a.Print(dayReadOf(day), escape.Fields(dayReadOf(day)).String())
			}
			return nil
		})
	})
	bar.Stop()
	if err == nil && !a.JSON && !r.follow {
		a.Say("%s and %d that can still change were written to %s", plural.Count(days, "closed day"), provisional, dir)
	}
	return dailyWriteExit(ctx, err)
}

// dailyWriteExit adds the exit code to an error of "daily write".
func dailyWriteExit(ctx context.Context, err error) error {
	if _, differs := errors.AsType[*indexer.OtherFileError](err); differs {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	if errors.Is(err, history.ErrUndecided) || errors.Is(err, ledgerblocks.ErrUntrusted) {
		return base.Undecided(ctx, remedy.With(err, `run "lacre trust update", and read a replica that is up to date`))
	}
	return err
}

func (d dayRead) String() string {
	text := fmt.Sprintf("%s  %s of %s", d.Day, plural.Count(d.Measurements, "measurement"),
		plural.Count(d.Meters, "meter"))
	if d.Provisional {
		text += ", can still change"
	}
	return text + "\n"
}

func blocksBar(a *base.App, o *indexer.Options) *progress.Progress {
	bar := progress.New(a.Err, "blocks")
	o.Progress = func(p indexer.Progress) { bar.Set(int(p.Height+1), int(p.Newest+1)) }
	return bar
}

func newDailyCheck(a *base.App) *cobra.Command {
	var r dailyRun
	c := a.Reading(&cobra.Command{
		Use:   "check DIR",
		Short: "Check daily files by regenerating them from the ledger",
		Long: `Regenerates the files of each closed day in DIR from the ledger and compares
them byte for byte. An observer can use this to check statistics that another
party publishes. Provisional days and counter-proofs are not compared. Nothing
is written.

Exit code: 0 if all files match; 1 if a file differs, is missing or should not
exist; 2 if a day that DIR publishes as closed could not be compared, the
period has no such day, or the ledger ends under replaced keys.`,
		Example: `  lacre daily check statistics
  lacre daily check statistics --from 2026-01-31 --until 2026-02-01 --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runDailyCheck(c.Context(), a, &r, args[0]) },
	})
	r.dailyFlags(a, c)
	return a.Summarising(c)
}

// dailyCheck is the output of "daily check".
type dailyCheck struct {
	Days      int      `json:"days"`
	Different []string `json:"different"` // names of the files that differ
	// NotCompared lists the days that are published as closed, but that the ledger has not closed or the index lacks.
	NotCompared []string `json:"not_compared,omitempty"`
	// Older lists the days that an earlier release wrote, whose files do not list objections to measurements.
	Older []string `json:"older,omitempty"`
	// Estimated lists the days that an earlier release wrote, whose quantiles and combined histograms are estimates.
	Estimated []string `json:"estimated,omitempty"`
	// Unassessed lists the days that have no file of contested and corrected measurements.
	Unassessed []string `json:"unassessed,omitempty"`
	// Uninspected lists the days that have no file of flags on lanes, parameter changes and corrections.
	Uninspected []string `json:"uninspected,omitempty"`
	// Unconfirmed is a notice that only replaced keys certify the ledger (rule B6).
	Unconfirmed string `json:"unconfirmed,omitempty"`
}

func runDailyCheck(ctx context.Context, a *base.App, r *dailyRun, dir string) error {
	o, err := r.options(ctx, a.Zone.Given)
	if err != nil {
		return err
	}
	d, err := indexer.OpenDirectory(dir, false)
	if err != nil {
		return remedy.With(err, dailyRemedy+", or a copy of it")
	}
	spans := d.Index().Spans
	if len(spans) == 0 {
		return fmt.Errorf("%s has no closed day: there is nothing to compare yet", dir)
	}
	published, err := publishedDays(os.DirFS(dir), spans, o.From, o.Until)
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	result := dailyCheck{Different: []string{}, NotCompared: published}
	if err := r.compare(ctx, a, d, o, &result); err != nil {
		return err
	}
	if result.Days > 0 {
		if err := result.noteOlderDays(d); err != nil {
			return err
		}
	}
	if !a.Brief() {
		for _, note := range result.supplementNotes() {
			a.Say("%s", note)
		}
	}
	if err := printResult(a, &r.Trust, result, escape.Fields(&result).text(),
		summariseDailyCheck(&result)); err != nil {
		return err
	}
	verdict, _ := result.judge()
	return base.Exit(base.ExitOf(verdict))
}

// judge returns the verdict and the conclusion.
func (c *dailyCheck) judge() (receipt.Verdict, string) {
	switch {
	case len(c.Different) > 0:
		return receipt.Refuted, plural.Phrase(len(c.Different), "file differs", "files differ") + " from the ledger"
	case len(c.NotCompared) > 0:
		return receipt.Undecidable, plural.Count(len(c.NotCompared), "day") + " could not be compared"
	case c.Days == 0:
		return receipt.Undecidable, "no day was compared"
	}
	return ledgerblocks.Qualify(receipt.Verified, "the compared files match the ledger", c.Unconfirmed)
}

// compare regenerates the days in result.NotCompared, and removes each one from that list once it is compared.
func (r *dailyRun) compare(ctx context.Context, a *base.App, d *indexer.Directory, o indexer.Options,
	result *dailyCheck) (err error) {
	days := result.NotCompared
	if len(days) == 0 {
		return nil
	}
	if o.From, err = daily.ParseDay(days[0]); err != nil {
		return err
	}
	last, err := daily.ParseDay(days[len(days)-1])
	if err != nil {
		return err
	}
	o.Until = last.AddDate(0, 0, 1)
	o.Unconfirmed = func(notice string) { result.Unconfirmed = notice }
	bar := blocksBar(a, &o)
	defer bar.Stop()

	return r.Audited().Ask(ctx, r.Ledger, func(ctx context.Context, v *view.View) error {
		return indexer.Read(ctx, v, o, func(day *indexer.Day) error {
			at := slices.Index(result.NotCompared, day.Summary.Day)
			if at < 0 || day.Summary.Provisional || !d.Has(day.Summary.Day) {
				return nil
			}
			different, err := d.Compare(day)
			if err != nil {
				return err
			}
			result.Days++
			result.NotCompared = slices.Delete(result.NotCompared, at, at+1)
			for _, name := range different {
				if !slices.Contains(result.Different, name) {
					result.Different = append(result.Different, name)
				}
			}
			return nil
		})
	})
}

// noteOlderDays lists the days that lack what later releases have added.
func (c *dailyCheck) noteOlderDays(d *indexer.Directory) (err error) {
	if c.Older, err = d.Older(); err != nil {
		return err
	}
	if c.Estimated, err = d.Estimated(); err != nil {
		return err
	}
	if c.Unassessed, err = d.Unassessed(); err != nil {
		return err
	}
	c.Uninspected, err = d.Uninspected()
	return err
}

// notComparedReason says why a day is in dailyCheck.NotCompared.
const notComparedReason = "published as closed, but this ledger has not closed it or index.json does not list it"

// supplementNotes describes what "daily write" can add to the days of an earlier release.
func (c *dailyCheck) supplementNotes() []string {
	var notes []string
	if n := len(c.Estimated); n > 0 {
		notes = append(notes, fmt.Sprintf(
			`%s only estimates of the quantiles and of the histogram of all meters, starting with %s; `+
				`"lacre daily write" gives exact figures in a new directory`,
			plural.Phrase(n, "day has", "days have"), c.Estimated[0]))
	}
	if n := len(c.Unassessed); n > 0 {
		notes = append(notes, fmt.Sprintf(
			`%s not list contested and corrected measurements; "lacre daily write --from %s" adds that`,
			plural.Phrase(n, "day does", "days do"), shell.Quoted(c.Unassessed[0])))
	}
	if n := len(c.Uninspected); n > 0 {
		notes = append(notes, fmt.Sprintf(
			`%s the flags for sites, parameters and corrections; "lacre daily write --from %s" adds them`,
			plural.Phrase(n, "day lacks", "days lack"), shell.Quoted(c.Uninspected[0])))
	}
	return notes
}

// olderNote describes the days that list no objections. It returns "" if there are no such days.
func (c *dailyCheck) olderNote() string {
	if len(c.Older) == 0 {
		return ""
	}
	return fmt.Sprintf(
		"%s not list broken seals or withdrawn approvals, starting with %s: an older release wrote them",
		plural.Phrase(len(c.Older), "day does", "days do"), c.Older[0])
}

func (c *dailyCheck) text() string {
	var b strings.Builder
	if c.Unconfirmed != "" {
		fmt.Fprintln(&b, c.Unconfirmed)
	}
	if note := c.olderNote(); note != "" {
		fmt.Fprintln(&b, note)
	}
	for _, name := range c.Different {
		escape.Fprintf(&b, "different: %s\n", name)
	}
	for _, day := range c.NotCompared {
		escape.Fprintf(&b, "not compared: %s is %s\n", day, notComparedReason)
	}
	fmt.Fprintf(&b, "%s compared, %s", plural.Count(c.Days, "day"),
		plural.Phrase(len(c.Different), "file differs", "files differ"))
	if c.Unconfirmed != "" {
		b.WriteString("; the ledger is not confirmed")
	}
	return b.String() + "\n"
}

// dailyOdd is the output of "daily outliers".
type dailyOdd struct {
	*daily.Outliers
	Objections []daily.Objection `json:"objections,omitzero"`
	Flags      []daily.Outlier   `json:"flags,omitzero"` // absent for a day that an earlier release wrote
}

func newDailyOutliers(a *base.App) *cobra.Command {
	c := a.Reading(&cobra.Command{
		Use:     "outliers DIR [DAY]",
		Aliases: []string{"show"},
		Short:   "List what needs attention on a day",
		Long: `Reads the daily files and lists the objections to a day's measurements, such as
a broken seal or a withdrawn approval. It then lists the outliers: endorsers
that disagree, missing measurements, silent meters, values that cluster at a
limit, changed distributions and refusal rates, lanes that differ from the rest
of their site, parameter changes and corrections. An outlier is a reason to
inspect the meter, not a finding.

DAY defaults to the newest closed day.`,
		Example: `  lacre daily outliers statistics
  lacre daily outliers statistics 2026-01-31 --json`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(_ *cobra.Command, args []string) error {
			files := daily.Open(os.DirFS(args[0]))
			index, err := files.Index()
			if err != nil {
				return remedy.With(err, dailyRemedy)
			}
			if len(args) == 1 {
				if len(index.Spans) == 0 {
					return base.Usage("no day is closed yet: give one of %s", strings.Join(index.Provisional, ", "))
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
			inspections, err := files.Inspections(args[1])
			if errors.Is(err, fs.ErrNotExist) {
				a.Say("this day lacks the flags for sites, parameters and corrections; "+
					"\"lacre daily write --from %s\" adds them", shell.Quoted(args[1]))
			} else if err != nil {
				return err
			}
			all := slices.Concat(odd.Outliers, inspections.Flags)
			var b strings.Builder
			for _, o := range day.Objections {
				escape.Fprintf(&b, "%s\n", escape.Report(o))
			}
			for _, o := range all {
				escape.Fprintf(&b, "%s  %s\n  %s.\n  Possible innocent explanation: %s\n",
					o.Meter, o.Kind, o.What, o.Innocent)
			}
			escape.Fprintf(&b, "%s: %s\n", odd.Day, plural.Count(len(all), "outlier"))
			return a.Answer(dailyOdd{odd, day.Objections, inspections.Flags}, b.String(), summariseDay(day, all))
		},
	})
	return a.Summarising(c)
}

// dailyRemedy is the remedy for a directory without a readable index.
const dailyRemedy = `give the directory that "lacre daily write" created`

func newDailyList(a *base.App) *cobra.Command {
	return a.Reading(&cobra.Command{
		Use:     "list DIR",
		Short:   "List the days that a directory of daily files has",
		Example: "  lacre daily list statistics",
		Args:    base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			index, err := daily.Open(os.DirFS(args[0])).Index()
			if err != nil {
				return remedy.With(err, dailyRemedy)
			}
			var b strings.Builder
			for _, span := range index.Spans {
				escape.Fprintf(&b, "closed       %s to %s\n", span.First, span.Last)
			}
			for _, day := range index.Provisional {
				escape.Fprintf(&b, "provisional  %s\n", day)
			}
			return a.Print(index, cmp.Or(b.String(), "no day has been written\n"))
		},
	})
}

// publishedDays returns the days in a period for which a directory publishes anything as closed, in ascending order.
// The web site serves a day's files even if the index, whose closed days are spans, does not list them.
func publishedDays(files fs.FS, spans []daily.DaySpan, from, until time.Time) ([]string, error) {
	var names []string
	for _, span := range spans {
		first, firstErr := daily.ParseDay(span.First)
		last, lastErr := daily.ParseDay(span.Last)
		if err := cmp.Or(firstErr, lastErr); err != nil {
			return nil, err
		}
		for day := first; !day.After(last); day = day.AddDate(0, 0, 1) {
			names = append(names, day.Format(time.DateOnly))
		}
	}

	const anyDay = "????-??-??"
	for _, pattern := range []string{daily.Folder(anyDay, false), daily.AssessmentsPath(anyDay, false),
		daily.InspectionsPath(anyDay, false)} {
		found, err := fs.Glob(files, pattern)
		if err != nil {
			return nil, err
		}
		for _, name := range found {
			names = append(names, strings.TrimSuffix(path.Base(name), ".json"))
		}
	}

	months, err := fs.Glob(files, daily.MonthPath(anyDay))
	if err != nil {
		return nil, err
	}
	for _, name := range months {
		firstDay := strings.TrimSuffix(path.Base(name), ".json") + "-01"
		month, err := daily.Open(files).Month(firstDay)
		if err != nil {
			continue // it publishes no figures, and the comparison of its days reports it
		}
		for _, total := range month.Days {
			if _, err := daily.ParseDay(total.Day); err != nil || daily.MonthPath(total.Day) != name {
				return nil, &base.ExitError{Code: base.ExitRefuted,
					Err: fmt.Errorf("%s has figures for %.20q, which is not a day of that month", name, total.Day)}
			}
			names = append(names, total.Day)
		}
	}

	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		day, err := daily.ParseDay(name)
		return err != nil || day.Before(from) || !until.IsZero() && !day.Before(until)
	}), nil
}
