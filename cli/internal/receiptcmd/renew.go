package receiptcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// renewRun holds the flags of "receipt renew".
type renewRun struct {
	todayFlags // without --today, which is implied
	trust      base.TrustFlags
	timestamps string
	zone       base.ZoneFlag
}

func newReceiptRenew(a *base.App) *cobra.Command {
	var r renewRun
	c := a.Reading(&cobra.Command{
		Use:   "renew FILE",
		Short: "Fetch time stamps and proofs, so that a file outlives its keys",
		Long: `Fetches the proof that today's ledger begins with the tree of a receipt, a
bundle or a case file. This settles a file whose signers have been replaced.
It also fetches the earliest time stamp that contains the record, the newest
one, and those that connect them.

The result is written to FILE.renewal; keep it beside FILE. A case file is
updated in place, and keeps all its other entries.

The first line of output states whether the value may be used today, as with
"lacre receipt verify --today". Later statements are not added to FILE: to show
them offline, fetch it again.

"lacre receipt verify --authorities" then shows offline by when the record
existed, and when to renew it again.

Exit code: 0 if renewed, even if the value may not be used; 1 if the file is not
genuine; 2 if it could not be checked or renewed, or was renewed without new
time stamps because of a failure.`,
		Example: `  lacre receipt renew bundle
  lacre receipt renew case.zip --trust trust --timestamps https://radar.example --server ledger.example:7401 --spki HEX
  lacre receipt verify case.zip --trust trust --authorities authorities.pem`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runRenew(c.Context(), a, &r, args[0]) },
	})
	r.Flags(c)
	r.trust.Flags(c)
	base.TimestampsFlag(c.Flags(), &r.timestamps)
	r.zone.Register(c.Flags(), "for the outcome's date (default: this computer's)")
	return c
}

// renewed is the outcome of "receipt renew".
type renewed struct {
	File   string `json:"file"` // the file that was written
	Stamps int    `json:"stamps"`
	// Assessment and Summary are those of "receipt verify --today".
	Assessment receipt.Assessment `json:"assessment"`
	Summary    *receipt.Summary   `json:"summary"`

	checked   *receiptcheck.Verified
	content   []byte
	unstamped error // why no new time stamps were added
}

func runRenew(ctx context.Context, a *base.App, r *renewRun, name string) error {
	file, err := receiptfile.Open(name)
	if err != nil {
		return err
	}
	pinned, err := r.trust.Required(&r.Target)
	if err != nil {
		return err
	}
	stamps, unread := r.Timestamps(ctx, r.timestamps)
	request := feeder.Renewal{Stamps: stamps}
	var got renewed
	err = r.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		request.Trust = change.Newer(ctx, client, pinned)
		got, err = renew(ctx, client, file, request)
		return err
	})
	if err == nil {
		err = r.assess(ctx, a, got.checked, request.Trust)
	}
	if errors.Is(err, errNotGenuine) {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	} else if err != nil {
		return base.Undecided(ctx, fmt.Errorf("%s was not renewed: %w", name, err))
	}
	if err := a.WriteFile(got.File, got.content); err != nil {
		return err
	}
	got.Assessment = got.checked.Assessment()
	got.Summary = got.checked.Summary
	text := got.checked.Lead(r.zone.Display())
	text += fmt.Sprintf("renewed: today's ledger has this record; time stamps: %d\n", got.Stamps)
	if err := a.Print(got, text); err != nil {
		return err
	}
	if len(request.Trust.Epochs()) > len(pinned.Epochs()) {
		a.Say("the trust bundle is older than the network's configuration; run \"lacre trust update\" before you verify")
	}
	switch failed := errors.Join(unread, got.unstamped); {
	case failed != nil:
		return base.Undecided(ctx, fmt.Errorf("no new time stamps were added: %w; check --timestamps", failed))
	case stamps == nil:
		a.Say("no time stamps were fetched; give --timestamps with the address of the network's web site")
	case got.Stamps == 0:
		a.Say("no time stamp contains this record yet; renew it again after the next one, usually within a day")
	}
	return nil
}

var errNotGenuine = errors.New("the file is not genuine")

// assess updates a verified file with today's statements. If the replica does not prove them, the outcome is unknown,
// which does not prevent the renewal.
func (r *renewRun) assess(ctx context.Context, a *base.App, checked *receiptcheck.Verified, t *trust.Bundle) error {
	if module := r.fetchModule(ctx, a, checked); module != nil {
		checked.Contents.Module = module // for a recalculation
	}
	filed := checked.Objections()
	x := &examined{verdict: verdict{Report: checked.Report, Summary: checked.Summary}, checked: checked, trust: t}
	if err := r.consult(ctx, x); err != nil {
		return err
	}
	same := func(a, b receipt.Objection) bool { return a.ID == b.ID && a.Record == b.Record }
	switch {
	case checked.Verdict == receipt.Refuted:
		return fmt.Errorf("%w: %s", errNotGenuine, checked.Conclusion)
	case x.unasked != nil:
		a.Say("warning: the record's status today is unknown: %v", x.unasked)
	case !slices.EqualFunc(filed, checked.Objections(), same):
		a.Say("warning: the file lacks later statements about this measurement, so an offline check will not show " +
			"them; fetch it again, or verify it with --today")
	}
	return nil
}

// renew verifies a file, and returns its renewal file or, for a case file, its new content.
func renew(ctx context.Context, client ledgerv1.LedgerServiceClient, file receiptcheck.File,
	request feeder.Renewal) (got renewed, err error) {
	checked, err := receiptcheck.Verify(file, receiptcheck.Options{Trust: request.Trust, Schema: statement.BuiltIn})
	got.checked = checked
	switch {
	case err != nil:
		return got, err
	case checked.Verdict == receipt.Refuted:
		return got, fmt.Errorf("%w: %s", errNotGenuine, checked.Conclusion)
	case checked.Verdict != receipt.Verified:
		return got, errors.New(checked.Conclusion)
	case checked.Case != nil:
		got.File, request.Earlier = file.Name, checked.Case.Entries[receiptcheck.CaseRenewal]
	default:
		if got.File, request.Earlier, err = file.Renewal(); err != nil {
			return got, err
		}
	}
	request.Index, request.Trees = checked.Receipt.Proof.Index, checked.Trees()
	got.content, got.Stamps, err = request.Fetch(ctx, client)
	if err != nil && request.Stamps != nil { // the newest keys can still settle the file
		got.unstamped, request.Stamps = err, nil
		got.content, got.Stamps, err = request.Fetch(ctx, client)
	}
	if errors.Is(err, feeder.ErrForged) {
		err = fmt.Errorf("%w: %w", errNotGenuine, err)
	}
	if err == nil && checked.Case != nil {
		entries := map[string][]byte{receiptcheck.CaseRenewal: got.content}
		got.content, err = receiptcheck.PackCase(entries, time.Now(), checked.Case)
	}
	return got, err
}
