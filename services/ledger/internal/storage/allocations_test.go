package storage

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/state"
)

// The map stays bounded, and a reader that began before entries were dropped keeps its pages.
func TestOldAllocationsAreForgotten(t *testing.T) {
	s := mustOpen(t, t.TempDir(), Options{})
	s.db.NoSync = true
	key := func(i int) []byte { return fmt.Appendf(nil, "s/%06d", i) }
	write := func(first, n int, fill byte) (entries int) {
		for i := range n {
			must(t, s.update(func(tx *bbolt.Tx) error {
				if !allocations(tx).IsValid() {
					t.Fatal("this version of bbolt has no map of allocations: adapt or delete allocations.go")
				}
				entries = allocations(tx).Len()
				must(t, putState(tx, []state.Write{{Key: key(first + i), Value: bytes.Repeat([]byte{fill}, 500)}}, &s.tip))
				return s.tip.write(tx)
			}))
		}
		return entries
	}
	first := write(0, allocationsKept, 1)
	write(allocationsKept, 2*allocationsKept-100, 1)
	reader, err := s.db.Begin(false)
	must(t, err)
	defer reader.Rollback()
	if third := write(0, 200, 2); third > 2*first {
		t.Errorf("the map has grown from %d to %d entries", first, third)
	}
	for i := range allocationsKept {
		if value, err := stateValue(reader, key(i)); err != nil || !bytes.Equal(value, bytes.Repeat([]byte{1}, 500)) {
			t.Fatalf("the reader finds %x under %q (%v)", value, key(i), err)
		}
	}
	must(t, checkPages(s.db.Path()))
}

// An entry that named a transaction for a page that was in use before it would let bbolt overwrite a reader's page.
func TestAllocationsNameATransactionOnlyForItsOwnPages(t *testing.T) {
	s := mustOpen(t, t.TempDir(), Options{})
	s.db.NoSync = true
	file, err := os.Open(s.db.Path())
	must(t, err)
	defer file.Close()
	for key := range 100 {
		before, err := readMetaFrom(file)
		must(t, err)
		free := &pageWalk{file: file, meta: before, used: make([]uint64, before.highWater/64+1)}
		must(t, free.free())
		putValue(t, s, key, make([]byte, 1+100*key))
		after, err := readMetaFrom(file)
		must(t, err)
		var added uint64
		must(t, view(s.db, func(tx *bbolt.Tx) error {
			for page, by := range allocations(tx).Seq2() {
				switch id := page.Uint(); {
				case by.Uint() < after.txid:
				case id >= before.highWater:
					added++
				case id == before.freelist || free.used[id/64]>>(id%64)&1 == 0:
					t.Errorf("page %d was in use before transaction %d, which its entry names", id, by.Uint())
				}
			}
			return nil
		}))
		if want := after.highWater - before.highWater; added != want {
			t.Fatalf("transaction %d added %d pages to the file, and has entries for %d", after.txid, want, added)
		}
	}
}
