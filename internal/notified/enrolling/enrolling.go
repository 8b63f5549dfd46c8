// Package enrolling has what the commands and the office share about enrolments: the examiner's files, and the way in
// which a certificate names an enrolment.
//
// Source: docs/reference/enrolment.md.
package enrolling

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/chipcert"
	"github.com/lacre-metrology/lacre/internal/review/attestation"
	"github.com/lacre-metrology/lacre/internal/settings/certfile"
	"github.com/lacre-metrology/lacre/meter/enrolment"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Trust has the settings with which one signer checks enrolments.
type Trust struct {
	Makers, Secret string
	AcceptExpired  bool
}

// secretPrefix keeps a public digest from being used as a secret by mistake.
const secretPrefix = "lacre-challenge-secret "

// Challenger is like Examiner, but first creates the secret if its file does not exist.
func (t *Trust) Challenger() (attestation.Examiner, error) {
	if _, err := os.Stat(t.Secret); t.Secret != "" && errors.Is(err, fs.ErrNotExist) {
		var secret digest.Digest
		rand.Read(secret[:])
		if err := durable.CreateFile(t.Secret, []byte(secretPrefix+secret.String()+"\n"), 0o600); err != nil {
			return attestation.Examiner{}, err
		}
	}
	return t.Examiner()
}

// Examiner reads the files that are named.
func (t *Trust) Examiner() (e attestation.Examiner, err error) {
	e.AcceptExpired = t.AcceptExpired
	if e.Makers, err = Certificates(t.Makers); err != nil || t.Secret == "" {
		return e, err
	}
	text, err := statement.ReadSecret(t.Secret)
	if err == nil {
		text, err = userfile.Text(text)
	}
	if err != nil {
		return e, fmt.Errorf("--challenge-secret: %w", err)
	}
	digits, ok := bytes.CutPrefix(bytes.TrimSpace(text), []byte(secretPrefix))
	if !ok || e.Secret.UnmarshalText(digits) != nil {
		return e, fmt.Errorf("%s is not a secret that \"lacre meter challenge\" or the office created", t.Secret)
	}
	return e, nil
}

// Certificates reads a file of certificates in PEM or DER. It returns none if path is empty.
func Certificates(path string) ([]*x509.Certificate, error) {
	if path == "" {
		return nil, nil
	}
	return read(path, 4<<20, parseCertificates)
}

// dateLimit matches a line such as "until 2030-01-01", which limits trust in a file of time-stamping authorities.
var dateLimit = regexp.MustCompile(`(?i)^[^#]*(\buntil|\b\d{4}-\d\d-\d\d$)`)

// parseCertificates returns at least one certificate. It ignores comments, but refuses a PEM block with anything else,
// such as a key.
func parseCertificates(content []byte) ([]*x509.Certificate, error) {
	const want = "want only X.509 certificates, in PEM or DER"
	items, err := certfile.ParseWith(content, chipcert.ParseAll)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", want, err)
	}
	var all []*x509.Certificate
	for _, item := range items {
		if strings.Contains(item.Text, certfile.BeginPrefix) {
			return nil, fmt.Errorf("%s: the block at %.30q is not one", want, item.Text)
		}
		if dateLimit.MatchString(item.Text) {
			return nil, fmt.Errorf("line %+.40q resembles a limit, but this file has no limits: remove the "+
				"certificate if you no longer trust it, or begin the line with #", item.Text)
		}
		all = append(all, item.Certificates...)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: the file has none", want)
	}
	return all, nil
}

// Read reads an enrolment.
func Read(path string) (*enrolment.File, error) {
	return read(path, enrolment.MaxBytes, enrolment.Parse)
}

// ReadChallenge reads a challenge.
func ReadChallenge(path string) (*enrolment.Challenge, error) {
	return read(path, enrolment.MaxBytes, enrolment.ParseChallenge)
}

func read[T any](path string, limitBytes int64, parse func([]byte) (T, error)) (value T, _ error) {
	content, err := userfile.Read(path, limitBytes)
	if err != nil {
		return value, err
	}
	if value, err = parse(content); err != nil {
		return value, fmt.Errorf("%s: %w", path, err)
	}
	return value, nil
}

// SubjectOf returns what a statement says about a meter. Its Key is empty unless the statement gives the meter a key.
func SubjectOf(message any) attestation.Subject {
	m, ok := message.(interface {
		GetHeader() *recordv1.StatementHeader
		GetMeterId() string
		GetKey() []byte
		GetTlsSpki() []byte
	})
	if !ok {
		return attestation.Subject{}
	}
	return attestation.Subject{NetworkID: m.GetHeader().GetNetworkId(), MeterID: m.GetMeterId(), Key: m.GetKey(),
		TLSSPKI: m.GetTlsSpki(), IssuedAt: time.Unix(0, m.GetHeader().GetIssuedAtUnixNano())}
}

const coverFormat = "lacre-cover-report/1 report sha256:%s enrolment sha256:%s\n"

// Cover returns the cover report, which a certificate names if it has both a report and an enrolment.
func Cover(report, enrolled digest.Digest) []byte {
	return fmt.Appendf(nil, coverFormat, report, enrolled)
}

// ParseCover returns the digests in a cover report, and reports whether the content is one.
func ParseCover(content []byte) (report, enrolled digest.Digest, ok bool) {
	if len(content) > 1024 {
		return report, enrolled, false
	}
	var first, second []byte
	text, _, err := userfile.Lines(content)
	if err == nil {
		_, err = fmt.Sscanf(string(text), coverFormat, &first, &second)
	}
	err = errors.Join(err, report.UnmarshalText(first), enrolled.UnmarshalText(second))
	return report, enrolled, err == nil && bytes.Equal(text, Cover(report, enrolled))
}

// Canonical undoes an editor's changes to an enrolment or a cover report. It returns nil for any other content.
func Canonical(content []byte) []byte {
	if report, enrolled, ok := ParseCover(content); ok {
		return Cover(report, enrolled)
	}
	if f, err := enrolment.Parse(content); err == nil {
		return f.Encode()
	}
	return nil
}
