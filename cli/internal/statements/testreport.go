package statements

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/office"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

func testReportFlag(f *pflag.FlagSet, path *string) {
	f.StringVar(path, "test-report", "",
		"`file` of the test report that an approval names (default: look beside FILE)")
}

// findTestReports returns the reports of a file's approvals. path is the value of --test-report.
func findTestReports(file drafting.File, path string) ([]office.Report, error) {
	folder := filepath.Dir(file.Name)
	if path == "" {
		return office.TestReports(folder, file.Batch), nil
	}
	content, err := userfile.Read(path, typeapproval.MaxReportBytes)
	if err != nil {
		return nil, fmt.Errorf("test report: %w", err)
	}
	reports := office.TestReports(folder, file.Batch, content)
	if len(reports) == 0 {
		return nil, base.Usage("--test-report is only for an approval, and %s has none", file.Name)
	}
	given := digest.Plain(content)
	for _, r := range reports {
		if r.Digest == given {
			return reports, nil
		}
	}
	return nil, &base.ExitError{Code: base.ExitRefuted, Err: fmt.Errorf("%s has the SHA-256 %s, but the approval "+
		"names the report %s: ask the drafter for an exact copy", path, given, reports[0].Digest)}
}

// showTestReport prints a test report's findings, or why it was not checked. path is the value of --test-report.
func showTestReport(a *base.App, r office.Report, path string) {
	switch {
	case r.Content == nil:
		a.Say("report %s: %s", r.Digest.Short(), r.Warning)
	case path == "":
		a.Say("report %s: found beside the file, with the right digest", r.Digest.Short())
	default:
		a.Say("report %s: found, with the right digest", r.Digest.Short())
	}
	for _, finding := range r.Findings {
		a.Say("  %s", finding)
	}
}

// warnOfTestReports shows the reports of a file's approvals, with a warning for each question that signing would ask.
func warnOfTestReports(a *base.App, file drafting.File, path string) error {
	reports, err := findTestReports(file, path)
	if err != nil {
		return err
	}
	for _, r := range reports {
		if r.Content == nil {
			a.Say("warning: %s; give the report %s with --test-report FILE", r.Warning, r.Digest.Short())
			continue
		}
		showTestReport(a, r, path)
		for _, objection := range r.Objections {
			a.Say("warning: %s", objection.Text)
		}
	}
	return nil
}
