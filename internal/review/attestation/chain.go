package attestation

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/internal/formats/chipcert"
	"github.com/lacre-metrology/lacre/internal/text/warn"
)

// A chain leads from a chip's certificate to a trusted maker's.
type chain []*x509.Certificate

// maker verifies a chip's certificate, and returns the name of its trusted root and a warning for each expired
// certificate. stated is the statement's date.
func (e Examiner) maker(leaf *x509.Certificate, intermediates [][]byte, stated, now time.Time) (
	name string, warnings []string, _ error) {
	chains, err := e.chains(leaf, intermediates, now)
	if err != nil {
		return "", nil, err
	}
	// A maker can renew a certificate, so prefer the chain that lasts longest.
	slices.SortStableFunc(chains, func(a, b chain) int {
		return b.firstToExpire().NotAfter.Compare(a.firstToExpire().NotAfter)
	})
	for _, c := range chains {
		warnings, err = e.checkDates(c, stated, now)
		if err == nil {
			return c[len(c)-1].Subject.String(), warnings, nil
		}
	}
	return "", nil, err
}

// chains returns at least one chain that is valid in everything but its dates.
func (e Examiner) chains(leaf *x509.Certificate, intermediates [][]byte, now time.Time) ([]chain, error) {
	// Package x509 gets copies with uniform names and current dates. Their signed bytes are unchanged.
	originals := make(map[*x509.Certificate]*x509.Certificate)
	prepare := func(original *x509.Certificate) *x509.Certificate {
		c := *original
		c.RawSubject = uniformName(c.RawSubject)
		c.RawIssuer = uniformName(c.RawIssuer)
		c.NotBefore = now
		c.NotAfter = now
		originals[&c] = original
		return &c
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, root := range e.Makers {
		options.Roots.AddCert(prepare(root))
	}
	for i, der := range intermediates {
		c, err := chipcert.Parse(der)
		if err != nil {
			return nil, fmt.Errorf("certificate %d of the chain: %w", i+2, err)
		}
		options.Intermediates.AddCert(prepare(c))
	}
	verified, err := prepare(leaf).Verify(options)
	if err != nil {
		return nil, fmt.Errorf("%w: its issuer is %.200q (%w); check --makers, and that the chain is complete",
			ErrMaker, leaf.Issuer, err)
	}
	chains := make([]chain, len(verified))
	for i, copies := range verified {
		for _, c := range copies {
			chains[i] = append(chains[i], originals[c])
		}
	}
	return chains, nil
}

// uniformName re-encodes a name so that its string types depend only on its text. Package x509 compares names by their
// bytes, but ST writes one name as both PrintableString and UTF8String, which match under RFC 5280, section 7.1.
func uniformName(der []byte) []byte {
	var name pkix.RDNSequence
	if _, err := asn1.Unmarshal(der, &name); err != nil {
		return der
	}
	uniform, err := asn1.Marshal(name)
	if err != nil {
		return der
	}
	return uniform
}

// checkDates returns an error unless the chain is valid now, or the examiner excuses its expiry.
func (e Examiner) checkDates(c chain, stated, now time.Time) (warnings []string, _ error) {
	newest := slices.MaxFunc(c, func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) })
	from := newest.NotBefore
	expiring := c.firstToExpire()
	until := expiring.NotAfter

	var excuse string
	switch {
	case until.Before(from):
		return nil, fmt.Errorf("the chip's chain was never valid: %s, before %s began; ask the maker for current "+
			"certificates", c.describeExpiry(expiring), c.describe(newest))
	case now.Before(from):
		return nil, fmt.Errorf("%w: %s begins at %s; check this computer's clock, which shows %s",
			ErrNotYetValid, c.describe(newest), formatTime(from), formatTime(now))
	case !now.After(until):
		return nil, nil
	case e.Retrospective && !stated.Before(from) && !stated.After(until):
		excuse = "it was valid at " + formatTime(stated) + ", the date that the statement's author gave"
	case e.AcceptExpired:
		excuse = "you accepted this with --accept-expired"
	default:
		return nil, fmt.Errorf("%w: %s; get a current one from the maker, or give --accept-expired if you still "+
			"trust chips of that age", ErrExpired, c.describeExpiry(expiring))
	}
	for _, certificate := range c {
		if now.After(certificate.NotAfter) {
			warnings = append(warnings, fmt.Sprintf(warn.Key+"%s; %s", c.describeExpiry(certificate), excuse))
		}
	}
	return warnings, nil
}

func (c chain) firstToExpire() *x509.Certificate {
	return slices.MinFunc(c, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

func (c chain) describe(certificate *x509.Certificate) string {
	if certificate == c[0] { // its subject is usually empty
		return "the chip's certificate"
	}
	return fmt.Sprintf("the certificate of %.200q", certificate.Subject)
}

func (c chain) describeExpiry(certificate *x509.Certificate) string {
	return c.describe(certificate) + " expired at " + formatTime(certificate.NotAfter)
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
