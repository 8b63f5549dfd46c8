package office

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/review/attestation"
	"github.com/lacre-metrology/lacre/internal/review/dropfolder"
	"github.com/lacre-metrology/lacre/meter/enrolment"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
)

const (
	// maxReportBytes bounds the files that are read for the reports of one review.
	maxReportBytes = 2 * maxRequestBytes
)

// A Report is a document that a statement names by its digest.
type Report struct {
	Digest  digest.Digest
	Meter   string // empty for the test report of an approval
	Content []byte // has the digest; nil if no such file was found
	Warning string
	refusal error // why the report cannot support its statement

	Enrolment bool     // the document is a meter's enrolment
	Cover     bool     // the document only names a report and an enrolment, which follow it
	Findings  []string // see CheckEnrolments and drafting.ReportCheck
	subject   attestation.Subject

	Objections []statement.Question // to the approval; a review asks about them
	terms      *approval.Approval   // the approval that names the report, if any
}

// Reports returns the reports that statements name. It looks at the uploads, and then in an untrusted folder and its
// subfolder of reports.
func Reports(folder string, b batch.Batch, uploads ...[]byte) (all []Report) {
	found, left := make(map[digest.Digest][]byte), int64(maxReportBytes)
	take := func(_ string, content []byte, _ dropfolder.Skip) {
		if canonical := enrolling.Canonical(content); canonical != nil {
			found[digest.Plain(canonical)] = canonical
		}
		found[digest.Plain(content)] = content
	}
	for _, upload := range uploads {
		take("", upload, "")
	}
	//nolint:errcheck // a report that cannot be read is reported as missing.
	beside := sync.OnceFunc(func() { dropfolder.Read(folder, maxRequestBytes, maxRequestBytes, take) })
	root, unreadable := os.OpenRoot(folder)
	if unreadable == nil {
		defer root.Close() //nolint:errcheck // it was only read.
	}
	find := func(r Report, suspends bool) Report {
		why := dropfolder.Unreadable
		if found[r.Digest] == nil && unreadable == nil {
			var content []byte
			content, why = dropfolder.ReadFile(root, path.Join(dropfolder.Reports, r.Digest.String()), left)
			left -= int64(len(content))
			take("", content, "")
			if found[r.Digest] == nil {
				beside()
			}
		}
		r.Content = found[r.Digest]
		if r.Content == nil {
			r.Warning = r.whyMissing(why)
		} else if r.terms != nil {
			r.checkTypeTest()
		} else if _, err := enrolment.Parse(r.Content); err == nil || r.Enrolment {
			r.Enrolment = true
		} else if r.Meter != "" {
			if r.Warning, r.refusal = supports(r.Content, r.Meter, suspends); r.refusal != nil {
				r.Warning = r.refusal.Error()
			}
		}
		return r
	}
	for _, e := range b {
		r, suspends := named(e)
		if r.Digest.IsZero() {
			continue
		}
		r = find(r, suspends)
		if report, enrolled, ok := enrolling.ParseCover(r.Content); ok && r.terms == nil {
			r.Cover, r.Warning = true, ""
			all = append(all, r, find(Report{Digest: report, Meter: r.Meter, subject: r.subject}, suspends))
			r = find(Report{Digest: enrolled, Meter: r.Meter, subject: r.subject, Enrolment: true}, suspends)
		}
		all = append(all, r)
	}
	return all
}

// whyMissing returns the warning for a report that was not found. why is the result of reading its stored file.
func (r *Report) whyMissing(why dropfolder.Skip) string {
	switch {
	case why == "":
		return "the report was altered: the stored file has another digest"
	case why == dropfolder.Large:
		return "the report is too large to check"
	case r.terms != nil:
		return drafting.ReportNotAvailable
	}
	return "the report is missing: ask the author for it"
}

// named returns the report that a statement names, without its content. Its digest is zero if there is none.
func named(e *envelope.Envelope) (r Report, suspends bool) {
	// Default for MeterRegistration, MeterReverification, Correction: their verification names the report.
	// Ignores governance, canaries, retention, oversight, AlgorithmStatus, MeterParameters, MeterKeyRollover,
	// NationalTable, Doubt: they name no report.
	m, _ := statement.Decode(e) // an approval is not such a message.
	if terms, err := approval.Parse(e.Payload); e.PayloadType == record.TypeApproval && err == nil {
		r.Digest = terms.TestReport
		r.terms = terms
	} else if s, ok := m.(*recordv1.MeterStatus); ok && s.GetAction() == recordv1.MeterAction_METER_ACTION_SUSPEND {
		r.Meter, suspends = s.GetMeterId(), true
		_, r.Digest = record.SplitCertificate(s.GetReason())
	} else if v, ok := m.(interface {
		GetMeterId() string
		GetVerification() *recordv1.Verification
	}); ok {
		r.Meter, r.subject = v.GetMeterId(), enrolling.SubjectOf(m)
		_, r.Digest = record.SplitCertificate(v.GetVerification().GetCertificate())
	}
	return r, suspends
}

// supports is like comparison.Supports, but a suspension needs a comparison that failed.
func supports(report []byte, meter string, suspends bool) (warning string, err error) {
	switch warning, err = comparison.Supports(report, meter); {
	case suspends && errors.Is(err, comparison.ErrFailed):
		return "", nil
	case suspends && errors.Is(err, comparison.ErrInconclusive):
		return "the comparison was inconclusive", nil
	case suspends && err == nil:
		return cmp.Or(warning, "the comparison passed, so the report does not support a suspension"), nil
	}
	return warning, err
}

// CheckComparisons returns an error if a report cannot support its statement, such as a comparison that did not pass.
func CheckComparisons(reports []Report) error {
	for _, r := range reports {
		if r.refusal != nil {
			return fmt.Errorf("meter/%s: %w", r.Meter, r.refusal)
		}
	}
	return nil
}

// uploads returns the documents of a draft that are not in the inbox yet.
func (v *review) uploads() [][]byte { return append([][]byte{v.report}, v.covered...) }

// keepReport adds a report to the inbox. It replaces a file that another user has put in its place.
func (o *Office) keepReport(content []byte) error {
	root, err := os.OpenRoot(o.Inbox)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // it has nothing to flush.
	hidden := "." + rand.Text()
	if err := errors.Join(makeFolder(root, dropfolder.Reports),
		durable.CreateFile(filepath.Join(o.Inbox, hidden), content, 0o644)); err != nil {
		return err
	}
	return root.Rename(hidden, path.Join(dropfolder.Reports, digest.Plain(content).String()))
}

// sendReport sends a report that a review's statements name. Anyone may have written it, so it is only a download.
func (o *Office) sendReport(r *request) error {
	v, err := o.reviews.get(r.PathValue("id"))
	if err != nil {
		return err
	}
	for _, report := range Reports(o.Inbox, v.batch, v.uploads()...) {
		if report.Content != nil && report.Digest.String() == r.PathValue("digest") {
			kind, _, _ := strings.Cut(http.DetectContentType(report.Content), ";")
			r.w.Header().Set("Content-Security-Policy", "sandbox; default-src 'none'; frame-ancestors 'none'")
			return r.download("report-"+report.Digest.String()[:8]+map[string]string{"text/html": ".html",
				"application/pdf": ".pdf", "text/plain": ".txt"}[kind], report.Content)
		}
	}
	return errGone
}
