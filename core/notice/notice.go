// Package notice makes the code that stands on a notice about a measurement: it
// names the measurement, and whoever has it may read that one and no other.
//
// Source: docs/architecture.md, "Who may read what"; https://www.crockford.com/base32.html.
//
// A code is METER/COUNTER/CHECK. CHECK is the first 80 bits of a domain-separated
// hash of the meter's signature in the record, as 16 characters of Crockford's
// base 32 in groups of four:
//
//	north/41/7QX3-M2PK-9ZRT-H4WD
//
// Invariants:
//   - Only who may read a record can make its code: the signature stands nowhere
//     else. Meter and counter are no secret, and neither is the sample's digest,
//     which the ledger tells to everybody; none of them leads to the check.
//   - No key and no table of codes is needed, so every replica decides alike.
package notice

import (
	"crypto/subtle"
	"encoding/base32"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
)

// CheckBytes is the length of a code's check.
const CheckBytes = 10

// maxText bounds a code that somebody typed, with room for blanks.
const maxText = 256

// Check is what proves that the code's maker has read the record.
type Check [CheckBytes]byte

// Code names one measurement and proves the right to read it.
type Code struct {
	MeterID string
	Counter uint64
	Check   Check
}

// alphabet is Crockford's: no I, L, O and U.
var alphabet = base32.NewEncoding("0123456789ABCDEFGHJKMNPQRSTVWXYZ").WithPadding(base32.NoPadding)

// checkLetters is the length of a check as text.
const checkLetters = CheckBytes * 8 / 5

// separators are the characters that people type between the parts of a code.
const separators = "/\\- \t"

// lookalikes replaces the letters that people type for digits.
var lookalikes = strings.NewReplacer("O", "0", "I", "1", "L", "1")

// punctuation removes the characters that only group others.
var punctuation = strings.NewReplacer("-", "", " ", "", ".", "")

// typographic are the signs that word processors put in the place of hyphens and blanks.
var typographic = strings.NewReplacer("\u2010", "-", "\u2011", "-", "\u2012", "-", "\u2013", "-", "\u2014", "-",
	"\u2212", "-", "\u00a0", " ", "\u202f", " ")

// CheckOf makes the check from the meter's signature in a measurement's record.
func CheckOf(signature []byte) (c Check) {
	sum := digest.Of(digest.Notice, signature)
	copy(c[:], sum[:])
	return c
}

// Matches compares a check that somebody sent with the right one, in constant time.
func (c Check) Matches(sent []byte) bool { return subtle.ConstantTimeCompare(c[:], sent) == 1 }

// String is the code as it stands on a notice.
func (c Code) String() string {
	text := alphabet.EncodeToString(c.Check[:])
	return c.MeterID + "/" + strconv.FormatUint(c.Counter, 10) + "/" + text[:4] + "-" + text[4:8] + "-" + text[8:12] +
		"-" + text[12:]
}

// Parse reads a code as people type it: in any case, with or without hyphens and blanks, with hyphens or blanks for
// the slashes, and with O for 0 and I or L for 1 in the counter and the check. In a meter's id those letters may be
// meant, so Parse keeps them; see Code.MayName.
func Parse(text string) (Code, error) {
	refuse := func(what string) (Code, error) {
		return Code{}, reason.New(reason.Malformed,
			"%.80q is not a notice code: %s; it looks like north/41/7QX3-M2PK-9ZRT-H4WD", text, what)
	}
	if len(text) > maxText {
		return refuse("it is too long")
	}
	parts := split(typographic.Replace(text))
	if len(parts) != 3 {
		return refuse("it does not have three parts separated by slashes")
	}
	c := Code{MeterID: strings.ToLower(strings.TrimSpace(parts[0]))}
	if err := record.CheckID(c.MeterID); err != nil {
		return refuse("the first part is not the id of a meter")
	}
	var err error
	counter := lookalikes.Replace(strings.ToUpper(strings.TrimSpace(parts[1])))
	if c.Counter, err = strconv.ParseUint(counter, 10, 64); err != nil || c.Counter == 0 {
		return refuse("the second part is not a meter's counter")
	}
	letters := fold(parts[2])
	check, err := alphabet.DecodeString(letters)
	if err != nil || len(letters) != checkLetters {
		return refuse("the last part does not have 16 letters and digits")
	}
	c.Check = Check(check)
	return c, nil
}

// split returns a code's meter, counter and check, or nil. Without the two slashes it reads from the end, because the
// check has a fixed length and an id may contain hyphens and digits.
func split(text string) []string {
	if parts := strings.Split(text, "/"); len(parts) == 3 {
		return parts
	}
	rest := strings.TrimSpace(text)
	lastGroup := func() string {
		at := strings.LastIndexAny(rest, separators) + 1
		group := rest[at:]
		rest = strings.TrimRight(rest[:at], separators)
		return group
	}
	check := ""
	for len(check) < checkLetters && rest != "" {
		check = lastGroup() + check
	}
	counter := lastGroup()
	if rest == "" {
		return nil
	}
	return []string{strings.Join(strings.Fields(rest), "-"), counter, check}
}

// MayName reports whether a person who read a meter's id could have typed the code's MeterID for it, as in sp-oo1 or
// sp001 for sp-001. Only the check shows whether that meter was meant.
func (c Code) MayName(meterID string) bool { return fold(c.MeterID) == fold(meterID) }

// fold maps texts that look alike to the same text.
func fold(text string) string {
	return lookalikes.Replace(punctuation.Replace(strings.ToUpper(strings.TrimSpace(text))))
}
