package operator

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/expiry"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/shell"
)

func newNetworkExpire(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "expire",
		Short: "Drop the raw vectors of old blocks, by a decision on the ledger",
		Long: `Replicas keep raw vectors until two conditions are met: the configuration sets a
retention period
("lacre network change draft --limit raw-vector-retention=43800h"), and a
majority of the root keys signs a decision to drop the raw vectors of old
blocks. Sign and submit the draft with "lacre statement sign" and
"lacre statement submit".

A replica drops raw vectors only if expiry.drop is set in its configuration.
Existing receipts, proofs and bundles stay valid, but the results of these
measurements can no longer be recomputed (docs/adr/0017).`,
	}, newNetworkExpireDraft(a), newNetworkExpireList(a))
}

// expireDraft is the command line of `network expire draft`.
type expireDraft struct {
	base.Target
	answers        statements.Answered
	trust          base.TrustFlags
	networkID, out string
	order          expiry.Order
}

func newNetworkExpireDraft(a *base.App) *cobra.Command {
	var d expireDraft
	c := a.Reading(&cobra.Command{
		Use:   "draft",
		Short: "Draft the decision that replicas may drop old raw vectors",
		Long: `Writes an unsigned decision that covers the blocks older than the retention
period, or fewer with --before or --below. The decision includes the header of
the last such block, which is verified with the trust bundle and commits to all
earlier blocks.`,
		Example: `  lacre network expire draft --network institute --rule "traffic act, section 12: five years" --out expire.json
  lacre network expire draft --network institute --before 2026-01-01 --rule "annual review" --out expire.json
  lacre statement sign expire.json --key institute/keys/institute.pem --network institute --out 1.dsse
  lacre statement submit 3.dsse --network institute`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runExpireDraft(c.Context(), a, &d) },
	})
	d.Flags(c)
	d.trust.Flags(c)
	d.answers.TextFlag(c)
	f := c.Flags()
	base.DigestVar(f, &d.networkID, "network-id", "id of the network; needed without a network directory")
	f.StringVar(&d.order.Rule, "rule", "", "the `law` or policy that requires or allows it, recorded on the ledger")
	base.MomentVar(f, &d.order.BeforeUnixNano, "before", "only blocks before this time")
	f.Uint64Var(&d.order.BelowHeight, "below", 0, "only blocks below this height")
	f.StringVarP(&d.out, "out", "o", "", "new `file` to write")
	return c
}

func runExpireDraft(ctx context.Context, a *base.App, d *expireDraft) error {
	switch {
	case d.out == "":
		return base.Usage("give --out FILE")
	case d.order.Rule == "":
		return base.Usage("give --rule: the law or policy that requires or allows it")
	case d.order.BeforeUnixNano != 0 && d.order.BelowHeight != 0:
		return base.Usage("give --before or --below, not both")
	}
	bundle, err := d.trust.RequiredOr(&d.Target,
		base.Usage("a trust bundle is needed to verify the block: give --trust FILE, or --network DIR"))
	if err != nil {
		return err
	}
	snapshot, err := d.History().Certified(ctx, d.networkID)
	if err != nil {
		return err
	}
	var decision *recordv1.RawVectorExpiry
	var last *expiry.Block
	err = d.History().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		l := &expiry.Ledger{View: snapshot, Config: snapshot.Config(), Head: snapshot.Head(),
			Client: client, Trust: bundle}
		decision, last, err = expiry.Draft(ctx, l, d.order, time.Now())
		return err
	})
	if err != nil {
		return err
	}
	e, err := d.answers.CreateDraft(a, d.out, decision)
	if err != nil {
		return err
	}
	a.Say("it covers the raw vectors of all blocks up to %d, of %s; each key holder signs it: "+
		"\"lacre statement sign %s --key KEY.pem --network DIR --out SIGNED\"",
		last.Height, notation.Second(last.UnixNano), shell.Path(d.out))
	return printChange(ctx, a, e, signers.InForce(snapshot))
}

// listedExpiry is a decision on the ledger.
type listedExpiry struct {
	Sequence      uint64   `json:"sequence"`
	BelowHeight   uint64   `json:"below_height"` // the first block whose raw vectors are kept
	Rule          string   `json:"rule"`
	Organisations []string `json:"organisations"` // organisations whose root keys signed
	Record        uint64   `json:"record"`
	Height        uint64   `json:"height"` // height of the block that recorded the decision
}

func newNetworkExpireList(a *base.App) *cobra.Command {
	var t base.Target
	var networkID string
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List the decisions to drop raw vectors, and the retention in force",
		Long: `Lists the decisions on the certified ledger, and verifies that none is missing.
"lacre ledger info" shows what a replica has dropped.`,
		Example: `  lacre network expire list --network institute
  lacre network expire list --server 127.0.0.1:7401 --spki HEX --network-id HEX --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			snapshot, err := t.History().Certified(c.Context(), networkID)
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
				Retention string         `json:"retention"` // a Go duration; "" means forever
				Decisions []listedExpiry `json:"decisions"`
			}{Decisions: []listedExpiry{}}
			var b strings.Builder
			if retention == 0 {
				b.WriteString("no retention is set: raw vectors are kept forever\n")
			} else {
				v.Retention = time.Duration(retention).String() // machine-readable form
				escape.Fprintf(&b, "raw vectors are kept for at least %s\n",
					notation.Duration(time.Duration(retention)))
			}
			for _, d := range decisions {
				l := listedExpiry{d.GetLast().GetSequence(), d.GetBelowHeight(), d.GetRule(), d.GetOrganisations(),
					d.GetLast().GetIndex(), d.GetHeight()}
				v.Decisions = append(v.Decisions, l)
				escape.Fprintf(&b, "%d  below block %d, record %d of block %d, signed by %s: %s\n",
					l.Sequence, l.BelowHeight,
					l.Record, l.Height, strings.Join(l.Organisations, ", "), l.Rule)
			}
			if len(decisions) == 0 {
				b.WriteString("no decision to drop raw vectors has been recorded\n")
			}
			return a.Print(v, b.String())
		},
	})
	t.Flags(c)
	base.DigestVar(c.Flags(), &networkID, "network-id", "id of the network; needed without a network directory")
	return c
}
