package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/digest"
)

// A BackupEnd describes an earlier backup, and where it ends.
type BackupEnd struct {
	Dir       string        // the directory of its store
	Packed    uint32        // number of its packed segments
	Height    uint64        // of its newest block
	Header    digest.Digest // of that block
	Segment   uint32        // number of its newest segment
	TailBytes int64         // committed length of that segment
}

// ErrNotContinued means that the files of a store cannot be written over those of an earlier backup.
var ErrNotContinued = errors.New("the ledger does not continue the earlier backup")

// errOtherLayout means that the segments of two stores with the same blocks cannot be mixed.
var errOtherLayout = fmt.Errorf("%w: it has the same blocks, but at other positions in its files", ErrNotContinued)

// CheckContinues returns ErrNotContinued unless a copy of store.db has the newest block of an earlier backup, and
// describes the files of that backup that Backup does not pass again. It needs no other file of the new store.
func CheckContinues(path string, earlier BackupEnd) error {
	return withCopy(path, func(s *Store, t *tip) error {
		if t.blocks <= earlier.Height {
			return fmt.Errorf("%w: it ends with block %d, and that backup with block %d", ErrNotContinued, t.blocks-1,
				earlier.Height)
		}
		err := view(s.db, func(tx *bbolt.Tx) error {
			b, err := readBlock(tx, earlier.Height)
			if err != nil {
				return err
			}
			return earlier.compare(&b, t)
		})
		if err != nil {
			return err
		}
		return earlier.comparePacked(s, t)
	})
}

// compare returns ErrNotContinued unless b is the backup's newest block, and ends where the backup does.
func (e BackupEnd) compare(b *blockValue, t *tip) error {
	if b.ref.Header != e.Header {
		return fmt.Errorf("%w: its block %d has header %s, and that backup's has %s", ErrNotContinued, e.Height,
			b.ref.Header.Short(), e.Header.Short())
	}
	if b.cold != nil { // it has no positions, so packed files must replace all the backup's plain segments
		if e.Segment > t.packed {
			return errOtherLayout
		}
		return nil
	}
	last, err := b.placeOf(b.leaves() - 1)
	if err != nil {
		return err
	}
	end := last.leaf.end()
	if last.raw.length > 0 {
		end = last.raw.end()
	}
	if end != (position{segment: e.Segment, offset: e.TailBytes}) {
		return errOtherLayout
	}
	return nil
}

// comparePacked returns ErrNotContinued unless the backup's packed segments have the files that s needs. It compares
// the committed digests, and reads none of those files.
func (e BackupEnd) comparePacked(s *Store, t *tip) error {
	if e.Packed == 0 {
		return nil
	}
	held, err := e.packedSegments()
	if err != nil {
		return fmt.Errorf("%w: that backup cannot be read: %w", ErrNotContinued, err)
	}
	for number := uint32(1); number <= min(e.Packed, t.packed); number++ {
		committed, err := s.packedSegment(number)
		if err != nil {
			return err
		}
		for _, k := range packedKinds {
			if !t.hasFile(number, k) {
				continue
			}
			want := committed.file(k)
			if held[number-1].file(k) != want {
				return fmt.Errorf("%w: its %s differs from that backup's", ErrNotContinued, packedName(number, k))
			}
			if info, err := os.Stat(packedPath(e.Dir, number, k)); err != nil || info.Size() != want.bytes {
				return fmt.Errorf("%w: that backup's %s is missing or has the wrong size", ErrNotContinued,
					packedName(number, k))
			}
		}
	}
	return nil
}

// packedSegments returns the entries of the backup's packed segments, in order.
func (e BackupEnd) packedSegments() (list []packedSegment, err error) {
	err = withCopy(filepath.Join(e.Dir, dbName), func(s *Store, _ *tip) error {
		for n := range e.Packed {
			p, err := s.packedSegment(n + 1)
			if err != nil {
				return err
			}
			list = append(list, p)
		}
		return nil
	})
	return list, err
}

// withCopy calls f with a copy of store.db that is open for reading, and with its tip.
func withCopy(path string, f func(s *Store, t *tip) error) (err error) {
	if err := checkPages(path); err != nil {
		return err
	}
	s := newStore("", Options{})
	if s.db, err = bbolt.Open(path, 0o600, s.boltOptions(true)); err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	var t tip
	err = view(s.db, func(tx *bbolt.Tx) (err error) {
		t, err = readTip(tx)
		return err
	})
	if err != nil {
		return err
	}
	return f(s, &t)
}
