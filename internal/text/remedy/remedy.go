// Package remedy attaches to an error what the user can do about it.
//
// The remedy is part of the error's text, so it reaches logs, RPC statuses and JSON without help. A program that shows
// remedies separately, as the command line does, calls [Split].
package remedy

import (
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// separator precedes the remedy in the text of an error.
const separator = ". Remedy: "

// Error is an error that has a remedy. Its Error method should return the result of [Text].
type Error interface {
	error
	// Remedy returns what the user should do, without layout.
	Remedy() string
}

// Text returns the text of an error with the given cause and remedy.
func Text(cause, remedy string) string {
	return cause + separator + remedy
}

// With returns an [Error] that wraps err, or nil if err is nil. If err is a refusal, the general remedy of its reason
// (docs/reference/errors.md) applies too.
func With(err error, remedy string) error {
	if err == nil {
		return nil
	}
	return &wrapper{err: err, remedy: remedy, keepsGeneral: true}
}

// Instead is like [With], for a refusal whose general remedy would mislead the user.
func Instead(err error, remedy string) error {
	if err == nil {
		return nil
	}
	return &wrapper{err: err, remedy: remedy}
}

type wrapper struct {
	err          error
	remedy       string
	keepsGeneral bool
}

func (w *wrapper) Error() string  { return Text(w.err.Error(), w.remedy) }
func (w *wrapper) Unwrap() error  { return w.err }
func (w *wrapper) Remedy() string { return w.remedy }

// Split returns the text of err without its remedies, and the distinct remedies of every [Error] that err wraps or
// joins, innermost first. A remedy that arrived as text, such as from another process, stays in the cause. Line
// breaks are escaped as [escape.Error] does.
func Split(err error) (cause string, remedies []string) {
	for _, found := range findAll(err) {
		if remedy := escape.Breaks(found.Remedy()); !slices.Contains(remedies, remedy) {
			remedies = append(remedies, remedy)
		}
	}

	// One remedy may begin with another, so the longer ones are removed first.
	longestFirst := slices.Clone(remedies)
	slices.SortFunc(longestFirst, func(a, b string) int { return len(b) - len(a) })
	cause = escape.Error(err)
	for _, remedy := range longestFirst {
		cause = strings.ReplaceAll(cause, separator+remedy, "")
	}
	return cause, remedies
}

// ReplacesGeneral reports whether err has a remedy that replaces the general remedy of its reason. Every [Error] does,
// except those that [With] returns.
func ReplacesGeneral(err error) bool {
	return slices.ContainsFunc(findAll(err), func(found Error) bool {
		w, isWrapper := found.(*wrapper)
		return !isWrapper || !w.keepsGeneral
	})
}

// findAll returns every [Error] in the tree of err, innermost first.
//
//nolint:errorlint // errors.As stops at the first match.
func findAll(err error) []Error {
	var found []Error
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		found = findAll(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, joined := range err.Unwrap() {
			found = append(found, findAll(joined)...)
		}
	}
	if own, ok := err.(Error); ok {
		found = append(found, own)
	}
	return found
}
