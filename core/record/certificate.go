package record

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
)

// reportMark separates the number of a verification certificate from the digest of its report. The digest is part of
// the text because verifiers that are already deployed refute a registration with an unknown field (ADR 42).
const reportMark = " report sha256:"

// maxNumberWithReport is the number of bytes left for the certificate's number when its text, which is limited to 128
// bytes, also names a report.
const maxNumberWithReport = 128 - len(reportMark) - 2*digest.Size

// SplitCertificate splits the text of a verification's certificate into its number and the plain SHA-256 of the
// report that it names. If the text does not end in exactly the form that WithReport writes, the whole text is
// returned as the number, and the report digest is zero.
func SplitCertificate(text string) (number string, report digest.Digest) {
	number, digits, found := strings.Cut(text, reportMark)
	if !found {
		return text, digest.Zero
	}
	report, err := digest.Parse(digits)
	if err != nil || report.IsZero() || number == "" {
		return text, digest.Zero
	}
	return number, report
}

// WithReport returns the text of a certificate that names a report.
func WithReport(number string, report digest.Digest) (string, error) {
	text := number + reportMark + report.String()
	switch parsed, _ := SplitCertificate(text); {
	case number == "" || report.IsZero():
		return "", errors.New("the certificate's number or the report's digest is missing")
	case parsed != number:
		return "", fmt.Errorf("certificate %q already names a report", number)
	case len(number) > maxNumberWithReport:
		return "", fmt.Errorf("the certificate's number has %d bytes; with a report, the limit is %d", len(number),
			maxNumberWithReport)
	}
	return text, nil
}

// FoldCertificate returns the form in which the numbers of verification certificates are compared: in lower case, with
// single spaces, and without the digest of a report.
func FoldCertificate(number string) string {
	number, _ = SplitCertificate(number)
	words := slices.AppendSeq(make([]string, 0, 64), strings.FieldsSeq(number)) // stays on the stack
	return strings.ToLower(strings.Join(words, " "))
}
