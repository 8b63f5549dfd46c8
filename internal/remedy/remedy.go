// Package remedy attaches to an error what the user can do about it.
//
// The remedy is part of the error's text, so it reaches logs, RPC statuses and JSON without help. A program that shows
// remedies separately, as the command line does, calls [Split].
package remedy

import (
	"slices"
	"strings"
)

// Error is an error that has a remedy. Its Error method returns the result of [Text].
type Error interface {
	error
	// Remedy returns what the user should do, in the imperative and without layout.
	Remedy() string
}

// Text returns the text of an [Error] with the given cause and remedy.
func Text(cause, remedy string) string {
	return cause + clause(remedy)
}

func clause(remedy string) string {
	return ". Remedy: " + remedy
}

// With returns an [Error] that wraps err. It returns nil if err is nil.
func With(err error, remedy string) error {
	if err == nil {
		return nil
	}
	return &wrapper{err: err, remedy: remedy}
}

type wrapper struct {
	err    error
	remedy string
}

func (w *wrapper) Error() string  { return Text(w.err.Error(), w.remedy) }
func (w *wrapper) Unwrap() error  { return w.err }
func (w *wrapper) Remedy() string { return w.remedy }

// Split returns the text of err without its remedies, and the distinct remedies of every [Error] that err wraps or
// joins, innermost first. A remedy that arrived as text, such as from another process, stays in the cause.
func Split(err error) (cause string, remedies []string) {
	remedies = appendRemedies(nil, err)

	// One remedy may begin with another, so the longer ones are removed first.
	longestFirst := slices.Clone(remedies)
	slices.SortFunc(longestFirst, func(a, b string) int { return len(b) - len(a) })
	cause = err.Error()
	for _, remedy := range longestFirst {
		cause = strings.ReplaceAll(cause, clause(remedy), "")
	}
	return cause, remedies
}

// appendRemedies appends the remedies of err that are not yet in the list.
//
//nolint:errorlint // errors.As stops at the first match, but this function visits the whole tree.
func appendRemedies(list []string, err error) []string {
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		list = appendRemedies(list, err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, joined := range err.Unwrap() {
			list = appendRemedies(list, joined)
		}
	}
	if own, ok := err.(Error); ok && !slices.Contains(list, own.Remedy()) {
		list = append(list, own.Remedy())
	}
	return list
}
