package statements

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// NewRedraft returns the command "lacre statement redraft".
func NewRedraft(a *base.App) *cobra.Command {
	var t base.Target
	var at int64 // Unix nanoseconds
	var out string
	var answers Answered
	c := &cobra.Command{
		Use:   "redraft FILE",
		Short: "Redraft statements that the ledger no longer accepts",
		Long: `A statement can become invalid between drafting and submission: another
statement about the same meter or module was recorded (OUT_OF_SEQUENCE), or the
meter measured after its new parameters were due to take effect (OVERLAPPING).
This command drafts the same change against the current ledger. The new draft
must be signed again.

Changes that were recorded meanwhile are kept. Parameters are merged field by
field, and a doubt adds its period to those of today. The command fails if both
sides changed a field, a suspension, a verification, a successor or a
responsibility, and shows the earlier, the recorded and the drafted value. It
also fails for the end of a doubt, and for a correction that was overtaken by
new parameters.

If a measurement has overtaken new parameters, they take effect at --at or, by
default, at a full hour that leaves the signers twice as long as they took, and
at least one hour. Statements that are already on the ledger are skipped.`,
		Example: `  lacre statement redraft parameters.dsse --at 2026-03-05 --out parameters.json
  lacre statement redraft meters.dsse --out meters.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			return runRedraft(c.Context(), a, NewDesk(a, &t, answers), args[0], at, out)
		},
	}
	t.Flags(c)
	answers.DoubtFlags(c)
	answers.TextFlag(c)
	base.MomentVar(c.Flags(), &at, "at",
		"first capture time to which the changes apply (default: as in the old draft, if possible)")
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to write (default: stdout)")
	return c
}

func runRedraft(ctx context.Context, a *base.App, desk *drafting.Desk, file string, at int64, out string) error {
	b, err := batch.Read(file)
	if err != nil {
		return err
	}
	draft, err := desk.AskingOnce(func(desk *drafting.Desk) (*drafting.Draft, error) {
		return desk.Redraft(ctx, b, at)
	})
	if err != nil {
		return err
	}
	return a.WriteFile(out, draft.File)
}
