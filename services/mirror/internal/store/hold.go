package store

// A hold keeps consumers from acting on records that a recovery drops, while the mirror cannot follow that recovery.
// Replaced root keys can forge such a recovery, so a hold raises no objection, and Release undoes it completely. See
// docs/adr/0079-a-mirror-holds-what-a-recovery-drops.md.

import (
	"context"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// A Hold covers the records from one on. The zero Hold covers none.
type Hold struct {
	From     uint64 // the first record that the recovery drops
	Recovery string // the recovery's digest in hexadecimal
}

// Held returns the hold that is in force, if there is one.
func (s *Store) Held() (_ Hold, ok bool) { return s.hold, s.hold != Hold{} }

// Hold gives the unchallenged measurements that h covers the outcome "held". It takes all records that h covers out of
// the change feed, so that no consumer passes a measurement that it had to skip. The caller must not narrow a hold.
func (s *Store) Hold(ctx context.Context, h Hold) error {
	return s.transact(ctx, func() error {
		if err := s.awaitConsumers(ctx); err != nil {
			return err
		}
		s.hold = h
		return s.exec(ctx, "UPDATE mirror SET held_from = $1, held_by = $2", int64(h.From), h.Recovery)
	})
}

// Release ends the hold, and returns its records to the change feed under their own cursors.
func (s *Store) Release(ctx context.Context) error {
	return s.transact(ctx, func() error { return s.release(ctx) })
}

// release is like Release within a transaction.
func (s *Store) release(ctx context.Context) error {
	if _, isHeld := s.Held(); !isHeld {
		return nil
	}
	if err := s.awaitConsumers(ctx); err != nil {
		return err
	}
	s.hold = Hold{}
	return s.exec(ctx, `UPDATE mirror SET held_from = NULL, held_by = NULL;
		INSERT INTO changes SELECT cursor, kind FROM held_changes; DELETE FROM held_changes`)
}

// holdChanges takes the held records out of the change feed, and holds their corrections. Every transaction ends with
// it.
func (s *Store) holdChanges(ctx context.Context) error {
	if _, isHeld := s.Held(); !isHeld {
		return nil
	}
	if err := s.holdCorrections(ctx, s.hold.From); err != nil {
		return err
	}
	from := int64(s.hold.From)
	err := s.exec(ctx, `INSERT INTO held_changes SELECT cursor, kind FROM changes WHERE cursor >= $1
		ON CONFLICT DO NOTHING`, from) // two upgrades at one block use the same cursor
	if err != nil {
		return err
	}
	return s.exec(ctx, "DELETE FROM changes WHERE cursor >= $1", from)
}

// correctionHeld replaces the reason parametersCorrected for a meter with a correction that a recovery drops. Ticket
// jobs look for that reason outside the change feed, and judge a meter's measurements by the corrected site only once.
const correctionHeld = "correctionHeld"

// holdCorrections gives the reason correctionHeld to all corrections of a meter that has one from the given record on.
func (s *Store) holdCorrections(ctx context.Context, from uint64) error {
	return s.exec(ctx, `UPDATE objections SET reason = $1 WHERE reason = $2
		AND meter IN (SELECT meter FROM objections WHERE reason = $2 AND statement >= $3)`,
		correctionHeld, string(receipt.ParametersCorrected), int64(from))
}

// restoreCorrections undoes holdCorrections. Every transaction begins with it, so only consumers see correctionHeld.
func (s *Store) restoreCorrections(ctx context.Context) error {
	if _, isHeld := s.Held(); !isHeld {
		return nil
	}
	return s.exec(ctx, "UPDATE objections SET reason = $1 WHERE reason = $2", string(receipt.ParametersCorrected),
		correctionHeld)
}

// awaitConsumers waits for the jobs that have locked their row of the table consumers, and blocks new ones until the
// transaction ends. In PostgreSQL, a job could otherwise read the feed before a hold and the outcomes after it, and
// would then pass the held measurements permanently.
func (s *Store) awaitConsumers(ctx context.Context) error {
	return s.exec(ctx, "UPDATE consumers SET cursor = cursor")
}
