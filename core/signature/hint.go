package signature

import "bytes"

// Hint returns a suffix for the message that refuses sig. If sig is a P-256 signature with a high S, the suffix starts
// with "; " and gives the cause and the remedy. Otherwise it is empty.
//
// Hint only compares bytes, so it costs no verification and is the same on every machine. It therefore cannot know
// whether the signature would verify with a low S.
func Hint(kind Kind, sig []byte) string {
	if kind != P256 || len(sig) != Size {
		return ""
	}
	s := sig[32:]
	if isLowS(s) || bytes.Compare(s, p256Order[:]) >= 0 { // n - s is no remedy unless s is below n
		return ""
	}
	return "; a high S (above n/2, where n is the order of P-256) is refused before the signature is verified: " +
		"replace S by n - S"
}
