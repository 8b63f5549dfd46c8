package command

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/overview"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/sandbox"
)

// auditReport is the command line of `audit report`.
type auditReport struct {
	replayRun
	silent, overdue time.Duration
	sample          float64
	modules         []string
	html, table     string
}

const defaultReportState = "lacre-report.state"

func newAuditReport(a *app) *cobra.Command {
	var r auditReport
	c := a.reading(&cobra.Command{
		Use:   "report",
		Short: "Write an auditor's report on all meters for a period",
		Long: `Reads and verifies the ledger once. The report begins with the verdict, and then answers:
Is the ledger complete and valid? Did every meter deliver everything, and was any of them
silent? Did every meter refuse about as often as its neighbours? Who computed how much? Did
anybody try to cheat, and did the endorsers pass the hidden tests? How many measurements
are unchallenged, corrected, contested, late or refused? Each answer names the records that show
it, or a command that does.

--html FILE writes the report as one page that needs no other file, --csv FILE a row for each
meter. The times of the period are block times. The page shows local time first: that of --zone,
or else of this computer. The ledger does not record who owns a meter:
--owners FILE has lines of METER,OWNER, as for "lacre account".

By default no result is computed again: "lacre audit" does that, or --sample 1% here.

With --from or --until it reads only that period, from record version 5, and checks the
certificates but not the rules. Otherwise, and with --sample, --state or --resume, it replays
the whole ledger.

--state FILE saves the state of the replay, and --resume replays only newer blocks; the older
ones are read again, which is much faster. An interrupted replay always saves its state.

--ledger is a replica's data directory, or HOST:PORT of a running replica. Without it the
first replica of the network that answers is used.

Exit code: 0 no objection, 1 objections, 2 something could not be decided.`,
		Example: `  lacre audit report --from 2026-01-01 --until 2027-01-01 --html 2026.html --csv 2026.csv
  lacre audit report --from 2026-12-01 --silent 24h --sample 1%
  lacre audit report --ledger nodes/replica-authority/data --trust trust --json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runAuditReport(c.Context(), &r) },
	})
	r.flags(c)
	f := c.Flags()
	r.period(f)
	durationVar(f, &r.silent, "silent", time.Hour, "a meter without a sign of life for longer than this was silent")
	durationVar(f, &r.overdue, "overdue", canary.OverdueAfter,
		"a hidden test that is not revealed after this time is overdue")
	shareVar(f, &r.sample, "sample", 0, "share of the measurements to compute again, such as 1%, in steps of 0.1%")
	f.StringArrayVar(&r.modules, "module", nil, "file of a module that is not built in (repeat)")
	f.StringVar(&r.owners, "owners", "", "CSV file of METER,OWNER")
	f.StringVar(&r.html, "html", "", "file for the report as a page")
	f.StringVar(&r.table, "csv", "", "file for a row of each meter")
	r.stateFlags(c, defaultReportState, "continue from the saved state")
	return c
}

func (r *auditReport) options(ctx context.Context) (o overview.Options, err error) {
	o = overview.Options{FromUnixNano: r.from, UntilUnixNano: r.until, NowUnixNano: time.Now().UnixNano(),
		Silent: r.silent, Overdue: r.overdue}
	if r.silent <= 0 || r.overdue <= 0 {
		return o, usage("--silent is %s and --overdue is %s; want more than 0", r.silent, r.overdue)
	}
	if err := checkPeriod(r.from, r.until); err != nil {
		return o, err
	}
	if err := checkOutputs([]string{r.html, r.table}, r.trust.file, r.owners, r.state); err != nil {
		return o, err
	}
	if r.owners != "" {
		if o.Owners, err = account.ReadOwners(r.owners); err != nil {
			return o, err
		}
	}
	known := builtInModules()
	for _, file := range r.modules {
		module, err := readModule(file)
		if err != nil {
			return o, err
		}
		known.add(module)
	}
	permille := int(math.Round(r.sample * 1000))
	o.Audit = audit.Options{Modules: known.find, SamplePermille: permille, LedgerOnly: permille == 0,
		Engine: sandbox.Config{CrossCheck: sandbox.CrossCheckBudgeted}}
	o.Audit.Trust, o.Audit.Resume, err = r.begin(ctx)
	return o, err
}

func (a *app) runAuditReport(ctx context.Context, r *auditReport) error {
	o, err := r.options(ctx)
	if err != nil {
		return err
	}
	engine, err := runner.New(ctx)
	if err != nil {
		return err
	}
	defer engine.Close() //nolint:errcheck // its results are out.
	o.Runner = engine
	again, bar := progress.New(a.err, "blocks read again"), progress.New(a.err, "blocks")
	defer bar.Stop()
	var made *overview.Report
	var replayed *audit.Report
	err = r.read(ctx, func(s, full audit.Source, blocks uint64) (err error) {
		o.Raw, o.Replica = full, r.seeker
		if !o.Audit.LedgerOnly {
			s = full
		}
		o.Audit.Blocks = blocks
		o.Again = func(p audit.Progress) { again.Set(int(min(p.Height+1, blocks)), int(blocks)) }
		o.Audit.Progress = func(p audit.Progress) {
			again.Stop()
			bar.Set(int(min(p.Height+1, blocks)), int(blocks))
		}
		made, replayed, err = overview.Of(ctx, s, o)
		return err
	})
	again.Stop()
	bar.Stop()
	if err != nil {
		return a.both(err, a.keepUnfinished(r.state, replayed))
	}
	return a.showAuditReport(r, made, replayed)
}

func (a *app) showAuditReport(r *auditReport, made *overview.Report, replayed *audit.Report) error {
	page, err := made.In(a.zone.display()).HTML(time.Now())
	if err != nil {
		return err
	}
	if err := a.print(made, plain(made.In(a.zone.given).String())); err != nil {
		return err
	}
	for path, content := range map[string][]byte{r.html: page, r.table: []byte(made.CSV())} {
		if path != "" {
			err = errors.Join(err, a.writeFile(path, content))
		}
	}
	return a.both(exit(exitOf(made.Verdict)), errors.Join(err, a.keepState(r.state, replayed.State)))
}

// keepUnfinished keeps how far a replay came that could not go on, also where nobody asked for it.
func (a *app) keepUnfinished(path string, replayed *audit.Report) error {
	if replayed == nil || replayed.State == nil {
		return nil
	}
	if path == "" {
		if _, err := os.Lstat(defaultReportState); !errors.Is(err, fs.ErrNotExist) {
			a.say("the state was not saved, because %s already exists: give --state FILE next time", defaultReportState)
			return nil
		}
		path = defaultReportState
	}
	if err := writeWhole(path, replayed.State.Bytes(), 0o600); err != nil {
		return fmt.Errorf("the state could not be saved: %w", err)
	}
	a.say("state saved in %s; --resume --state %s continues at block %d", path, path, replayed.State.Next())
	return nil
}
