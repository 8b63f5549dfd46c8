package operator

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/redact"
	"github.com/lacre-metrology/lacre/internal/view"
)

// witnessed is the outcome of `witness verify`.
type witnessed struct {
	File string `json:"file"`
	*witness.Report
	Today string `json:"today,omitempty"` // what a replica proves about the current ledger
}

func newWitnessVerify(a *base.App) *cobra.Command {
	var trusted base.TrustFlags
	var replica base.Target
	var policy string
	var today bool
	c := a.Reading(&cobra.Command{
		Use:     "verify FILE|URL",
		Aliases: []string{"show"},
		Short:   "Check that a checkpoint or receipt is certified and witnessed",
		Long: `Checks a checkpoint served by a feeder, or a receipt written by
"lacre receipt get --witnessed". It verifies that the network certified this
size and root, and reports which witnesses cosigned. The witnesses file lists
the witnesses that you trust, and how many must cosign.

--today also asks a replica to prove that its ledger extends the witnessed one.
A replica that shows you a different ledger than it shows the witnesses cannot
produce this proof.

Exit code: 0 verified, 1 refuted, 2 too few witnesses cosigned, something is
missing, or the keys that certified the checkpoint have been replaced and
--today has not confirmed it.`,
		Example: `  lacre witness verify http://feeder.example/checkpoint --witnesses witnesses --trust trust
  lacre witness verify receipt.tlog.witnessed --witnesses witnesses --trust trust
  lacre witness verify feeder/public/checkpoint --witnesses witnesses --today --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			text, err := base.ReadWitnessed(c.Context(), args[0])
			if err != nil {
				return err
			}
			p, err := witnessPolicy(policy)
			if err != nil {
				return err
			}
			bundle, err := trusted.Required(&replica)
			if err != nil {
				return err
			}
			w := &witnessed{File: redact.Text(args[0]), Report: witness.Verify(text, bundle, p)}
			var unasked error
			if today && w.Verdict == receipt.Verified {
				unasked = extends(c.Context(), &replica, bundle, w)
			}
			w.Verdict, w.Conclusion = blocks.Qualify(w.Verdict, w.Conclusion, w.Unconfirmed)
			says := w.String()
			if w.Today != "" {
				says += "today: " + w.Today + "\n"
			}
			summary := summariseWitnessed(w, unasked)
			a.NameTrust(&summary, &trusted)
			if err := a.Answer(w, says, summary); err != nil {
				return err
			}
			if unasked != nil {
				return base.Undecided(c.Context(), fmt.Errorf("witnesses cosigned the checkpoint, but no replica proved that "+
					"its ledger extends it: %w", unasked))
			}
			return base.Exit(base.ExitOf(w.Verdict))
		},
	})
	trusted.Flags(c)
	replica.Flags(c)
	c.Flags().BoolVar(&today, "today", false, "also have a replica prove that its ledger extends the witnessed one")
	witnessesVar(c.Flags(), &policy)
	base.OnlyWith(c, "today", "server", "as", "timeout")
	a.Summarising(c)
	return c
}

// extends asks a replica to prove that its current ledger extends the witnessed one.
func extends(ctx context.Context, t *base.Target, bundle *trust.Bundle, w *witnessed) error {
	return t.Audit().Trusting(bundle).View(ctx, func(ctx context.Context, v *view.View) error {
		today, err := feeder.Extended(ctx, v, v.Trust, w.Checkpoint)
		if another := (*feeder.AnotherLedgerError)(nil); errors.As(err, &another) {
			w.Verdict = receipt.Refuted
			w.Conclusion = err.Error() +
				". Try other replicas with --server: if none can prove it, the network shows you a different ledger than the " +
				"witnesses"
			return nil
		}
		if err == nil && w.Unconfirmed != "" {
			err = new(blocks.Settler).Settle(ctx, v, v.Trust, w.Checkpoint)
		}
		if err == nil {
			w.Unconfirmed, w.Today = "", fmt.Sprintf("the replica's %d records extend it", today.Size)
		}
		return err
	})
}
