package digest

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// ParseTyped is like Parse but first normalises typed or pasted input with Typed.
func ParseTyped(s string) (Digest, error) {
	plain := Typed(s)
	if plain == "" {
		return Zero, errors.New("is missing: want 64 hexadecimal digits")
	}
	d, err := Parse(plain)
	if err != nil {
		return Zero, fmt.Errorf("%.80q is not a digest of 64 hexadecimal digits: %w", s, err)
	}
	return d, nil
}

// leastDigits is the minimum length of a prefix that selects a digest.
const leastDigits = 4

// Begins reports whether text, as typed by a user, is a prefix of d with at least 4 digits. The two dots that Short
// appends are allowed.
func (d Digest) Begins(text string) bool {
	plain := strings.TrimSuffix(Typed(text), "..")
	return len(plain) >= leastDigits && strings.HasPrefix(d.String(), plain)
}

// Typed normalises typed or pasted hexadecimal digits. It converts them to lower case, removes the spaces and
// colons with which other tools group them, and strips a prefix such as "sha256:" or openssl's "SHA256
// Fingerprint=".
func Typed(s string) string {
	plain := strings.Map(func(r rune) rune {
		if r == ':' || r == '\ufeff' || r == '\u200b' || unicode.IsSpace(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, s)
	if name, digits, ok := strings.Cut(plain, "="); ok && strings.HasPrefix(name, "sha2") {
		return digits
	}
	return strings.TrimPrefix(strings.TrimPrefix(plain, "sha256"), "sha-256")
}
