package storage

import (
	"bytes"
	"errors"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/state"
)

// Among a million meters, nearly every counter that sixteen blocks change is on a different page of store.db. A merge
// therefore defers counters: it puts them back into tableChanges as one sorted run. When the table is full, a sweep
// moves one range of keys from all runs to the state tables, so that each page receives many writes at once (ADR 22).
//
// Invariants:
//   - The key of a deferred row is a positive multiple of deferredStep. Every other row follows the last deferred one.
//   - A sweep removes all writes of a key or none. So the newest write in the table is still the key's value.

const (
	deferredStep = 1 << 32
	// metersPerRow sets the size of the table. A row has the counters of about eight samples, so the table holds one
	// sample for every eighth meter.
	metersPerRow = 64
	// maxDeferredRows bounds the table at 32 MiB, because its writes are also kept in memory.
	maxDeferredRows = 32 << 10
	// sweptShare is the inverse of the part of a full table that one sweep removes.
	sweptShare = 8
)

// counterPrefixes are the state keys that a meter's samples and heartbeats write.
var counterPrefixes = [][]byte{[]byte(state.PrefixPulse), []byte(state.PrefixChain), []byte(state.PrefixPage)}

// hasCounters reports whether a counter's key can begin with prefix.
func hasCounters(prefix []byte) bool {
	return slices.ContainsFunc(counterPrefixes, func(p []byte) bool {
		return bytes.HasPrefix(prefix, p) || bytes.HasPrefix(p, prefix)
	})
}

// afterDeferred returns the lowest key that a row of tableChanges has if it is not deferred.
func afterDeferred(b *bbolt.Bucket) uint64 {
	if next := nextRow(b); next > deferredStep {
		return next - next%deferredStep + 1
	}
	return 0
}

// mergeOrDefer is like merge, but defers the counters if the ledger has many meters.
func (s *writer) mergeOrDefer(tx *bbolt.Tx, blocks []Block, t *tip) (merged []state.Write, err error) {
	b, err := tableChanges.in(tx)
	if err != nil {
		return nil, err
	}
	limit, first := int(min(t.pages/metersPerRow, maxDeferredRows)), afterDeferred(b)
	if limit < 2*mergedTogether || first > 1<<63 { // after a merge, the keys begin at 0 again
		return merge(tx, blocks, t)
	}
	writes, rows, err := newestWrites(b, first, blocks)
	if err != nil {
		return nil, err
	}
	var counters []state.Write
	for _, w := range writes {
		if hasCounters(w.Key) {
			counters = append(counters, w)
		} else {
			merged = append(merged, w)
		}
	}
	if sizeOf(counters) > limit*changesBytes { // these blocks alone write to each page several times
		return merge(tx, blocks, t)
	}
	for _, key := range rows {
		err = errors.Join(err, b.Delete(key))
		t.changes--
	}
	err = errors.Join(err, appendRows(b, counters, (first/deferredStep+1)*deferredStep, deferredStep, t))
	for err == nil && int(t.changes) > limit {
		var swept []state.Write
		swept, s.sweepFrom, err = sweep(b, s.sweepFrom, int(t.changes)-limit+limit/sweptShare, t)
		merged = append(merged, swept...)
	}
	if err == nil {
		err = putState(tx, merged, t)
	}
	return merged, err
}

// sweep removes the writes of a range of keys from tableChanges, and returns the newest of each key. The range begins
// at from, and is wide enough to fill about n rows. Its end is nil if it includes the highest key.
func sweep(b *bbolt.Bucket, from []byte, n int, t *tip) (swept []state.Write, end []byte, err error) {
	type row struct{ key, value, lowest, highest []byte }
	var rows []row
	var starts [][]byte
	if err := eachRow(b, 0, func(key, value []byte) error {
		r := row{key: key, value: value}
		err := eachWrite(key, value, func(w state.Write) {
			r.highest = w.Key
			if r.lowest == nil {
				r.lowest = w.Key
			}
		})
		rows = append(rows, r)
		if bytes.Compare(r.lowest, from) > 0 {
			starts = append(starts, r.lowest)
		}
		return err
	}); err != nil {
		return nil, nil, err
	}
	slices.SortFunc(starts, bytes.Compare)
	if n < len(starts) {
		end = clone(starts[n])
	}
	overlaps := func(lowest, highest []byte) bool {
		return bytes.Compare(highest, from) >= 0 && (end == nil || bytes.Compare(lowest, end) < 0)
	}
	newest := make(map[string][]byte)
	for _, r := range rows {
		if !overlaps(r.lowest, r.highest) {
			continue
		}
		kept := newSealBuffer(0)
		err = errors.Join(err, eachWrite(r.key, r.value, func(w state.Write) {
			if overlaps(w.Key, w.Key) {
				newest[string(w.Key)] = w.Value
			} else {
				kept = appendWrite(kept, w)
			}
		}))
		if len(kept) > sealBytes {
			err = errors.Join(err, tableChanges.put(b, r.key, kept))
		} else {
			err = errors.Join(err, b.Delete(r.key))
			t.changes--
		}
	}
	return inOrder(newest), end, err
}
