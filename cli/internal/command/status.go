package command

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/endorsing"
)

func newStatus(a *app) *cobra.Command {
	var e examine
	var every time.Duration
	var details bool
	failOn := failOnProblem
	c := a.reading(&cobra.Command{
		Use:   "status",
		Short: "Can the network measure now? What would one more loss stop?",
		Long: `Answers first whether the network can measure now: yes; yes, but one more loss stops
it; or no, and why. What to do follows. To find out, it asks replicas, endorsers
and gateways, and compares them with the quorum and with the policy of every approval
that meters need. From record version 5, one replica counts the meters of each module; the
output names it. Evidence is checked for the newest 200 records only ("lacre doctor": all).

The table shows for every replica its applied and certified height, the blocks without a
certificate, how far it is behind, when it last cosigned, and its version. A replica that is
QUIET signs again from the block that is shown. Other problems follow, each with a remedy.
--details adds who can endorse, and disk, certificate and readiness of the nodes whose
configurations are on this machine; --json always has everything. The command changes
nothing.

With --watch the screen is refreshed until you interrupt it.

Exit code: 0 no problem, 1 problems, 2 no replica answered. --fail-on says what counts:
"problem" is anything that needs attention, "loss" means that measuring has stopped or that one
more loss stops it, "stop" means that it has stopped for some meters or for all.`,
		Example: `  lacre status --network institute
  lacre status --network institute --watch
  lacre status --network institute --fail-on stop >/dev/null || echo "nothing is measured"
  lacre status --config /var/lib/lacre/nodes/replica-institute/config.yaml --json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			watch := c.Flags().Changed("watch")
			if watch && every <= 0 {
				return usage("--watch is %s, want more than 0, such as 2s", every)
			}
			if !slices.Contains([]string{failOnProblem, failOnLoss, failOnStop}, failOn) {
				return usage("--fail-on is %q, want problem, loss or stop", failOn)
			}
			for {
				verdict, err := a.showStatus(c.Context(), &e, watch, details, failOn)
				if err != nil || !watch {
					return errors.Join(err, verdict)
				}
				select {
				case <-time.After(every):
				case <-c.Context().Done():
					return c.Context().Err()
				}
			}
		},
	})
	e.flags(c)
	durationVar(c.Flags(), &every, "watch", 0, "refresh the screen at this interval until interrupted; 2s without a value")
	c.Flags().Lookup("watch").NoOptDefVal = "2s"
	c.Flags().BoolVar(&details, "details", false, "show also who can endorse, and the nodes on this machine")
	c.Flags().StringVar(&failOn, "fail-on", failOnProblem, "what exit code 1 means: problem, loss or stop")
	return c
}

// What exit code 1 of "status" means.
const (
	failOnProblem = "problem"
	failOnLoss    = "loss"
	failOnStop    = "stop"
)

// exitOfStatus is the exit code for what somebody wants to know.
func exitOfStatus(r *doctor.Report, failOn string) int {
	stopped := r.Answer.Verdict == health.No || r.Answer.Verdict == health.Partly
	switch {
	case failOn == failOnProblem:
		return exitOfNetwork(r.Watched())
	case stopped, failOn == failOnLoss && r.Answer.Verdict == health.Fragile:
		return ExitRefuted
	case r.Answer.Verdict == health.Unknown:
		return ExitUndecidable
	}
	return ExitOK
}

// clearScreen is ECMA-48: cursor home, erase the display.
const clearScreen = "\x1b[H\x1b[2J"

// showStatus prints one screen; verdict is its exit code.
func (a *app) showStatus(ctx context.Context, e *examine, watch, details bool, failOn string) (verdict, err error) {
	o, err := e.options()
	if err != nil {
		return nil, err
	}
	o.RecentEvidence = true
	report, err := doctor.Run(ctx, o)
	if err != nil {
		return nil, usage("%w", err)
	}
	if watch && !a.json {
		if _, err := a.out.Write([]byte(clearScreen)); err != nil {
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
	}{report.Answer, report.Verdict, report.Ordering, report.Replicas, report.Approvals, report.Problems(), report.Items}
	text := report.Screen(time.Now())
	if details {
		text += report.Details()
	}
	if err := a.print(v, text); err != nil {
		return nil, err
	}
	return exit(exitOfStatus(report, failOn)), nil
}
