package store

import (
	"context"
	"database/sql"
	"errors"
)

// dropAtOnce limits how many measurements one transaction deletes, so that new blocks are not delayed for long.
const dropAtOnce = 10_000

// Drop deletes up to dropAtOnce measurements that were recorded before the given time, oldest first, and returns how
// many it deleted. It keeps any measurement that a registered consumer has not read. It never deletes statements or
// their entries in the change feed.
func (s *Store) Drop(ctx context.Context, beforeUnixNano int64) (dropped int, err error) {
	err = s.transact(ctx, func() error {
		var through, captured sql.NullInt64
		err := s.conn.QueryRowContext(ctx, `SELECT count(*), max(record), max(captured_ns)
			FROM (SELECT record, captured_ns, recorded_at FROM measurement_rows WHERE record > $1 ORDER BY record LIMIT $2) m
			WHERE recorded_at < $3 AND NOT EXISTS (SELECT 1 FROM consumers c WHERE c.cursor < m.record)`,
			s.droppedThrough, dropAtOnce, s.dialect.time(beforeUnixNano)).Scan(&dropped, &through, &captured)
		if err != nil || dropped == 0 {
			return err
		}
		// Block times never decrease (rule C4), so the selected rows are a contiguous range of records.
		for _, query := range []string{
			"DELETE FROM measurement_rows WHERE record BETWEEN $1 AND $2",
			"DELETE FROM evidence WHERE record BETWEEN $1 AND $2",
			"DELETE FROM notice_codes WHERE record BETWEEN $1 AND $2",
			"DELETE FROM changes WHERE cursor BETWEEN $1 AND $2 AND kind = 'measurement'",
			"DELETE FROM held_changes WHERE cursor BETWEEN $1 AND $2 AND kind = 'measurement'",
		} {
			if err := s.exec(ctx, query, s.droppedThrough, through.Int64); err != nil {
				return err
			}
		}
		s.droppedThrough = through.Int64
		return s.completeFrom(ctx, captured.Int64+1)
	})
	return dropped, err
}

// Skip records that the measurements captured before the given time may be missing, because the mirror
// skipped the first blocks of the ledger.
func (s *Store) Skip(ctx context.Context, beforeUnixNano int64) error {
	return s.transact(ctx, func() error { return s.completeFrom(ctx, beforeUnixNano) })
}

// EarliestUnixNano returns the capture time from which the next blocks must be complete. It is later than the option
// FromUnixNano while the database has not reached the time that was given to Skip.
func (s *Store) EarliestUnixNano() int64 {
	if s.droppedThrough == 0 && s.AsOfUnixNano < s.CompleteUnixNano {
		return s.CompleteUnixNano
	}
	return s.options.FromUnixNano
}

func (s *Store) completeFrom(ctx context.Context, unixNano int64) error {
	s.CompleteUnixNano = max(s.CompleteUnixNano, unixNano)
	return s.exec(ctx, "UPDATE mirror SET dropped_through = $1, complete_ns = $2, complete_from = $3",
		s.droppedThrough, s.CompleteUnixNano, s.dialect.time(s.CompleteUnixNano+999)) // rounded up
}

// Tune updates the query planner's statistics where they are out of date. It also checks the connections.
func (s *Store) Tune(ctx context.Context) error {
	if s.dialect.tune == "" {
		return errors.Join(s.conn.PingContext(ctx), s.checkGuard(ctx))
	}
	return s.exec(ctx, s.dialect.tune)
}
