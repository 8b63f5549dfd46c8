package statements

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// NewSubmit returns the command "lacre statement submit".
func NewSubmit(a *base.App) *cobra.Command {
	var t base.Target
	var dryRun bool
	c := a.Reading(&cobra.Command{
		Use:   "submit FILE",
		Short: "Submit signed statements and wait until they are certified",
		Long: `Sends a signed statement to the approval service, which checks it and submits it
to the ledger. It is safe to submit the same file twice: it is recorded once.

If the file has many statements, all are checked before any is submitted, and
the command lists those that the ledger would refuse. They are then recorded in
blocks of up to 1,000. To resume an interrupted submission, submit the same file
again.

Parameters, their corrections and doubts about them are compared with the work
of other examiners, before and after they are recorded. If one would undo the
other, the command fails and prints the remedy. It exits with 2 if the file is
recorded but could not be compared, which can happen with --server alone.

--dry-run only checks whether the ledger would accept the file now.`,
		Example: `  lacre statement submit approval.dsse --dry-run
  lacre statement submit approval.dsse`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			b, err := batch.ReadSigned(args[0])
			if err != nil {
				return explainUnsigned(err, args[0])
			}
			desk := NewDesk(a, &t, Answered{})
			if err := desk.Recognise(b); err != nil {
				return err
			}
			return withRedraft(submit(c.Context(), a, desk, b, dryRun), b, args[0])
		},
	})
	t.Flags(c)
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only check the statement, and submit nothing")
	return c
}

// explainUnsigned returns the error for a file that could not be read as signed statements.
func explainUnsigned(err error, file string) error {
	b, draftErr := batch.Read(file)
	unsigned := slices.DeleteFunc(slices.Clone(b), func(e *envelope.Envelope) bool { return len(e.Signatures) > 0 })
	switch {
	case draftErr != nil || len(unsigned) == 0:
		return remedy.With(err, "give the file that \"lacre statement sign\" wrote")
	case len(unsigned) < len(b):
		return remedy.With(fmt.Errorf("%s lacks the signatures of %d of its %d statements", file, len(unsigned), len(b)),
			`"lacre statement pending `+shell.Path(file)+`" shows who must still sign`)
	}
	return remedy.With(fmt.Errorf("%s is not a signed statement but an unsigned draft", file),
		`sign it with "lacre statement sign `+shell.Path(file)+` --key KEY"`)
}

// withRedraft adds the remedy to a refusal of the statements in a file, if they were overtaken.
func withRedraft(err error, b batch.Batch, file string) error {
	if !drafting.Overtaken(err) || b.IsSequence() { // a sequence cannot be redrafted
		return err
	}
	return remedy.With(err,
		`"lacre statement redraft `+shell.Path(file)+`" drafts the change again, for the ledger as it is now`)
}

// SubmitSigned submits one statement, and prints its position on the ledger.
func SubmitSigned(ctx context.Context, a *base.App, t *base.Target, e *envelope.Envelope) error {
	return submit(ctx, a, NewDesk(a, t, Answered{}), batch.Batch{e}, false)
}

// submit submits the statements of a file, or only checks them, and prints the result.
func submit(ctx context.Context, a *base.App, desk *drafting.Desk, b batch.Batch, dryRun bool) error {
	if len(b) > 1 {
		return submitMany(ctx, a, desk, b, dryRun)
	}
	if dryRun {
		s, err := desk.DryRun(ctx, b[0])
		if err != nil {
			return err
		}
		return a.Print(s, escape.Sprintf("the ledger would accept statement %s (checked at block %d); nothing was "+
			"submitted\n", s.Statement, s.CertifiedHeight))
	}
	s, err := desk.Submit(ctx, b[0])
	if err != nil {
		return err
	}
	text := escape.Sprintf("statement %s is record %d, certified at height %d\n",
		s.Statement, s.Index, s.CertifiedHeight)
	if err := a.PrintFolded(s, text); err != nil {
		return err
	}
	adviseBackup(a, b[0])
	if b[0].PayloadType == record.TypeApproval && a.Brief() {
		a.Say("next: if the endorsers do not have the module yet, the network's operator runs\n" +
			"  lacre module install MODULE")
	}
	return nil
}

// submitMany submits a batch, or only checks it.
func submitMany(ctx context.Context, a *base.App, desk *drafting.Desk, b batch.Batch, dryRun bool) error {
	placed, err := desk.SubmitAll(ctx, b, dryRun)
	if err != nil {
		return err
	}
	if dryRun {
		return a.Print(placed, fmt.Sprintf("the ledger would accept all %d statements (checked at block %d); nothing was "+
			"submitted\n", len(placed), placed[len(placed)-1].CertifiedHeight))
	}
	var text strings.Builder
	for _, p := range placed {
		escape.Fprintf(&text, "%4d  %s is record %d, certified at height %d\n",
			p.Number, p.Subject, p.Index, p.CertifiedHeight)
	}
	fmt.Fprintf(&text, "all %d statements are on the ledger\n", len(placed))
	return a.Print(placed, text.String())
}

// adviseBackup asks for a backup if a statement that was recorded is a configuration.
func adviseBackup(a *base.App, recorded *envelope.Envelope) {
	if recorded.PayloadType == record.TypeNetworkConfig {
		a.Say("%s", lastbackup.Advice)
	}
}
