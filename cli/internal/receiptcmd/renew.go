package receiptcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/view"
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
bundle, a case file or a bill file. This settles a file whose signers have been
replaced. It also fetches the earliest time stamp that contains the record, the
newest one, and those that connect them.

The result is written to FILE.renewal; keep it beside FILE. A case file or a bill
file is updated in place, and keeps all its other entries.

The first line of output states whether the value may be used today, as with
"lacre receipt verify --today". Later statements are not added to FILE: to show
them offline, fetch it again.

"lacre receipt verify --authorities" then shows offline by when the record
existed, and when to renew it again.

Exit code: 0 if renewed; 1 if the file is not genuine; 2 if it could not be
checked or renewed, or was renewed without new time stamps because of a failure.
With --strict, 0 also means that the value may be used today.`,
		Example: `  lacre receipt renew bundle
  lacre receipt renew case.zip --trust trust --timestamps https://radar.example --server ledger.example:7401 --spki HEX
  lacre receipt verify case.zip --trust trust --authorities authorities.pem`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runRenew(c.Context(), a, &r, args[0]) },
	})
	r.Flags(c)
	r.staleFlag(c)
	r.trust.Flags(c)
	base.TimestampsFlag(c.Flags(), &r.timestamps)
	r.zone.Register(c.Flags(), "for the outcome's date (default: this computer's)")
	base.IgnoredWith(c, "json", "zone")
	return a.StrictOnRequest(c)
}

// renewOutput is what "receipt renew --json" prints.
type renewOutput struct {
	File   string `json:"file"` // the file that was written
	Stamps int    `json:"stamps"`
	// Assessment and Summary are those of "receipt verify --today".
	Assessment receipt.Assessment `json:"assessment"`
	Summary    *receipt.Summary   `json:"summary"`
}

// A renewalDraft is a renewal that has been fetched but not yet written.
type renewalDraft struct {
	checked *receiptcheck.Verified // the user's file, or the newest record of a bill file
	bill    *billfile.Verified     // nil unless the file is a bill file
	trust   *trust.Bundle          // the user's trust bundle, extended to today's configuration

	path       string // of FILE.renewal, or of the archive
	content    []byte // to write to path
	stampCount int    // the number of time stamps in the renewal file
	stampErr   error  // why the new time stamps had to be left out
	todayErr   error  // why the status today is unknown
}

// result returns what decides whether the renewed file's value may be used today.
func (d *renewalDraft) result() *base.Result {
	result := resultOf(d.checked)
	if d.bill != nil {
		result = resultOfBill(d.bill)
	}
	if d.todayErr != nil {
		result.Incomplete = "the status today is unknown"
	}
	return result
}

// errNotGenuine marks the failures that refute a file. Other failures to fetch a renewal leave the file undecided.
var errNotGenuine = errors.New("the file is not genuine")

// errBeyondEpoch replaces errNotGenuine if a retired quorum validly signed the file beyond its epoch.
var errBeyondEpoch = errors.New("the file cannot be renewed")

// refutation returns the error for a refuted file.
func refutation(problem string, beyondEpoch bool) error {
	if beyondEpoch {
		return fmt.Errorf("%w: %s", errBeyondEpoch, problem)
	}
	return fmt.Errorf("%w: %s", errNotGenuine, problem)
}

// runRenew renews the receipt, bundle, case file or bill file with the given name.
//
// A renewal is useful even without new time stamps, because the newest keys confirm the file. A failure that concerns
// only the stamps is therefore reported last, after the renewal has been written.
func runRenew(ctx context.Context, a *base.App, r *renewRun, name string) error {
	file, err := receiptfile.Open(name)
	if err != nil {
		return err
	}
	pinned, err := r.trust.Required(&r.Target)
	if err != nil {
		return err
	}
	stamps, openStampsErr := r.Timestamps(ctx, r.timestamps)

	var draft *renewalDraft
	err = r.Audit().Trusting(pinned).View(ctx, func(ctx context.Context, v *view.View) (err error) {
		draft, err = draftRenewal(ctx, v, file, v.Trust, stamps)
		return err
	})
	if err != nil {
		return exitNotRenewed(ctx, name, err)
	}
	if err := r.assessToday(ctx, a, file, draft); err != nil {
		return exitNotRenewed(ctx, name, err)
	}
	if err := a.WriteFile(draft.path, draft.content); err != nil {
		return err
	}
	if err := r.printOutcome(a, draft); err != nil {
		return err
	}
	a.SayTrust(&r.trust)

	if draft.trust.Digest() != pinned.Digest() {
		a.Say("the trust bundle is older than the network's configuration; " +
			"run \"lacre trust update\" before you verify")
	}
	stampErr := errors.Join(openStampsErr, draft.stampErr)
	switch {
	case stampErr != nil:
		return base.Undecided(ctx, fmt.Errorf("no new time stamps were added: %w; check --timestamps", stampErr))
	case stamps == nil:
		a.Say("no time stamps were fetched; give --timestamps with the address of the network's web site")
	case draft.stampCount == 0:
		a.Say("no time stamp contains this record yet; renew it again after the next one, usually within a day")
	}
	return a.Judge(draft.result(), base.ExitOK)
}

// exitNotRenewed attaches the exit code to err, which prevented the renewal of the file with the given name.
func exitNotRenewed(ctx context.Context, name string, err error) error {
	if errors.Is(err, errNotGenuine) || errors.Is(err, errBeyondEpoch) {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	return base.Undecided(ctx, fmt.Errorf("%s was not renewed: %w", name, err))
}

// draftRenewal verifies file and fetches its renewal. If stamps is nil, the file keeps the time stamps that it has.
func draftRenewal(ctx context.Context, client ledgerv1.LedgerServiceClient, file receiptcheck.File,
	trusted *trust.Bundle, stamps *feeder.Timestamps) (*renewalDraft, error) {
	if receiptcheck.IsBill(file.Content) {
		return draftBillRenewal(ctx, client, file, trusted, stamps)
	}
	checked, err := requireVerified(ctx, file, trusted, nil)
	if err != nil {
		return nil, err
	}
	path, earlier, err := findRenewal(file, checked)
	if err != nil {
		return nil, err
	}
	draft := &renewalDraft{checked: checked, trust: trusted, path: path}

	if err := draft.fetch(ctx, client, earlier, stamps); err != nil {
		return nil, err
	}

	if checked.Case != nil { // the renewal file goes into the archive
		entries := map[string][]byte{receiptcheck.CaseRenewal: draft.content}
		draft.content, err = receiptcheck.PackCase(entries, time.Now(), checked.Case)
		if err != nil {
			return nil, err
		}
	}
	return draft, nil
}

// fetch sets d.content to the new renewal file. earlier is the existing one, or nil.
func (d *renewalDraft) fetch(ctx context.Context, client ledgerv1.LedgerServiceClient, earlier []byte,
	stamps *feeder.Timestamps) (err error) {
	request := feeder.Renewal{
		Trust:   d.trust,
		Index:   d.checked.Receipt.Proof.Index,
		Trees:   d.checked.Trees(),
		Earlier: earlier,
		Stamps:  stamps,
	}
	d.content, d.stampCount, err = request.Fetch(ctx, client)
	if err != nil && stamps != nil { // the new stamps may be the cause, so retry without them
		d.stampErr = err
		request.Stamps = nil
		d.content, d.stampCount, err = request.Fetch(ctx, client)
	}
	if errors.Is(err, feeder.ErrForged) {
		return fmt.Errorf("%w: %w", errNotGenuine, err)
	}
	return err
}

// requireVerified verifies file offline, and fails unless the verdict is "verified". module may be nil.
func requireVerified(ctx context.Context, file receiptcheck.File, trusted *trust.Bundle,
	module []byte) (*receiptcheck.Verified, error) {
	o := receiptcheck.Options{Trust: trusted, Schema: statement.BuiltIn}
	if module != nil {
		o.Module = func(digest.Digest) ([]byte, error) { return module, nil }
	}
	checked, err := verifyInSandbox(ctx, file, o)
	if err != nil {
		return nil, err
	}
	switch checked.Verdict {
	case receipt.Verified:
		return checked, nil
	case receipt.Refuted:
		return nil, refutation(checked.Conclusion, checked.BeyondEpoch())
	default:
		return nil, errors.New(checked.Conclusion)
	}
}

// findRenewal returns the path at which the renewal of file is stored, and the earlier renewal file or nil.
func findRenewal(file receiptcheck.File, checked *receiptcheck.Verified) (path string, earlier []byte, err error) {
	if checked.Case != nil {
		return file.Name, checked.Case.Entries[receiptcheck.CaseRenewal], nil
	}
	return file.Renewal()
}

// assessToday updates draft.checked with today's statements. If the replica does not prove them, the outcome is
// unknown, which does not prevent the renewal.
func (r *renewRun) assessToday(ctx context.Context, a *base.App, file receiptcheck.File, draft *renewalDraft) error {
	if draft.bill != nil {
		return r.assessBillToday(ctx, a, draft)
	}
	if module := r.fetchModule(ctx, a, draft.checked); module != nil {
		recomputed, err := requireVerified(ctx, file, draft.trust, module)
		if err != nil {
			return err
		}
		draft.checked = recomputed
	}
	checked := draft.checked
	objectionsInFile := checked.Objections()
	x := &examination{
		verdict: verdict{Report: checked.Report, Summary: checked.Summary},
		checked: checked,
		trust:   draft.trust,
	}
	if err := r.consult(ctx, x); err != nil {
		return err
	}
	switch {
	case checked.Verdict == receipt.Refuted:
		return refutation(checked.Conclusion, checked.BeyondEpoch())
	case x.todayErr != nil:
		draft.todayErr = x.todayErr
		a.Say("warning: the record's status today is unknown: %v", x.todayErr)
	case !slices.EqualFunc(objectionsInFile, checked.Objections(), isSameObjection):
		a.Say("warning: the file lacks later statements about this measurement, so an offline check will not show " +
			"them; fetch it again, or verify it with --today")
	}
	return nil
}

func isSameObjection(a, b receipt.Objection) bool { return a.ID == b.ID && a.Record == b.Record }

// printOutcome prints whether the value may be used today, and that the file was renewed.
func (r *renewRun) printOutcome(a *base.App, draft *renewalDraft) error {
	if draft.bill != nil {
		warnOfBillZone(a, r.zone)
		return printRenewedBill(a, draft)
	}
	output := renewOutput{
		File:       draft.path,
		Stamps:     draft.stampCount,
		Assessment: draft.checked.Assessment(),
		Summary:    draft.checked.Summary,
	}
	text := draft.checked.Lead(r.zone.Display())
	text += fmt.Sprintf("renewed: today's ledger has this record; time stamps: %d\n", draft.stampCount)
	return a.Print(output, text)
}
