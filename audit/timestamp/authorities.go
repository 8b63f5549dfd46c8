package timestamp

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
)

// MaxAuthoritiesBytes is the size limit of a file of authorities.
const MaxAuthoritiesBytes = 1 << 20

// Authorities is a set of trusted time-stamping authorities. It is safe for concurrent use.
type Authorities struct {
	roots  *x509.CertPool
	listed []link               // the certificates in roots
	until  map[string]time.Time // the end of the user's trust, by link.key
}

// ParseAuthorities parses certificates in PEM, or in DER. In PEM, a line "until YYYY-MM-DD" ends the trust in the next
// certificate, and in those that it issued, at that date. Any other line that resembles such a limit is an error.
func ParseAuthorities(content []byte) (*Authorities, error) {
	if len(content) > MaxAuthoritiesBytes {
		return nil, fmt.Errorf("%d bytes, want at most %d", len(content), MaxAuthoritiesBytes)
	}
	file, err := parseAuthorityFile(content)
	if err != nil {
		return nil, err
	}
	a := &Authorities{roots: x509.NewCertPool(), until: make(map[string]time.Time)}
	for _, certificate := range file.certificates {
		completeCertificate(certificate)
		a.roots.AddCert(certificate)
		a.listed = append(a.listed, newLink(certificate))
	}
	for certificate, until := range file.limits {
		key := newLink(certificate).key
		if current, limited := a.until[key]; !limited || until.Before(current) {
			a.until[key] = until
		}
	}
	if err := a.checkGaps(); err != nil {
		return nil, err
	}
	return a, nil
}

// Verify checks that a trusted authority time-stamped data. It returns the authority's name, the date by which the
// data existed, and the end of the trust in the signer. After that end, the response counts only if it is known to be
// older.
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
	end, err = a.applyLimits(token, latestExpiry(chains))
	if err != nil {
		return "", date, end, err
	}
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
	chains, err := token.Signer.Verify(x509.VerifyOptions{
		Roots:         a.roots,
		Intermediates: intermediates,
		CurrentTime:   token.signedAt,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping},
	})
	var accepted [][]*x509.Certificate
	for _, chain := range chains {
		if err = checkChainAlgorithms(chain); err == nil {
			accepted = append(accepted, chain)
		}
	}
	if len(accepted) == 0 {
		return nil, err
	}
	return accepted, nil
}

// checkChainAlgorithms applies checkAlgorithm, which is stricter than package x509, to each signature in chain.
func checkChainAlgorithms(chain []*x509.Certificate) error {
	for i, issuer := range chain[1:] {
		if err := checkAlgorithm(issuer, chain[i].SignatureAlgorithm); err != nil {
			return fmt.Errorf("the signature of %.100q is not accepted: %w", displayName(issuer), err)
		}
	}
	return nil
}

// latestExpiry returns the time at which the last of chains expires. One valid chain is enough.
func latestExpiry(chains [][]*x509.Certificate) time.Time {
	var end time.Time
	for _, chain := range chains {
		if expiry := earliestExpiry(chain); expiry.After(end) {
			end = expiry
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
