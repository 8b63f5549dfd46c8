package command

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/core/notation"
)

// canaryList is the command line of `canary list`.
type canaryList struct {
	replayRun       // target, trust and ledger
	at        int64 // Unix nanoseconds; 0: not given
	overdue   time.Duration
	modules   []string
}

func newCanaryList(a *app) *cobra.Command {
	var r canaryList
	c := a.reading(&cobra.Command{
		Use:   "list",
		Short: "List all canaries of a ledger: revealed, open and overdue",
		Long: `Proves from the ledger that no canary is left out, and lists every commitment:
its age, whether it was revealed, the result of each signal, and the
organisations that endorsed it. If a result is not the expected one, the module
runs again, which shows whether the endorsers or the notified body were wrong. A
commitment that was not revealed within --overdue is marked. So a notified body
that reveals only the tests that it likes is noticed. All times are block times.

Below record version 5, and with --state or --resume, it replays the ledger.
--state keeps the state of the replay in a file, and --resume replays only newer
blocks. Use a separate file for this command: an account that resumes from it
would miss the blocks that were already replayed.

Exit code: 0 nothing suspicious; 1 a wrong or missing result, an overdue
commitment, or a ledger that is not valid; 2 no block of the ledger is
certified.`,
		Example: `  lacre canary list
  lacre canary list --overdue 7d --at 2026-07-01 --json
  lacre canary list --resume --state canaries.state
  lacre canary list --ledger nodes/replica-authority/data --trust trust`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runCanaryList(c.Context(), &r) },
	})
	r.flags(c)
	f := c.Flags()
	momentVar(f, &r.at, "at", "list the canaries as of this block time (default: the newest certified block)")
	durationVar(f, &r.overdue, "overdue", canary.OverdueAfter,
		"a commitment that is not revealed after this time is overdue")
	r.stateFlags(c, "lacre-canary.state", "replay only what came after the kept state")
	f.StringArrayVar(&r.modules, "module", nil, "file of another module that measurements were computed with (repeat)")
	return c
}

func (a *app) runCanaryList(ctx context.Context, r *canaryList) error {
	o := canary.Options{Overdue: r.overdue, AtUnixNano: r.at}
	if r.overdue <= 0 {
		return usage("--overdue is %s; want a positive duration such as 7d", notation.Duration(r.overdue))
	}
	var err error
	if o.Trust, o.Resume, err = r.begin(ctx); err != nil {
		return err
	}
	known := builtInModules()
	for _, file := range r.modules {
		module, err := readModule(file)
		if err != nil {
			return err
		}
		known.add(module)
	}
	o.Modules = known.find
	engine, err := runner.New(ctx)
	if err != nil {
		return err
	}
	defer engine.Close() //nolint:errcheck // its results are out.
	o.Runner = engine
	list, report, err := replayed(ctx, a, &r.replayRun, "no list",
		func(s, full audit.Source, progress func(audit.Progress)) (*canary.List, *audit.Report, error) {
			o.Raw, o.Replica, o.Progress = full, r.seeker, progress
			return canary.Of(ctx, s, o)
		})
	if err != nil {
		return err
	}
	a.sayOpen(report)
	if err := a.print(list, plain(list.String())); err != nil {
		return err
	}
	written := a.keepState(r.state, report.State)
	if list.Objections() > 0 {
		return a.both(exit(ExitRefuted), written)
	}
	return written
}
