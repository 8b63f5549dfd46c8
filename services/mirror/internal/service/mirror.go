package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/services/mirror/internal/store"
)

const (
	// batchEntries is the size at which the reader stops adding blocks to a transaction. Larger batches are no faster.
	batchEntries = 8192
	// dropEvery and tuneEvery are the intervals at which old rows are deleted and statistics are updated.
	dropEvery = 10 * time.Second
	tuneEvery = 10 * time.Second
	// confirmEvery is how far the time of the ledger must advance before the database gets it without a new block.
	confirmEvery = 10 * time.Second
	// A failure is retried after firstPause. The pause doubles up to longestPause while failures continue.
	firstPause   = 100 * time.Millisecond
	longestPause = 5 * time.Second
)

// batch contains the blocks that are written in one transaction.
type batch struct {
	blocks       []store.Block
	ledgerBlocks uint64
	skipped      int64 // if not 0, captures before this time may be missing

	// reassessAt, if not 0, is the last record of a migrated database. The batch then has no blocks.
	reassessAt    uint64
	reveals       []store.Entry
	equivocations []store.Entry

	// loss, if not nil, is what a recovery has dropped of the database. The batch then has nothing else.
	loss *store.Loss
}

// mirror opens the database and writes to it, and starts over whenever the database fails. Each attempt reads its
// state from the database, so a commit with an unknown outcome needs no special care.
func (s *Service) mirror(ctx context.Context) error {
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		before := s.position.Load()
		err := s.session(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if errors.As(err, new(*store.RefusedError)) || errors.As(err, new(*fatalError)) {
			return err
		}
		if now := s.position.Load(); before != nil && *now != *before {
			pause = firstPause
		}
		s.database.fail(err)
		s.log.WarnContext(ctx, "the database cannot be written, trying again", "error", err)
		_ = sleep.For(ctx, pause) // the next session notices cancellation
	}
}

var errReassessing = errors.New("the measurements are being assessed again after a migration")

// fatalError reports that the certified ledger contradicts the database or the trust bundle.
type fatalError struct{ error }

func (h *health) fail(err error) {
	h.failures.Add(1)
	h.problem.Store(&err)
}

// session mirrors the ledger over one connection to the database. The next batch is read while one is written.
func (s *Service) session(ctx context.Context) error {
	db, err := store.Open(ctx, s.options)
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // uncommitted work is repeated by the next session.
	lacksCodes, err := db.LacksCodes(ctx)
	if err != nil {
		return err
	}
	if lacksCodes {
		s.log.WarnContext(ctx, "measurements that were stored while notice_codes was off have no code; "+
			"mirror.codes_from is the first record that has one")
	}
	if db.Charset != nil {
		s.log.WarnContext(ctx, "characters that the database's encoding lacks are stored as code points, "+
			"such as <U+0141>", "encoding", db.Charset.String())
	}
	s.log.InfoContext(ctx, "the database is open", "blocks", db.Blocks,
		"complete_from", notation.Moment(db.CompleteUnixNano))
	s.reportHold(ctx, db)
	s.position.Store(new(db.Position))
	s.database.problem.Store(nil)
	if db.Reassessing {
		s.database.problem.Store(&errReassessing)
	}

	batches := make(chan batch)
	r := &reader{Service: s, next: db.Blocks, root: db.Root, batches: batches, patience: s.patience,
		earliest: db.EarliestUnixNano()}
	if r.opened, err = contentsOf(ctx, db); err != nil {
		return err
	}
	if db.Reassessing {
		s.log.InfoContext(ctx, "the database was migrated, and its measurements will be assessed again")
		r.reassess, r.reveals = true, db.Reveals()
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return r.run(ctx) })
	group.Go(func() error { return s.write(ctx, db, batches, &r.findings) })
	return group.Wait()
}

// write commits batches, and maintains the hold and deletes old rows between them.
func (s *Service) write(ctx context.Context, db *store.Store, batches <-chan batch, found *findings) error {
	drop, tune := time.NewTimer(0), time.NewTicker(tuneEvery)
	defer drop.Stop()
	defer tune.Stop()
	review := time.NewTicker(reviewEvery)
	defer review.Stop()
	remind := time.NewTicker(remindEvery)
	defer remind.Stop()
	var confirmed int64 // see confirm
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case b := <-batches:
			if b.loss != nil {
				return db.Abandon(ctx, *b.loss)
			}
			if b.reassessAt != 0 {
				if err := db.Reassess(ctx, b.reveals, b.equivocations, b.reassessAt); err != nil {
					return fmt.Errorf("assess the measurements again: %w", err)
				}
				s.database.problem.Store(nil)
				continue
			}
			if b.skipped != 0 {
				if err := db.Skip(ctx, b.skipped); err != nil {
					return err
				}
			}
			stored, err := db.Append(ctx, b.blocks, b.ledgerBlocks)
			if err != nil {
				return err
			}
			s.stored.Add(uint64(stored))
			s.position.Store(new(db.Position))
		case <-review.C:
			if err := s.reviewHold(ctx, db, found); err != nil {
				return err
			}
			if err := s.confirm(ctx, db, &confirmed); err != nil {
				return err
			}
		case <-remind.C:
			s.reportHold(ctx, db)
		case <-tune.C:
			if err := db.Tune(ctx); err != nil {
				return err
			}
		case <-drop.C:
			if s.keep == 0 {
				continue
			}
			// Age is measured by the ledger's clock, so a wrong clock on this machine deletes nothing.
			dropped, err := db.Drop(ctx, db.AsOfUnixNano-int64(s.keep))
			if err != nil {
				return fmt.Errorf("delete old measurements: %w", err)
			}
			s.dropped.Add(uint64(dropped))
			drop.Reset(dropEvery)
			if dropped > 0 {
				drop.Reset(firstPause)
			}
		}
	}
}

// confirm stores the time of the ledger's newest certificate if the database has the certified block, so that a job can
// tell an idle ledger from one that is out of reach. last is the time that it stored last, in Unix nanoseconds.
func (s *Service) confirm(ctx context.Context, db *store.Store, last *int64) error {
	head, err := s.follower.Snapshot()
	if err != nil || db.Reassessing || head.Head().Root.String() != db.Root {
		return nil //nolint:nilerr // the method why reports a follower without a head.
	}
	asOf, err := s.network.AsOf(head)
	if err != nil || asOf.UnixNano() < max(*last, db.AsOfUnixNano)+int64(confirmEvery) {
		return nil //nolint:nilerr // as above, for replaced keys.
	}
	*last = asOf.UnixNano()
	return db.Confirm(ctx, *last)
}
