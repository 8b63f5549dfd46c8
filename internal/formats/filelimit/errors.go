package filelimit

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/internal/text/escape"
)

const (
	// maxErrorBytes limits the text of one error, which may quote the file.
	maxErrorBytes = 2000
	// maxErrors limits the errors that Join lists.
	maxErrors = 100
)

// Shorten removes the middle of a text that is too long for an error. The position at its beginning and the remedy at
// its end stay.
func Shorten(text string) string {
	if len(text) <= maxErrorBytes {
		return text
	}
	const gap = " [...] "
	head := (maxErrorBytes - len(gap)) / 2
	tail := len(text) - head
	for head > 0 && !utf8.RuneStart(text[head]) {
		head--
	}
	for tail < len(text) && !utf8.RuneStart(text[tail]) {
		tail++
	}
	return text[:head] + gap + text[tail:]
}

// ShortenLines applies Shorten to each line of a text.
func ShortenLines(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = Shorten(line)
	}
	return strings.Join(lines, "\n")
}

// ShortenError returns an error that wraps err and has its text, shortened. It returns err if that is nil or short.
func ShortenError(err error) error {
	if err == nil || len(err.Error()) <= maxErrorBytes {
		return err
	}
	return escape.LaidOut(&shortened{text: Shorten(escape.Error(err)), err: err})
}

type shortened struct {
	text string
	err  error
}

func (s *shortened) Error() string { return s.text }
func (s *shortened) Unwrap() error { return s.err }

// Join is like errors.Join for the errors of one file. Its text has the first errors, shortened, and only counts the
// others. Each line counts as an error, because the given errors may be joined already.
func Join(all []error) error {
	joined := errors.Join(all...)
	if joined == nil {
		return nil
	}
	full := escape.Error(joined)
	lines := strings.SplitN(full, "\n", maxErrors+1)
	if len(lines) > maxErrors {
		lines[maxErrors] = fmt.Sprintf("only the first %d of %d errors are listed", maxErrors, strings.Count(full, "\n")+1)
	}
	if text := ShortenLines(strings.Join(lines, "\n")); text != full {
		return escape.LaidOut(&shortened{text: text, err: joined})
	}
	return joined
}
