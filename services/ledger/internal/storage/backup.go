package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"

	"go.etcd.io/bbolt"
)

// Copied describes the state in a backup.
type Copied struct {
	Blocks       uint64 // number of blocks; the newest has height Blocks-1
	Size         uint64 // number of leaves
	AppliedIndex uint64
	Segments     uint32 // number of the newest segment
	Packed       uint32 // segments up to this one are packed
	Cold         uint32 // raw vectors of segments up to this one are in cold storage, and not in the backup
	Dropped      uint32 // raw vectors of segments up to this one expired
	ColdRecords  uint32 // records of segments up to this one are in cold storage, and not in the backup
	TailBytes    int64  // committed length of the newest segment
}

// Give receives one file of a backup: its name relative to the store's directory, its size, and a function that
// writes exactly that many bytes.
type Give func(name string, size int64, content func(io.Writer) error) error

// Held describes an earlier backup of the same store: the number of its full segments, and how many of them were
// packed.
type Held struct {
	Segments uint32
	Packed   uint32 // at most Segments
}

// Backup passes the files of one committed state to the callback, while commits continue. It first passes a temporary
// copy of store.db (backupdb.go). It then passes the segments up to the committed tail, except those that an earlier
// backup has in their current form. Only packing changes bytes below a tail, so one backup can continue another. The
// callback may take any length of time: no commit waits for it, and nothing is packed until Backup returns.
func (s *Store) Backup(ctx context.Context, have Held, give Give) (Copied, error) {
	if s.base.Height > 0 {
		return Copied{}, incomplete(s.base.Height)
	}
	s.packing.RLock()
	defer s.packing.RUnlock()
	t, err := s.copyDB(ctx, give)
	if err != nil {
		return Copied{}, err
	}
	if (have.Segments > 0 && have.Segments >= t.end.segment) || have.Packed > t.packed || have.Packed > have.Segments {
		return Copied{}, fmt.Errorf("the earlier backup has %d full segments, %d of them packed, but the newest segment "+
			"here is %d, and %d are packed: the backup is of another replica, or of a later state of this one",
			have.Segments, have.Packed, t.end.segment, t.packed)
	}
	for number := have.Packed + 1; number <= t.end.segment; number++ {
		if err := ctx.Err(); err != nil {
			return Copied{}, err
		}
		switch {
		case number <= t.packed:
			for _, k := range packedKinds {
				if t.hasFile(number, k) {
					err = errors.Join(err, s.copyFile(packedName(number, k), None, give))
				}
			}
		case number == t.end.segment:
			err = s.copyFile(segmentName(number), t.end.offset, give)
		case number > have.Segments:
			err = s.copyFile(segmentName(number), None, give)
		}
		if err != nil {
			return Copied{}, err
		}
	}
	return Copied{Blocks: t.blocks, Size: t.size, AppliedIndex: t.applied, Segments: t.end.segment, Packed: t.packed,
		Cold: t.cold, Dropped: t.dropped, ColdRecords: t.moved.segments, TailBytes: t.end.offset}, nil
}

// hasFile reports whether a packed segment's file of kind k is still in the store, and not cold or expired.
func (t *tip) hasFile(segment uint32, k kind) bool {
	if k == kindRawVector {
		return segment > max(t.cold, t.dropped)
	}
	return segment > t.moved.segments
}

// copyFile passes a segment's file, or its first size bytes, to the callback.
func (s *Store) copyFile(name string, size int64, give Give) (err error) {
	file, err := os.Open(filepath.Join(s.dir, filepath.FromSlash(name)))
	if err != nil {
		return &DataLossError{Height: None, Index: None, File: name, Offset: None, What: "the segment cannot be opened",
			Cause: err}
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if size == None {
		info, err := file.Stat()
		if err != nil {
			return err
		}
		size = info.Size()
	}
	return give(name, size, func(w io.Writer) error {
		if n, err := io.CopyN(w, file, size); err != nil {
			return fmt.Errorf("%s: %d of %d bytes can be read: %w", name, n, size, err)
		}
		return nil
	})
}

// IsBackupName reports whether name is a file name that Backup produces. For a segment's file, it also returns the
// segment number.
func IsBackupName(name string) (segment uint32, ok bool) {
	if name == dbName {
		return 0, true
	}
	dir, file := path.Split(name)
	if dir != segmentsDir+"/" {
		return 0, false
	}
	segment, _, ok = segmentFileName(file)
	return segment, ok
}

// RawName returns the name of a packed segment's file of raw vectors.
func RawName(segment uint32) string { return packedName(segment, kindRawVector) }

// RecordsName returns the name of a packed segment's file of records.
func RecordsName(segment uint32) string { return packedName(segment, kindRecord) }

// PlainName returns the name of a segment's file before it is packed.
func PlainName(segment uint32) string { return segmentName(segment) }

// ForgetApplied resets the store after the loss of its ordering log, so that no entry counts as applied. The caller
// must have recorded the last entry whose effects are in the stored blocks (rule R4). The change is durable on
// return; errors are as in Commit.
//
// It commits twice. A copy made by bbolt has the newer meta page first, regardless of its transaction number, but that
// number decides which page the next commit overwrites. In half of all copies, the commit therefore overwrites the
// newer page. The two remaining pages are not consecutive, which Open would treat as a lost commit.
func (s *writer) ForgetApplied() error {
	for range 2 {
		if err := s.forgetApplied(); err != nil {
			return err
		}
	}
	return nil
}

func (s *writer) forgetApplied() error {
	return s.write(func() error {
		next := s.tip
		next.applied, next.entries = 0, 0
		err := s.update(func(tx *bbolt.Tx) error {
			if err := tx.DeleteBucket([]byte(tableEntries)); err != nil {
				return fmt.Errorf("drop table %s: %w", tableEntries, err)
			}
			if _, err := tx.CreateBucket([]byte(tableEntries)); err != nil {
				return fmt.Errorf("create table %s: %w", tableEntries, err)
			}
			return next.write(tx)
		})
		if err == nil {
			s.publish(next, nil)
		}
		return err
	})
}
