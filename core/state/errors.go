package state

import (
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
)

// Errors returned by Begin. Both leave the ledger unchanged. The error determines what the host does with the ordered
// entry, and every replica does the same (rule C5).
var (
	// ErrTooFarAhead means that the block would exceed the limit on uncertified blocks, or that the head block
	// introduced a configuration that both quorums have not yet certified (rule C6). The entry has no effect.
	ErrTooFarAhead = errors.New("the ledger has reached its limit of uncertified blocks")
	// ErrBadProposal means that the proposal's certificate does not belong to this ledger. The entry is applied as
	// an empty block; see BeginEmpty.
	ErrBadProposal = errors.New("bad proposal")
)

// corrupt returns the error for state that no transition could have written.
func corrupt(format string, args ...any) error {
	return fmt.Errorf("corrupt state: "+format, args...)
}

// invalid refuses a statement whose content the rules do not allow.
func invalid(format string, args ...any) error {
	return reason.New(reason.InvalidStatement, format, args...)
}

// shortOf formats the first bytes of a stored digest.
func shortOf(stored []byte) string {
	if len(stored) < 4 {
		return "none"
	}
	return hex.EncodeToString(stored[:4]) + ".."
}

// moment formats a time for a refusal message.
func moment(unixNano int64) string { return time.Unix(0, unixNano).UTC().Format(time.RFC3339Nano) }
