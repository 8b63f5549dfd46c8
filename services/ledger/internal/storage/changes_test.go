package storage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"github.com/lacre-metrology/lacre/core/state"
	"go.etcd.io/bbolt"
)

// Whatever number of commits wait to be merged when a process ends, the next one, an
// auditor and a reader of a copy find the newest values, by key and in order.
func TestChangesAreReadBeforeTheyAreMerged(t *testing.T) {
	dir := t.TempDir()
	s, m := mustOpen(t, dir, small()), newMaker(t, 90)
	want := make(map[string][]byte)
	for round := range 3 * mergedTogether {
		values := map[string][]byte{"k/always": fmt.Append(nil, round), fmt.Sprintf("k/%02d", round%11): fmt.Append(nil,
			-round), fmt.Sprintf("n/%02d", 99-round): {1}}
		for key, value := range values {
			want[key] = value
		}
		must(t, s.Commit(m.batch(m.written(values))))
		if waiting := s.recent.Load().tip.changes; waiting != uint32((round+1)%mergedTogether) {
			t.Fatalf("%d commits wait after %d, want them merged after each %d", waiting, round+1, mergedTogether)
		}
		must(t, s.Close())
		for _, open := range []func(string, Options) (*Store, error){OpenReadOnly, OpenDamaged, Open} {
			var err error
			s, err = open(dir, small())
			must(t, err)
			var last []byte
			seen := 0
			must(t, s.Scan(nil, nil, func(key, value []byte) bool {
				if !bytes.Equal(value, want[string(key)]) || bytes.Compare(last, key) >= 0 {
					t.Errorf("after %d commits %q is %q behind %q, want %q", round+1, key, value, last, want[string(key)])
				}
				last, seen = bytes.Clone(key), seen+1
				return true
			}))
			for key, value := range want {
				if got, err := s.Get([]byte(key)); err != nil || !bytes.Equal(got, value) {
					t.Errorf("after %d commits %q is %q (%v), want %q", round+1, key, got, err, value)
				}
			}
			if seen != len(want) {
				t.Errorf("after %d commits there are %d keys, want %d", round+1, seen, len(want))
			}
			mustVerify(t, s)
			must(t, s.Close())
		}
		s = mustOpen(t, dir, small())
	}
}

// What a block changes is written about once, however large, and whatever waits before it.
func TestChangesAreWrittenOnce(t *testing.T) {
	counter := &countingDisk{}
	s, m := mustOpen(t, t.TempDir(), Options{disk: counter}), newMaker(t, 92)
	values, size := make(map[string][]byte), 0
	for i := range 400 {
		key := fmt.Sprintf("k/%04d", i)
		values[key] = bytes.Repeat([]byte{6}, 100)
		size += len(key) + len(values[key])
	}
	must(t, s.Commit(m.batch(m.written(values), m.written(values)))) // two at once go to their tables
	counter.pages = 0
	const blocks = mergedTogether - 3 // the next one is merged
	for range blocks {
		must(t, s.Commit(m.batch(m.written(values))))
	}
	if got, want := counter.pages/blocks, int64(size/4096+size/40960+10); got > want {
		t.Errorf("%d pages for %d bytes of changes, want at most %d", got, size, want)
	}
}

