package auditor

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/overview"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/sandbox"
)

// auditReport holds the flags of "audit report".
type auditReport struct {
	base.ReplayRun
	silent, overdue time.Duration
	sample          float64
	modules         []string
	html, table     string
}

const defaultReportState = "lacre-report.state"

func newAuditReport(a *base.App) *cobra.Command {
	var r auditReport
	c := a.Reading(&cobra.Command{
		Use:   "report",
		Short: "Write an auditor's report on all meters for a period",
		Long: `Reads and verifies the ledger in one pass, and reports on missing samples,
silent meters, refusals and signs of cheating in a period.

The report begins with the verdict, and then answers these questions:

  - Is the ledger complete and valid?
  - Did every meter deliver all its samples, and was any meter silent?
  - Did every meter refuse about as often as its neighbours?
  - How much did each organisation compute?
  - Was there any attempt to cheat, and did the endorsers pass the hidden tests?
  - How many measurements are unchallenged, corrected, contested, late or refused?

Each answer names the records that support it, or a command that lists them. By
default no result is recomputed; use --sample or "lacre audit" for that.

--html FILE writes the report as a self-contained page, and --csv FILE writes
one row per meter. The period is in block time. The page shows local time first,
in the zone given by --zone or else this computer's. The ledger does not record
who owns a meter, so --owners FILE supplies lines of METER,OWNER, as for
"lacre account".

From record version 5, --from and --until limit the read to that period. The
certificates are then checked, but the rules are not. Otherwise, and with
--sample, --state or --resume, the whole ledger is replayed. --state FILE saves
the replay state. --resume then replays only newer blocks and rereads the older
ones, which is much faster. An interrupted replay saves its state even without
--state.

--ledger is a replica's data directory, or the HOST:PORT of a running replica.
The default is the first replica that responds.

Exit code: 0 if there are no objections; 1 if there are objections; 2 if
something could not be decided, or the ledger ends under replaced keys. With
--strict, 2 also without --sample 100%.`,
		Example: `  lacre audit report --from 2026-01-01 --until 2027-01-01 --html 2026.html --csv 2026.csv
  lacre audit report --from 2026-12-01 --silent 24h --sample 1%
  lacre audit report --ledger nodes/replica-authority/data --trust trust --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runAuditReport(c.Context(), a, &r) },
	})
	replayFlags(a, c, &r.ReplayRun)
	f := c.Flags()
	r.Period(f)
	base.DurationVar(f, &r.silent, "silent", time.Hour, "report meters that sent nothing for longer than this")
	base.DurationVar(f, &r.overdue, "overdue", canary.OverdueAfter,
		"report hidden tests that are not revealed within this time")
	base.ShareVar(f, &r.sample, "sample", 0, "share of measurements to recompute, such as 1%, in steps of 0.1%")
	f.StringArrayVar(&r.modules, "module", nil,
		"`file` of a module that is withheld or cannot be fetched (repeatable)")
	f.StringVar(&r.Owners, "owners", "", "CSV `file` of METER,OWNER")
	f.StringVar(&r.html, "html", "", "`file` to write the report to, as HTML")
	f.StringVar(&r.table, "csv", "", "`file` to write one row per meter to, as CSV")
	r.StateFlags(c, defaultReportState, "continue from the saved state")
	base.Rare(c, "overdue", "module", "owners", "state", "resume")
	a.StrictOnRequest(c)
	return a.Summarising(c)
}

func (r *auditReport) options(ctx context.Context, a *base.App) (o overview.Options, err error) {
	o = overview.Options{FromUnixNano: r.From, UntilUnixNano: r.Until, NowUnixNano: time.Now().UnixNano(),
		Silent: r.silent, Overdue: r.overdue}
	if r.silent <= 0 || r.overdue <= 0 {
		return o, base.Usage("--silent is %s and --overdue is %s; want more than 0", r.silent, r.overdue)
	}
	if err := drafting.CheckPeriod(r.From, r.Until); err != nil {
		return o, err
	}
	if err := base.CheckOutputs([]string{r.html, r.table}, r.Trust.File, r.Owners, r.State); err != nil {
		return o, err
	}
	if r.Owners != "" {
		if o.Owners, err = account.ReadOwners(r.Owners); err != nil {
			return o, err
		}
	}
	given, err := base.ReadModules(r.modules)
	if err != nil {
		return o, err
	}
	permille := int(math.Round(r.sample * 1000))
	o.Audit = audit.Options{Modules: r.Modules(ctx, a, given), SamplePermille: permille, LedgerOnly: permille == 0,
		Engine: sandbox.Config{CrossCheck: sandbox.CrossCheckBudgeted}, InterpreterOnly: given.Lacks,
		Escrow: given.Find}
	o.Audit.Trust, o.Audit.Resume, err = r.Begin(ctx)
	return o, err
}

func runAuditReport(ctx context.Context, a *base.App, r *auditReport) error {
	o, err := r.options(ctx, a)
	if err != nil {
		return err
	}
	engine, err := runner.New(ctx)
	if err != nil {
		return err
	}
	defer engine.Close() //nolint:errcheck // its results have already been used.
	o.Runner = engine
	again, bar := progress.New(a.Err, "blocks read again"), progress.New(a.Err, "blocks")
	defer bar.Stop()
	var made *overview.Report
	var replayed *audit.Report
	err = r.Read(ctx, func(s, full audit.Source, blocks uint64) (err error) {
		o.Raw, o.Replica = full, r.Seeker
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
		return a.Both(err, keepUnfinished(a, r.State, replayed))
	}
	return showAuditReport(a, r, o.Audit.Trust.Origin(), made, replayed)
}

func showAuditReport(a *base.App, r *auditReport, origin string, made *overview.Report, replayed *audit.Report) error {
	page, err := made.In(a.Zone.Display()).HTML(time.Now())
	if err != nil {
		return err
	}
	local := made.In(a.Zone.Given)
	s := summariseReport(local)
	s.Warn(tlog.Development(origin))
	if err := printResult(a, &r.Trust, made, escape.Fields(local).String(), s); err != nil {
		return err
	}
	for path, content := range map[string][]byte{r.html: page, r.table: []byte(made.CSV())} {
		if path != "" {
			err = errors.Join(err, a.WriteFile(path, content))
		}
	}
	err = errors.Join(err, a.KeepState(r.State, replayed.State))
	var result base.Result
	if r.sample < 1 {
		result.NotRecomputed = "not every result was recomputed; give --sample 100%"
	}
	return a.Both(a.Judge(&result, base.ExitOf(made.Verdict)), err)
}

// keepUnfinished saves the state of a replay that stopped early, in the default file if path is empty.
func keepUnfinished(a *base.App, path string, replayed *audit.Report) error {
	if replayed == nil || replayed.State == nil {
		return nil
	}
	if path == "" {
		if path = spareState(a, defaultReportState); path == "" {
			return nil
		}
	}
	if err := base.WriteWhole(path, replayed.State.Bytes(), 0o600); err != nil {
		return fmt.Errorf("the state could not be saved: %w", err)
	}
	a.Say("state saved in %s; --resume --state %s continues at block %d", path, path, replayed.State.Next())
	return nil
}
