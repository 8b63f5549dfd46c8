package body

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
)

// approvalStatus is the command line of `approval status`.
type approvalStatus struct {
	base.Target
	networkID, predecessor string
	sequence               uint64
	at                     int64 // Unix nanoseconds; 0: not given
	successor, reason, out string
}

// NewApprovalStatus returns the command "lacre approval status".
func NewApprovalStatus(a *base.App) *cobra.Command {
	var s approvalStatus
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
             captured`,
		Example: `  lacre approval status suspend "speed 1.2.0" --at 2026-03-01T00:00:00Z --reason "examination" --out suspend.json
  lacre approval status supersede "speed 1.2.0" --successor "speed 2.0.0" --at 2026-06-01T00:00:00Z --out supersede.json`,
		Args: base.Exactly(2),
		RunE: func(c *cobra.Command, args []string) error { return runStatus(c.Context(), a, &s, args[0], args[1]) },
	}
	s.Flags(c)
	f := c.Flags()
	base.DigestVar(f, &s.networkID, "network-id", "network id (digest of the genesis configuration), for drafting "+
		"offline")
	f.Uint64Var(&s.sequence, "sequence", 2, "with --network-id: number of this statement about the module")
	base.DigestVar(f, &s.predecessor, "predecessor", "with --network-id: digest of the previous statement")
	base.MomentVar(f, &s.at, "at", "first capture time that is affected (default: now); not for withdraw")
	f.StringVar(&s.successor, "successor", "", "for supersede: the approved module that replaces it, given like MODULE")
	f.StringVar(&s.reason, "reason", "", "reason to record on the ledger, at most 256 bytes")
	f.StringVar(&s.out, "out", "", "file to write (default: stdout)")
	return c
}

func runStatus(ctx context.Context, a *base.App, s *approvalStatus, word, module string) error {
	desk, err := statements.OfflineDesk(a, &s.Target, statements.Answered{}, s.networkID, s.sequence, s.predecessor)
	if err != nil {
		return err
	}
	draft, err := desk.DraftModuleStatus(ctx, drafting.ModuleStatus{Change: word, Module: module,
		Successor: s.successor, Reason: s.reason, AtUnixNano: s.at})
	if err != nil {
		return err
	}
	return statements.Write(a, s.out, draft)
}
