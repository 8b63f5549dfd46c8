package notifiedbody

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

func newCanaryReveal(a *base.App) *cobra.Command {
	var t base.Target
	var trusted base.TrustFlags
	var secret, draft string
	c := a.Reading(&cobra.Command{
		Use:   "reveal",
		Short: "Compare the ledger with the expected results, and draft the reveal",
		Long: `Gets and verifies the receipt of each measurement of the test, compares its raw
signal and its result with what was expected, and drafts the statement that
reveals the expected results. Nothing is published until you sign and submit the
draft. The ledger refuses a reveal whose comparison is wrong.

Bills include the signals until they are revealed, so the command also names the
meter and the times to bill again.

Exit code: 0 all results match; 1 some do not.`,
		Example: `  lacre canary reveal --secret secret.json --draft reveal.json --trust trust
  lacre statement sign reveal.json --key notified-body.pem --out reveal.dsse
  lacre statement submit reveal.dsse`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if secret == "" {
				return base.Usage("give --secret FILE, which \"lacre canary prepare\" wrote")
			}
			test, err := canary.Read(secret)
			if err != nil {
				return err
			}
			if draft == "" {
				return base.Usage("--draft FILE is missing: where to write the reveal")
			}
			return revealCanary(c.Context(), a, &t, test, &trusted, draft)
		},
	})
	t.Flags(c)
	trusted.Flags(c)
	c.Flags().StringVar(&secret, "secret", "", "secret `file` that \"lacre canary prepare\" wrote")
	c.Flags().StringVar(&draft, "draft", "", "`file` for the draft of the reveal")
	a.Summarising(c)
	return c
}

func revealCanary(ctx context.Context, a *base.App, t *base.Target, test *canary.Test, trusted *base.TrustFlags,
	draft string) error {
	bundle, err := trusted.RequiredOr(t,
		base.Usage("--trust FILE is missing: receipts can only be verified with a trust bundle"))
	if err != nil {
		return err
	}
	vectors, err := test.Expected()
	if err != nil {
		return err
	}
	receipts := make([]*receipt.Receipt, len(vectors))
	err = t.History().Trusting(bundle).View(ctx, func(ctx context.Context, v *view.View) (err error) {
		verifier := receipt.Verifier{Trust: v.Trust, TrustMayBeOld: true}
		for i := 0; i < len(vectors) && err == nil; i++ {
			receipts[i], err = canary.Receipt(ctx, v, &verifier, vectors[i])
		}
		return err
	})
	if err != nil {
		return err
	}
	known := &batch.Known{Modules: map[string]digest.Digest{test.Meter: test.Algorithm}}
	schema, _ := statement.BuiltIn(test.Algorithm)
	if schema == nil {
		known.Approvals = statements.NewDesk(a, t, statements.Answered{}).Approvals(ctx, []digest.Digest{test.Algorithm})
		schema, _ = known.Schemas(statement.BuiltIn)(test.Algorithm)
	}
	message, lines, err := test.Reveal(receipts, schema)
	if err != nil {
		return err
	}
	var text strings.Builder
	bad := 0
	for i, line := range lines {
		if message.GetVerdicts()[i] != recordv1.CanaryVerdict_CANARY_VERDICT_MATCH {
			bad++
		}
		escape.Fprintf(&text, "%6d  %-8s  %s\n", line.Counter, line.Verdict, line.Detail)
	}
	if message.Header, err = t.Desk(nil).Header(ctx, record.SubjectCanary(test.ID)); err != nil {
		return err
	}
	if err := canary.CheckReveal(test.ID, message.GetHeader()); err != nil {
		return err
	}
	if err := statements.WriteNoted(ctx, a, t, draft, known, message); err != nil {
		return err
	}
	escape.Fprintf(&text, "%d of %d match; wrote the draft of the reveal, to be signed, to %s\n", len(lines)-bad,
		len(lines), draft)
	summary := summariseReveal(test.ID, lines, draft)
	if advice := billAgainAdvice(lines); advice != "" {
		fmt.Fprintln(&text, advice)
		summary.Warnings = append(summary.Warnings, advice)
	}
	a.NameTrust(&summary, trusted)
	return conclude(a, lines, text.String(), summary, base.RefutedIf(bad > 0))
}

// billAgainAdvice names the bills that a reveal changes, or returns "". All signals of a test have the same meter.
func billAgainAdvice(signals []canary.Compared) string {
	var all *canary.BilledTime
	for _, signal := range signals {
		billed := signal.BillAgain
		if billed == nil {
			continue
		}
		if all == nil {
			all = new(*billed)
		}
		if billed.From.Before(all.From) {
			all.From = billed.From
		}
		if billed.Until.After(all.Until) {
			all.Until = billed.Until
		}
	}
	if all == nil {
		return ""
	}
	return fmt.Sprintf("once the reveal is recorded, bill meter %s again for every period that has a time from %s "+
		"to %s, because its earlier bills include the test signals", all.Meter, notation.Time(all.From),
		notation.Time(all.Until))
}
