package command

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/notifiedbody"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
)

func newStatement(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "statement",
		Short: "Show, sign offline and submit a draft of any kind",
		Long: `A statement is a signed decision on the ledger: an approval, a meter's
registration, a suspension, a national table, a node's registration or a change
of the network.

Each takes three steps, which may happen on three machines:

  draft    a command such as "lacre approval draft" or "lacre meter status" writes the
           text to sign; it usually asks the network for the next number
  sign     needs the keys and no connection
  submit   needs a connection and no key`,
	},
		statements.NewShow(a),
		statements.NewSign(a),
		statements.NewPending(a),
		statements.NewMerge(a),
		statements.NewRedraft(a),
		statements.NewSubmit(a),
	)
}

func newApproval(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "approval",
		Short: "Type approvals: draft, list, verify",
		Long: `A type approval says that a module may compute measured values. It is an in-toto
statement about the module's SHA-256, signed by a notified body and by the
manufacturer. Draft it here, then use "lacre statement sign" and
"lacre statement submit".`,
	},
		notifiedbody.NewApprovalDraft(a),
		notifiedbody.NewApprovalStatus(a),
		notifiedbody.NewApprovalDoubt(a),
		notifiedbody.NewApprovalList(a),
		statements.NewApprovalShow(a, notifiedbody.ShowApproval),
		notifiedbody.NewApprovalHistory(a),
		statements.NewApprovalVerify(a),
		statements.NewApprovalExport(a),
	)
}
