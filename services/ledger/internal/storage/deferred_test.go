package storage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// crowd makes the blocks of many meters, and keeps the state that they must give.
type crowd struct {
	*maker
	pages []uint64 // the newest page of each meter
	want  map[string][]byte
}

// newCrowd commits one sample of each meter.
func newCrowd(t *testing.T, s *Store, meters int) *crowd {
	t.Helper()
	c := &crowd{maker: newMaker(t, testseed.New(t)), pages: make([]uint64, meters), want: map[string][]byte{}}
	for meter := range meters {
		c.sample(c.want, meter, 0)
	}
	must(t, s.Commit(c.batch(c.written(c.want), c.written(nil))))
	return c
}

func (c *crowd) sample(values map[string][]byte, meter int, page uint64) {
	id := fmt.Sprintf("meter-%06d", meter)
	values[state.ChainKey(id)], values[state.PageKey(id, page*state.CountersPerPage)] = c.bytes(46), c.bytes(40)
}

// next returns a block with samples of random meters, some of which begin a page or fill a gap in an old one.
func (c *crowd) next(samples int) Block {
	values := map[string][]byte{state.NodeKey(fmt.Sprint(c.random.IntN(9))): c.bytes(9)}
	for range samples {
		meter := c.random.IntN(len(c.pages))
		if c.random.IntN(8) == 0 {
			meter %= 5 // these meters have writes in many runs
			c.pages[meter] += c.random.Uint64N(2)
			values[state.PulseKey(fmt.Sprint(meter))] = c.bytes(20)
		}
		c.sample(values, meter, c.pages[meter]-min(c.pages[meter], c.random.Uint64N(2)))
	}
	maps.Copy(c.want, values)
	return c.written(values)
}

// wantState compares every way of reading the state with want.
func wantState(t *testing.T, s *Store, want map[string][]byte) {
	t.Helper()
	read := func(v state.Scanner, prefixes ...string) {
		for key, value := range want {
			if got, err := v.Get([]byte(key)); err != nil || !bytes.Equal(got, value) {
				t.Fatalf("%T: %q is %x (%v), want %x", v, key, got, err, value)
			}
		}
		for _, prefix := range prefixes {
			got, under := map[string][]byte{}, maps.Clone(want)
			maps.DeleteFunc(under, func(key string, _ []byte) bool { return !strings.HasPrefix(key, prefix) })
			must(t, v.Scan([]byte(prefix), nil, func(key, value []byte) bool {
				got[string(key)] = clone(value)
				return true
			}))
			if !maps.EqualFunc(got, under, bytes.Equal) {
				t.Fatalf("%T: the %d values under %q differ from the %d written", v, len(got), prefix, len(under))
			}
		}
	}
	read(s, "", "h/", "k/meter-0000", "m/", "n/", "p")
	read(s.Pending())
	must(t, s.Pin(func(p *Pinned) error { read(p, "k/", "m/"); return nil }))
	mustVerify(t, s)
}

func TestDeferredCountersAreStateLikeOther(t *testing.T) {
	testtier.Integration(t)
	const meters = 3000
	dir := t.TempDir()
	s := mustOpen(t, dir, small())
	c := newCrowd(t, s, meters)
	sweeps := 0
	for round := range 12 {
		for range 40 + c.random.IntN(mergedTogether) {
			blocks, from := []Block{c.next(c.random.IntN([]int{24, 24, 2, 90}[round%4]))}, s.sweepFrom
			if c.random.IntN(12) == 0 {
				blocks = append(blocks, c.next(9))
			}
			must(t, s.Commit(c.batch(blocks...)))
			if !bytes.Equal(from, s.sweepFrom) {
				sweeps++
			}
			if len(blocks) > 1 && s.tip.changes > meters/metersPerRow {
				t.Fatalf("%d rows remain after a merge", s.tip.changes)
			}
			must(t, view(s.db, func(tx *bbolt.Tx) error {
				keys := map[string][]byte{}
				err := eachChange(tx, true, func(w state.Write) { keys[string(w.Key)] = w.Value })
				if !maps.EqualFunc(keys, s.hot.unmerged, bytes.Equal) {
					t.Errorf("the %d unmerged values in memory differ from the %d on disk", len(s.hot.unmerged), len(keys))
				}
				return err
			}))
		}
		if round%3 == 1 {
			must(t, s.Close())
			if round%2 == 0 {
				tamper(t, dir, func(tx *bbolt.Tx) error { // a merge of all rows leaves the same state
					tip, err := readTip(tx)
					_, failed := merge(tx, nil, &tip)
					return errors.Join(err, failed, tip.write(tx))
				})
			}
			s = mustOpen(t, dir, small())
		}
		wantState(t, s, c.want)
	}
	if sweeps == 0 {
		t.Error("no sweep took place")
	}
}

// Merging every sixteen blocks would write more than one page for each sample.
func TestScatteredCountersSharePages(t *testing.T) {
	testtier.Integration(t)
	const blocks, samples = 30 * mergedTogether, 25
	counter := &countingDisk{}
	s := mustOpen(t, t.TempDir(), Options{disk: counter})
	c := newCrowd(t, s, 40_000)
	counter.pages = 0
	for range blocks / mergedTogether {
		var batch []Block
		for range mergedTogether {
			batch = append(batch, c.next(samples))
		}
		must(t, s.Commit(c.batch(batch...)))
	}
	if counter.pages > blocks*samples/2 {
		t.Errorf("%d samples wrote %d pages", blocks*samples, counter.pages)
	}
}
