package service

// This file decides when the database holds the records that a recovery drops, and when it releases them. See
// docs/adr/0079-a-mirror-holds-what-a-recovery-drops.md.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/services/mirror/internal/store"
)

const (
	// reviewEvery is the interval at which the writer calls reviewHold.
	reviewEvery = 250 * time.Millisecond
	// remindEvery is the interval at which a hold is logged again. Each failed attempt to read adds other lines.
	remindEvery = time.Minute
)

// findings is what a session's reader has learnt about the follower's ledger. The writer reads it.
type findings struct {
	refused   atomic.Pointer[governance.History] // that ledger's history, if the reader could not accept it
	continues atomic.Bool                        // that ledger is proven to contain the database's last block
}

// reviewHold holds the records that a recovery drops if the mirror cannot follow that recovery. It releases them if
// the operator has declared the recovery forged, or if the mirror follows the database's own history again.
func (s *Service) reviewHold(ctx context.Context, db *store.Store, found *findings) error {
	s.reviews.Add(1)
	unfollowed := cmp.Or(s.follower.Parted(), found.refused.Load())
	if held, isHeld := db.Held(); isHeld {
		// A replica that missed a genuine recovery also serves the database's history, but has no recent certificate.
		followsOwn := unfollowed == nil && found.continues.Load() && s.checkRecent() == nil
		isForged := slices.Contains(s.forged, held.Recovery)
		if followsOwn || isForged {
			if err := db.Release(ctx); err != nil {
				return fmt.Errorf("release the held records: %w", err)
			}
			s.held.Store(nil)
			s.log.WarnContext(ctx, "the held records are released", "from_record", held.From, "recovery", held.Recovery,
				"declared_forged", isForged)
		}
	}
	if unfollowed == nil {
		return nil
	}

	stored, err := contentsOf(ctx, db)
	if err != nil {
		return err
	}
	loss := stored.lossIn(unfollowed)
	if loss == nil {
		return nil
	}
	wanted := store.Hold{From: loss.From, Recovery: loss.Recovery.Digest.String()}
	held, isHeld := db.Held()
	isCovered := isHeld && held.From <= wanted.From
	if isCovered || slices.Contains(s.forged, wanted.Recovery) {
		return nil
	}
	if err := db.Hold(ctx, wanted); err != nil {
		return fmt.Errorf("hold the records that a recovery drops: %w", err)
	}
	s.reportHold(ctx, db)
	return nil
}

// reportHold logs the database's hold, if it has one, and makes it a reason for not being ready.
func (s *Service) reportHold(ctx context.Context, db *store.Store) {
	held, isHeld := db.Held()
	if !isHeld {
		s.held.Store(nil)
		return
	}
	problem := remedy.With(fmt.Errorf("the records from %d on are held, because recovery %s drops them and the mirror "+
		"cannot follow it", held.From, held.Recovery), confirmRemedy+"; if they did not, list honest replicas in "+
		"ledger.replicas, or add that digest to forged_recoveries, and restart the mirror "+
		"(docs/operate/mirror.md#if-the-recovery-dropped-a-configuration)")
	s.held.Store(&problem)
	s.log.ErrorContext(ctx, "held measurements get no new tickets; none is withdrawn", "error", problem)
}
