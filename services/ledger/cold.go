package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	stores "github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/cold"
)

const (
	// bucketPatience and directoryPatience are how long a starting replica waits for the check of its cold storage.
	// The check then continues in the background.
	bucketPatience, directoryPatience = time.Second, 30 * time.Second
	// coldRetry is the first delay after a failed check. The delay doubles up to coldProbeInterval.
	coldRetry = time.Second

	coldUnusable = "cold storage cannot be used: raw vectors and records stay on this disk, and those in cold " +
		"storage cannot be read"
	// coldRemedy is logged with the cause when cold storage cannot be used.
	coldRemedy = "mount the disk, restore the connection or correct cold.store; the replica then resumes by itself. " +
		"If the store is lost, see docs/operate/incidents.md#cold-storage"
)

// errInColdStorage reports a read that was left out because certifying must not wait for cold storage.
var errInColdStorage = errors.New("the block is in cold storage")

// coldCheck checks cold storage when a replica starts, and periodically afterwards. Nothing is written to cold
// storage or deleted there unless the latest check has passed.
type coldCheck struct {
	cancel     context.CancelFunc
	done       chan struct{}            // closed when the first check has ended
	refusal    error                    // why this replica must not start with the storage; set before done is closed
	usable     atomic.Bool              // the latest check passed
	period     time.Duration            // cold.check_period
	pass       atomic.Pointer[coldPass] // the coldKeeper advances it
	unreadable atomic.Int64             // objects whose reads fail repeatedly
}

// passed reports whether the latest check has passed. c may be nil.
func (c *coldCheck) passed() bool { return c != nil && c.usable.Load() }

// unreachable reports whether there is cold storage that has not passed its latest check. c may be nil.
func (c *coldCheck) unreachable() bool { return c != nil && !c.usable.Load() }

// stop ends the checks. c may be nil.
func (c *coldCheck) stop() {
	if c != nil {
		c.cancel()
	}
}

// startColdCheck begins to check cold storage in the name of its owner. Cold storage that is missing or does not
// answer does not stop the replica from starting, because the data in it may never be requested.
func (l *localLedger) startColdCheck(c *Config, owner string) error {
	// A partial store moves nothing, so it would claim an empty mount point. The store of its history does the check.
	if l.bucket == nil || l.partial() {
		return nil
	}
	moved, err := l.store.OldestColdObjects(c.Expiry.DeleteCold)
	if err != nil {
		return err
	}
	if len(moved) == 0 { // only then may a directory be created
		created, err := cold.Open(context.Background(), c.Cold.Store)
		if err != nil {
			return err
		}
		if err := created.Close(); err != nil {
			return err
		}
	}
	l.bucket.SetOwner(owner)
	ctx, cancel := context.WithCancel(context.Background())
	l.coldCheck = &coldCheck{cancel: cancel, done: make(chan struct{}),
		period: cmp.Or(c.Cold.CheckPeriod, coldCheckPeriod)}
	l.coldCheck.pass.Store(readColdPass(l.dataDir))
	go l.watchCold(ctx, l.bucket, c.Expiry.DeleteCold)
	wait := directoryPatience
	if strings.HasPrefix(c.Cold.Store, "s3://") {
		wait = bucketPatience
	}
	select {
	case <-l.coldCheck.done:
		return l.coldCheck.refusal
	case <-time.After(wait):
		l.log.WarnContext(ctx, "cold storage has not answered yet; starting without waiting for it")
		return nil
	}
}

// watchCold checks cold storage until ctx ends or the first check refuses it.
func (l *localLedger) watchCold(ctx context.Context, bucket *cold.Bucket, deletes bool) {
	check := l.coldCheck
	probed := false
	delay := coldRetry
	for first := true; ; first = false {
		err := bucket.Claim(ctx, func() ([]string, error) { return l.store.OldestColdObjects(deletes) })
		if err == nil && !probed { // once, because it removes unfinished uploads
			err = l.probeCold(ctx, bucket, deletes)
			probed = err == nil
		}
		was, wait := check.usable.Swap(err == nil), coldProbeInterval
		switch {
		case ctx.Err() != nil:
		case first && errors.As(err, new(*durable.ForeignError)):
			// With expiry.delete_cold, this replica would delete data that the other still keeps there.
			check.refusal = remedy.With(fmt.Errorf("cold storage: %w", err), "give each replica a separate cold.store")
		case first && errors.Is(err, stores.ErrRetained):
			check.refusal = err
		case err != nil:
			l.log.WarnContext(ctx, coldUnusable, "error", err, "remedy", coldRemedy)
			wait, delay = delay, min(2*delay, coldProbeInterval)
		case !was && !first:
			l.log.InfoContext(ctx, "cold storage can be used again")
			delay = coldRetry
		}
		if first {
			close(check.done)
		}
		if check.refusal != nil || sleep(ctx, wait) != nil {
			return
		}
	}
}

// probeCold returns an error if the storage cannot honour expiry.delete_cold. It only logs other failures, because a
// full store can still be read and its expired objects deleted.
func (l *localLedger) probeCold(ctx context.Context, bucket *cold.Bucket, deletes bool) error {
	err := bucket.Check(ctx, deletes)
	if errors.Is(err, stores.ErrRetained) {
		return err
	}
	if err != nil && ctx.Err() == nil {
		l.log.WarnContext(ctx, "cold storage cannot be written: old data stays on this disk", "error", err)
	}
	return nil
}
