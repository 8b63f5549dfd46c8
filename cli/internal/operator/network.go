package operator

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// NewNetwork returns the command "lacre network".
func NewNetwork(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "network",
		Short: "Found a network with other organisations, and change it",
		Long: `"sync" founds and changes a network through a folder that the organisations
share. To pass files by hand instead, each organisation runs "lacre init", one
runs "draft" on all member files, each runs "sign", and one runs "assemble".
Each then runs "verify" and "lacre init --network". These commands work offline,
and you need not trust the drafter or the assembler.

"list", "wait", "change", "expire" and "learn" apply to a running network.`,
	}, newNetworkSync(a), newNetworkDraft(a), newNetworkShow(a), newNetworkList(a), newNetworkSign(a),
		newNetworkAssemble(a), newNetworkVerify(a), newNetworkWait(a), newNetworkChange(a), newNetworkExpire(a),
		newNetworkLearn(a), newNetworkBackup(a), newNetworkRestore(a))
}
