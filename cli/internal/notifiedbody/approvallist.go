package notifiedbody

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// NewApprovalList returns the command "lacre approval list".
func NewApprovalList(a *base.App) *cobra.Command {
	var t base.Target
	var at int64 // Unix nanoseconds
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List the approved modules and their status",
		Long: `Lists every module ever approved, with its status for a measurement captured now
or at --at: in force, not yet valid, expired, suspended or superseded. A
withdrawn module is shown as withdrawn for any time, because a withdrawal
applies to every measurement that is not yet certified.`,
		Example: `  lacre approval list
  lacre approval list --at 2026-03-01T12:00:00Z
  lacre approval list --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			return listApprovals(c.Context(), a, &t, time.Unix(0, drafting.OrNow(at)))
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	base.MomentVar(c.Flags(), &at, "at", "capture time (default: now)")
	a.Summarising(c)
	return c
}

// listApprovals prints every module that was ever approved, with its status for a capture at the given time.
func listApprovals(ctx context.Context, a *base.App, t *base.Target, when time.Time) error {
	list, err := readApprovals(ctx, a, t, when)
	if err != nil {
		return err
	}
	if a.Brief() && len(list) > 0 {
		return a.Print(list, narrowApprovals(list))
	}
	var b strings.Builder
	for _, l := range list {
		escape.Fprintf(&b, "%s  %s %s  %s\n  policy %s, valid from %s until %s, statement %s\n", l.Algorithm,
			l.Name, l.Version, l.Status, l.Policy, l.NotBefore, l.NotAfter, l.Statement)
		if l.Successor != "" {
			escape.Fprintf(&b, "  superseded from %s by %s\n", l.SupersededFrom, l.Successor)
		}
	}
	if len(list) == 0 {
		b.WriteString("no module is approved\n")
	}
	return a.Print(list, b.String())
}

// readApprovals reads the approvals from the ledger, or from the approval service that --server names. Such a service
// proves nothing, so its list is compared with the ledger if there is a network directory.
func readApprovals(ctx context.Context, a *base.App, t *base.Target, when time.Time) ([]typeapproval.Listed, error) {
	if t.Server == "" {
		return provenApprovals(ctx, t, when)
	}
	var list []typeapproval.Listed
	err := t.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		list, err = typeapproval.List(ctx, client, when)
		return err
	})
	if err != nil {
		return nil, err
	}
	if lacksNetwork(t.Directory()) {
		a.Say("this is what %s reports, which may be out of date; give --network DIR to verify it", t.Server)
		return list, nil
	}
	proven, err := provenApprovals(ctx, t.Directory(), when)
	if err == nil && !slices.Equal(list, proven) {
		err = fmt.Errorf("the list of %s differs from the ledger's; ask again, or leave out --server", t.Server)
	}
	if err != nil {
		return nil, base.Undecided(ctx, err)
	}
	return list, nil
}

func provenApprovals(ctx context.Context, t *base.Target, when time.Time) ([]typeapproval.Listed, error) {
	ledger, err := t.AsOf(when).Certified(ctx, "")
	if err != nil {
		return nil, err
	}
	return typeapproval.ListOn(ledger, when)
}

// narrowApprovals formats approvals for a terminal.
func narrowApprovals(list []typeapproval.Listed) string {
	var rows table.Text
	var notes strings.Builder
	rows.Row("MODULE", "STATUS", "VALID FROM", "VALID UNTIL", "SHA-256")
	for _, l := range list {
		name := l.Name + " " + l.Version
		rows.Row(name, l.Status, dateOf(l.NotBefore), dateOf(l.NotAfter), fmt.Sprintf("%.12s", l.Algorithm))
		if l.Successor != "" {
			escape.Fprintf(&notes, "%s is superseded from %s by %.12s\n", name, l.SupersededFrom, l.Successor)
		}
	}
	return rows.String() + notes.String()
}
