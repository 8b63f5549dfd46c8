// Package usererr declares the errors with which a library blames a user's input. A front end turns them into an exit
// code, or into a message beside a field of a form.
package usererr

// An InputError reports an input that is missing, malformed or inconsistent with another.
type InputError struct {
	Field string // the input's flag, without dashes; empty if the error is not about a single flag
	Err   error
}

func (e *InputError) Error() string { return e.Err.Error() }
func (e *InputError) Unwrap() error { return e.Err }

// A MismatchError reports that a digest, a module or its results differ from what a statement says.
type MismatchError struct{ Err error }

func (e *MismatchError) Error() string { return e.Err.Error() }
func (e *MismatchError) Unwrap() error { return e.Err }
