package receiptcmd

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// NewReceipt returns the command "lacre receipt".
func NewReceipt(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "receipt",
		Short: "Fetch the proof of a measurement and verify it offline",
	}, newReceiptGet(a), newReceiptVerify(a), newReceiptShow(a), newReceiptReport(a), newReceiptRenew(a),
		newReceiptCode(a))
}
