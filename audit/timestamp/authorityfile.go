package timestamp

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/internal/settings/certfile"
)

// authorityFile is the content of a file of trusted authorities. A limit is the date of a line "until YYYY-MM-DD",
// which applies to the next certificate. The file is refused if a limit could be lost or reach the wrong certificate.
type authorityFile struct {
	certificates []*x509.Certificate
	limits       map[*x509.Certificate]time.Time
	pendingLimit *time.Time // while parsing: the limit for the next certificate, or nil
}

var errNoCertificate = errors.New("it has no certificate; give the authorities' root certificates in PEM or DER")

func parseAuthorityFile(content []byte) (*authorityFile, error) {
	items, err := certfile.Parse(content)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(items, isCertificatePart) { // another kind of file, whose lines are not meant as limits
		return nil, errNoCertificate
	}
	if err := checkLayout(content); err != nil {
		return nil, err
	}
	file := &authorityFile{limits: make(map[*x509.Certificate]time.Time)}
	for _, item := range items {
		if item.Certificates != nil {
			err = file.addBlock(item)
		} else {
			err = file.addText(item.Text)
		}
		if err != nil {
			return nil, err
		}
	}
	if file.pendingLimit != nil {
		return nil, errors.New(`it ends with a line "until", which belongs before a certificate`)
	}
	if len(file.certificates) == 0 {
		return nil, errNoCertificate
	}
	return file, nil
}

// isCertificatePart reports whether item is a certificate, or the BEGIN or END line of a damaged one.
func isCertificatePart(item certfile.Item) bool {
	return item.Certificates != nil || strings.Contains(item.Text, certfile.Label)
}

func (f *authorityFile) addBlock(block certfile.Item) error {
	if block.Label != certfile.Label {
		return f.skipBlock() // released verifiers ignore such a block, and all must trust the same authorities
	}
	for name, value := range block.Headers {
		if line := name + ": " + value; resemblesLimit(line) {
			return fmt.Errorf("line %+.60q is inside a certificate; a limit belongs before the BEGIN line", line)
		}
	}
	if len(block.Certificates) > 1 {
		return fmt.Errorf("certificate %d shares its PEM block with another; give each its own", len(f.certificates)+1)
	}
	certificate := block.Certificates[0]
	f.certificates = append(f.certificates, certificate)
	if f.pendingLimit != nil {
		f.limits[certificate] = *f.pendingLimit
		f.pendingLimit = nil
	}
	return nil
}

// skipBlock checks that no limit precedes a block that is ignored.
func (f *authorityFile) skipBlock() error {
	if f.pendingLimit != nil {
		return fmt.Errorf(`the block after "until %s" does not begin with %s; convert it with "openssl x509"`,
			f.pendingLimit.Format(time.DateOnly), certfile.BeginLine)
	}
	return nil
}

// skipComment checks that ignoring line loses no limit.
func (f *authorityFile) skipComment(line string) error {
	if resemblesLimit(line) {
		return fmt.Errorf(`line %+.60q resembles a limit; write "until YYYY-MM-DD", `+
			`or a comment that begins with "#" and has no "until"`, line)
	}
	if strings.Contains(line, certfile.BeginPrefix) {
		return f.skipBlock()
	}
	return nil
}

// addText interprets a line outside the certificates.
func (f *authorityFile) addText(line string) error {
	if line == certfile.EndLine {
		return fmt.Errorf("certificate %d is damaged: it has no BEGIN line; copy it again", len(f.certificates)+1)
	}
	date, isLimit := strings.CutPrefix(strings.ToLower(line), "until")
	if !isLimit {
		return f.skipComment(line)
	}
	date = strings.TrimSpace(strings.TrimPrefix(date, ":"))
	limit, err := time.Parse(time.DateOnly, date)
	if err != nil {
		return fmt.Errorf(`line %+.40q: want "until YYYY-MM-DD"`, line)
	}
	if f.pendingLimit != nil {
		return fmt.Errorf(`line %.40q: the next certificate already has a line "until"`, line)
	}
	f.pendingLimit = &limit
	return nil
}
