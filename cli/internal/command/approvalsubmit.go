package command

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// submitted is where a statement lies.
type submitted struct {
	Statement       string `json:"statement"`
	Index           uint64 `json:"index"`
	CertifiedHeight uint64 `json:"certified_height"`
}

func newApprovalSubmit(a *app) *cobra.Command { return newSubmit(a, "lacre approval sign") }

// newSubmit is a command that hands in what another one signs.
func newSubmit(a *app, signs string) *cobra.Command {
	var t target
	var dryRun bool
	c := a.reading(&cobra.Command{
		Use:   "submit FILE",
		Short: "Submit a signed statement, or many, and wait until all are certified",
		Long: `Sends a signed statement to the approval service, which checks it and submits it
to the ledger. It is safe to submit the same file twice: it is recorded once.

If the file has many statements, all are checked before the first is submitted, and
those that the ledger would refuse are named. They are then recorded in blocks of up to
1,000. If that is interrupted, submit the same file again: it continues there.

--dry-run only checks whether the ledger would accept the file now.`,
		Example: `  lacre approval submit approval.dsse --dry-run
  lacre approval submit approval.dsse`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			b, err := batch.ReadSigned(args[0])
			if err != nil {
				return fmt.Errorf("%w\n       Remedy: give the file that \"%s\" wrote", err, signs)
			}
			if err := t.recognise(b); err != nil {
				return err
			}
			if len(b) > 1 {
				return overtaken(a.submitMany(c.Context(), &t, b, dryRun), args[0])
			}
			e := b[0]
			if dryRun {
				s, err := t.rehearse(c.Context(), e)
				if err != nil {
					return overtaken(err, args[0])
				}
				return a.print(s, fmt.Sprintf("the ledger would accept statement %s (checked at block %d); nothing "+
					"was submitted\n", s.Statement, s.CertifiedHeight))
			}
			return overtaken(a.submitSigned(c.Context(), &t, e), args[0])
		},
	})
	t.flags(c)
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only check the statement, and submit nothing")
	return c
}

// overtaken names the command that drafts a statement again if something came between.
func overtaken(err error, file string) error {
	if why := reason.Of(err); why == reason.OutOfSequence || why == reason.Overlapping {
		return fmt.Errorf("%w\n       \"lacre approval redraft %s\" drafts the change again, for the ledger as it is now",
			err, file)
	}
	return err
}

// submitSigned submits one statement, and says where it lies.
func (a *app) submitSigned(ctx context.Context, t *target, e *envelope.Envelope) error {
	s, err := t.submit(ctx, e)
	if err != nil {
		return err
	}
	return a.print(s, fmt.Sprintf("statement %s is record %d, certified at height %d\n", s.Statement, s.Index,
		s.CertifiedHeight))
}

// submitMany submits a batch, or only checks it.
func (a *app) submitMany(ctx context.Context, t *target, b batch.Batch, dryRun bool) error {
	var placed []batch.Placed
	err := t.approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		submit := b.Submit
		if dryRun {
			submit = b.Check
		}
		placed, err = submit(ctx, client)
		return err
	})
	if err != nil {
		return err
	}
	if dryRun {
		return a.print(placed, fmt.Sprintf("the ledger would accept all %d statements (checked at block %d); nothing was "+
			"submitted\n", len(placed), placed[len(placed)-1].CertifiedHeight))
	}
	var text strings.Builder
	for _, p := range placed {
		fmt.Fprintf(&text, "%4d  %s is record %d, certified at height %d\n", p.Number, p.Subject, p.Index, p.CertifiedHeight)
	}
	fmt.Fprintf(&text, "all %d statements are on the ledger\n", len(placed))
	return a.print(placed, text.String())
}

// recognise finds the signers of statements that other projects' tools signed, by the configuration in the network's
// directory.
func (t *target) recognise(b batch.Batch) error {
	known := judging{target: *t}
	basis, _, err := known.founding()
	for _, e := range b {
		if err == nil && basis != nil {
			basis.Recognise(e)
		}
		if unknown := signedfile.CheckRecognised(e); unknown != nil {
			return errors.Join(fmt.Errorf("%w\n       Remedy: give --network DIR, whose configuration names the keys; "+
				"\"lacre trust update\" brings it up to date", unknown), err)
		}
	}
	return nil
}

func (t *target) rehearse(ctx context.Context, e *envelope.Envelope) (s submitted, err error) {
	file, err := e.Encode()
	if err != nil {
		return s, err
	}
	err = t.approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		response, err := client.SubmitStatement(ctx,
			&approvalv1.SubmitStatementRequest{Envelope: file, DryRun: true})
		s = submitted{hex.EncodeToString(response.GetStatement()), response.GetIndex(), response.GetCertifiedHeight()}
		return err
	})
	return s, err
}

func (t *target) submit(ctx context.Context, e *envelope.Envelope) (s submitted, err error) {
	err = t.approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		response, err := statement.Submit(ctx, client, e)
		if unreached(err) {
			err = fmt.Errorf("no answer, so the ledger may or may not have statement %s; submit the same file "+
				"again, it is recorded only once: %w", e.Digest().Short(), err)
		}
		s = submitted{hex.EncodeToString(response.GetStatement()), response.GetIndex(), response.GetCertifiedHeight()}
		return err
	})
	return s, err
}
