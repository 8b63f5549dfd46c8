// Package notation parses and formats times, durations, sizes and shares. It has one parser and one printer for
// each, used in command lines, configuration files and all program output.
//
// Source: RFC 3339 (times); IEC 80000-13 (KiB and MiB); docs/reference/notation.md.
//
// Invariants:
//   - Parsing a printer's output gives the same value. For a size, this is true only to the printed precision.
//   - Ambiguous input is rejected with a list of the forms to choose from. Nothing depends on the machine's time
//     zone or language.
//   - An error quotes the input and explains what to write instead.
package notation

import (
	"strings"
	"unicode"
)

// Digests, policies and addresses are parsed elsewhere: see digest.ParseTyped, policy.Parse and platform/config.

// Form describes the notation of one kind of value.
type Form struct {
	Kind     string   // name of a flag's value in help texts
	Means    string   // description
	Examples []string // valid example inputs
}

// Forms lists all kinds, in the order of the manual.
var Forms = []Form{
	{KindTime, "a date means 00:00 UTC on that day; a time needs a zone, Z for UTC or an offset",
		[]string{"2026-01-31", "2026-01-31T12:00:00Z", "2026-01-31 09:00-03:00", "2026-01-31 12:00:00+00"}},
	{KindDuration, "a number with its unit, or several: ms, s, m (minutes), h, d (24 hours), w (7 days)",
		[]string{"30s", "1h30m", "90d", "90 days"}},
	{KindSize, "bytes, or a number with its unit: KiB, MiB, GiB, TiB (1024 each), kB, MB, GB, TB (1000 each)",
		[]string{"67108864", "64MiB", "1.5 GB"}},
	{KindShare, "a percentage, or a fraction of 1",
		[]string{"5%", "0.05"}},
	{KindDigest, "64 hexadecimal digits; case, spaces, colons and a leading sha256: are ignored",
		[]string{"9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"}},
	{KindKey, "a public key in hexadecimal, as \"lacre key show\" prints it: 64 digits of Ed25519, 130 of P-256",
		[]string{"d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"}},
	{KindPolicy, "how many of which organisations; put a nested policy in parentheses",
		[]string{"2 of a, b, c", "2 of (a, b, 1 of (c, d))"}},
	{KindAddress, "HOST:PORT without https://; put an IPv6 address in square brackets",
		[]string{"ledger.example:7401", "[::1]:7401"}},
}

// The names that help texts show for each kind of flag value.
const (
	KindTime     = "time"
	KindDuration = "duration"
	KindSize     = "size"
	KindShare    = "share"
	KindDigest   = "digest"
	KindKey      = "key"
	KindPolicy   = "policy"
	KindAddress  = "address"
)

// clean trims white space, including the invisible characters that come from web pages and spreadsheets.
func clean(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
}

// measure is a number and its unit.
type measure struct{ number, unit string }

// measures splits text such as "1h30m" or "90 days" into numbers and units. It returns false for other text.
func measures(text string) (all []measure, ok bool) {
	isNumber := func(r rune) bool { return r >= '0' && r <= '9' || r == '.' }
	for text = clean(text); text != ""; text = clean(text) {
		end := strings.IndexFunc(text, func(r rune) bool { return !isNumber(r) })
		if end < 0 {
			end = len(text)
		}
		m := measure{number: text[:end]}
		text = clean(text[end:])
		if end = strings.IndexFunc(text, isNumber); end < 0 {
			end = len(text)
		}
		m.unit, text = clean(text[:end]), text[end:]
		if m.number == "" {
			return nil, false
		}
		all = append(all, m)
	}
	return all, len(all) > 0
}
