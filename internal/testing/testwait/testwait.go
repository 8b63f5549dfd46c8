// Package testwait lets a test wait for a condition that no channel announces.
//
// Source: docs/testing.md, "Waiting".
//
// Invariant: a wait that fails reports the last state that it observed.
package testwait

import (
	"errors"
	"fmt"
	"time"
)

// Patience limits every wait. It turns a hang into a failure, and is far longer than any wait takes on a busy machine.
const Patience = 4 * time.Minute

// The pause between two checks grows, so that a long wait leaves the processor to the work that it waits for.
const (
	firstPause   = time.Millisecond
	longestPause = 100 * time.Millisecond
)

// T is the part of a testing.TB or of a test script that Until needs.
type T interface {
	Fatalf(format string, args ...any)
}

// Until calls check until it returns nil. An error from check describes the current state. Until fails the test with
// that state if the error was marked with Final, or after Patience. Inside a synctest bubble, it uses the bubble's
// clock.
func Until(t T, what string, check func() error) {
	if h, ok := t.(interface{ Helper() }); ok {
		h.Helper()
	}
	began := time.Now()
	for {
		state := check()
		waited := time.Since(began)
		switch {
		case state == nil:
			return
		case errors.As(state, new(final)):
			t.Fatalf("stopped waiting until %s; the state is final: %v", what, state)
			return
		case waited >= Patience:
			t.Fatalf("waited %v until %s; the last state: %v", Patience, what, state)
			return
		}
		<-time.After(min(max(waited/8, firstPause), longestPause))
	}
}

// Want returns nil if ok is true, and otherwise an error that describes the state.
func Want(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// Final marks a state from which the condition can never be reached, such as a process that has exited. Final(nil)
// is nil.
func Final(state error) error {
	if state == nil {
		return nil
	}
	return final{state}
}

type final struct{ error }

func (f final) Unwrap() error { return f.error }
