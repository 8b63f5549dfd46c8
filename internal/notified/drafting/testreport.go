package drafting

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// The answers to the questions about an approval's test report.
const (
	UncheckedReport  statement.Answer = "unchecked-report"  // it is absent, or is no type test of this module
	UntestedAccuracy statement.Answer = "untested-accuracy" // the type test had no reference values
	FailedTest       statement.Answer = "failed-test"       // a renewal's module has not passed
	LowFuel          statement.Answer = "low-fuel"          // the fuel limit is too low for the type test
)

// ReportNotAvailable is the objection to an approval whose test report was not found.
const ReportNotAvailable = "report not available: only its digest is known, so the type test and the fuel limit " +
	"were not checked"

// TestReports holds the available test reports by their SHA-256.
type TestReports map[digest.Digest][]byte

// A ReportCheck is what a test report shows about the approval that names it.
type ReportCheck struct {
	Findings   []string
	Objections []statement.Question // reasons not to sign
}

func (c *ReportCheck) object(answer statement.Answer, format string, args ...any) {
	c.Objections = append(c.Objections, statement.Question{Answer: answer, Text: fmt.Sprintf(format, args...)})
}

// CheckTestReport judges a report as "lacre approval verify" does, compares the fuel limit with the tested inputs, and
// lists the recordings.
func CheckTestReport(report []byte, terms *approval.Approval) ReportCheck {
	var c ReportCheck
	found := labtest.Classify(report, terms)
	switch {
	case found.Class == labtest.Passed:
		c.Findings = append(c.Findings, found.Detail)
	case found.Class == labtest.AccuracyNotTested:
		c.object(UntestedAccuracy, "%s", found.Detail)
	case found.Unsuccessful():
		c.object(FailedTest, "%s", found.Detail)
	default:
		c.object(UncheckedReport, "%s", found.Detail)
	}
	c.checkFuel(found, terms)
	if fault := moduleFault(found.Report, terms); fault != "" {
		c.object(FailedTest, "%s", fault)
	}
	if found.Report == nil {
		return c
	}

	if found.Report.ExceedsFuel(terms.FuelLimit) {
		c.object(LowFuel, tooMuchFuelForRerun, found.Report.FuelLimit, terms.FuelLimit)
	}
	c.listRecordings(found.Report.Recordings)
	return c
}

// maxListedRecordings bounds the recordings that a review names. The rest are counted.
const maxListedRecordings = 1000

// listRecordings adds a finding for each recording, so that the signer sees what the module was tested on.
func (c *ReportCheck) listRecordings(recordings []labtest.Recording) {
	if len(recordings) == 0 {
		c.Findings = append(c.Findings, "the report lists no recording")
	}
	listed := recordings[:min(len(recordings), maxListedRecordings)]
	for _, r := range listed {
		c.Findings = append(c.Findings, fmt.Sprintf("the report lists the recording %.80q: %s, SHA-256 %.64q", r.Name,
			r.Length(), r.SHA256))
	}
	if len(listed) < len(recordings) {
		c.Findings = append(c.Findings, fmt.Sprintf("these are the first %d of the report's %d recordings",
			len(listed), len(recordings)))
	}
}

// moduleFault returns why the results of an approval's module cannot be relied on, as far as its schema and its test
// report show. It returns "" if they show no such fault. The report may be nil.
func moduleFault(report *labtest.Report, terms *approval.Approval) string {
	if fault := labtest.SchemaFault(&terms.Schema); fault != "" {
		return "the schema is unsuitable: " + fault
	}
	if report == nil {
		return ""
	}
	if run := report.InvalidRun(); run != "" {
		return "the module gave an invalid result in its type test: " + run + "; make the module refuse such an input"
	}
	return ""
}

func (c *ReportCheck) checkFuel(found labtest.Finding, terms *approval.Approval) {
	limit := terms.FuelLimit
	switch longest := found.Longest; {
	case longest == nil:
		if _, builtIn := instrument.ByModule(terms.Module); builtIn == nil || limit < builtIn.FuelLimit {
			c.Findings = append(c.Findings, fmt.Sprintf("the report does not show how long a recording the fuel "+
				"limit of %d allows", limit))
		}
	case longest.Fuel <= limit && found.Exhausted != nil:
		c.object(LowFuel, "the fuel limit of %d may be too low for a long recording: "+
			"an input of %s ran out of the type test's fuel; repeat the test with more", limit,
			found.Exhausted.Length())
	case longest.Fuel <= limit:
		c.Findings = append(c.Findings, fmt.Sprintf("the fuel limit of %d covers the longest tested input: %s "+
			"used %d", limit, longest.Length(), longest.Fuel))
	default:
		allowed := *longest
		allowed.Samples = int(float64(longest.Samples) * float64(limit) / float64(longest.Fuel))
		c.object(LowFuel, "the fuel limit of %d is too low for the longest tested "+
			"input: %s used %d; in proportion, a recording gets no value beyond about %s", limit, longest.Length(),
			longest.Fuel, allowed.Length())
	}
	if run := found.Costliest; run != nil && run.Fuel > limit {
		c.object(LowFuel, "the fuel limit of %d is too low for a recording of the "+
			"type test: %s used %d", limit, run.Length(), run.Fuel)
	}
}

// judgeReport asks whether an approval is intended despite the objections. It refuses the first approval of a module
// that has not passed. A renewal gets a question instead, because it may shorten the validity of such a module.
func (d *Desk) judgeReport(c ReportCheck, terms *approval.Approval) error {
	for _, objection := range slices.Backward(c.Objections) { // the cause of a failure follows the verdict
		if objection.Answer == FailedTest && terms.Sequence == 1 {
			return remedy.With(mismatch("%s", objection.Text), "a module is approved only after it has passed its "+
				"type test: correct the cause, and repeat the test")
		}
	}
	var questions []statement.Question
	for _, objection := range c.Objections {
		objection.About = fmt.Sprintf("type test of %s %s", terms.ModuleName, terms.ModuleVersion)
		questions = append(questions, objection)
	}
	return d.User.Ask(questions)
}

// check returns what the report of an approval shows, or an objection if that report is not available.
func (r TestReports) check(terms *approval.Approval) ReportCheck {
	if report, ok := r[terms.TestReport]; ok {
		return CheckTestReport(report, terms)
	}
	var c ReportCheck
	if fault := moduleFault(nil, terms); fault != "" {
		c.object(FailedTest, "%s", fault)
	}
	c.object(UncheckedReport, "%s", ReportNotAvailable)
	return c
}

// presentReport shows the drafter what an approval's test report states, and judges it.
func (d *Desk) presentReport(reports TestReports, terms *approval.Approval) error {
	c := reports.check(terms)
	for _, finding := range c.Findings {
		d.User.Note(finding)
	}
	return d.judgeReport(c, terms)
}
