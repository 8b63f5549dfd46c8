package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/evidence"
	"github.com/lacre-metrology/lacre/core/receipt"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/change"
)

func newEvidenceList(a *app) *cobra.Command {
	var t target
	c := a.reading(&cobra.Command{
		Use:   "list METER",
		Short: "List the evidence of a meter's measurements, and whether the gateway has it",
		Long: `Lists every piece of evidence that the meter's measurements name. The gateway
says whether it has the piece (kept), whether the piece was erased, or whether
it is absent: not uploaded yet, or lost.

If a later statement questions the measured value, such as a withdrawal of the
module, it is shown below the piece. "lacre receipt verify" proves it.

Exit code: 0 nothing is absent; 1 something is.`,
		Example: `  lacre evidence list my-meter`,
		Args:    exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			list, unknown, err := namedEvidence(c.Context(), &t, args[0])
			if err != nil {
				return err
			}
			err = t.callGateway(c.Context(), nil,
				func(ctx context.Context, client evidencev1.EvidenceServiceClient) error {
					return evidence.Ask(ctx, client, list)
				})
			if err != nil {
				return err
			}
			if err := assessEvidence(c.Context(), &t, args[0], list); err != nil { // the exit code is about the evidence
				a.say("warning: not all measurements could be assessed: %v", err)
			}
			absent := evidence.Absent(list)
			var b strings.Builder
			for _, e := range list {
				fmt.Fprintf(&b, "%8d  %s  %-7s %9d  %s\n", e.Counter, e.Digest, e.Standing, e.Size, e.MediaType)
				if e.Assessment != nil && e.Assessment.Use == receipt.NoValue {
					fmt.Fprintf(&b, "          %s\n", e.Assessment.Headline)
				}
				for _, text := range e.Against {
					fmt.Fprintf(&b, "          AGAINST THE VALUE: %s\n", text)
				}
			}
			fmt.Fprintf(&b, "%d pieces named, %d absent\n", len(list), absent)
			if unknown {
				a.say("this replica does not tell whether later statements question the values")
			}
			if err := a.print(list, b.String()); err != nil || absent == 0 {
				return err
			}
			return exit(ExitRefuted)
		},
	})
	t.flags(c)
	return c
}

// namedEvidence asks a replica what the measurements of a meter name; unknown says that it does not
// tell what speaks against their values.
func namedEvidence(ctx context.Context, t *target, meter string) (list []evidence.Piece, unknown bool, err error) {
	if _, err := t.required(); err != nil {
		return nil, false, err // it asks a replica and a gateway, and --server names one node
	}
	replica := &target{dir: t.dir, as: t.as, patience: t.patience}
	err = replica.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		list, unknown, err = evidence.Named(ctx, client, meter)
		return err
	})
	return list, unknown, err
}

// assessEvidence gives the pieces of a list the assessment of their measurements.
func assessEvidence(ctx context.Context, t *target, meter string, list []evidence.Piece) error {
	replica := &target{dir: t.dir, as: t.as, patience: t.patience}
	bundle, err := new(trustFlags).required(replica)
	if err != nil {
		return err
	}
	return replica.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		return evidence.Assess(ctx, client, change.Newer(ctx, client, bundle), meter, list)
	})
}
