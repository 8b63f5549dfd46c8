package drafting

import (
	"fmt"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// OddReport marks a question about an approval's test report. It has no flag, and is a warning in a script.
const OddReport statement.Answer = "odd-report"

// ReportNotAvailable is the warning for an approval whose test report was not found.
const ReportNotAvailable = "report not available: only its digest is known, so the type test and the fuel limit " +
	"were not checked"

// TestReports holds the available test reports by their SHA-256.
type TestReports map[digest.Digest][]byte

// A ReportCheck is what a test report shows about the approval that names it.
type ReportCheck struct {
	Findings   []string
	Objections []string // reasons not to sign
}

// CheckTestReport judges a report as "lacre approval verify" does, compares the fuel limit with the tested inputs, and
// lists the recordings.
func CheckTestReport(report []byte, terms *approval.Approval) ReportCheck {
	var c ReportCheck
	found := labtest.Classify(report, terms)
	if found.Class == labtest.Passed {
		c.Findings = append(c.Findings, found.Detail)
	} else {
		c.Objections = append(c.Objections, found.Detail)
	}
	c.checkFuel(found, terms)
	if fault := moduleFault(found.Report, terms); fault != "" {
		c.Objections = append(c.Objections, fault)
	}
	if found.Report == nil {
		return c
	}

	if found.Report.ExceedsFuel(terms.FuelLimit) {
		c.Objections = append(c.Objections, fmt.Sprintf(tooMuchFuelForRerun, found.Report.FuelLimit, terms.FuelLimit))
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

// refuseFaultyModule returns an error if moduleFault finds a fault. Only a first approval is refused: a renewal may be
// needed to shorten the validity of such a module, so it gets an objection instead.
func refuseFaultyModule(reportFile string, terms *approval.Approval) error {
	report, err := userfile.Read(reportFile, typeapproval.MaxReportBytes)
	if err != nil {
		return fmt.Errorf("test report: %w", err)
	}
	if fault := moduleFault(labtest.Classify(report, terms).Report, terms); fault != "" {
		return mismatch("%s", fault)
	}
	return nil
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
		c.Objections = append(c.Objections, fmt.Sprintf("the fuel limit of %d may be too low for a long recording: "+
			"an input of %s ran out of the type test's fuel; repeat the test with more", limit,
			found.Exhausted.Length()))
	case longest.Fuel <= limit:
		c.Findings = append(c.Findings, fmt.Sprintf("the fuel limit of %d covers the longest tested input: %s "+
			"used %d", limit, longest.Length(), longest.Fuel))
	default:
		allowed := *longest
		allowed.Samples = int(float64(longest.Samples) * float64(limit) / float64(longest.Fuel))
		c.Objections = append(c.Objections, fmt.Sprintf("the fuel limit of %d is too low for the longest tested "+
			"input: %s used %d; in proportion, a recording gets no value beyond about %s", limit, longest.Length(),
			longest.Fuel, allowed.Length()))
	}
	if run := found.Costliest; run != nil && run.Fuel > limit {
		c.Objections = append(c.Objections, fmt.Sprintf("the fuel limit of %d is too low for a recording of the "+
			"type test: %s used %d", limit, run.Length(), run.Fuel))
	}
}

// askAboutReport asks whether an approval is intended despite the objections.
func (d *Desk) askAboutReport(c ReportCheck, terms *approval.Approval) error {
	about := fmt.Sprintf("type test of %s %s", terms.ModuleName, terms.ModuleVersion)
	var questions []statement.Question
	for _, objection := range c.Objections {
		questions = append(questions, statement.Question{Answer: OddReport, About: about, Text: objection})
	}
	return d.User.Ask(questions)
}

// presentReport shows the drafter what an approval's test report states, and asks about the objections.
func (d *Desk) presentReport(reports TestReports, terms *approval.Approval) error {
	report, ok := reports[terms.TestReport]
	if !ok {
		d.note("warning: %s; give the report with --test-report FILE", ReportNotAvailable)
		return nil
	}
	c := CheckTestReport(report, terms)
	for _, finding := range c.Findings {
		d.User.Note(finding)
	}
	return d.askAboutReport(c, terms)
}
