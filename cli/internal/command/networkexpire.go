package command

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/expiry"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/signers"
)

func newNetworkExpire(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "expire",
		Short: "Drop the raw vectors of old blocks, by a decision on the ledger",
		Long: `Replicas keep raw vectors until a configuration sets a retention ("lacre network change
draft --limit raw-vector-retention=43800h") and a majority of the root keys signs the
decision that those of old blocks may be dropped. Sign and submit the draft with "lacre
network change sign" and "submit".

A replica drops them only if its configuration says so (expiry.drop). Earlier receipts,
proofs and bundles stay valid, but nobody can compute the results of these measurements
again (docs/adr/0017).`,
	}, newNetworkExpireDraft(a), newNetworkExpireList(a))
}

// expireDraft is the command line of `network expire draft`.
type expireDraft struct {
	target
	trust          trustFlags
	networkID, out string
	order          expiry.Order
}

func newNetworkExpireDraft(a *app) *cobra.Command {
	var d expireDraft
	c := a.reading(&cobra.Command{
		Use:   "draft",
		Short: "Draft the decision that replicas may drop old raw vectors",
		Long: `Selects the blocks that are older than the retention in force, or fewer if you limit
them, and writes the decision, unsigned. It contains the header of the last of these
blocks, verified with the trust bundle, which covers everything before it.`,
		Example: `  lacre network expire draft --network institute --rule "traffic act, section 12: five years" --out expire.json
  lacre network expire draft --network institute --before 2026-01-01 --rule "annual review" --out expire.json
  lacre network change sign expire.json --key institute/keys/institute.pem --network institute --out 1.dsse
  lacre network change submit 3.dsse --network institute`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runExpireDraft(c.Context(), &d) },
	})
	d.flags(c)
	d.trust.flags(c)
	f := c.Flags()
	digestVar(f, &d.networkID, "network-id", "id of the network; needed without a network directory")
	f.StringVar(&d.order.Rule, "rule", "", "the law or policy that requires or allows it, recorded on the ledger")
	momentVar(f, &d.order.BeforeUnixNano, "before", "only blocks before this time")
	f.Uint64Var(&d.order.BelowHeight, "below", 0, "only blocks below this height")
	f.StringVar(&d.out, "out", "", "new file to write")
	return c
}

func (a *app) runExpireDraft(ctx context.Context, d *expireDraft) error {
	switch {
	case d.out == "":
		return usage("give --out FILE")
	case d.order.Rule == "":
		return usage("give --rule: the law or policy that requires or allows it")
	case d.order.BeforeUnixNano != 0 && d.order.BelowHeight != 0:
		return usage("give --before or --below, not both")
	}
	n, err := d.network()
	if err != nil {
		return err
	}
	bundle, err := d.trust.read(n)
	if err == nil && bundle == nil {
		err = usage("a trust bundle is needed to verify the block: give --trust FILE, or --network DIR")
	}
	if err != nil {
		return err
	}
	snapshot, err := d.certified(ctx, d.networkID)
	if err != nil {
		return err
	}
	var decision *recordv1.RawVectorExpiry
	var last *expiry.Block
	err = d.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		l := &expiry.Ledger{View: snapshot, Config: snapshot.Config(), Head: snapshot.Head(),
			Client: client, Trust: bundle}
		decision, last, err = expiry.Draft(ctx, l, d.order, time.Now())
		return err
	})
	if err != nil {
		return err
	}
	e, err := a.createDraft(d.out, decision)
	if err != nil {
		return err
	}
	a.say("it covers the raw vectors of all blocks up to %d, of %s; each key holder signs it: \"lacre network change sign %s --key KEY.pem --network DIR --out SIGNED\"",
		last.Height, timeOf(last.UnixNano), d.out)
	return a.printChange(e, signers.InForce(snapshot))
}

// listedExpiry is a decision on the ledger.
type listedExpiry struct {
	Sequence      uint64   `json:"sequence"`
	BelowHeight   uint64   `json:"below_height"` // the first block whose raw vectors stay
	Rule          string   `json:"rule"`
	Organisations []string `json:"organisations"` // whose root keys signed
	Record        uint64   `json:"record"`
	Height        uint64   `json:"height"` // of the block that brought it
}

func newNetworkExpireList(a *app) *cobra.Command {
	var t target
	var networkID string
	c := a.reading(&cobra.Command{
		Use:   "list",
		Short: "List the decisions to drop raw vectors, and the retention in force",
		Long: `Lists the decisions on the certified ledger, and verifies that none is missing.
"lacre ledger info" shows what a replica has dropped.`,
		Example: `  lacre network expire list --network institute
  lacre network expire list --server 127.0.0.1:7401 --spki HEX --network-id HEX --json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			snapshot, err := t.certified(c.Context(), networkID)
			if err != nil {
				return err
			}
			if err := snapshot.Load(c.Context(), state.OneKey(state.KeyExpiry),
				state.WithPrefix(state.PrefixExpiry)); err != nil {
				return err
			}
			decisions, err := state.Expiries(snapshot)
			if err != nil {
				return err
			}
			retention := snapshot.Config().Message.GetLimits().GetRawVectorRetentionNano()
			v := struct {
				Retention string         `json:"retention"` // in Go's form; "" is forever
				Decisions []listedExpiry `json:"decisions"`
			}{Decisions: []listedExpiry{}}
			var b strings.Builder
			if retention == 0 {
				b.WriteString("no retention is set: raw vectors are kept forever\n")
			} else {
				v.Retention = time.Duration(retention).String() // as programs read it
				fmt.Fprintf(&b, "raw vectors are kept for at least %s\n", notation.Duration(time.Duration(retention)))
			}
			for _, d := range decisions {
				l := listedExpiry{d.GetLast().GetSequence(), d.GetBelowHeight(), d.GetRule(), d.GetOrganisations(),
					d.GetLast().GetIndex(), d.GetHeight()}
				v.Decisions = append(v.Decisions, l)
				fmt.Fprintf(&b, "%d  below block %d, record %d of block %d, signed by %s: %s\n", l.Sequence, l.BelowHeight,
					l.Record, l.Height, strings.Join(l.Organisations, ", "), l.Rule)
			}
			if len(decisions) == 0 {
				b.WriteString("no decision allows dropping any\n")
			}
			return a.print(v, b.String())
		},
	})
	t.flags(c)
	digestVar(c.Flags(), &networkID, "network-id", "id of the network; needed without a network directory")
	return c
}
