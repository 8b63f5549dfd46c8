package view

import (
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
)

// DefaultLimit is the greatest age of a view that counts as recent. Replicas renew their cosignatures every second,
// even while the ledger is idle (rule C2), so an older view is that of a replica that is cut off or has no quorum.
const DefaultLimit = time.Minute

// A Need states what a reader's answer is about. The zero value is Present(0), which no view meets.
type Need struct {
	anyAge     bool
	at         time.Time // zero for the present
	limit      time.Duration
	replaced   bool // the reader reports replaced signers
	unverified bool // the reader verifies every block
}

// Present is the need of an answer that a later statement or measurement could change. The view must be at most limit
// old, by this machine's clock.
func Present(limit time.Duration) Need { return Need{limit: limit} }

// At is the need of an answer about a given time. The view may end at most limit before that time. For a time in the
// future, At is like Present.
func At(t time.Time, limit time.Duration) Need { return Need{at: t, limit: limit} }

// History is the need of an answer that no later block can change, or that states where the ledger ends. A recent view
// is preferred, but one of any age will do.
func History() Need { return Need{anyAge: true} }

// Audit is the need of a reader that verifies the blocks itself and reports what is wrong with them. It is like
// History, but a replica whose certificate is rejected is opened too. [View.Ledger] is then nil.
func Audit() Need { return Need{anyAge: true, replaced: true, unverified: true} }

// OrReplaced returns a need that also accepts a ledger that ends under replaced keys, if no replica has a better one.
// The reader must report [View.Replaced], and confirm nothing.
func (n Need) OrReplaced() Need {
	n.replaced = true
	return n
}

// OfArchive returns the need without its limit on the age. It is for a source that the user chose because it is old.
func (n Need) OfArchive() Need {
	n.anyAge = true
	return n
}

// CheckAge returns a *StaleError if a ledger that is known until asOf is too old for the need.
func (n Need) CheckAge(asOf time.Time) error {
	if n.anyAge {
		return nil
	}
	at := time.Now()
	if !n.at.IsZero() && n.at.Before(at) {
		at = n.at
	}
	if at.Sub(asOf) > n.limit {
		return &StaleError{AsOf: asOf, Limit: n.limit}
	}
	return nil
}

// StaleError reports that a replica is cut off or has no quorum, so it may lack a suspension or a measurement.
type StaleError struct {
	AsOf  time.Time // the time of the replica's newest certificate
	Limit time.Duration
}

func (e *StaleError) Error() string {
	return fmt.Sprintf("the replica has not heard from a quorum since %s", notation.Second(e.AsOf.UnixNano()))
}
