package statements

import (
	"context"
	"io"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/operate/typetest"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// A testReport is the file of --test-report.
type testReport struct {
	text []byte
	labtest.Finding
	found labtest.Found // the files that a laboratory's report names
}

// readReport reads --test-report, and searches for the files that it names. Without the flag, the result is empty.
func (v *approvalVerify) readReport(ctx context.Context, terms *approval.Approval) (*testReport, error) {
	if v.report == "" {
		return &testReport{}, nil
	}
	text, err := userfile.Read(v.report, typeapproval.MaxReportBytes)
	if err != nil {
		return nil, err
	}
	report := &testReport{text: text, Finding: labtest.Classify(text, terms)}
	if report.Report == nil {
		return report, nil
	}
	places := v.fitting.Recording.Files
	if v.reference != "" {
		places = append([]string{v.reference}, places...)
	}
	report.found, err = report.Report.Find(ctx, places)
	return report, err
}

// checkResults compares the module's results with the schema. Unless --rate is given, a laboratory's report determines
// which recording is used and how it is read.
func (v *approvalVerify) checkResults(ctx context.Context, a *base.App, terms *approval.Approval, report *testReport,
	module []byte) (_ *fit.Report, err error) {
	r := &v.fitting.Recording
	// If a rerun gets a damaged report, a request for --rate would hide the cause.
	fromReport := report.OnRecordings || v.rerun && report.Class == labtest.NotAReport
	if r.Options.RateHz != 0 || !fromReport {
		reference := v.reference
		if report.Report != nil && report.Report.Accuracy != nil {
			reference = report.found[report.Report.Accuracy.Content]
		}
		if r.Files, err = base.ListRecordings(r.Files, reference); err != nil {
			return nil, err
		}
		return v.fitting.Check(ctx, a, module, &terms.Schema, terms.FuelLimit)
	}
	var vectors []fit.Vector
	if report.Report != nil {
		if example, ok := report.Report.Example(report.found, base.LabReader(io.Discard, false)); ok {
			vectors = append(vectors, example)
		}
	}
	return fit.Check(ctx, module, &terms.Schema, terms.FuelLimit, vectors)
}

func (v *approvalVerify) checkReport(ctx context.Context, a *base.App, r *typeapproval.Verification,
	terms *approval.Approval, report *testReport, module []byte) error {
	if v.report == "" {
		r.Add("test report", receipt.Undecidable, notGiven)
		return nil
	}
	sum := digest.Plain(report.text)
	if sum != terms.TestReport {
		r.CheckReport(v.report, report.text, terms) // distinguishes another file from a copy with other line ends
		return nil
	}
	r.Compare("test report", sum, terms.TestReport)
	r.Add("type test", report.Class.Verdict(), "%s", report.Detail)
	if report.Class == labtest.NotAReport || report.Class.Verdict() == receipt.Refuted {
		return nil
	}
	checkFuel(r, report, terms.FuelLimit)
	if !v.rerun || digest.Plain(module) != terms.Module {
		return nil
	}
	if report.Report != nil && report.Report.ExceedsFuel(terms.FuelLimit) {
		r.Add(stepRerun, receipt.Undecidable, "not repeated with the report's fuel limit of %d: ask for a test with the "+
			"approval's limit of %d", report.Report.FuelLimit, terms.FuelLimit)
		return nil
	}
	if report.Report != nil {
		verdict, detail := report.Report.Rerun(ctx, module, report.found, base.LabReader(io.Discard, false))
		r.Add(stepRerun, verdict, "%s", detail)
		return nil
	}
	simulated, err := typetest.ReadReport(report.text)
	if err != nil {
		return err
	}
	return rerunTypeTest(ctx, a, v, r, simulated, module)
}

// checkFuel compares the approval's fuel limit with the report's runs, which may have had another limit.
func checkFuel(r *typeapproval.Verification, report *testReport, limit uint64) {
	const step = "fuel limit"
	switch longest := report.Longest; {
	case longest == nil:
	case report.Costliest != nil && report.Costliest.Fuel > limit:
		r.Add(step, receipt.Undecidable, "the report's results do not apply under the limit of %d: the recording "+
			"%.80q needs %d", limit, report.Costliest.Name, report.Costliest.Fuel)
	case longest.Fuel > limit:
		r.Add(step, receipt.Verified, "no recording needs more than %d, but the longest tested input, %s, needs %d "+
			"and would get no value", limit, longest.Length(), longest.Fuel)
	case report.Exhausted != nil:
		r.Add(step, receipt.Verified, "no recording needs more than %d, but an input of %s ran out of the test's "+
			"fuel and may get no value", limit, report.Exhausted.Length())
	default:
		r.Add(step, receipt.Verified, "%d covers the longest tested input, %s, which needs %d", limit,
			longest.Length(), longest.Fuel)
	}
}
