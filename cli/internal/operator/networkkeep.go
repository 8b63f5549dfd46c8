package operator

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/governance"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/change"
)

func (d *changeDraft) keepFlags(f *pflag.FlagSet) {
	k := &d.keeping
	f.BoolVar(&d.keepOwn, "keep-own", false, "keep the nodes whose TLS keys are in the --network directory")
	f.StringArrayVar(&k.Nodes, "keep-node", nil,
		"`id` of a node to keep when its organisation gets a new root key; its other nodes end (repeat)")
	f.StringVar(&k.All, "keep-all", "", "keep all listed nodes; give the fingerprint of the list that you checked")
	f.BoolVar(&k.None, "keep-none", false, "keep none of the listed nodes")
}

// keep adds to a draft the nodes that must be kept. It reads the existing nodes from the ledger.
func (d *changeDraft) keep(ctx context.Context, h *governance.History, next *recordv1.NetworkConfig) error {
	if d.keepOwn {
		n, err := d.from.Required()
		if err != nil {
			return err
		}
		d.keeping.Own = n.Dir
	}
	organisations, err := d.keeping.Organisations(h, next)
	if err == nil && len(organisations) == 0 {
		return nil
	}
	if err == nil && d.history != "" {
		return base.Usage("%s gets a new root key, and only the ledger knows its nodes: leave out --configurations",
			strings.Join(organisations, ", "))
	}
	if err == nil {
		list, failed := ledgerNodes(ctx, d.from.History(), &d.trust)
		if failed != nil {
			return failed
		}
		err = d.keeping.Apply(list, organisations, next)
	}
	switch {
	case errors.As(err, new(*change.KeepError)): // both errors may show a table of nodes
		return base.Usage("%w", escape.LaidOut(err))
	case errors.As(err, new(*change.OtherNodesError)):
		return &base.ExitError{Code: base.ExitRefuted, Err: escape.LaidOut(err)}
	}
	return err
}
