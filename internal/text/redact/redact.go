// Package redact removes the passwords of URLs from messages.
package redact

import (
	"errors"
	"net/url"
	"regexp"
)

// mask replaces a password, as in [url.URL.Redacted].
const mask = "xxxxx"

// People often forget to escape a password, so it ends only at the last "@". A URL that was taken for a path may have
// lost a slash.
var (
	inText  = regexp.MustCompile(`(\w\w://?[^\s:/]*:)\S+@`)
	inURL   = regexp.MustCompile(`(?s)^((?:[^:]*://?)?[^:/]*:).+@`)
	inQuery = regexp.MustCompile(`(?i)([?&]password=)[^\s&"]+`)
)

// Text masks the password of every URL in text.
func Text(text string) string {
	text = inText.ReplaceAllString(text, "${1}"+mask+"@")
	return inQuery.ReplaceAllString(text, "${1}"+mask)
}

// URL masks the password of one URL, which may be malformed or lack its scheme.
func URL(location string) string {
	return Text(inURL.ReplaceAllString(location, "${1}"+mask+"@"))
}

// Error returns an error that wraps err, and has no password in its message. It returns nil if err is nil.
func Error(err error) error {
	if err == nil {
		return nil
	}
	// The parser quotes the part that it rejects, which may be a part of the password.
	if failed, ok := errors.AsType[*url.Error](err); ok && failed.Op == "parse" {
		return &redactedError{err, `the URL is malformed; in a password, write "%" as %25, "/" as %2F, "?" as %3F, ` +
			`"#" as %23 and a space as %20`}
	}
	return &redactedError{err, Text(err.Error())}
}

type redactedError struct {
	cause   error
	message string
}

func (e *redactedError) Error() string { return e.message }
func (e *redactedError) Unwrap() error { return e.cause }
