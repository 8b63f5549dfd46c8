package escape

import (
	"slices"
	"strings"
)

// A multilineError has a layout of its own. Its text is its lines, joined with line breaks.
type multilineError interface {
	error
	Lines() []string
}

// Error returns the text of err with only the line breaks of its layout: those between joined errors, and those
// between the results of a method "Lines() []string". Any other may come from a file, its name or a node, and is
// written in hexadecimal. The remaining characters are left to [Lines].
//
//nolint:errorlint // each error of the tree has its own part of the text.
func Error(err error) string {
	text := err.Error()
	if !strings.Contains(text, "\n") {
		return text
	}
	switch err := err.(type) {
	case multilineError:
		return joinLines(err.Lines(), Breaks)
	case interface{ Unwrap() error }:
		return aroundCauses(text, err.Unwrap())
	case interface{ Unwrap() []error }:
		causes := err.Unwrap()
		if !slices.Contains(causes, nil) && text == joinLines(causes, error.Error) {
			return joinLines(causes, Error)
		}
		return aroundCauses(text, causes...)
	}
	return Breaks(text)
}

// Breaks writes the line breaks of text in hexadecimal.
func Breaks(text string) string { return strings.ReplaceAll(text, "\n", Line("\n")) }

// aroundCauses applies Error to the causes that text repeats, and Breaks to the rest.
func aroundCauses(text string, causes ...error) string {
	var b strings.Builder
	for _, cause := range causes {
		if cause == nil {
			continue
		}
		if before, after, found := strings.Cut(text, cause.Error()); found {
			b.WriteString(Breaks(before) + Error(cause))
			text = after
		}
	}
	return b.String() + Breaks(text)
}

func joinLines[T any](items []T, format func(T) string) string {
	lines := make([]string, len(items))
	for i, item := range items {
		lines[i] = format(item)
	}
	return strings.Join(lines, "\n")
}

// LaidOut returns an error that wraps err, and all of whose line breaks Error keeps. Users' text in err must be
// escaped already.
func LaidOut(err error) error { return laidOut{err} }

type laidOut struct{ error }

func (e laidOut) Unwrap() error   { return e.error }
func (e laidOut) Lines() []string { return strings.Split(e.Error(), "\n") }
