package storage

import (
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/digest"
)

// A BackupEnd describes where an earlier backup ends.
type BackupEnd struct {
	Height    uint64        // of its newest block
	Header    digest.Digest // of that block
	Segment   uint32        // number of its newest segment
	TailBytes int64         // committed length of that segment
}

// ErrNotContinued means that the files of a store cannot be written over those of an earlier backup.
var ErrNotContinued = errors.New("the ledger does not continue the earlier backup")

// CheckContinues returns ErrNotContinued unless a copy of store.db has the newest block of an earlier backup, at the
// same position in its segments. It needs no other file of the store.
func CheckContinues(path string, earlier BackupEnd) error {
	return withCopy(path, func(s *Store, t *tip) error {
		if t.blocks <= earlier.Height {
			return fmt.Errorf("%w: it ends with block %d, and that backup with block %d", ErrNotContinued, t.blocks-1,
				earlier.Height)
		}
		return view(s.db, func(tx *bbolt.Tx) error {
			b, err := readBlock(tx, earlier.Height)
			if err != nil {
				return err
			}
			return earlier.compare(&b)
		})
	})
}

// compare returns ErrNotContinued unless b is the backup's newest block, and ends where the backup does.
func (e BackupEnd) compare(b *blockValue) error {
	if b.ref.Header != e.Header {
		return fmt.Errorf("%w: its block %d has header %s, and that backup's has %s", ErrNotContinued, e.Height,
			b.ref.Header.Short(), e.Header.Short())
	}
	if b.cold != nil { // it has no positions, and its segment is received as separate files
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
		return fmt.Errorf("%w: it has the same blocks, but at other positions in its files", ErrNotContinued)
	}
	return nil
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
