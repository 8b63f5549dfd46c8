package keyfile

// Up to release 0.6.0, a passphrase was a file's bytes without the line ends at its end, even if the file had a
// byte-order mark or was in UTF-16. Keys that were encrypted so must still open with that file. A passphrase therefore
// keeps its mark until it is used: PassphraseText converts it for a new key, and PassphraseForms for an existing one.

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/platform/userfile"
)

const lineEnds = "\r\n"

func isUTF16(s string) bool {
	return strings.HasPrefix(s, "\xff\xfe") || strings.HasPrefix(s, "\xfe\xff")
}

// Passphrase returns the passphrase in the content of a file.
func Passphrase(content []byte) string {
	if isUTF16(string(content)) {
		return string(content) // its last byte may look like a line end, but be half of a character
	}
	return strings.TrimRight(string(content), lineEnds)
}

// PassphraseText returns the text that an editor shows for a passphrase with a byte-order mark. It returns any other
// passphrase unchanged, and also binary data that only begins like a mark.
func PassphraseText(passphrase string) string {
	text, err := userfile.Text([]byte(passphrase))
	if err != nil || string(text) == passphrase {
		return passphrase
	}
	return strings.TrimRight(string(text), lineEnds)
}

// PassphraseForms returns the distinct strings with which to try a key, in order: the bytes that release 0.6.0 read,
// the text, and the text without white space at its ends. None is empty.
func PassphraseForms(passphrase string) []string {
	old := passphrase
	if isUTF16(passphrase) {
		old = strings.TrimRight(passphrase, lineEnds)
	}
	text := PassphraseText(passphrase)
	var forms []string
	// The last form is for programs that passed such bytes to the library themselves.
	for _, form := range []string{old, text, strings.TrimSpace(text), passphrase} {
		if form != "" && !slices.Contains(forms, form) {
			forms = append(forms, form)
		}
	}
	return forms
}

// NotTypeable describes a passphrase for which IsTypeable reports false.
const NotTypeable = "is not one line of text in UTF-8, or has a space at one end"

// IsTypeable reports whether a person who sees the passphrase in an editor would type the same text.
func IsTypeable(passphrase string) bool {
	text := PassphraseText(passphrase)
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl) && text == strings.TrimSpace(text)
}
