package statements

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/view"
)

// A ModuleShower prints the approval of a module on a network.
type ModuleShower func(ctx context.Context, a *base.App, t *base.Target, networkID, module string) error

// fileFlags are the flags of "lacre statement show" that make sense only for a file.
var fileFlags = []string{"digest", "full", "previous", "approval", "test-report", "makers", "challenge-secret",
	"accept-expired"}

// NewApprovalShow returns the command "lacre approval show". For a statement's file it is "lacre statement show",
// which scripts call by this name.
func NewApprovalShow(a *base.App, showModule ModuleShower) *cobra.Command {
	var j Judging
	var networkID string
	c := newShow(a, &j)
	c.Use = "show MODULE|FILE"
	c.Short = "Show a module's approval and its status"
	c.Long = `Shows the newest approval of a module on the certified ledger, and whether it is
in force. MODULE is a name, name and version, SHA-256 (or a prefix) or file.
The FILE of a draft or signed statement is shown as by "lacre statement show".`
	c.Example = `  lacre approval show "speed 3.0.0"
  lacre approval show approval.dsse`
	base.DigestVar(c.Flags(), &networkID, "network-id",
		"digest of the genesis configuration; needed for MODULE without a network directory")
	j.StaleFlag(c, view.DefaultLimit)
	base.RareExcept(c, "json", "network")
	showFile := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		namedLikeFile := slices.Contains([]string{".json", ".dsse", ".draft"}, filepath.Ext(args[0]))
		if namedLikeFile || slices.ContainsFunc(fileFlags, c.Flags().Changed) || j.isStatement(args[0]) {
			a.NoEffect(c, "for a file", "network-id", "stale")
			return showFile(c, args)
		}
		return showModule(c.Context(), a, &j.Target, networkID, args[0])
	}
	return c
}
