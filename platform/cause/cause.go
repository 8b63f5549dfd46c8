// Package cause explains errors of the operating system or the network and suggests remedies. Commands, services'
// logs and meters all use it. Refusals that carry a reason have a separate table, in rpcerror.
//
// Invariants:
//   - no error is classified by its text;
//   - every cause has a remedy that its reader can carry out.
package cause

import (
	"errors"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Cause is a human-readable explanation of an error.
type Cause struct {
	What   string // "" if the error is self-explanatory
	Remedy string // an instruction
	// Lasting means that retrying alone does not help: the problem persists until an operator changes something.
	Lasting bool
}

// String returns the cause and its remedy on one line.
func (c Cause) String() string {
	if c.What == "" {
		return c.Remedy
	}
	return c.What + "; " + c.Remedy
}

// Of returns the cause of an error, or false if it has nothing to add to the error.
func Of(err error) (Cause, bool) {
	if c := (*Connection)(nil); errors.As(err, &c) {
		return c.Cause(), true
	}
	switch {
	case errors.Is(err, identity.ErrCertificateFile):
		return Cause{Remedy: made["tls.crt"], Lasting: true}, true
	case errors.Is(err, portable.ErrAddressInUse):
		return Cause{What: "another program listens there, or this one is already running",
			Remedy: "stop that program, or use another address"}, true
	}
	return ofFile(err)
}
