package storage

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// stallingContext calls stall whenever a reader checks for cancellation.
type stallingContext struct {
	context.Context
	stall func()
}

func (c stallingContext) Err() error {
	c.stall()
	return c.Context.Err()
}

// workingBytes allows for the free pages that commits need even if nothing reads.
const workingBytes = 1 << 20

// commitWithin calls commit n times. It fails as soon as the pages of store.db that the newest state does not use
// exceed one copy of the state before the first call.
func commitWithin(t *testing.T, s *Store, n int, commit func(i int)) {
	t.Helper()
	before, _, err := pageBytes(s.db.Path())
	must(t, err)
	var unused uint64
	for i := range n {
		commit(i)
		if (i+1)%100 != 0 {
			continue
		}
		_, unused, err = pageBytes(s.db.Path())
		must(t, err)
		if unused > before+workingBytes {
			t.Fatalf("%d KiB are unused after %d commits, and the reader needs at most %d KiB", unused>>10, i+1,
				before>>10)
		}
	}
	t.Logf("%d KiB are unused after %d commits, and the reader needs at most %d KiB", unused>>10, n, before>>10)
}

// Each read stalls inside its transaction for thousands of commits, and must still see the state that it began with.
func TestALongReadKeepsOnlyItsOwnPages(t *testing.T) {
	testtier.Integration(t)
	scan := func(t *testing.T, v state.Scanner, want map[string][]byte, stall func()) error {
		t.Helper()
		want = maps.Clone(want)
		return v.Scan([]byte(state.PrefixChain), nil, func(key, value []byte) bool {
			stall()
			if !bytes.Equal(value, want[string(key)]) {
				t.Fatalf("%q is %x, want %x", key, value, want[string(key)])
			}
			return true
		})
	}
	for name, read := range map[string]func(t *testing.T, s *Store, c *crowd, stall func()){
		"backup": func(t *testing.T, s *Store, _ *crowd, stall func()) {
			var copied bytes.Buffer
			got, err := s.copyDB(stallingContext{t.Context(), stall},
				func(_ string, _ int64, content func(io.Writer) error) error { return content(&copied) })
			must(t, err)
			if got.blocks >= s.tip.blocks {
				t.Errorf("the copy has %d of %d blocks, want only those before the stall", got.blocks, s.tip.blocks)
			}
			path := filepath.Join(t.TempDir(), dbName)
			must(t, os.WriteFile(path, copied.Bytes(), 0o600))
			must(t, checkPages(path))
		},
		"snapshot": func(t *testing.T, s *Store, c *crowd, stall func()) {
			must(t, s.Pin(func(p *Pinned) error { return scan(t, p, c.want, stall) }))
		},
		"deferred check": func(t *testing.T, s *Store, _ *crowd, stall func()) {
			s.unchecked = true
			must(t, s.CheckIndex(stallingContext{t.Context(), stall}))
		},
		"scan": func(t *testing.T, s *Store, c *crowd, stall func()) {
			must(t, scan(t, s, c.want, stall))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := mustOpen(t, t.TempDir(), Options{CopyPatience: time.Hour, disk: newBreakingDisk(0, lost)})
			s.db.NoSync = true
			c := newCrowd(t, s, 5000)
			commit := func(int) { must(t, s.Commit(c.batch(c.next(8)))) }
			var stalled sync.Once
			read(t, s, c, func() {
				stalled.Do(func() { commitWithin(t, s, 3000, commit) })
			})
			wantState(t, s, c.want)
		})
	}
}

// putValue commits one value, and nothing else but the tip.
func putValue(t *testing.T, s *Store, key int, value []byte) {
	t.Helper()
	must(t, s.update(func(tx *bbolt.Tx) error {
		must(t, putState(tx, []state.Write{{Key: fmt.Appendf(nil, "s/%06d", key), Value: value}}, &s.tip))
		return s.tip.write(tx)
	}))
}

// A page is reused during a read even if its allocation is old enough to be forgotten.
func TestRarelyWrittenPagesAreReusedDuringALongRead(t *testing.T) {
	testtier.Integration(t)
	const values, round = 100, 2 * allocationsKept
	s := mustOpen(t, t.TempDir(), Options{})
	s.db.NoSync = true
	large := make([]byte, 32<<10)
	for key := range values {
		putValue(t, s, key, large)
	}
	reader, err := s.db.Begin(false)
	must(t, err)
	defer reader.Rollback()
	commitWithin(t, s, round+2*values, func(i int) {
		if key := i % round; key < values {
			putValue(t, s, key, large)
		} else {
			must(t, s.update(s.tip.write))
		}
	})
}

// Readers of any age, which overlap in any way, keep every page of their state while commits reuse the others.
func TestOverlappingReadersKeepTheirPages(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	s := mustOpen(t, t.TempDir(), Options{})
	s.db.NoSync = true
	file, err := os.Open(s.db.Path())
	must(t, err)
	defer file.Close()
	type openRead struct {
		meta boltMeta
		tx   *bbolt.Tx
	}
	var reads [6]openRead
	defer func() {
		for _, r := range reads {
			if r.tx != nil {
				_ = r.tx.Rollback()
			}
		}
	}()
	for i := range 2000 {
		putValue(t, s, random.IntN(1+i/20), make([]byte, 1+random.IntN(6000))) // the file keeps growing
		for slot := range reads {
			r := &reads[slot]
			if random.IntN(8<<slot) != 0 {
				continue
			}
			if r.tx == nil {
				r.meta, r.tx, err = s.pin(file)
				must(t, err)
				continue
			}
			walk, err := walkPages(file, r.meta, nil)
			if err != nil || len(walk.problems) > 0 {
				t.Fatalf("the state of transaction %d after commit %d: %v, %v", r.meta.txid, i, err, walk.problems)
			}
			must(t, r.tx.Rollback())
			r.tx = nil
		}
	}
	must(t, checkPages(s.db.Path()))
}
