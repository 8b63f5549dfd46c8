package failover

import (
	"context"
	"errors"
	"sync/atomic"
)

// A Ring is the index of the replica to ask first, for a client that verifies each answer against a certified head.
// Such a client needs no heights, because a replica that is behind fails like any other, and it trusts no refusal.
// The zero value is ready for concurrent use.
type Ring struct{ atomic.Int64 }

// Try calls ask with each of n replicas' indexes in turn, until ask returns a nil error or ctx ends. ask also returns
// the replica's name. After a failure, later calls begin with the next replica. The error has each replica's cause.
func (r *Ring) Try(ctx context.Context, n int, ask func(i int) (name string, err error)) (failures error) {
	if n == 0 {
		return errNoReplica
	}
	at := r.Load()
	for range n {
		i := int(at) % n // the list may have become shorter
		name, err := ask(i)
		if err == nil {
			return nil
		}
		failures = errors.Join(failures, Replica{Name: name}.named(err))
		if ctx.Err() != nil {
			break
		}
		next := int64((i + 1) % n)
		r.CompareAndSwap(at, next) // a concurrent call may have moved on already
		at = next
	}
	return failures
}
