// Package screen lays out text for a terminal.
//
// Source: no-color.org.
package screen

import (
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

// NoColourVariable is the environment variable that turns colours off.
const NoColourVariable = "NO_COLOR" //nolint:misspell // the convention's name.

// Columns is the width of help, and of a terminal that does not report its size.
const Columns = 80

// Text is hard to read in lines outside these widths, whatever the terminal's size.
const (
	minColumns = 40
	maxColumns = 120
)

// A Screen describes where text is shown.
type Screen struct {
	Terminal bool
	Columns  int
	Escapes  bool // the terminal understands the escape sequences of ECMA-48
	Colour   bool
}

// Of returns the screen that w writes to.
func Of(w io.Writer) Screen {
	s := Screen{Columns: Columns}
	file, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return s
	}
	s.Terminal = true
	if columns, _, err := term.GetSize(int(file.Fd())); err == nil && columns > 0 {
		s.Columns = min(max(columns, minColumns), maxColumns)
	}
	// A Windows console sets no TERM, and may print escape sequences as text. Windows Terminal sets WT_SESSION.
	capable := os.Getenv("TERM") != "" || os.Getenv("WT_SESSION") != ""
	s.Escapes = capable && os.Getenv("TERM") != "dumb"
	s.Colour = s.Escapes && os.Getenv(NoColourVariable) == ""
	return s
}

// Clear returns the text that erases the screen. If the screen cannot be erased, it returns an empty line.
func (s Screen) Clear() string {
	if !s.Escapes {
		return "\n"
	}
	return "\x1b[H\x1b[2J"
}

// A Tone is the kind of a verdict. It selects the colour, which never says more than the words do.
type Tone int

// The tones.
const (
	Neutral Tone = iota // no judgement
	Good                // everything that was checked passed
	Caution             // undecided, incomplete or contested
	Bad                 // refuted or broken
)

var escapes = map[Tone]string{Neutral: "\x1b[1m", Good: "\x1b[1;32m", Caution: "\x1b[1;33m", Bad: "\x1b[1;31m"}

// Paint returns text in the colour of tone, if the screen shows colours.
func (s Screen) Paint(tone Tone, text string) string {
	if !s.Colour {
		return text
	}
	return escapes[tone] + text + "\x1b[0m"
}

// Wrap returns prefix and the words of text in lines of at most the given width, without a final newline. Later lines
// are indented to the end of prefix. A word is never split, so that a path or a digest can be copied.
func Wrap(prefix, text string, columns int) string {
	indent := utf8.RuneCountInString(prefix)
	var b strings.Builder
	b.WriteString(prefix)
	column := indent
	for i, word := range strings.Fields(text) {
		length := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case column+1+length > columns:
			b.WriteString("\n" + strings.Repeat(" ", indent))
			column = indent
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += length
	}
	return b.String()
}
