package command

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

func newApprovalRedraft(a *app) *cobra.Command {
	var t target
	var at int64 // Unix nanoseconds
	var out string
	c := &cobra.Command{
		Use:   "redraft FILE",
		Short: "Draft statements again that the ledger no longer accepts, without signatures",
		Long: `Between drafting and submitting a statement, another one on the same meter or module may
have been recorded (OUT_OF_SEQUENCE), or the meter may have measured after the time at
which its new parameters were to begin (OVERLAPPING). This command drafts the same change
again, based on what the ledger has now. It has to be signed again.

What the other statement changed stays. New parameters then begin now, or at --at: choose
a time by which everybody will have signed. Statements that are already on the ledger are
left out.`,
		Example: `  lacre approval redraft parameters.dsse --at 2026-03-05 --out parameters.json
  lacre approval redraft meters.dsse --out meters.json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runRedraft(c.Context(), &t, args[0], at, out) },
	}
	t.flags(c)
	momentVar(c.Flags(), &at, "at", "first capture time to which the changes apply (default: as in the old draft, or now)")
	c.Flags().StringVar(&out, "out", "", "file to write (default: stdout)")
	return c
}

func (a *app) runRedraft(ctx context.Context, t *target, file string, at int64, out string) error {
	b, err := batch.Read(file)
	if err != nil {
		return err
	}
	network, err := batch.NetworkOf(b[0])
	if err != nil {
		return err
	}
	ledger, err := t.certified(ctx, network.String())
	if err != nil {
		return err
	}
	known, err := t.onLedger(ctx, a, ledger, b.Messages()...)
	if err != nil {
		return err
	}
	again := batch.Again{Ledger: ledger, Meters: known.Meters, NetworkID: network,
		Now: time.Now().Truncate(time.Millisecond), AtUnixNano: at}
	drafted, err := again.Draft(b)
	if err != nil {
		return err
	}
	schemas, err := typeapproval.Schemas("", ledger)
	if err != nil {
		return err
	}
	text, err := drafted.Text(schemas, known)
	if err != nil {
		return err
	}
	a.say("%s", strings.TrimSuffix(text, "\n"))
	for _, remark := range again.Remarks {
		a.say("%s", remark)
	}
	if err := t.naming(ctx, a, known, drafted); err != nil {
		return err
	}
	content, err := drafted.Unsigned(known, t.configurations(ctx, a), time.Now())
	if err != nil {
		return err
	}
	return a.writeFile(out, content)
}
