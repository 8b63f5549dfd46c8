package statements

import (
	"cmp"
	"path/filepath"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/office"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/review/attestation"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/warn"
)

// checkReports shows the reports and enrolments that are beside a file. It returns an error if an enrolment is false,
// or if a comparison does not support its statement.
func checkReports(a *base.App, file drafting.File, trust enrolling.Trust) error {
	examiner, err := trust.Examiner()
	if err != nil {
		return err
	}
	reports := office.Reports(filepath.Dir(file.Name), file.Batch)
	if err := office.CheckComparisons(reports); err != nil {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	return showReports(a, file, reports, examiner)
}

// reviewReports is like checkReports for a reader who does not sign, perhaps years after the statement was recorded.
func reviewReports(a *base.App, file drafting.File, trust enrolling.Trust) error {
	examiner, err := trust.Examiner()
	if err != nil {
		return err
	}
	examiner.Retrospective = true
	return showReports(a, file, office.Reports(filepath.Dir(file.Name), file.Batch), examiner)
}

func showReports(a *base.App, file drafting.File, reports []office.Report, examiner attestation.Examiner) error {
	enrolled := map[string]bool{}
	if err := office.CheckEnrolments(reports, examiner); err != nil {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	for _, r := range reports {
		if r.Meter == "" {
			continue // see showTestReport
		}
		if !r.Enrolment {
			a.Say("report %s: %s", r.Digest.Short(), cmp.Or(r.Warning, "found beside the file, with the right digest"))
			continue
		}
		enrolled[r.Meter] = true
		if r.Warning != "" {
			r.Findings = append(r.Findings, warn.Key+r.Warning)
		}
		a.Say("enrolment %s of meter %s:\n  %s", r.Digest.Short(), r.Meter, escape.Join(r.Findings, "\n  "))
	}
	if missing := len(file.Batch) - len(enrolled); len(examiner.Makers) > 0 && missing > 0 {
		a.Say(warn.NotChecked+"no enrolment was found for %d of %s", missing, plural.Count(len(file.Batch), "statement"))
	}
	return nil
}
