package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAStoreContinuesEachOfItsBackupsAfterPackingAndMoving(t *testing.T) {
	s := mustOpen(t, t.TempDir(), recordOptions(newShelf()))
	m := newMaker(t, 45)
	m.config = m.bytes(32)
	var ends []BackupEnd
	for height := range uint64(50) {
		must(t, s.Commit(m.batch(m.block(m.random.IntN(60), 130, 40))))
		certify(t, s, m, height)
		head, _ := s.Head()
		ends = append(ends, BackupEnd{Height: height, Header: head.Header, Segment: s.tip.end.segment,
			TailBytes: s.tip.end.offset})
	}

	check := func(when string) {
		t.Helper()
		dir := t.TempDir()
		copyTo(t, s, dir, Held{})
		db := filepath.Join(dir, dbName)
		for _, end := range ends {
			if err := CheckContinues(db, end); err != nil {
				t.Errorf("%s, block %d: %v", when, end.Height, err)
			}
			end.Header[0] ^= 1
			if err := CheckContinues(db, end); !errors.Is(err, ErrNotContinued) {
				t.Errorf("%s, block %d with another header: %v", when, end.Height, err)
			}
		}
	}
	check("before packing")
	packAll(t, s)
	check("after packing")
	moveRecords(t, s)
	moveAll(t, s)
	if s.ColdRecords() == 0 || s.ColdSegments() == 0 {
		t.Fatalf("moved %d records, and the raw vectors of %d segments", s.ColdRecords(), s.ColdSegments())
	}
	check("after moving")
}

// Replicas have the same blocks, but not always the same files.
func TestABackupIsContinuedOnlyIfTheFilesThatStayAreTheSame(t *testing.T) {
	// grow returns a packed store. It makes a backup after 25 of its 50 blocks.
	grow := func(segmentBytes int64) (*Store, BackupEnd) {
		o := recordOptions(newShelf())
		o.SegmentBytes = segmentBytes
		s := mustOpen(t, t.TempDir(), o)
		m := newMaker(t, 45)
		m.config = m.bytes(32)
		end := BackupEnd{Dir: t.TempDir()}
		for height := range uint64(50) {
			must(t, s.Commit(m.batch(m.block(m.random.IntN(60), 130, 40))))
			certify(t, s, m, height)
			if height == 24 {
				packAll(t, s)
				copied := copyTo(t, s, end.Dir, Held{})
				head, _ := s.Head()
				end.Height = head.Height
				end.Header = head.Header
				end.Segment = copied.Segments
				end.TailBytes = copied.TailBytes
				end.Packed = copied.Packed
			}
		}
		packAll(t, s)
		moveRecords(t, s)
		return s, end
	}
	check := func(s *Store, earlier BackupEnd) error {
		dir := t.TempDir()
		copyTo(t, s, dir, Held{})
		return CheckContinues(filepath.Join(dir, dbName), earlier)
	}

	own, earlier := grow(60_000)
	if earlier.Packed == 0 {
		t.Fatal("the earlier backup has no packed segment")
	}
	must(t, check(own, earlier))

	other, ofOther := grow(30_000)
	if err := check(other, earlier); !errors.Is(err, ErrNotContinued) {
		t.Errorf("other packed segments: %v", err)
	}
	ofOther.Packed = 0
	ofOther.Segment = own.tip.end.segment
	if err := check(own, ofOther); !errors.Is(err, ErrNotContinued) {
		t.Errorf("more plain segments than are packed now: %v", err)
	}
	must(t, os.Remove(packedPath(earlier.Dir, 1, kindRawVector)))
	if err := check(own, earlier); !errors.Is(err, ErrNotContinued) {
		t.Errorf("a file is missing: %v", err)
	}
}
