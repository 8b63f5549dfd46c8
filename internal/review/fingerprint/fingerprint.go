// Package fingerprint shortens a digest to digits that one signer can read aloud to another.
package fingerprint

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
)

// A fingerprint has 40 decimal digits, which carry 132 bits. Digits are read aloud without a spelling alphabet, in any
// language.
const (
	fingerprintDigits = 40
	fingerprintGroup  = 5
)

// Of returns the last 40 decimal digits of d, read as a big-endian number, in eight groups.
func Of(d digest.Digest) string {
	digits := fmt.Sprintf("%0*d", fingerprintDigits, new(big.Int).SetBytes(d[:]))
	var groups []string
	for at := len(digits) - fingerprintDigits; at < len(digits); at += fingerprintGroup {
		groups = append(groups, digits[at:at+fingerprintGroup])
	}
	return strings.Join(groups, " ")
}

// ungrouped removes white space and hyphens.
func ungrouped(typed string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(typed, "-", " ")), "")
}

// WellFormed reports whether the text has the form of a fingerprint. Its digits may be grouped in any way.
func WellFormed(typed string) bool {
	digits := ungrouped(typed)
	return len(digits) == fingerprintDigits && strings.Trim(digits, "0123456789") == ""
}

// Check returns a [usererr.MismatchError] unless the typed text is the fingerprint of d. The error does not reveal
// that fingerprint.
func Check(typed string, d digest.Digest) error {
	if ungrouped(typed) != ungrouped(Of(d)) {
		return &usererr.MismatchError{Err: fmt.Errorf("%.80q is not the fingerprint of this file: check it with its "+
			"sender, and do not sign if it still differs", typed)}
	}
	return nil
}
