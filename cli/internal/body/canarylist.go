package body

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
)

// canaryList is the command line of `canary list`.
type canaryList struct {
	base.ReplayRun       // target, trust and ledger
	at             int64 // Unix nanoseconds; 0: not given
	overdue        time.Duration
	modules        []string
}

func newCanaryList(a *base.App) *cobra.Command {
	var r canaryList
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List all canaries of a ledger: revealed, open and overdue",
		Long: `Lists every commitment, with its age, whether it was revealed, the result of
each signal and the organisations that endorsed it, and proves that the list is
complete. If a result differs from the expected one, the module is rerun to
determine whether the endorsers or the notified body were wrong. Commitments not
revealed within --overdue are marked, which exposes a notified body that reveals
only favourable tests. All times are block times.

The command replays the ledger if its record version is below 5, or with --state
or --resume. --state saves the replay state to a file, and --resume replays only
newer blocks. Do not share that file with other commands: an account resumed
from it would miss the blocks that were already replayed.

Exit code: 0 nothing suspicious; 1 a wrong or missing result, an overdue
commitment, or a ledger that is not valid; 2 no block of the ledger is
certified.`,
		Example: `  lacre canary list
  lacre canary list --overdue 7d --at 2026-07-01 --json
  lacre canary list --resume --state canaries.state
  lacre canary list --ledger nodes/replica-authority/data --trust trust`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runCanaryList(c.Context(), a, &r) },
	})
	r.Flags(c)
	f := c.Flags()
	base.MomentVar(f, &r.at, "at", "list the canaries as of this block time (default: the newest certified block)")
	base.DurationVar(f, &r.overdue, "overdue", canary.OverdueAfter,
		"a commitment that is not revealed after this time is overdue")
	r.StateFlags(c, "lacre-canary.state", "replay only the blocks after the saved state")
	f.StringArrayVar(&r.modules, "module", nil, "file of an additional module that computed measurements (repeat)")
	return c
}

func runCanaryList(ctx context.Context, a *base.App, r *canaryList) error {
	o := canary.Options{Overdue: r.overdue, AtUnixNano: r.at}
	if r.overdue <= 0 {
		return base.Usage("--overdue is %s; want a positive duration such as 7d", notation.Duration(r.overdue))
	}
	var err error
	if o.Trust, o.Resume, err = r.Begin(ctx); err != nil {
		return err
	}
	given, err := base.ReadModules(r.modules)
	if err != nil {
		return err
	}
	o.Modules = r.Modules(ctx, a, given)
	engine, err := runner.New(ctx)
	if err != nil {
		return err
	}
	defer engine.Close() //nolint:errcheck // the results are already available.
	o.Runner = engine
	list, report, err := base.Replayed(ctx, a, &r.ReplayRun, "no list",
		func(s, full audit.Source, progress func(audit.Progress)) (*canary.List, *audit.Report, error) {
			o.Raw = full
			o.Replica = r.Seeker
			o.Progress = progress
			return canary.Of(ctx, s, o)
		})
	if err != nil {
		return err
	}
	a.SayOpen(report)
	if err := a.Print(list, base.Plain(list.String())); err != nil {
		return err
	}
	written := a.KeepState(r.State, report.State)
	if list.Objections() > 0 {
		return a.Both(base.Exit(base.ExitRefuted), written)
	}
	return written
}
