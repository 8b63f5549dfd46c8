package office

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/review/attestation"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/meter/enrolment"
)

// CheckEnrolments adds one signer's findings to the enrolments among reports. It returns an error if an enrolment
// makes a false claim, or does not match its statement.
func CheckEnrolments(reports []Report, e attestation.Examiner) (first error) {
	for i := range reports {
		r := &reports[i]
		if !r.Enrolment || r.Content == nil {
			continue
		}
		if len(r.subject.Key) == 0 {
			r.Warning = "the statement gives the meter no key, so the enrolment was not checked"
			continue
		}
		var result attestation.Result
		f, err := enrolment.Parse(r.Content)
		if err == nil {
			result, err = e.Check(f, r.subject, time.Now())
		}
		if err != nil && first == nil {
			first = fmt.Errorf("meter/%s: %w", r.Meter, err)
		}
		r.Findings = result.Findings
		err = cmp.Or(err, result.Unproven)
		if err != nil {
			r.Warning = err.Error()
		}
	}
	return first
}

// reports returns the reports of a review, and the error of CheckEnrolments.
func (o *Office) reports(v *review) ([]Report, error) {
	all := Reports(o.Inbox, v.batch, v.uploads()...)
	return all, cmp.Or(CheckEnrolments(all, o.Examiner), CheckComparisons(all))
}

// enrol checks the form's enrolment, and adds its keys to the form's table. The enrolment becomes the form's report.
// If the form has a report already, a cover report names both.
func (s *submission) enrol(add func(column, value string)) error {
	if s.text("public-key")+s.text("tls-spki") != "" {
		s.fault("enrolment", "fault.enrolment")
		return nil
	}
	f, err := enrolment.Parse(s.files["enrolment"][0].content)
	if err != nil {
		return err
	}
	network, err := hex.DecodeString(s.desk.NetworkID)
	if err != nil {
		return err
	}
	subject := attestation.Subject{NetworkID: network, MeterID: s.meterID(), Key: f.Key}
	if _, err := s.office.Examiner.Admit(f, subject, time.Now()); err != nil {
		return err
	}
	named, tls := f.Encode(), "none"
	if !f.TLSSPKI.IsZero() {
		tls = f.TLSSPKI.String()
	}
	if reports := s.files["report"]; len(reports) > 0 {
		s.covered = [][]byte{reports[0].content, named}
		named = enrolling.Cover(digest.Plain(reports[0].content), digest.Plain(named))
	}
	s.files["report"] = []*document{{content: named}}
	add("public-key", hex.EncodeToString(f.Key[1:])) // without its tag
	add("tls-spki", tls)
	add("report", digest.Plain(named).String())
	return nil
}

// challenge offers a challenge for the TPM in an enrolment.
func challenge(s *submission) (string, error) {
	var c *enrolment.Challenge
	f, err := enrolment.Parse(s.files["enrolment"][0].content)
	if err == nil {
		c, err = s.office.Examiner.Challenge(f, time.Now())
	}
	if err != nil {
		return "", &usererr.InputError{Field: "enrolment", Err: err}
	}
	id := s.office.documents.put(&document{name: "challenge.json", content: c.Encode()})
	return s.finished(&result{Verdict: "challenged", Summary: []string{"meter/" + f.MeterID},
		Links: []option{{"document/" + id, "link.challenge"}}})
}
