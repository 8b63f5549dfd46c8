package operator

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
)

func newNodeList(a *base.App) *cobra.Command {
	var t base.Target
	var tr base.TrustFlags
	var dir string
	var organisations []string
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List all nodes ever registered, and whether each is still active",
		Long: `Lists all nodes as of a checkpoint that the trust bundle accepts, and verifies
that none is missing. A node ends when it is revoked, when its organisation
leaves, or when the organisation gets a new root key and the change does not
keep the node. Times are block times.

Review each marked node. It is still in force, but was registered with a root
key that has since been replaced, so anyone with the old key could have
registered it. If it is not yours, revoke it with "lacre node revoke".

Exit code: 0 success; 1 the replica serves a different ledger; 2 the ledger ends
under replaced keys.`,
		Example: `  lacre node list
  lacre node list --organisation county --json
  lacre node list --ledger /var/lib/lacre/data --trust trust`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			list, replaced, err := readNodes(c.Context(), t.History().OrReplaced(), &tr, dir)
			if err != nil {
				return err
			}
			list = list.Of(organisations...)
			if a.Brief() {
				err = printNodeTable(a, list, &tr)
			} else {
				err = a.Print(list, escape.Fields(list).String())
			}
			if err == nil && replaced {
				a.Say("%s", blocks.Unconfirmed)
				return base.Exit(base.ExitUndecidable)
			}
			return err
		},
	})
	t.Flags(c)
	tr.Flags(c)
	c.Flags().StringVar(&dir, "ledger", "",
		"data `directory` of a stopped replica, or a copy, instead of asking a running one")
	c.Flags().StringArrayVar(&organisations, "organisation", nil, "show only the nodes of this organisation (repeat)")
	base.IgnoredWith(c, "ledger", "server", "as")
	a.Summarising(c)
	return c
}

// ledgerNodes reads the certified list of nodes from a replica.
func ledgerNodes(ctx context.Context, ledger base.Ledger, tr *base.TrustFlags) (*history.Nodes, error) {
	list, _, err := readNodes(ctx, ledger, tr, "")
	return list, err
}

// readNodes is like ledgerNodes, but reads a data directory if dir is not empty. It also reports whether the ledger
// ends under replaced keys.
func readNodes(ctx context.Context, ledger base.Ledger, tr *base.TrustFlags,
	dir string) (list *history.Nodes, replaced bool, err error) {
	bundle, err := tr.Required(ledger.Target)
	if err != nil {
		return nil, false, err
	}
	if info, err := os.Stat(dir); dir != "" && (err != nil || !info.IsDir()) {
		return nil, false, base.Usage("--ledger %s is not a directory: give the data directory of a replica", dir)
	}
	err = ledger.Trusting(bundle).Ask(ctx, dir, func(ctx context.Context, v *view.View) error {
		replaced = v.Replaced
		list, err = v.Statements().Nodes(ctx, v.Trust)
		return err
	})
	if errors.Is(err, history.ErrRefuted) {
		err = &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	return list, replaced, err
}
