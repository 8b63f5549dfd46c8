package storage

// This file detects files that were deleted or replaced while the store is open. The errors for them have
// reason.DataLoss.

import (
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/services/ledger/internal/inplace"
)

// CheckOpenFiles makes the checks that precede every write, for a store that may be idle. Errors are as in Commit.
func (s *writer) CheckOpenFiles() error {
	if !s.writing.TryLock() {
		return nil // the write in progress makes the checks
	}
	defer s.writing.Unlock()
	return s.writeLocked(func() error { return nil })
}

// checkInPlace checks that the paths of store.db and of the newest segment still name the files that are open.
func (s *writer) checkInPlace() error {
	if err := inplace.Same(filepath.Join(s.dir, dbName), s.dbOpened); err != nil {
		return err
	}
	if s.tail.file == nil {
		return nil
	}
	return inplace.Same(segmentPath(s.dir, s.tail.end.segment), s.tail.opened)
}

// checkNotOverwritten detects an older copy that was written into one of the open files, as cp does.
func (s *writer) checkNotOverwritten() error {
	if s.tail.file != nil {
		if err := checkNotShorter(segmentPath(s.dir, s.tail.end.segment), s.tail.written); err != nil {
			return err
		}
	}
	// The length comes first, because bbolt keeps its locks if a truncated file makes it fault.
	path := filepath.Join(s.dir, dbName)
	if err := checkNotShorter(path, s.dbOpened.Size()); err != nil {
		return err
	}
	return view(s.db, func(tx *bbolt.Tx) error {
		if tx.ID() >= s.transaction {
			return nil
		}
		return reason.New(reason.DataLoss, "%s was overwritten while the replica was running: it ends with "+
			"transaction %d, want %d", path, tx.ID(), s.transaction)
	})
}

func checkNotShorter(path string, least int64) error {
	found, err := os.Stat(path)
	if err != nil || found.Size() >= least {
		return err
	}
	return reason.New(reason.DataLoss, "%s was overwritten while the replica was running: it has %d bytes, want at "+
		"least %d", path, found.Size(), least)
}

// CheckFullSegments checks that the local files of all full segments exist. Reads and Verify check their contents.
func (s *reader) CheckFullSegments() error {
	before := s.recent.Load().tip
	for number := uint32(1); number < before.end.segment; number++ {
		for _, path := range s.localFiles(&before, number) {
			err := inplace.Exists(path)
			// Maintenance publishes a new tip before it removes a file.
			if err != nil && slices.Contains(s.localFiles(&s.recent.Load().tip, number), path) {
				return err
			}
		}
	}
	return nil
}

// localFiles returns the paths of the files that a segment has on this disk, according to a tip.
func (s *reader) localFiles(t *tip, number uint32) (paths []string) {
	if number > t.packed {
		return []string{segmentPath(s.dir, number)}
	}
	if number > t.moved.segments {
		paths = append(paths, packedPath(s.dir, number, kindRecord))
	}
	if number > max(t.cold, t.dropped) {
		paths = append(paths, packedPath(s.dir, number, kindRawVector))
	}
	return paths
}
