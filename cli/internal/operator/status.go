package operator

import (
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/endorsing"
)

// NewStatus returns the command "lacre status".
func NewStatus(a *base.App) *cobra.Command {
	var e examine
	var every time.Duration
	failOn := failOnProblem
	c := a.Reading(&cobra.Command{
		Use:   "status",
		Short: "Show whether the network can measure, and what a failure would stop",
		Long: `Reports whether the network can measure now: yes; yes, but one more loss would
stop it; or no, with the cause and what to do.

The command queries replicas, endorsers and gateways, and compares the result
with the quorum and with the policy of every approval that meters use. If the
answer depends on nodes that this machine cannot reach, it is yes if a
measurement is certified within --timeout, and otherwise unknown. From record
version 5, the number of meters per module comes from one replica, which the
output names. Evidence is checked only for the newest 200 records;
"lacre doctor" checks all.

With --details or in a pipe, a table shows for each replica the applied and
certified heights, the number of uncertified blocks, its lag, the time of its
last cosignature and its version. A QUIET replica resumes signing at the block
shown. An OUT replica responds but takes no part in ordering and certification.
A replica counts only if the others confirm that it takes part; if too few
respond, the answer is unknown. A PARTIAL replica joined from a snapshot, and is
not a full copy until it has fetched the history. Other problems, such as a
failed backup, connected meters that send nothing, or a local web site, mirror
or feeder that does not follow the ledger, are listed with remedies.

--details also shows who can endorse, and the disk, certificate and readiness of
the nodes configured on this machine. --json always includes everything. The
command changes nothing.

Each cause is shown once, with its consequences and the next step. --details and
--json also list the checks that failed because of it. A notice changes no exit
code. There is one for an unfinished "lacre network sync", for example, and for
a network below the newest record version.

With --watch the screen is refreshed until you interrupt it. It also shows the
age of the newest block, and the records certified per second.

Exit code: 0 no problems; 1 problems; 2 no replica answered. --fail-on selects
what causes exit code 1: "problem" is anything that needs attention; "loss"
means that measuring has stopped or one more loss would stop it; "stop" means
that it has stopped for some or all meters. Both exit with 2 if that is unknown.`,
		Example: `  lacre status --network institute
  lacre status --network institute --watch
  lacre status --network institute --fail-on stop >/dev/null || echo "nothing is measured"
  lacre status --config /var/lib/lacre/nodes/replica-institute/config.yaml --json`,
		Args: noDirectory,
		RunE: func(c *cobra.Command, _ []string) error {
			watch := c.Flags().Changed("watch")
			if watch && every <= 0 {
				return base.Usage("--watch is %s, want more than 0, such as 2s", every)
			}
			if !slices.Contains([]string{failOnProblem, failOnLoss, failOnStop}, failOn) {
				return base.Usage("--fail-on is %q, want problem, loss or stop", failOn)
			}
			var watched *pace
			if watch {
				watched = new(pace)
			}
			for {
				verdict, err := showStatus(c, a, &e, watched, failOn)
				if err != nil || !watch {
					return errors.Join(err, verdict)
				}
				if sleep.For(c.Context(), every) != nil {
					return c.Context().Err()
				}
			}
		},
	})
	e.flags(c)
	base.DurationVar(c.Flags(), &every, "watch", 0,
		"refresh the screen at this interval until interrupted; 2s without a value")
	c.Flags().Lookup("watch").NoOptDefVal = "2s"
	c.Flags().BoolVar(&a.Details, "details", false,
		"show all columns, who can endorse, and the nodes on this machine")
	c.Flags().StringVar(&failOn, "fail-on", failOnProblem, "`condition` for exit code 1: problem, loss or stop")
	base.IgnoredWith(c, "watch", "fail-on")
	return c
}

// The values of --fail-on.
const (
	failOnProblem = "problem"
	failOnLoss    = "loss"
	failOnStop    = "stop"
)

// exitOfStatus returns the exit code of a report for the given --fail-on.
func exitOfStatus(r *doctor.Report, failOn string) int {
	switch {
	case failOn == failOnProblem:
		return exitOfNetwork(r.Watched())
	case measuringStopped(r), failOn == failOnLoss && r.Answer.Verdict == health.Fragile:
		return base.ExitRefuted
	case r.Answer.Verdict == health.Unknown, failOn == failOnLoss && len(r.Answer.Causes) > 0: // the margin is unknown
		return base.ExitUndecidable
	}
	return base.ExitOK
}

// showStatus prints one screen of status. The first result is the exit code for that status. watched is nil without
// --watch.
func showStatus(c *cobra.Command, a *base.App, e *examine, watched *pace, failOn string) (verdict, err error) {
	o, err := e.options(c)
	if err != nil {
		return nil, err
	}
	o.RecentEvidence = true
	report, err := doctor.Run(c.Context(), o)
	if err != nil {
		return nil, base.Usage("%w", err)
	}
	if watched != nil && !a.JSON {
		if _, err := a.Out.Write([]byte(screen.Of(a.Out).Clear())); err != nil {
			return nil, err
		}
	}
	v := struct {
		Answer    health.Answer        `json:"answer"`
		Verdict   doctor.Verdict       `json:"verdict"`
		Ordering  *notation.Engine     `json:"ordering,omitempty"`
		Replicas  []doctor.Replica     `json:"replicas"`
		Approvals []endorsing.Approval `json:"approvals"`
		Problems  []doctor.Item        `json:"problems"`
		Items     []doctor.Item        `json:"items"`
		Newest    *doctor.Block        `json:"newest_block,omitempty"`
	}{report.Answer, report.Verdict, report.Ordering, report.Replicas, report.Approvals, report.Problems(), report.Items,
		report.Newest}
	now := time.Now()
	text := report.Screen(now)
	summary := summariseStatus(report, now)
	if watched != nil && report.Newest != nil {
		progress := watched.describe(*report.Newest, now)
		text += "\n" + progress + "\n"
		summary.Add("Ledger", progress)
	}
	if a.Details {
		text += report.Details()
	}
	if err := a.Answer(v, text, summary); err != nil {
		return nil, err
	}
	return base.Exit(exitOfStatus(report, failOn)), nil
}
