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

// A block of a few hundred measurements changes two values for each of its meters, and
// so nearly each page of store.db that holds such values: a few hundred searches in
// bbolt and a hundred pages. The next block changes the same pages again. So a block's
// writes are kept one behind the other first, in the block's own transaction as ever, and
// each sixteenth block brings those of all of them where they belong, each key once (ADR 22).
//
// Invariants:
//   - tableChanges has the writes of the newest commits, in tip.changes values and in
//     their order; the tables of the state have all those before.
//   - hot has the newest value of each key in tableChanges: a read by key finds it there,
//     and needs to look at no such table.

// mergedTogether is how many blocks write the state's tables once.
const mergedTogether = 16

// mergedAtOnceBytes is the size from which a block's writes go straight to the state's tables. Such a block has many
// statements, whose values the next block does not write again, and sixteen of them would make one commit too long.
const mergedAtOnceBytes = 1 << 20

func sizeOf(writes []state.Write) (size int) {
	for _, w := range writes {
		size += len(w.Key) + len(w.Value)
	}
	return size
}

// changesBytes is what a value of tableChanges has room for, its seal included: four fill a
// page. bbolt divides no page with fewer than five values, whatever their size, and writes a
// page again with each value that is added to it: one value for a whole block was written
// four to five times.
const changesBytes = 990

// encodeWrites is a value of tableChanges behind room for its seal: for each write the
// key and the value, each after its length as a varint. It takes as many writes as it has
// room for, at least one, and gives those that are left.
func encodeWrites(writes []state.Write) (value []byte, left []state.Write) {
	b := room(changesBytes - sealBytes)
	for i, w := range writes {
		if i > 0 && len(b)+len(w.Key)+len(w.Value)+2*binary.MaxVarintLen16 > changesBytes {
			return b, writes[i:]
		}
		b = append(binary.AppendUvarint(b, uint64(len(w.Key))), w.Key...)
		b = append(binary.AppendUvarint(b, uint64(len(w.Value))), w.Value...)
	}
	return b, nil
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

// eachChange visits all writes in tableChanges, the newest of a key last. What it gives
// is valid during the transaction.
func eachChange(tx *bbolt.Tx, visit func(w state.Write)) error {
	b := tx.Bucket([]byte(tableChanges))
	if b == nil {
		return nil // a store of an earlier version has none
	}
	c := b.Cursor()
	for key, sealed := c.First(); key != nil; key, sealed = c.Next() {
		value, err := tableChanges.open(key, sealed)
		if err != nil {
			return err
		}
		if err := eachWrite(key, value, visit); err != nil {
			return err
		}
	}
	return nil
}

// changesUnder is the newest value of each key under a prefix, from a first one, that
// tableChanges has, in key order.
func changesUnder(tx *bbolt.Tx, prefix, start []byte) (*changes, error) {
	newest := make(map[string][]byte)
	err := eachChange(tx, func(w state.Write) {
		if bytes.HasPrefix(w.Key, prefix) && bytes.Compare(w.Key, start) >= 0 {
			newest[string(w.Key)] = w.Value
		}
	})
	return &changes{inOrder(newest)}, err
}

// changes are the writes that a scan has still to come to, in key order.
type changes struct{ writes []state.Write }

// among is a visit of the values in the tables that lets these come where they belong,
// and instead of those that they replace.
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

// before visits those below a key, or all that are left without one, until visit
// returns false.
func (c *changes) before(limit []byte, visit func(key, value []byte) bool) (goOn bool) {
	for len(c.writes) > 0 && (limit == nil || bytes.Compare(c.writes[0].Key, limit) < 0) {
		w := c.writes[0]
		if c.writes = c.writes[1:]; !visit(w.Key, w.Value) {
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

// loadChanges puts the writes in tableChanges where reads look for them.
func (s *Store) loadChanges() error {
	return view(s.db, func(tx *bbolt.Tx) error {
		return eachChange(tx, func(w state.Write) {
			s.hot.write([]state.Write{{Key: clone(w.Key), Value: clone(w.Value)}})
		})
	})
}

// putWrites keeps what blocks change in the state: together for now, or where it
// belongs, with all that was kept before.
func putWrites(tx *bbolt.Tx, blocks []Block, t *tip) error {
	if len(blocks) == 0 {
		return nil
	}
	height, left := blocks[0].Ref.Height, blocks[0].Writes
	if len(blocks) > 1 || (height+1)%mergedTogether == 0 || sizeOf(left) > mergedAtOnceBytes {
		return merge(tx, blocks, t)
	}
	changes, err := tableChanges.in(tx)
	if err != nil {
		return err
	}
	var next uint64
	if last, _ := changes.Cursor().Last(); last != nil {
		next = binary.BigEndian.Uint64(last) + 1
	}
	for ; len(left) > 0; next++ {
		var value []byte
		value, left = encodeWrites(left)
		if err := tableChanges.put(changes, number(next), value); err != nil {
			return err
		}
		t.changes++
	}
	// An earlier program may have to go on here. It puts one value for each block, under its
	// height, unless there are as many as it merges.
	if next > height+1 && t.changes+1 < mergedTogether {
		return merge(tx, blocks, t)
	}
	return nil
}

// merge writes the state's tables: what blocks change on top of all in tableChanges.
func merge(tx *bbolt.Tx, blocks []Block, t *tip) error {
	newest := make(map[string][]byte)
	if err := eachChange(tx, func(w state.Write) { newest[string(w.Key)] = w.Value }); err != nil {
		return err
	}
	for i := range blocks {
		for _, w := range blocks[i].Writes {
			newest[string(w.Key)] = w.Value
		}
	}
	if err := putState(tx, inOrder(newest), t); err != nil || t.changes == 0 {
		return err
	}
	t.changes = 0
	if err := tx.DeleteBucket([]byte(tableChanges)); err != nil {
		return fmt.Errorf("empty table %s: %w", tableChanges, err)
	}
	_, err := tx.CreateBucket([]byte(tableChanges))
	return err
}
