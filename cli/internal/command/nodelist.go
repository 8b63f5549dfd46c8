package command

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/change"
)

func newNodeList(a *app) *cobra.Command {
	var t target
	var tr trustFlags
	var dir string
	var organisations []string
	c := a.reading(&cobra.Command{
		Use:   "list",
		Short: "List every node that was ever registered, and whether it may still act",
		Long: `Lists all nodes as of a checkpoint that the trust bundle accepts, and verifies that none
is missing. A node ends when it is revoked, when its organisation
leaves, or when the organisation gets a new root key and the change does not keep the
node. Times are block times.

Look at each marked node: it is in force although its organisation replaced the root key
that registered it, so anyone who had that key may have registered it. If it is not
yours, end it with "lacre node revoke".

Exit code: 0 listed, 1 the replica serves another ledger.`,
		Example: `  lacre node list
  lacre node list --organisation county --json
  lacre node list --ledger /var/lib/lacre/data --trust trust`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			list, err := t.nodes(c.Context(), &tr, dir)
			if err != nil {
				return err
			}
			list = list.Of(organisations...)
			return a.print(list, plain(list.String()))
		},
	})
	t.flags(c)
	tr.flags(c)
	c.Flags().StringVar(&dir, "ledger", "",
		"data directory of a stopped replica, or a copy, instead of asking a running one")
	c.Flags().StringArrayVar(&organisations, "organisation", nil, "show only the nodes of this organisation (repeat)")
	return c
}

// nodes reads the certified list of nodes from a replica, or from a data directory.
func (t *target) nodes(ctx context.Context, tr *trustFlags, dir string) (*history.Nodes, error) {
	bundle, err := tr.required(t)
	if err != nil {
		return nil, err
	}
	list, err := t.readNodes(ctx, bundle, dir)
	if errors.Is(err, history.ErrRefuted) {
		return nil, &exitError{code: ExitRefuted, err: err}
	}
	return list, err
}

func (t *target) readNodes(ctx context.Context, bundle *trust.Bundle, dir string) (list *history.Nodes, err error) {
	if info, err := os.Stat(dir); dir != "" && (err != nil || !info.IsDir()) {
		return nil, usage("--ledger %s is not a directory: give the data directory of a replica", dir)
	}
	err = t.ask(ctx, dir, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		list, err = present(client).Nodes(ctx, change.Newer(ctx, client, bundle))
		return err
	})
	return list, err
}
