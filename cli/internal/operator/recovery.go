package operator

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// NewRecovery returns the command "lacre recovery".
func NewRecovery(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "recovery",
		Short: "Continue a ledger that lost too many replicas to certify",
		Long: `If the remaining replicas are too few to certify blocks, or have signed
conflicting blocks, a majority of the root keys can continue the ledger with
other replicas and new cosigner keys (rule C8):

  1. Stop each surviving replica and run "lock": it signs the replica's last cosigned block.
  2. On the replica with the newest block, run "draft" with all locks.
  3. Sign the draft with the root keys and the new keys ("lacre statement sign").
  4. Run "apply" on each surviving replica, and start it.
  5. Create new replicas ("lacre node new --enlist"), and add them to the quorum
     ("lacre network change draft --add-replica").

"lacre network sync --lost" does steps 1 to 4 through a shared folder.
Running meters follow the recovery automatically.`,
	}, newRecoveryLock(a), newRecoveryDraft(a), newRecoveryApply(a))
}
