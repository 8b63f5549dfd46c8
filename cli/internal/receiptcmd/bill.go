package receiptcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
)

// billOutput is the JSON output for a bill file.
type billOutput struct {
	File string `json:"file"`
	Kind string `json:"kind"` // always "bill"
	*billfile.Verified
	Tariffs string                `json:"claimedTariffs,omitempty"` // the text of the tariff file
	Existed *receiptcheck.Existed `json:"existed,omitempty"`
	Stamps  *int                  `json:"stamps,omitempty"` // set by "receipt renew"
}

func newBillOutput(file string, bill *billfile.Verified) billOutput {
	output := billOutput{File: file, Kind: "bill", Verified: bill}
	if bill.Claims.Tariffs != nil {
		output.Tariffs = bill.Claims.Tariffs.String()
	}
	if bill.Newest != nil {
		output.Existed = bill.Newest.Existed
	}
	return output
}

// verifyBill is "receipt verify" for a bill file or, with withDays, "receipt show".
func verifyBill(ctx context.Context, a *base.App, file receiptcheck.File, o receiptcheck.Options, r *receiptRun,
	withDays bool) error {
	if r.module != "" || r.approval != "" {
		return base.Usage("%s is a bill file: leave out --module and --approval", file.Name)
	}
	warnOfBillZone(a, r.zone)
	bill, err := billfile.Verify(file.Name, file.Content, o)
	if err != nil {
		output := newBillOutput(file.Name, &billfile.Verified{Outcome: billfile.Uncheckable, Problem: err.Error()})
		return cmp.Or[error](a.Print(output, ""), &base.ExitError{Code: base.ExitUndecidable, Err: err})
	}
	var todayErr error
	if r.today.ask && bill.Bill != nil {
		todayErr = r.today.consultBill(ctx, bill, o.Trust, true)
	}
	if withDays && bill.Bill != nil && bill.ZoneDifference == nil {
		if bill.Bill.Steps, err = bill.Days(); err != nil {
			return err
		}
	}
	if err := r.printBill(a, file.Name, bill, todayErr); err != nil {
		return err
	}
	if o.Trust == nil {
		a.Say(trustHint)
	}

	if todayErr != nil {
		return r.today.unknown(ctx, "the bill's status today is unknown", todayErr)
	}
	lacksDays := withDays && bill.ZoneDifference != nil // the output says why
	code := base.ExitUndecidable
	switch {
	case bill.Outcome == billfile.Forged:
		code = base.ExitRefuted
	case bill.Outcome == billfile.Complete && !lacksDays:
		code = base.ExitOK
	}
	result := resultOfBill(bill)
	result.Offline = !r.today.ask
	return a.Judge(result, code)
}

// resultOfBill returns what decides whether the amounts of a bill file may be used.
func resultOfBill(bill *billfile.Verified) *base.Result {
	result := &base.Result{Binding: true}
	why := "the bill file is " + string(bill.Outcome)
	switch bill.Outcome {
	case billfile.Forged, billfile.Contested:
		result.Unusable = why
	case billfile.Complete:
		if bill.Bill.Assessment != nil {
			result.Add("", bill.Bill.Assessment)
		}
	default:
		result.Incomplete = why
	}
	return result
}

func warnOfBillZone(a *base.App, zone base.ZoneFlag) {
	if zone.Given != nil && !a.JSON { // --json has caused a warning already
		a.Say("warning: --zone has no effect, because a bill file is shown in the zone that it names")
	}
}

func (r *receiptRun) printBill(a *base.App, file string, bill *billfile.Verified, todayErr error) error {
	if r.brief {
		summary := summariseBill(bill)
		if todayErr != nil { // the command's error gives the cause
			omitCause(&summary, todayErr)
		}
		if bill.Bill != nil && !r.today.ask {
			summary.Next = append(summary.Next, todayHint)
		}
		a.NameTrust(&summary, &r.trust)
		return a.PrintSummary(summary)
	}
	if err := a.Print(newBillOutput(file, bill), fitReport(a, escape.Fields(bill).String())); err != nil {
		return err
	}
	a.SayTrust(&r.trust)
	for _, note := range unusedParts(bill) {
		a.Say("%s", note)
	}
	return nil
}

