package notifiedbody

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// canaryList is the command line of `canary list` and `canary show`.
type canaryList struct {
	base.ReplayRun       // target, trust and ledger
	at             int64 // Unix nanoseconds; 0: not given
	overdue        time.Duration
	modules        []string
	id             string // the only canary to show; empty for all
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
certified, or it ends under replaced keys.`,
		Example: `  lacre canary list
  lacre canary list --overdue 7d --at 2026-07-01 --json
  lacre canary list --resume --state canaries.state
  lacre canary list --ledger nodes/replica-authority/data --trust trust`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runCanaryList(c.Context(), a, &r) },
	})
	r.flags(c)
	return a.Summarising(c)
}

func newCanaryShow(a *base.App) *cobra.Command {
	var r canaryList
	c := a.Reading(&cobra.Command{
		Use:   "show ID",
		Short: "Show one canary of a ledger, and its results",
		Long: `Shows one canary of "lacre canary list". The flags and exit codes are those of
that command, and apply to this canary alone.`,
		Example: `  lacre canary show test-7 --details`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			r.id = args[0]
			if err := record.CheckID(r.id); err != nil {
				return base.Usage("ID: %w", err)
			}
			return runCanaryList(c.Context(), a, &r)
		},
	})
	r.flags(c)
	return a.Summarising(c)
}

func (r *canaryList) flags(c *cobra.Command) {
	r.Flags(c)
	f := c.Flags()
	base.MomentVar(f, &r.at, "at", "list the canaries as of this block time (default: the newest certified block)")
	base.DurationVar(f, &r.overdue, "overdue", canary.OverdueAfter,
		"a commitment that is not revealed after this time is overdue")
	r.StateFlags(c, "lacre-canary.state", "replay only the blocks after the saved state")
	f.StringArrayVar(&r.modules, "module", nil, "`file` of an additional module that computed measurements (repeat)")
	base.Rare(c, "state", "resume", "module")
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
	if err := r.narrow(list); err != nil {
		return err
	}
	summary := summariseCanaries(list)
	a.NameTrust(&summary, &r.Trust)
	if err := a.Answer(list, escape.Fields(list).String(), summary); err != nil {
		return err
	}
	written := a.KeepState(r.State, report.State)
	if list.Objections() > 0 {
		return a.Both(base.Exit(base.ExitRefuted), written)
	}
	return a.Both(base.ExitIfUnconfirmed(report), written)
}

// narrow removes from list all but the canary that `canary show` asks for.
func (r *canaryList) narrow(list *canary.List) error {
	if r.id == "" {
		return nil
	}
	list.Canaries = slices.DeleteFunc(list.Canaries, func(c canary.Canary) bool { return c.ID != r.id })
	list.Organisations = []canary.Tested{} // their counts are of all canaries
	if len(list.Canaries) == 0 {
		return fmt.Errorf(`the ledger has no canary %s (as of block %d); see "lacre canary list"`, r.id,
			list.CertifiedHeight)
	}
	return nil
}
