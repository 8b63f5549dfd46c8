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
	token, err := Parse(data, response)
	if err != nil {
		return "", date, end, err
	}
	authority = displayName(token.Signer)
	chains, err := a.findChains(token)
	if err != nil {
		return "", date, end, fmt.Errorf("the signer %.100q is not a trusted authority: %w", authority, err)
	}
	end = a.endOfTrust(chains)
	if token.signedAt.IsZero() { // package x509 has then checked the chains at the present time
		return "", date, end, errors.New("the token's time is the start of the year 1, which cannot be checked")
	}
	if token.Date.After(end) {
		return "", date, end, fmt.Errorf("the token is dated %s, but %.100q is trusted only until %s",
			token.Date.Format(time.RFC3339), authority, end.Format(time.RFC3339))
	}
	return authority, token.Date, end, nil
}

// findChains returns the chains from the signer of token to a trusted certificate that were valid when it was signed.
func (a *Authorities) findChains(token *Token) ([][]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, certificate := range token.certificates {
		intermediates.AddCert(certificate)
	}
	return token.Signer.Verify(x509.VerifyOptions{
		Roots:         a.roots,
		Intermediates: intermediates,
		CurrentTime:   token.signedAt,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping},
	})
}

// endOfTrust returns the time until which the signer of chains is trusted.
func (a *Authorities) endOfTrust(chains [][]*x509.Certificate) time.Time {
	// One valid chain is enough, so the latest expiry counts.
	var end time.Time
	for _, chain := range chains {
		if expiry := earliestExpiry(chain); expiry.After(end) {
			end = expiry
		}
	}
	// The user's limit on a key in any chain applies, so that another chain cannot bypass it.
	for _, chain := range chains {
		for _, certificate := range chain {
			until, limited := a.until[publicKeyOf(certificate)]
			if limited && until.Before(end) {
				end = until
			}
		}
	}
	return end
}

func earliestExpiry(chain []*x509.Certificate) time.Time {
	expiry := chain[0].NotAfter
	for _, certificate := range chain {
		if certificate.NotAfter.Before(expiry) {
			expiry = certificate.NotAfter
		}
	}
	return expiry
}

func publicKeyOf(certificate *x509.Certificate) string {
	return string(certificate.RawSubjectPublicKeyInfo)
}

// displayName returns a certificate's common name and organisation as one line of printable text.
func displayName(certificate *x509.Certificate) string {
	name := certificate.Subject.CommonName
	organisations := certificate.Subject.Organization //nolint:misspell // the field's name.
	if name == "" {
		name = certificate.Subject.String()
	} else if len(organisations) > 0 && !strings.Contains(name, organisations[0]) {
		name += " (" + organisations[0] + ")"
	}
	isUnprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	return strings.Join(strings.FieldsFunc(name, isUnprintable), " ")
}
