package roster

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// reuse is how long handshakes share one roster.
const reuse = 2 * time.Second

// Check accepts the pinned key, and the key with which the certified ledger has replaced it. It calls recent only for
// a key other than the pinned one.
func Check(pinned identity.SPKI, recent func() *Roster) identity.Check {
	pin := identity.Pin(pinned)
	return func(presented identity.SPKI) error {
		mismatch := pin(presented)
		if mismatch == nil {
			return nil
		}
		node, known := recent().Holder(digest.Digest(pinned).String())
		if known && !node.Ended && node.Key == presented {
			return nil
		}
		return mismatch
	}
}

// Shared is a roster that concurrent handshakes share.
type Shared struct {
	// turn has an element during a read, so that concurrent handshakes need only one. It guards the other fields.
	turn   chan struct{}
	newest *Roster
	readAt time.Time
}

// NewShared returns a Shared that has no roster yet.
func NewShared() *Shared { return &Shared{turn: make(chan struct{}, 1)} }

// Recent returns the newest roster that read has returned, or nil if there is none. It calls read unless it has just
// done so.
func (s *Shared) Recent(ctx context.Context, read func() (*Roster, error)) *Roster {
	s.turn <- struct{}{} // unlike a mutex, this lets simulated time pass
	defer func() { <-s.turn }()

	if time.Since(s.readAt) < reuse {
		return s.newest
	}
	r, err := read()
	if err == nil && (s.newest == nil || r.After(s.newest.Position)) {
		s.newest = r
	}
	if ctx.Err() == nil {
		s.readAt = time.Now()
	}
	return s.newest
}
