package storage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/state"
	"go.etcd.io/bbolt"
)

// A block of a few hundred measurements changes two values per meter, and so touches nearly every page of store.db
// that holds such values. That costs a few hundred bbolt searches and a hundred pages, and the next block changes
// the same pages again. So a block's writes are first appended to tableChanges, still in the block's own
// transaction. Every sixteenth block merges the accumulated writes into the state tables, once per key (ADR 22).
//
// Invariants:
//   - tableChanges holds the newest writes of its keys, in order, in tip.changes rows. The state tables hold all
//     earlier writes. Counters may stay in the table for many merges (deferred.go).
//   - hot holds the newest value of each key in tableChanges, so a read by key never needs to consult that table.

// mergedTogether is the number of blocks whose writes are merged into the state tables at once.
const mergedTogether = 16

// mergedAtOnceBytes is the size at or above which a block's writes go straight to the state's tables. Such a block has
// many statements, whose values the next block does not write again, and sixteen such blocks would make one commit too
// long.
const mergedAtOnceBytes = 1 << 20

func sizeOf(writes []state.Write) (size int) {
	for _, w := range writes {
		size += len(w.Key) + len(w.Value)
	}
	return size
}

// changesBytes is the capacity of a value in tableChanges, including its seal. Four such values fill a page. bbolt
// never splits a page with fewer than five values, whatever their size, and rewrites the page whenever a value is
// added to it. A single value for a whole block would be written four to five times.
const changesBytes = 990

// encodeWrites encodes a value of tableChanges, preceded by space for its seal. Each write is a key and a value,
// both prefixed with a varint length. It encodes as many writes as fit, at least one, and returns the rest.
func encodeWrites(writes []state.Write) (value []byte, left []state.Write) {
	b := newSealBuffer(changesBytes - sealBytes)
	for i, w := range writes {
		if i > 0 && len(b)+len(w.Key)+len(w.Value)+2*binary.MaxVarintLen16 > changesBytes {
			return b, writes[i:]
		}
		b = appendWrite(b, w)
	}
	return b, nil
}

func appendWrite(b []byte, w state.Write) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(w.Key))), w.Key...)
	return append(binary.AppendUvarint(b, uint64(len(w.Value))), w.Value...)
}

// eachWrite visits the writes in a value of tableChanges; key and value alias it.
func eachWrite(key, b []byte, visit func(w state.Write)) error {
	next := func() (part []byte, ok bool) {
		n, used := binary.Uvarint(b)
		if used <= 0 || n == 0 || n > uint64(len(b)-used) {
			return nil, false
		}
		part, b = b[used:][:n:n], b[used+int(n):]
		return part, true
	}
	for len(b) > 0 {
		k, ok := next()
		v, also := next()
		if !ok || !also {
			return tableChanges.damage(key, fmt.Sprintf("the writes end %d bytes before the value", len(b)))
		}
		visit(state.Write{Key: k, Value: v})
	}
	return nil
}

