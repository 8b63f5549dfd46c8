package office

import (
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// TestReports is like Reports, but returns only the reports of approvals.
func TestReports(folder string, b batch.Batch, uploads ...[]byte) []Report {
	var approvals batch.Batch
	for _, e := range b {
		if isApproval(e) {
			approvals = append(approvals, e)
		}
	}
	return Reports(folder, approvals, uploads...)
}

func isApproval(e *envelope.Envelope) bool { return e.PayloadType == record.TypeApproval }

// Available returns the contents of the reports that were found.
func Available(reports []Report) drafting.TestReports {
	found := make(drafting.TestReports)
	for _, r := range reports {
		if r.Content != nil {
			found[r.Digest] = r.Content
		}
	}
	return found
}

// checkTypeTest adds to an approval's report what its content shows.
func (r *Report) checkTypeTest() {
	checked := drafting.CheckTestReport(r.Content, r.terms)
	r.Findings = checked.Findings
	r.Objections = checked.Objections
}