// unusedParts describes the parts of a bill file that were not used, except the instructions that every file has.
func unusedParts(bill *billfile.Verified) (notes []string) {
	added := slices.DeleteFunc(slices.Clone(bill.Unchecked), func(name string) bool { return name == "README.txt" })
	if len(added) > 0 {
		notes = append(notes, fmt.Sprintf("not checked in the bill file: %.80q", added))
	}
	if bill.Newest == nil {
		return notes
	}
	notes = append(notes, bill.Newest.Ignored...)
	if step := bill.Newest.Step(receiptcheck.StepTimeStamp); step.Name != "" && step.Verdict != receipt.Verified {
		notes = append(notes, step.Detail)
	}
	return notes
}

// consultBill compares a bill file with today's ledger, and recomputes it with today's statements and, if withLater is
// set, the later counters. After an error, its outcome is at best unconfirmed.
func (t *todayFlags) consultBill(ctx context.Context, bill *billfile.Verified, trusted *trust.Bundle,
	withLater bool) error {
	answered := false
	err := t.Present().Trusting(trusted).View(ctx, func(ctx context.Context, v *view.View) error {
		trusted = v.Trust
		ledger := bills.Ledger{Client: v, Trust: trusted}
		today, err := ledger.Today(ctx, bill)
		if err != nil {
			return err
		}
		answered = true
		if err := bill.Update(trusted, today); err != nil || !withLater {
			return err
		}
		key, err := t.Reader()
		if err != nil {
			return err
		}
		if key != nil {
			ledger.Caller = key.SPKI()
		}
		return ledger.ExamineLater(ctx, bill)
	})
	if !answered {
		return bill.Confirm(trusted, receiptcheck.Current{}, err)
	}
	return err
}

// draftBillRenewal is draftRenewal for a bill file. The renewal of its newest record covers all of its records.
func draftBillRenewal(ctx context.Context, client ledgerv1.LedgerServiceClient, file receiptcheck.File,
	trusted *trust.Bundle, stamps *feeder.Timestamps) (*renewalDraft, error) {
	bill, err := billfile.Verify(file.Name, file.Content, receiptcheck.Options{Trust: trusted})
	switch {
	case err != nil:
		return nil, err
	case bill.Outcome == billfile.Forged:
		return nil, refutation(bill.Problem, bill.BeyondEpoch)
	case bill.Outcome == billfile.Uncheckable:
		return nil, errors.New(bill.Problem)
	}
	draft := &renewalDraft{checked: bill.Newest, bill: bill, trust: trusted, path: file.Name}
	if err := draft.fetch(ctx, client, bill.Renewal(), stamps); err != nil {
		return nil, err
	}
	draft.content, err = bill.WithRenewal(draft.content, time.Now())
	return draft, err
}

// assessBillToday is assessToday for a bill file.
func (r *renewRun) assessBillToday(ctx context.Context, a *base.App, draft *renewalDraft) error {
	bill := draft.bill
	inFile := bill.Bill
	err := r.consultBill(ctx, bill, draft.trust, false) // a renewal needs only public data
	switch {
	case bill.Outcome == billfile.Forged:
		return refutation(bill.Problem, bill.BeyondEpoch)
	case err != nil:
		draft.todayErr = err
		a.Say("warning: the bill's status today is unknown: %v", err)
	case !reflect.DeepEqual(inFile.Sum, bill.Bill.Sum) || !reflect.DeepEqual(inFile.Against, bill.Bill.Against):
		a.Say("warning: the file lacks later statements about these records, so an offline check will not show " +
			"them; ask the supplier for a new file, or verify it with --today")
	}
	return nil
}

func printRenewedBill(a *base.App, draft *renewalDraft) error {
	output := newBillOutput(draft.path, draft.bill)
	output.Stamps = &draft.stampCount
	text := draft.bill.Lead()
	text += fmt.Sprintf("renewed: today's ledger has these records; time stamps: %d\n", draft.stampCount)
	return a.Print(output, text)
}
