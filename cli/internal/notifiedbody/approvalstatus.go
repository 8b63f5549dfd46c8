package notifiedbody

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
)

// NewApprovalStatus returns the command "lacre approval status".
func NewApprovalStatus(a *base.App) *cobra.Command {
	var d statements.Drafting
	var s drafting.ModuleStatus
	c := &cobra.Command{
		Use:   "status suspend|resume|withdraw|supersede MODULE",
		Short: "Draft the suspension, replacement or withdrawal of a module",
		Long: `Writes a draft for the notified body to sign ("lacre statement sign") and submit
("lacre statement submit"). MODULE is a name, name and version, SHA-256 (or a
prefix) or file.

  suspend    measurements captured from --at on are refused, until a resume
  resume     ends a suspension from --at on
  supersede  measurements captured from --at on are refused permanently; --successor
             names the module that replaces this one
  withdraw   every measurement that is not certified yet is refused, whenever it was
             captured

From record version 6, a status replaces those that contradict it and are not yet
in force.`,
		Example: `  lacre approval status suspend "speed 1.2.0" --at 2026-03-01T00:00:00Z --reason "examination" --out suspend.json
  lacre approval status supersede "speed 2.0.0" --successor "speed 3.0.0" --at 2026-06-01 --out supersede.json`,
		Args: base.Exactly(2),
		RunE: func(c *cobra.Command, args []string) error {
			s.Change, s.Module = args[0], args[1]
			return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
				return desk.DraftModuleStatus(c.Context(), s)
			})
		},
	}
	d.OfflineFlags(c, "module", 2)
	f := c.Flags()
	base.MomentVar(f, &s.AtUnixNano, "at", "first capture time that is affected (default: now); not for withdraw")
	f.StringVar(&s.Successor, "successor", "",
		"for supersede: the approved `module` that replaces it, given like MODULE")
	f.BoolVar(&s.Cancel, "cancel", false, "for supersede: cancel a supersession that is not yet in force")
	f.StringVar(&s.Reason, "reason", "", "`reason` to record on the ledger, at most 256 bytes")
	return c
}
