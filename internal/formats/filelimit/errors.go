package filelimit

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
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

// ShortenError returns an error that wraps err and has its text, shortened. It returns err if that is nil or short.
func ShortenError(err error) error {
	if err == nil || len(err.Error()) <= maxErrorBytes {
		return err
	}
	return &shortened{text: Shorten(err.Error()), err: err}
}

type shortened struct {
	text string
	err  error
}

func (s *shortened) Error() string { return s.text }
func (s *shortened) Unwrap() error { return s.err }

// Join is like errors.Join for the errors of one file. It shortens the first errors, and only counts the others.
func Join(all []error) error {
	listed := slices.Clone(all[:min(len(all), maxErrors)])
	for i, err := range listed {
		listed[i] = ShortenError(err)
	}
	if len(all) > maxErrors {
		listed = append(listed, fmt.Errorf("only the first %d of %d errors are listed", maxErrors, len(all)))
	}
	return errors.Join(listed...)
}
