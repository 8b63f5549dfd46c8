package evidencecmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/evidence"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/receipt"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/view"
)

func newEvidenceList(a *base.App) *cobra.Command {
	var t base.Target
	c := a.Reading(&cobra.Command{
		Use:   "list METER",
		Short: "List a meter's evidence and whether the gateway has it",
		Long: `Lists every piece of evidence that the meter's measurements refer to, with the
status that the gateway reports: kept, erased or absent. An absent piece has not
been uploaded yet, or was lost.

Objections to a measured value, such as a withdrawal of the module, are shown
below the piece. Use "lacre receipt verify" to verify them.

Exit code: 0 if no piece is absent; 1 otherwise.`,
		Example: `  lacre evidence list my-meter`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			list, unknown, err := namedEvidence(c.Context(), &t, args[0])
			if err != nil {
				return err
			}
			if err := addStatus(c.Context(), a, &t, args[0], list); err != nil {
				return err
			}
			if unknown {
				a.Say(objectionsUnknown)
			}
			return a.Conclude(list, formatList(a, list), base.RefutedIf(evidence.Absent(list) > 0))
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	return a.Summarising(c)
}

const objectionsUnknown = "this replica does not report later objections to the values"

// shortDigits is the length of a digest in a list at a terminal.
const shortDigits = 16

func formatList(a *base.App, list []evidence.Piece) string {
	brief := a.Brief()
	var b strings.Builder
	if brief && len(list) > 0 {
		escape.Fprintf(&b, "%8s  %-*s  %-7s %9s  type\n", "counter", shortDigits, "digest (prefix)", "status", "bytes")
	}
	for _, e := range list {
		id := e.Digest.String()
		if brief {
			id = id[:shortDigits]
		}
		escape.Fprintf(&b, "%8d  %s  %-7s %9d  %s\n", e.Counter, id, e.Standing, e.Size, e.MediaType)
		writeObjections(&b, e)
	}
	escape.Fprintf(&b, "%s named, %d absent\n", plural.Count(len(list), "piece"), evidence.Absent(list))
	if brief {
		return screen.Of(a.Out).Fold(b.String())
	}
	return b.String()
}

// writeObjections writes why the measurement of a piece may not be used, if there is a reason.
func writeObjections(b *strings.Builder, e evidence.Piece) {
	if e.Assessment != nil && e.Assessment.Use == receipt.NoValue {
		escape.Fprintf(b, "          %s\n", e.Assessment.Headline)
		for _, caveat := range e.Assessment.Caveats {
			if caveat == receipt.CaveatToleranceUnknown || caveat == receipt.CaveatTooUncertain {
				escape.Fprintf(b, "          %s\n", caveat.Text())
			}
		}
	}
	for _, text := range e.Against {
		escape.Fprintf(b, "          AGAINST THE VALUE: %s\n", text)
	}
}

// addStatus asks the gateway about each piece in list, and assesses its measurement.
func addStatus(ctx context.Context, a *base.App, t *base.Target, meter string, list []evidence.Piece) error {
	err := CallGateway(ctx, t, nil, func(ctx context.Context, client evidencev1.EvidenceServiceClient) error {
		return evidence.Ask(ctx, client, list)
	})
	if err != nil {
		return err
	}
	if err := assessEvidence(ctx, a, t, meter, list); err != nil { // does not affect the exit code
		a.Say("warning: not all measurements could be assessed: %v", err)
	}
	return nil
}

// namedEvidence asks a replica for the evidence that a meter's measurements refer to. unknown is true if the
// replica does not report objections to the measured values.
func namedEvidence(ctx context.Context, t *base.Target, meter string) (list []evidence.Piece, unknown bool,
	err error) {
	if _, err := t.Required(); err != nil {
		return nil, false, err // both a replica and a gateway are needed, but --server names only one node
	}
	ledger := t.Directory().Present()
	err = ledger.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		list, unknown, err = evidence.Named(ctx, client, meter)
		return err
	})
	return list, unknown, err
}

// assessEvidence sets the assessment of each piece in list to that of its measurement.
func assessEvidence(ctx context.Context, a *base.App, t *base.Target, meter string, list []evidence.Piece) error {
	replica := t.Directory()
	var trust base.TrustFlags
	bundle, err := trust.Required(replica)
	if err != nil {
		return err
	}
	a.SayTrust(&trust)
	return replica.Present().Trusting(bundle).View(ctx, func(ctx context.Context, v *view.View) error {
		return evidence.Assess(ctx, v, v.Trust, meter, list)
	})
}