// Early releases stored one row for each block in the table of changes, under the block's height. New rows follow
// such a row.
func TestChangesFollowARowThatIsKeyedByHeight(t *testing.T) {
	dir := t.TempDir()
	s, m := mustOpen(t, dir, small()), newMaker(t, 93)
	want := make(map[string][]byte)
	commit := func(keys int) {
		t.Helper()
		values := make(map[string][]byte)
		for i := range keys {
			values[fmt.Sprintf("k/%03d", i)] = fmt.Appendf(nil, "%d after %d leaves", i, m.tree.Size())
		}
		maps.Copy(want, values)
		must(t, s.Commit(m.batch(m.written(values))))
	}
	for round := range 4 {
		for s.tip.changes != 0 || s.tip.blocks == 0 {
			commit(90)
		}
		commit(3) // the table's only row
		must(t, s.Close())
		tamper(t, dir, func(tx *bbolt.Tx) error { // as those releases stored it
			b := tx.Bucket([]byte(tableChanges))
			key, sealed := b.Cursor().First()
			value, err := tableChanges.open(key, sealed)
			height := number(m.prev.Height)
			return errors.Join(err, b.Delete(key), tableChanges.put(b, height, sealable(value)))
		})
		s = mustOpen(t, dir, small())
		commit(1 + 100*round)
		must(t, s.Close())
		s = mustOpen(t, dir, small())
		for key, value := range want {
			if got, err := s.Get([]byte(key)); err != nil || !bytes.Equal(got, value) {
				t.Errorf("%q is %q (%v), want %q", key, got, err, value)
			}
		}
		mustVerify(t, s)
	}
}

// Where changes cannot be read, an auditor is not told what the state was before them.
func TestNoOldValueIsReadBehindDamagedChanges(t *testing.T) {
	dir := t.TempDir()
	s, m := mustOpen(t, dir, small()), newMaker(t, 91)
	must(t, s.Commit(m.batch(m.written(map[string][]byte{"k": []byte("old")}),
		m.written(map[string][]byte{"l": []byte("other")}))))
	must(t, s.Commit(m.batch(m.written(map[string][]byte{"k": []byte("newer")}))))
	must(t, s.Commit(m.batch(m.written(map[string][]byte{"k": []byte("newest")}))))
	must(t, s.Close())
	tamper(t, dir, func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte(tableChanges))
		key, sealed := b.Cursor().Last() // those before it can be read
		flipped := bytes.Clone(sealed)
		flipped[len(flipped)-1] ^= 1
		return b.Put(bytes.Clone(key), flipped)
	})
	var lost *DataLossError
	if _, err := OpenReadOnly(dir, small()); !errors.As(err, &lost) {
		t.Errorf("%s opens: %v", filepath.Join(dir, dbName), err)
	}
	s, err := OpenDamaged(dir, small())
	must(t, err)
	defer s.Close()
	for _, key := range []string{"k", "l"} {
		if got, err := s.Get([]byte(key)); !errors.As(err, &lost) {
			t.Errorf("%q is %q (%v)", key, got, err)
		}
	}
	if err := s.Scan(nil, nil, func(key, value []byte) bool {
		t.Errorf("%q is %q", key,
			value)
		return true
	}); !errors.As(err, &lost) {
		t.Errorf("a scan: %v", err)
	}
}

// FuzzChanges: whatever the bytes, writes are found whole or not at all, and what was
// written is read.
func FuzzChanges(f *testing.F) {
	f.Add([]byte{}, []byte("k"), []byte("v"))
	f.Add([]byte{1, 'k', 1, 'v'}, []byte("key"), bytes.Repeat([]byte{7}, 300))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0x0f, 1}, []byte{0}, []byte{0})
	f.Fuzz(func(t *testing.T, b, key, value []byte) {
		read := 0
		err := eachWrite(nil, b, func(w state.Write) {
			if read += len(w.Key) + len(w.Value) + 2; len(w.Key) == 0 || len(w.Value) == 0 {
				t.Fatalf("an empty key or value: %+v", w)
			}
		})
		if read > len(b) || err == nil && len(b) > 0 && read == 0 {
			t.Fatalf("%d bytes are read of %d (%v)", read, len(b), err)
		}
		if len(key) == 0 || len(value) == 0 {
			return
		}
		var got []state.Write
		wrote := []state.Write{{Key: key, Value: value}, {Key: value, Value: key}}
		for left := wrote; len(left) > 0; {
			var encoded []byte
			encoded, left = encodeWrites(left)
			if err := eachWrite(nil, encoded[sealBytes:], func(w state.Write) { got = append(got, w) }); err != nil {
				t.Fatal(err)
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(wrote) {
			t.Fatalf("%v is read as %v", wrote, got)
		}
	})
}
