package ledger

import (
	"context"
	"log/slog"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

const (
	// packShare is the ratio of idle time to working time while packing. All replicas fill a segment at the same
	// moment, so on a shared machine a quarter of a core each would cause a noticeable stall. A sixteenth of a core
	// packs 64 MiB in a few seconds. packShareBehind applies when more than one segment is waiting and packing must
	// catch up. packShareFarBehind applies when segments still fill faster than they are packed and moved.
	packShare, packShareBehind, packShareFarBehind = 15, 3, 1
	// backlogSteps is the number of steps in a row after which a replica with cold storage is behind too. A segment
	// needs about five. At packShare, the moves would not keep up with a steady load.
	backlogSteps = 8
	// packInterval is how often to look for segments that have aged, and to retry those that could not be packed or
	// moved because the disk had no space for both the packed and the unpacked form, a backup was being read, or cold
	// storage did not answer.
	packInterval = time.Minute
	// coldAfter is the default age at which raw vectors move to cold storage.
	coldAfter = 90 * 24 * time.Hour
)

// background packs segments as they fill, drops expired raw vectors, and moves old raw vectors and records to cold
// storage while the replica runs.
type background struct {
	ledger *localLedger
	cold   replica.ColdConfig
	expiry replica.ExpiryConfig
	log    *slog.Logger
	warned bool // the record version was reported as too low for cold.records
	steps  int  // completed since the replica last caught up
}

func (b *background) run(ctx context.Context) error {
	ticker := time.NewTicker(packInterval)
	defer ticker.Stop()
	var checked <-chan struct{}
	if b.ledger.coldCheck != nil {
		checked = b.ledger.coldCheck.done
	}
	for {
		if err := b.packFull(ctx); err != nil {
			return err
		}
		if err := b.dropExpired(ctx); err != nil {
			return err
		}
		if err := b.moveOld(ctx); err != nil {
			return err
		}
		if b.ledger.store.Unpacked() == 0 {
			b.steps = 0
		}
		select {
		case <-b.ledger.store.Full():
		case <-checked:
			checked = nil
			if b.ledger.coldCheck.refusal != nil {
				return b.ledger.coldCheck.refusal
			}
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// task works on one segment at a time.
type task struct {
	done, failed string               // log messages
	next         func() (bool, error) // false when there is no more to do
	count        func() uint32        // returns the number of finished segments
}

// all repeats a task until there is no more to do. A failure that does not harm the store is logged, and the task is
// retried later.
func (b *background) all(ctx context.Context, t task) error {
	for {
		done, err := t.next()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isFatal(err):
			return err
		case err != nil:
			b.log.WarnContext(ctx, t.failed, "error", err, "again_in", packInterval)
			return nil
		case !done:
			return nil
		}
		b.steps++
		b.log.InfoContext(ctx, t.done, "segment", t.count())
	}
}

// rest is the storage.Rest of a running replica.
func (b *background) rest(ctx context.Context, worked time.Duration) error {
	share := packShare
	switch packing, moving := b.ledger.store.Unpacked() > 1, b.cold.Store != "" && b.steps > backlogSteps; {
	case packing && moving:
		share = packShareFarBehind
	case packing || moving:
		share = packShareBehind
	}
	return sleep(ctx, time.Duration(share)*worked)
}

// packFull packs the segments that are full now. Those that fill meanwhile wait for the next round, which they
// trigger, so that a steady load cannot keep old segments from being dropped and moved.
func (b *background) packFull(ctx context.Context) error {
	store := b.ledger.store
	last := store.Packed() + store.Unpacked()
	return b.all(ctx, task{
		done: "a full segment was packed", failed: "a full segment could not be packed", count: store.Packed,
		next: func() (bool, error) {
			if store.Packed() >= last {
				return false, nil
			}
			return store.Pack(ctx, b.rest)
		},
	})
}

// dropExpired drops the raw vectors that a certified expiry decision covers.
func (b *background) dropExpired(ctx context.Context) error {
	if !b.expiry.Drop {
		return nil
	}
	decision, err := state.NewestExpiry(b.ledger.store)
	if err != nil || decision == nil {
		return err
	}
	// Applying a decision wakes this loop. Its certificate arrives shortly after, or else the next round sees the
	// certificate.
	waiting, cancel := context.WithTimeout(ctx, packInterval)
	_, err = b.ledger.collector.Wait(waiting, decision.GetHeight())
	cancel()
	if err != nil {
		return ctx.Err()
	}
	certified := b.ledger.collector.Newest().Block.Height
	err = b.all(ctx, task{
		done:   "the expired raw vectors of a segment were deleted",
		failed: "the expired raw vectors of a segment could not be deleted",
		next:   func() (bool, error) { return b.ledger.store.DropExpired(certified) }, count: b.ledger.store.DroppedSegments,
	})
	if err != nil || !b.expiry.DeleteCold || !b.ledger.coldCheck.passed() {
		return err
	}
	return b.all(ctx, task{
		done:   "expired raw vectors were deleted in cold storage",
		failed: "expired raw vectors could not be deleted in cold storage",
		next:   func() (bool, error) { return b.ledger.store.EraseCold(ctx) }, count: b.ledger.store.DroppedSegments,
	})
}

// moveOld moves old raw vectors and records to cold storage.
func (b *background) moveOld(ctx context.Context) error {
	if !b.ledger.coldCheck.passed() {
		return nil
	}
	after := b.cold.After
	if after == 0 {
		after = coldAfter
	}
	err := b.all(ctx, task{
		done:   "a segment's raw vectors were moved to cold storage",
		failed: "a segment's raw vectors could not be moved to cold storage",
		next:   func() (bool, error) { return b.ledger.store.MoveCold(ctx, after, b.rest) },
		count:  func() uint32 { return b.ledger.store.DroppedSegments() + b.ledger.store.ColdSegments() },
	})
	if err != nil || !b.cold.Records {
		return err
	}
	config, err := b.ledger.certifiedConfig()
	if err != nil || config == nil {
		return err
	}
	if !config.CommitsToRegister(b.ledger.collector.Newest().Block.Height) { // until then, blocks may need old records
		if !b.warned {
			b.log.WarnContext(ctx, "records stay on this disk until the network is at the record version that cold.records "+
				"needs", "version", config.Message.GetRecordVersion(), "needs", state.RegisterSince)
		}
		b.warned = true
		return nil
	}
	return b.all(ctx, task{
		done: "old records were moved to cold storage", failed: "old records could not be moved to cold storage",
		next:  func() (bool, error) { return b.ledger.store.MoveRecords(ctx, after, b.rest) },
		count: b.ledger.store.ColdRecordSegments,
	})
}