// eachRow visits the rows of tableChanges in order, beginning at a key.
func eachRow(b *bbolt.Bucket, from uint64, visit func(key, value []byte) error) error {
	c := b.Cursor()
	for key, sealed := c.Seek(number(from)); key != nil; key, sealed = c.Next() {
		value, err := tableChanges.open(key, sealed)
		if err == nil {
			err = visit(key, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachChange visits the writes in tableChanges, the newest for each key last. The writes are valid only during the
// transaction.
func eachChange(tx *bbolt.Tx, withDeferred bool, visit func(w state.Write)) error {
	b := tx.Bucket([]byte(tableChanges))
	if b == nil {
		return nil // a store of an earlier version has no such table
	}
	var from uint64
	if !withDeferred {
		from = afterDeferred(b)
	}
	return eachRow(b, from, func(key, value []byte) error { return eachWrite(key, value, visit) })
}

// changesUnder returns, in key order, the newest value in tableChanges of each key that has the prefix and is at or
// after start.
func changesUnder(tx *bbolt.Tx, prefix, start []byte) (*changes, error) {
	newest := make(map[string][]byte)
	err := eachChange(tx, hasCounters(prefix), func(w state.Write) {
		if bytes.HasPrefix(w.Key, prefix) && bytes.Compare(w.Key, start) >= 0 {
			newest[string(w.Key)] = w.Value
		}
	})
	return &changes{inOrder(newest)}, err
}

// changes holds the writes that a scan has not reached yet, in key order.
type changes struct{ writes []state.Write }

// among wraps a callback for a scan of the state tables. The wrapper inserts the writes of c in key order and
// substitutes them for the values that they replace.
func (c *changes) among(visit func(key, value []byte) bool) func(key, value []byte) bool {
	return func(key, value []byte) bool {
		if !c.before(key, visit) {
			return false
		}
		if len(c.writes) > 0 && bytes.Equal(c.writes[0].Key, key) {
			value, c.writes = c.writes[0].Value, c.writes[1:]
		}
		return visit(key, value)
	}
}

// before visits the writes with keys below the given limit, or all remaining writes if limit is nil, until the
// callback returns false.
func (c *changes) before(limit []byte, visit func(key, value []byte) bool) (proceed bool) {
	for len(c.writes) > 0 && (limit == nil || bytes.Compare(c.writes[0].Key, limit) < 0) {
		w := c.writes[0]
		c.writes = c.writes[1:]
		if !visit(w.Key, w.Value) {
			return false
		}
	}
	return true
}

func inOrder(values map[string][]byte) []state.Write {
	writes := make([]state.Write, 0, len(values))
	for _, key := range slices.Sorted(maps.Keys(values)) {
		writes = append(writes, state.Write{Key: []byte(key), Value: values[key]})
	}
	return writes
}

// loadChanges loads the writes in tableChanges into hot, where reads look for them.
func (s *Store) loadChanges() error {
	return view(s.db, func(tx *bbolt.Tx) error {
		return eachChange(tx, true, func(w state.Write) {
			s.hot.write([]state.Write{{Key: clone(w.Key), Value: clone(w.Value)}})
		})
	})
}

// putWrites stores the state writes of blocks. It either appends them to tableChanges or merges them, with earlier
// changes, into the state tables. It returns what it merged; only the keys outlive the transaction.
func (s *writer) putWrites(tx *bbolt.Tx, blocks []Block, t *tip) (merged []state.Write, err error) {
	if len(blocks) == 0 {
		return nil, nil
	}
	height, writes := blocks[0].Ref.Height, blocks[0].Writes
	if len(blocks) > 1 || (height+1)%mergedTogether == 0 || sizeOf(writes) > mergedAtOnceBytes {
		return s.mergeOrDefer(tx, blocks, t)
	}
	changes, err := tableChanges.in(tx)
	if err != nil {
		return nil, err
	}
	return nil, appendRows(changes, writes, nextRow(changes), 1, t)
}

func nextRow(b *bbolt.Bucket) uint64 {
	if last, _ := b.Cursor().Last(); last != nil {
		return binary.BigEndian.Uint64(last) + 1
	}
	return 0
}

// appendRows adds writes to tableChanges, in rows whose keys begin at next and differ by step.
func appendRows(b *bbolt.Bucket, writes []state.Write, next, step uint64, t *tip) error {
	for ; len(writes) > 0; next += step {
		var value []byte
		value, writes = encodeWrites(writes)
		if err := tableChanges.put(b, number(next), value); err != nil {
			return err
		}
		t.changes++
	}
	return nil
}

// newestWrites returns the newest write of each key, in key order, from the rows of tableChanges that begin at a key
// and from blocks. It also returns the keys of those rows.
func newestWrites(b *bbolt.Bucket, from uint64, blocks []Block) (writes []state.Write, rows [][]byte, err error) {
	newest := make(map[string][]byte)
	err = eachRow(b, from, func(key, value []byte) error {
		rows = append(rows, key)
		return eachWrite(key, value, func(w state.Write) { newest[string(w.Key)] = w.Value })
	})
	for i := range blocks {
		for _, w := range blocks[i].Writes {
			newest[string(w.Key)] = w.Value
		}
	}
	return inOrder(newest), rows, err
}

// merge writes everything in tableChanges, overlaid with the writes of blocks, to the state tables, and returns it.
func merge(tx *bbolt.Tx, blocks []Block, t *tip) (merged []state.Write, err error) {
	b, err := tableChanges.in(tx)
	if err != nil {
		return nil, err
	}
	if merged, _, err = newestWrites(b, 0, blocks); err != nil {
		return nil, err
	}
	if err := putState(tx, merged, t); err != nil || t.changes == 0 {
		return merged, err
	}
	t.changes = 0
	if err := tx.DeleteBucket([]byte(tableChanges)); err != nil {
		return nil, fmt.Errorf("empty table %s: %w", tableChanges, err)
	}
	_, err = tx.CreateBucket([]byte(tableChanges))
	return merged, err
}
