// Package escape keeps users' text from changing the reports and the JSON in which it is printed. Package table does
// the same for CSV and spreadsheets, and package shell for commands.
//
// Source: RFC 8259, section 7; Unicode Standard Annex #9, section 2.
//
// Invariants:
//   - Escaping a text twice changes nothing more, and printable text never changes.
//   - Escaped JSON decodes to the same values.
package escape

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Line makes text safe within one line of a report. It writes line breaks, tabs, other non-printing characters and
// invalid UTF-8 in hexadecimal.
func Line(text string) string { return hexadecimal(text, isHidden) }

// Lines is like Line for a whole report, and so keeps line breaks and tabs.
func Lines(text string) string {
	return hexadecimal(text, func(r rune) bool { return isHidden(r) && r != '\n' && r != '\t' })
}

// Controls is like Line for a cell of a table. It keeps tabs, and the invisible characters of ordinary writing, such
// as a no-break space.
func Controls(text string) string {
	return hexadecimal(text, func(r rune) bool { return IsControl(r) && r != '\t' })
}

// IsControl reports whether r can break a line, command a terminal or change the direction of text.
func IsControl(r rune) bool {
	if r < utf8.RuneSelf {
		return unicode.IsControl(r)
	}
	return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

func isHidden(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }

// hexadecimal escapes invalid UTF-8 and the selected characters.
func hexadecimal(text string, selected func(rune) bool) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, selected) {
		return text
	}
	var b strings.Builder
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, text[i])
		case selected(r):
			fmt.Fprintf(&b, `\u{%x}`, r)
		default:
			b.WriteRune(r)
		}
		i += size
	}
	return b.String()
}

// A Block is a part of a report that is already laid out. Sprintf keeps its line breaks, so users' text in it must be
// escaped already.
type Block string

// Report returns the text of a report, formatted from its escaped Fields.
func Report(report fmt.Stringer) Block { return Block(Fields(report).String()) }

// Join is like [strings.Join], but applies Line to each text.
func Join(texts []string, separator string) Block {
	return Block(strings.Join(Fields(texts), separator))
}

// indent precedes the later lines of an error in the result of Sprintf.
const indent = "  "

// Sprintf is like [fmt.Sprintf], but applies Line to each argument that is not a Block. An error may join several
// others, so the lines that [Error] keeps are indented.
func Sprintf(format string, args ...any) string {
	if false {
		_ = fmt.Sprintf(format, args...) // makes "go vet" check the callers' formats
	}
	escaped := make([]any, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case error:
			escaped[i] = strings.ReplaceAll(Lines(Error(arg)), "\n", "\n"+indent)
		case Block, int: // an int may be a width, which fmt must see
			escaped[i] = arg
		default:
			escaped[i] = oneLine{arg}
		}
	}
	return fmt.Sprintf(format, escaped...)
}

// Fprintf appends the result of Sprintf to b.
func Fprintf(b *strings.Builder, format string, args ...any) { b.WriteString(Sprintf(format, args...)) }

type oneLine struct{ value any }

// Format implements [fmt.Formatter].
func (l oneLine) Format(out fmt.State, verb rune) {
	text := fmt.Sprintf(fmt.FormatString(out, verb), l.value)
	_, _ = io.WriteString(out, Line(text)) // writing to memory cannot fail
}
