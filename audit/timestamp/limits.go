package timestamp

import (
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxIssuerChecks bounds the signatures that applyLimits checks with keys from one token.
const maxIssuerChecks = 100

// link is a certificate with its key and names in forms that do not depend on their encoding.
type link struct {
	certificate *x509.Certificate
	key         string
	subject     string
	issuer      string
}

func newLink(c *x509.Certificate) link {
	key := c.RawSubjectPublicKeyInfo
	if rsaKey, isRSA := c.PublicKey.(*rsa.PublicKey); isRSA {
		key = rsaKey.N.Bytes() // an RSA key can have either of two labels
	}
	return link{certificate: c, key: string(key), subject: foldName(c.Subject), issuer: foldName(c.Issuer)}
}

// foldName returns the attributes of name in lower case and without white space.
func foldName(name pkix.Name) string {
	return strings.Join(strings.Fields(strings.ToLower(fmt.Sprint(name.Names))), "")
}

// mayHaveIssued reports whether the key of l signed child. If the signature cannot be checked, the names decide.
func (l link) mayHaveIssued(child link) bool {
	c := child.certificate
	if checkAlgorithm(l.certificate, c.SignatureAlgorithm) != nil {
		return l.subject == child.issuer
	}
	return l.certificate.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

func (a *Authorities) isLimited(l link) bool {
	_, limited := a.until[l.key]
	return limited
}

// checkGaps refuses a file in which a certificate without a limit could descend from a limited CA through one that is
// not listed. A token could omit that one, and so escape the limit.
func (a *Authorities) checkGaps() error {
	isLimitedCA := func(l link) bool { return a.isLimited(l) && (l.certificate.IsCA || l.certificate.Version == 1) }
	if !slices.ContainsFunc(a.listed, isLimitedCA) {
		return nil
	}
	for i, child := range a.listed {
		isIssuer := func(l link) bool { return (l.subject == child.issuer || a.isLimited(l)) && l.mayHaveIssued(child) }
		if !a.isLimited(child) && !slices.ContainsFunc(a.listed, isIssuer) {
			return fmt.Errorf(`certificate %d, %.100q, could escape a limit because its issuer is not listed; `+
				`add the issuer, or give the certificate its own line "until" (9999-12-31 for no limit)`,
				i+1, displayName(child.certificate))
		}
	}
	return nil
}

// applyLimits returns the earliest of end and the user's limits on the signer's key and all keys above it. It follows
// every certificate in the file or the token, valid or not, because a valid chain can bypass a limited key.
func (a *Authorities) applyLimits(token *Token, end time.Time) (time.Time, error) {
	if len(a.until) == 0 {
		return end, nil
	}
	known := slices.Clone(a.listed)
	for _, certificate := range token.certificates {
		known = append(known, newLink(certificate))
	}
	reached := make([]bool, len(known))
	checks := 0
	for queue := []link{newLink(token.Signer)}; len(queue) > 0; queue = queue[1:] {
		child := queue[0]
		if until, limited := a.until[child.key]; limited && until.Before(end) {
			end = until
		}
		for i, other := range known {
			// A limited key is tried under any name.
			isCandidate := a.isLimited(other) || other.key == child.key || other.subject == child.issuer
			if reached[i] || !isCandidate {
				continue
			}
			if i >= len(a.listed) {
				checks++
			}
			if checks > maxIssuerChecks {
				return time.Time{}, errors.New("the token's certificates form too many paths")
			}
			if other.key == child.key || other.mayHaveIssued(child) {
				reached[i] = true
				queue = append(queue, other)
			}
		}
	}
	return end, nil
}
