package storage

import (
	"errors"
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
		ends = append(ends, BackupEnd{height, head.Header, s.tip.end.segment, s.tip.end.offset})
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
