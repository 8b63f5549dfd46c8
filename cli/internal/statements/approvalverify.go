package statements

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// approvalVerify is the command line of `approval verify`.
type approvalVerify struct {
	Judging
	fitting     base.Fitting
	module      string
	report      string
	reference   string
	rerun, full bool
	workers     int
}

// NewApprovalVerify returns the command "lacre approval verify".
func NewApprovalVerify(a *base.App) *cobra.Command {
	var v approvalVerify
	c := a.Reading(&cobra.Command{
		Use:   "verify APPROVAL",
		Short: "Check an approval's signatures, its module and its type test",
		Long: `Checks the signatures of an approval, its module and the report of its type
test. The command opens no connection unless you give --online.

  signatures   the manufacturer's, and the notified body's if the network's genesis is
               known (--network or --genesis)
  --module     this is the approved module, it respects the sandbox profile, and its
               results on test signals match the schema
  --test-report
               this is the approved report for this module, and all criteria passed

If the module refuses all test signals, its values cannot be compared with the
schema. Then give a recording of the instrument with --recording and --rate.

--rerun repeats the instrument's type test: the short test or, with --full, the
complete one, which takes about half an hour on one core. If the report covers
the same test, every figure must match, except the counts of engine checks.
Otherwise only the criteria are checked.

A report on a laboratory's recordings names them and its reference table by
SHA-256. Give those files, or a folder that contains them, with --recording; the
rate, the scale and the parameters come from the report. If a file is missing,
or accuracy was not tested, the result is "undecidable".

The verdict does not depend on whether the approval is in force. With --online,
the summary at a terminal adds that status; scripts use "lacre approval show".

Exit code: 0 verified; 1 refuted; 2 something could not be checked.`,
		Example: `  lacre approval verify approval.dsse --module speed --test-report report.json --genesis genesis
  lacre approval verify approval.dsse --module speed.wasm --test-report report.json --rerun --full
  lacre approval verify approval.dsse --module pump.wasm --test-report report.json --rerun --recording lab/`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runApprovalVerify(c.Context(), a, &v, args[0]) },
	})
	v.Flags(c)
	v.fitting.Flags(c.Flags())
	f := c.Flags()
	f.StringVar(&v.module, "module", "", "`file` of the module, or "+base.ModuleNames())
	f.StringVar(&v.report, "test-report", "", "`file` of the type test's report")
	f.StringVar(&v.reference, "reference", "", "with --rerun: the reference `table`, unless --recording includes it")
	f.BoolVar(&v.rerun, "rerun", false, "run the type test again")
	f.BoolVar(&v.full, "full", false, "with --rerun: the whole type test")
	f.IntVar(&v.workers, "workers", 0, "number of parallel passes; 0 means one per core")
	a.Summarising(c)
	connectsOnlyWith(c, "online")
	base.OnlyWith(c, "rerun", "workers")
	base.OnlyWith(c, "test-report", "reference")
	base.OnlyWith(c, "module", "recording", "rate")
	base.OnlyWith(c, "recording", FormatFlags("parameter", "values")...)
	base.RareExcept(c, "module", "test-report", "rerun", "genesis", "network", "online", "details", "json")
	return c
}

func runApprovalVerify(ctx context.Context, a *base.App, v *approvalVerify, file string) error {
	if v.full && !v.rerun || v.rerun && (v.module == "" || v.report == "") {
		return base.Usage("--full needs --rerun, and --rerun needs --module and --test-report")
	}
	e, err := statement.ReadDraft(file)
	if err != nil {
		return err
	}
	if e.PayloadType != record.TypeApproval {
		return fmt.Errorf("%s is not an approval but a statement of type %s", file, e.PayloadType)
	}
	terms, err := approval.Parse(e.Payload)
	if err != nil {
		return err
	}
	r := &typeapproval.Verification{Statement: e.Digest().String()}
	basis, err := v.checkSignatures(ctx, r, e, terms)
	if err != nil {
		return err
	}
	report, err := v.readReport(ctx, terms)
	if err != nil {
		return err
	}
	module, err := v.checkModule(ctx, a, r, terms, report)
	if err != nil {
		return err
	}
	if err := v.checkReport(ctx, a, r, terms, report, module); err != nil {
		return err
	}
	r.Conclude()
	summary := summariseVerification(r, terms, report)
	addStatus(&summary, basis, e.Digest(), terms)
	if err := a.Answer(r, escape.Fields(r).String(), summary); err != nil {
		return err
	}
	return base.Concluded(ctx, r.Verdict)
}

// checkSignatures returns the basis on which it checked the signers, or nil if there is none.
func (v *approvalVerify) checkSignatures(ctx context.Context, r *typeapproval.Verification, e *envelope.Envelope,
	terms *approval.Approval) (*signers.Basis, error) {
	r.CheckManufacturer(e, terms)
	judge, err := v.Judge(ctx, e)
	if unknown := (*drafting.UnknownInForceError)(nil); errors.As(err, &unknown) {
		r.Add("notified body", receipt.Undecidable, "could not read who may sign: %v", base.OrInterrupted(ctx, err))
		return nil, nil
	}
	return judge, r.CheckSigners(e, judge, err)
}

func (v *approvalVerify) checkModule(ctx context.Context, a *base.App, r *typeapproval.Verification,
	terms *approval.Approval, report *testReport) ([]byte, error) {
	if v.module == "" {
		r.Add("module", receipt.Undecidable, notGiven)
		return nil, nil
	}
	module, err := drafting.ModuleOf(v.module, terms.Module)
	if err != nil || !r.CheckModule(module, terms) {
		return module, err
	}
	fits, err := v.checkResults(ctx, a, terms, report, module)
	if ctx.Err() != nil {
		r.Add("results", receipt.Undecidable, "%v", base.ErrInterrupted)
		return module, nil //nolint:nilerr // the step reports the error.
	}
	if err != nil {
		return nil, err
	}
	r.Add("results", fits.Verdict, "%s", fits.Detail)
	return module, nil
}
