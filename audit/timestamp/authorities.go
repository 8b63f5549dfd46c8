package timestamp

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/lacre-metrology/lacre/platform/userfile"
)

// MaxAuthoritiesBytes is the size limit of a file of authorities.
const MaxAuthoritiesBytes = 1 << 20

// Authorities is a set of trusted time-stamping authorities. It is safe for concurrent use.
type Authorities struct {
	roots *x509.CertPool
	until map[string]time.Time // the end of the user's trust, by public key
}

// ParseAuthorities parses certificates in PEM, or in DER. In PEM, a line "until YYYY-MM-DD" ends the trust in the next
// certificate, and in those that it issued, at that date.
func ParseAuthorities(content []byte) (*Authorities, error) {
	if len(content) > MaxAuthoritiesBytes {
		return nil, fmt.Errorf("%d bytes, want at most %d", len(content), MaxAuthoritiesBytes)
	}
	var limits map[*x509.Certificate]time.Time
	all, err := x509.ParseCertificates(content)
	if err != nil {
		if all, limits, err = parsePEM(content); err != nil {
			return nil, err
		}
	}
	if len(all) == 0 {
		return nil, errors.New("it has no certificate; give the authorities' root certificates in PEM or DER")
	}
	a := &Authorities{roots: x509.NewCertPool(), until: make(map[string]time.Time)}
	for _, c := range all {
		a.roots.AddCert(c)
	}
	for c, until := range limits {
		a.limit(c, until, all)
	}
	return a, nil
}

// limit ends the trust in a certificate and in the listed ones that it issued, at which a chain can end too.
func (a *Authorities) limit(c *x509.Certificate, until time.Time, all []*x509.Certificate) {
	key := string(c.RawSubjectPublicKeyInfo)
	if known, ok := a.until[key]; ok && !until.Before(known) {
		return
	}
	a.until[key] = until
	for _, issued := range all {
		if bytes.Equal(issued.RawIssuer, c.RawSubject) && issued.CheckSignatureFrom(c) == nil {
			a.limit(issued, until, all)
		}
	}
}

// parsePEM returns the certificates and the dates of their "until" lines. Unlike pem.Decode, it does not skip a damaged
// certificate, whose date would then apply to the next one.
func parsePEM(content []byte) (all []*x509.Certificate, limits map[*x509.Certificate]time.Time, err error) {
	if content, err = userfile.Text(content); err != nil {
		return nil, nil, err
	}
	// Files that were joined may have a byte-order mark inside, or no newline between them.
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "", "E-----", "E-----\n").Replace(string(content))
	limits = make(map[*x509.Certificate]time.Time)
	var block []byte
	var until *time.Time
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if date, ok := strings.CutPrefix(strings.ToLower(line), "until"); ok && block == nil {
			day, err := time.Parse(time.DateOnly, strings.TrimSpace(strings.TrimPrefix(date, ":")))
			if err != nil || until != nil {
				return nil, nil, fmt.Errorf("line %.40q: want one line \"until YYYY-MM-DD\" before a certificate", line)
			}
			until = &day
		} else if line != "" && (block != nil || line == "-----BEGIN CERTIFICATE-----") {
			block = append(block, line+"\n"...)
		}
		if line != "-----END CERTIFICATE-----" {
			continue
		}
		decoded, _ := pem.Decode(block)
		if decoded == nil || bytes.Count(block, []byte("-----BEGIN")) != 1 {
			return nil, nil, fmt.Errorf("certificate %d is damaged; copy it again", len(all)+1)
		}
		c, err := x509.ParseCertificate(decoded.Bytes)
		if err != nil {
			return nil, nil, fmt.Errorf("certificate %d: %w; copy it again", len(all)+1, err)
		}
		if until != nil {
			limits[c] = *until
		}
		all, block, until = append(all, c), nil, nil
	}
	if block != nil || until != nil {
		return nil, nil, errors.New("it ends inside a certificate, or with a line \"until\", which belongs before one")
	}
	return all, limits, nil
}

// Verify checks that a trusted authority time-stamped data. It returns the authority's name, the date by which the data
// existed, and the end of the trust in the signer. After that end, the response counts only if it is known to be older.
func (a *Authorities) Verify(data, response []byte) (authority string, date, end time.Time, err error) {
	t, err := Parse(data, response)
	if err != nil {
		return "", date, end, err
	}
	authority = name(t.Signer)
	options := x509.VerifyOptions{Roots: a.roots, Intermediates: x509.NewCertPool(), CurrentTime: t.made,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping}}
	for _, c := range t.certificates {
		options.Intermediates.AddCert(c)
	}
	chains, err := t.Signer.Verify(options)
	if err != nil {
		return "", date, end, fmt.Errorf("the signer %.100q is not a trusted authority: %w", authority, err)
	}
	end = a.end(chains)
	if t.Date.After(end) || t.made.IsZero() { // for the zero time, package x509 has used the clock
		return "", date, end, fmt.Errorf("the token is dated %s, but %.100q is trusted only until %s",
			t.Date.Format(time.RFC3339), authority, end.Format(time.RFC3339))
	}
	return authority, t.Date, end, nil
}

// name returns a certificate's common name and organisation as one line of printable text.
func name(c *x509.Certificate) string {
	text, o := c.Subject.CommonName, c.Subject.Organization //nolint:misspell // the field's name.
	if text == "" {
		text = c.Subject.String()
	} else if len(o) > 0 && !strings.Contains(text, o[0]) {
		text += " (" + o[0] + ")"
	}
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " ")
}

// end returns the time until which a signer with the given chains is trusted. The user's limit on any chain applies.
func (a *Authorities) end(chains [][]*x509.Certificate) (end time.Time) {
	for _, chain := range chains {
		expiry := chain[0].NotAfter
		for _, c := range chain {
			if c.NotAfter.Before(expiry) {
				expiry = c.NotAfter
			}
		}
		if expiry.After(end) {
			end = expiry
		}
	}
	for _, chain := range chains {
		for _, c := range chain {
			if until, ok := a.until[string(c.RawSubjectPublicKeyInfo)]; ok && until.Before(end) {
				end = until
			}
		}
	}
	return end
}
