package timestamp

import (
	"bytes"
	"errors"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/platform/userfile"
)

// nearUntil matches "until" with letters added, with one missing or wrong, or with two swapped, and "till".
const nearUntil = `(\w?u\w?n\w?t\w?i\w?l\w?|\w?ntil|u\w?til|un\w?il|unt\w?l|unti\w?|nutil|utnil|unitl|untli|till)`

// These expressions apply to a line in lower case, without the characters that notPlain matches.
var (
	notPlain          = regexp.MustCompile(`[^\t[:print:]]`)
	beginsWithUntil   = regexp.MustCompile(`^[^\w#]*` + nearUntil + `($|[\s:=])`)
	untilBeforeNumber = regexp.MustCompile(`((^|[^\w+/])` + nearUntil + `|until)\W*( [a-z]+ +)?\d[\d\W]`)
	numericDate       = regexp.MustCompile(`(^|[^\d.])(20\d\d[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]20\d\d)`)
	mayHaveDate       = regexp.MustCompile(`^(#|(subject|issuer|owner|dirname|uri|cps|[a-z ]+ - uri|policy) *[:=])`)
	// printedValidity matches the lines in which OpenSSL and keytool print a certificate's dates.
	printedValidity = regexp.MustCompile(`^(not ?before|not ?after|valid from) *[:=].* \d\d:\d\d:\d\d(z| \S+ \d{4})$`)
)

// resemblesLimit reports whether the author of line may have meant it as a limit.
func resemblesLimit(line string) bool {
	line = strings.ToLower(strings.TrimSpace(notPlain.ReplaceAllString(line, "")))
	if printedValidity.MatchString(line) {
		return false
	}
	if beginsWithUntil.MatchString(line) || untilBeforeNumber.MatchString(line) {
		return true
	}
	return numericDate.MatchString(line) && !mayHaveDate.MatchString(line)
}

var (
	// trailingLimit matches a limit on an END line, or between an END line and an empty line.
	trailingLimit = regexp.MustCompile(`(?i)END CERTIFICATE-----([ \t]+until|[ \t]*\r?\n[ \t]*until.*\n[ \t]*\r?\n)`)
	// narrowText matches a limit or a block in UTF-8. Read as UTF-16, either would look like a comment in Chinese.
	narrowText = regexp.MustCompile(`(?i)until|-----BEGIN`)
)

// checkLayout refuses a file in which a limit is hidden by its encoding, or appears to be for the previous certificate.
func checkLayout(content []byte) error {
	isUTF16 := bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff"))
	if isUTF16 && narrowText.Match(content) {
		return errors.New("it mixes UTF-16 and UTF-8; save each part as UTF-8, and join them again")
	}
	if text, err := userfile.Text(content); err == nil && trailingLimit.Match(text) { // DER is not text
		return errors.New(`an "until" is attached to the end of a certificate; ` +
			"put it on the line before the certificate that it limits")
	}
	return nil
}
