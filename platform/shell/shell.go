// Package shell quotes words for a POSIX shell, for commands that people paste.
//
// Source: POSIX.1-2017, Shell Command Language, 2.2.2 Single-Quotes and 2.6.3 Command Substitution.
package shell

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/escape"
)

var bare = regexp.MustCompile(`^[A-Za-z0-9_./:@%+=,-]+$`)

// Quoted returns text quoted as one shell word. A word that needs no quoting is returned unchanged. The result is
// printable and has one line, so it survives being displayed and copied.
func Quoted(text string) string {
	if bare.MatchString(text) {
		return text
	}
	if escape.Line(text) == text {
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}

	// Every shell has printf, but a command substitution drops final newlines. Only those need $'...', which is new in
	// POSIX.1-2024.
	body := strings.TrimRight(text, "\n")
	word := `"$(printf '` + printfFormat(body) + `')"`
	if newlines := len(text) - len(body); newlines > 0 {
		word += "$'" + strings.Repeat(`\n`, newlines) + "'"
	}
	return word
}

// printfFormat returns a format that makes printf write text. It has only letters, digits, octal escapes and " ./_".
func printfFormat(text string) string {
	const literal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 ./_"
	var format strings.Builder
	for _, b := range []byte(text) {
		if strings.IndexByte(literal, b) >= 0 {
			format.WriteByte(b)
		} else {
			fmt.Fprintf(&format, `\%03o`, b)
		}
	}
	return format.String()
}

// Path is like Quoted for the name of a file. It puts "./" before a name that a command would take for a flag.
func Path(name string) string {
	if strings.HasPrefix(name, "-") && name != "-" { // "-" is the standard input or output
		name = "./" + name
	}
	return Quoted(name)
}
