package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/durable"
	"go.etcd.io/bbolt"
)

// The reader of a backup may be slow, or stall. While a read transaction is open, bbolt reuses no page of its state,
// and a commit that outgrows the memory map must wait for the transaction to end before it can remap. If the commit
// misses its deadline, the replica stops (rule R3). So store.db is first copied to a temporary file in the same
// directory, at disk speed, and the backup reads that file. If a commit still has to wait for the copy, the copy is
// aborted and retried, by which time the map is larger.
const (
	copyAttempts = 5
	// copySyncBytes is the number of bytes written between flushes, so that a commit does not wait for the whole
	// copy to reach the disk.
	copySyncBytes = 16 << 20
	// copyLeavesFree is the disk space that a copy must leave free, so that the replica can keep running.
	copyLeavesFree = 256 << 20
)

var errCopyInterrupted = errors.New("the copy was interrupted by a commit")

// dbCopying represents a copy of store.db in progress.
type dbCopying struct{ waited atomic.Bool } // a commit has waited too long for the copy

// interruptCopies aborts the copy in progress if the commit that is about to begin waits too long for it. The caller
// calls the returned function when the commit has ended.
func (s *writer) interruptCopies() (done func()) {
	copying := s.copying.Load()
	if copying == nil {
		return func() {}
	}
	waiting := time.AfterFunc(s.options.CopyPatience, func() { copying.waited.Store(true) })
	return func() { waiting.Stop() }
}

// copyDB passes store.db to the callback and returns the tip of the copy.
func (s *Store) copyDB(ctx context.Context, give Give) (tip, error) {
	if s.tail == nil { // read-only: there are no commits
		var t tip
		err := s.reading(nil, func(tx *bbolt.Tx) (err error) {
			if t, err = readTip(tx); err != nil {
				return err
			}
			return give(dbName, tx.Size(), func(w io.Writer) error {
				_, err := tx.WriteTo(w)
				return err
			})
		})
		return t, err
	}
	for range copyAttempts {
		t, c, err := s.copyAside(ctx)
		if errors.Is(err, errCopyInterrupted) {
			continue
		}
		if err != nil {
			return t, fmt.Errorf("copy %s for a backup: %w", dbName, err)
		}
		err = give(dbName, c.size, func(w io.Writer) error {
			_, err := io.Copy(w, io.NewSectionReader(c.file, 0, c.size))
			return err
		})
		return t, errors.Join(err, c.file.Close())
	}
	return tip{}, reason.New(reason.NotReady, "%s grew too fast to be copied from the running replica in %d attempts: "+
		"make the backup under a lighter write load, or restart the replica, which then reserves more space for the file",
		dbName, copyAttempts)
}

// reading runs f in a read transaction on the newest committed state.
func (s *Store) reading(copying *dbCopying, f func(tx *bbolt.Tx) error) error {
	s.writing.Lock() // ensures that every commit in progress sees the copy
	if s.closed {
		s.writing.Unlock()
		return ErrClosed
	}
	tx, err := s.db.Begin(false)
	if copying != nil && err == nil {
		s.copying.Store(copying)
		defer s.copying.Store(nil)
	}
	s.writing.Unlock()
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	defer tx.Rollback() //nolint:errcheck // a read transaction has nothing to lose.
	return f(tx)
}

// copyAside copies store.db to an unlinked file, which disappears however the process ends.
func (s *Store) copyAside(ctx context.Context) (t tip, c *dbCopy, err error) {
	s.copies.Lock()
	defer s.copies.Unlock()
	copying := new(dbCopying)
	err = s.reading(copying, func(tx *bbolt.Tx) (err error) {
		if t, err = readTip(tx); err != nil {
			return err
		}
		if free, _, err := durable.Space(s.dir); err == nil && free < uint64(tx.Size())+copyLeavesFree {
			return reason.New(reason.NotReady, "the copy needs %d MiB, and %d MiB are free in %s, of which %d must stay "+
				"free: free some space, or stop the replica and back up its directory",
				tx.Size()>>20, free>>20, s.dir, copyLeavesFree>>20)
		}
		file, err := os.CreateTemp(s.dir, "backup-*")
		if err != nil {
			return err
		}
		c = &dbCopy{file: osFile{File: file}, ctx: ctx, copying: copying}
		if err := os.Remove(file.Name()); err != nil {
			return err
		}
		if _, err = tx.WriteTo(c); err != nil && copying.waited.Load() {
			err = errCopyInterrupted // bbolt does not wrap what Write returns
		}
		return err
	})
	if err != nil && c != nil {
		return t, nil, errors.Join(err, c.file.Close())
	}
	return t, c, err
}

// dbCopy is the temporary copy. It is written sequentially.
type dbCopy struct {
	file    osFile
	ctx     context.Context
	copying *dbCopying
	size    int64
	synced  int64
}

func (c *dbCopy) Write(b []byte) (int, error) {
	if c.copying.waited.Load() {
		return 0, errCopyInterrupted
	}
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := c.file.WriteAt(b, c.size)
	if c.size += int64(n); err == nil && c.size-c.synced >= copySyncBytes {
		c.synced = c.size
		err = c.file.Sync()
	}
	return n, err
}
