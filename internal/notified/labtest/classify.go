package labtest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/operate/typetest"
)

// Class is what a document shows about an approval's module.
type Class string

// The classes. The first four are also the verdicts of a Report.
const (
	Passed            Class = "passed"
	AccuracyNotTested Class = "accuracy_not_tested"
	Inconclusive      Class = "inconclusive"
	Failed            Class = "failed"
	OtherModule       Class = "other_module"
	OtherSchema       Class = "other_schema"
	NotAReport        Class = "not_a_report"
)

// Verdict returns the verdict on an approval whose report has this class.
func (c Class) Verdict() receipt.Verdict {
	switch c {
	case Passed:
		return receipt.Verified
	case Failed, OtherModule, OtherSchema:
		return receipt.Refuted
	default:
		return receipt.Undecidable
	}
}

// A Finding is the result of Classify.
type Finding struct {
	Class  Class
	Detail string
	// OnRecordings is true if the document claims to be a Report, even an invalid one.
	OnRecordings bool
	// stated is the verdict of a document of the class OtherSchema.
	stated Class

	// The following fields are nil unless the document is a Report on the approval's module and schema.
	Report    *Report
	Longest   *Run // the longest input that gave a value, if any
	Costliest *Run // the recording that used the most fuel, if any
	Exhausted *Run // the shortest extreme input that ran out of fuel, if any
}

// Unsuccessful reports whether the document states that the module's test failed or was inconclusive.
func (f Finding) Unsuccessful() bool {
	verdict := cmp.Or(f.stated, f.Class)
	return verdict == Failed || verdict == Inconclusive
}

// Classify returns what a document states about the module of an approval. It does not run the module, and does not
// compare the document's digest with terms.TestReport.
func Classify(report []byte, terms *approval.Approval) Finding {
	r, err := Parse(report)
	if errors.Is(err, errOtherDocument) {
		return classifyOther(report, terms)
	}
	if err != nil {
		return Finding{Class: NotAReport, Detail: "the report cannot be checked: " + err.Error(), OnRecordings: true}
	}
	finding := r.Classify(terms)
	finding.OnRecordings = true
	return finding
}

// Classify returns what the report states about the module of an approval.
func (r *Report) Classify(terms *approval.Approval) Finding {
	switch {
	case r.Module != terms.Module.String():
		return otherModule(r.Module, terms)
	case !r.Schema.Equal(&terms.Schema):
		return Finding{Class: OtherSchema, stated: r.Verdict, Detail: "the module was tested with a schema that " +
			"differs from the approval's in a name, unit, scale or refusal"}
	case r.Criteria != r.judge() || r.Verdict != r.Criteria.verdict():
		return Finding{Class: Failed, Detail: "the report's verdict does not follow from its own results"}
	}
	return Finding{Class: r.Verdict, Detail: "the report states that " + r.conclusion(), Report: r,
		Longest: longest(r.runs()), Costliest: costliest(r.recorded()), Exhausted: r.exhausted()}
}

// InvalidRun describes the first run on which a new test would find an invalid value, even if the report's own format
// counts that run as measured. It returns "" if there is none.
func (r *Report) InvalidRun() string {
	for _, run := range having(r.runs(), measured, invalidValue) {
		if why := WhyInvalid(&r.Schema, run.Values); why != "" {
			return fmt.Sprintf("for %.80q, %s", run.Name, why)
		}
	}
	return ""
}

func otherModule(tested string, terms *approval.Approval) Finding {
	return Finding{Class: OtherModule,
		Detail: fmt.Sprintf("the report is about module %.80q, but the approval is for %s", tested, terms.Module)}
}

const wasInconclusive = "the test was inconclusive, so the module has not passed"

// conclusion returns the verdict as a clause.
func (r *Report) conclusion() string {
	var text string
	switch r.Verdict {
	case Passed:
		text = fmt.Sprintf("every reference value of %.60q (%d in all) was met within %.60q, and no criterion failed",
			r.Accuracy.Value, len(r.Accuracy.Points), r.Accuracy.Method.Permissible)
		if len(r.Refusals) > 0 {
			text += fmt.Sprintf("; the module gave every demanded refusal (%d in all)", len(r.Refusals))
		}
	case AccuracyNotTested:
		text = "no criterion failed, but accuracy was not tested, because there were no reference values"
	case Inconclusive:
		text = wasInconclusive
	default:
		text = "not all criteria were met"
	}
	if r.Criteria.Extremes == pass && r.exhausted() != nil {
		text += "; the longest extreme inputs ran out of fuel, so they may hide a trap"
	}
	if r.Criteria.Engines == notCompared {
		text += "; the engines were not compared"
	}
	return text
}

// pageMark is in the head of a type test's web page, followed by the verdict.
const pageMark = `<meta name="lacre-type-test" content="`

// classifyOther classifies web pages, the reports of the built-in instruments and unknown documents.
func classifyOther(report []byte, terms *approval.Approval) Finding {
	const remedy = `; only the file of "lacre module test --out" can be checked`
	head := report[:min(len(report), 1024)]
	switch compared := comparison.VerdictOf(report); {
	case compared == comparison.Fail:
		return Finding{Class: Failed, Detail: "the report states that a comparison with reference values failed"}
	case compared == comparison.Inconclusive, bytes.Contains(head, []byte(pageMark+Inconclusive)):
		return Finding{Class: Inconclusive, Detail: "the report states that " + wasInconclusive}
	case compared != "":
		return Finding{Class: NotAReport, Detail: `the report is a page of "lacre meter compare"` + remedy}
	case bytes.Contains(head, []byte(pageMark+Failed)):
		return Finding{Class: Failed, Detail: "the report states that not all criteria were met"}
	case bytes.Contains(head, []byte(pageMark)):
		return Finding{Class: NotAReport, Detail: "the report is the web page of a type test" + remedy}
	}
	var v typeapproval.Verification
	passed := v.CheckReport("", report, &approval.Approval{Module: terms.Module, TestReport: digest.Plain(report)})
	detail := v.Steps[len(v.Steps)-1].Detail
	if passed != nil {
		return Finding{Class: Passed, Detail: detail}
	}
	switch simulated, err := typetest.ReadReport(report); {
	case err != nil:
		return Finding{Class: NotAReport, Detail: detail}
	case simulated.Module != terms.Module.String():
		return otherModule(simulated.Module, terms)
	}
	return Finding{Class: Failed, Detail: detail}
}
