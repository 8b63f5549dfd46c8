// Package election hides an ordinary leader change from the callers of a service.
//
// Source: architecture, rule S4.
//
// Invariant: only a submission that found no leader, or whose outcome is unknown, is repeated.
package election

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
)

const (
	// bound is how long a submission waits for a leader. An election takes less.
	bound      = 5 * time.Second
	retryDelay = 500 * time.Millisecond
)

// Retry calls submit again while there is no leader or the outcome is unknown, and returns its last result. The ledger
// records an identical record only once, so a later call may report that the record is already there.
func Retry[T any](ctx context.Context, submit func() (T, error)) (T, error) {
	var expired <-chan time.Time // starts at the first failure
	for {
		result, err := submit()
		if why := reason.Of(err); why != reason.NotLeader && why != reason.NotCertified {
			return result, err
		}
		if expired == nil {
			expired = time.After(bound)
		}
		select {
		case <-time.After(retryDelay):
		case <-expired:
			return result, err
		case <-ctx.Done():
			return result, err
		}
	}
}
