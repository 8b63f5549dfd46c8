package storage

import (
	"bytes"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/state"
)

// ErrInterrupted means that a pinned state was given up, because a commit had to wait for it.
var ErrInterrupted = errors.New("reading the state was interrupted by a commit")

// Pinned is the state after one block. It stays unchanged while commits continue, and can be advanced in memory. It
// implements state.Scanner, without blocks, records, or pages of counters in scans. Only one goroutine may use it.
type Pinned struct {
	tx      *bbolt.Tx
	copying *dbCopying
	height  uint64
	newer   map[string][]byte // values that are not in the state tables
}

// Pin calls f with the newest state. Like the copy for a backup, it holds a read transaction, so f must not wait for
// long and must stop once Err returns an error. f must not read the store in any other way.
func (s *Store) Pin(f func(*Pinned) error) error {
	s.copies.Lock()
	defer s.copies.Unlock()
	copying := new(dbCopying)
	return s.reading(copying, func(tx *bbolt.Tx) error {
		return guarded(func() error {
			t, err := readTip(tx)
			if err != nil {
				return err
			}
			p := &Pinned{tx: tx, copying: copying, height: t.blocks - 1, newer: make(map[string][]byte)}
			if err := eachChange(tx, true, func(w state.Write) { p.newer[string(w.Key)] = w.Value }); err != nil {
				return err
			}
			return f(p)
		})
	})
}

// Height returns the block that the state follows.
func (p *Pinned) Height() uint64 { return p.height }

// Advance applies the writes of the next block.
func (p *Pinned) Advance(writes []state.Write) {
	for _, w := range writes {
		p.newer[string(w.Key)] = w.Value
	}
	p.height++
}

// Err returns ErrInterrupted if a commit is waiting for the state to be released.
func (p *Pinned) Err() error {
	if p.copying.waited.Load() {
		return ErrInterrupted
	}
	return nil
}

// Get implements state.View. The value is valid until Pin returns.
func (p *Pinned) Get(key []byte) ([]byte, error) {
	if value, ok := p.newer[string(key)]; ok {
		return value, nil
	}
	return stateValue(p.tx, key)
}

// Scan implements state.Scanner.
func (p *Pinned) Scan(prefix, from []byte, visit func(key, value []byte) bool) error {
	b, err := tableState.in(p.tx)
	if err != nil {
		return err
	}
	start := []byte(max(string(prefix), string(from)))
	newer := new(changes)
	for _, w := range inOrder(p.newer) {
		if bytes.HasPrefix(w.Key, prefix) && bytes.Compare(w.Key, start) >= 0 {
			newer.writes = append(newer.writes, w)
		}
	}
	merged, c := newer.among(visit), b.Cursor()
	for key, sealed := c.Seek(start); key != nil && bytes.HasPrefix(key, prefix); key, sealed = c.Next() {
		if err := p.Err(); err != nil {
			return err
		}
		value, err := openState(p.tx, key, sealed)
		if err != nil || !merged(key, value) {
			return err
		}
	}
	newer.before(nil, visit)
	return nil
}

// Block implements state.View. A Pinned has no blocks.
func (*Pinned) Block(uint64) (state.BlockRef, bool, error) { return state.BlockRef{}, false, nil }

// Record implements state.View. A Pinned has no records.
func (*Pinned) Record(index uint64) ([]byte, error) {
	return nil, fmt.Errorf("record %d of a pinned state: %w", index, ErrNotStored)
}
