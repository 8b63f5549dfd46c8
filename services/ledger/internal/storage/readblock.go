package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"
)

// frames returns a reader for the store's frames. Single reads set the argument, to reuse groups that other readers
// have unpacked.
func (s *reader) frames(shared bool) frames {
	return frames{dir: s.dir, packed: &s.packed, shared: shared, store: s}
}

// eachFrame calls f with the places of a block's frames, in order.
func (s *reader) eachFrame(b *blockValue, f func(i int, p placed, r *frames) error) error {
	r := s.frames(false) // a walk uses each group once
	defer r.close()
	var failed error
	err := b.place(func(i int, p placed) bool {
		failed = f(i, p, &r)
		return failed == nil
	})
	_, failed = sound(nil, b.ref.Height, failed)
	return errors.Join(err, failed)
}

// sound returns b if err is nil. Otherwise it discards b and adds the height to the error.
func sound(b []byte, height uint64, err error) ([]byte, error) {
	if err == nil {
		return b, nil
	}
	if lost, ok := errors.AsType[*DataLossError](err); ok && lost.Height == None {
		lost.Height = int64(height)
	}
	return nil, err
}

// withBlock calls f with the block at a height, and with its leaves if they are in memory. The arguments are valid
// only during the call.
func (s *reader) withBlock(r *recent, height uint64, f func(b *blockValue, leaves [][]byte) error) error {
	if height >= r.tip.blocks {
		return fmt.Errorf("block %d of %d: %w", height, r.tip.blocks, ErrNotStored)
	}
	if height < s.base.Height {
		return incomplete(s.base.Height)
	}
	if b := r.block(height); b != nil {
		return f(&b.value, b.leaves)
	}
	return view(s.db, func(tx *bbolt.Tx) error {
		b, err := readBlock(tx, height)
		if err != nil {
			return err
		}
		return f(&b, nil)
	})
}

// withBlockOf is like withBlock, for the block that contains a leaf.
func (s *reader) withBlockOf(index uint64, f func(b *blockValue, leaves [][]byte) error) error {
	r := s.recent.Load()
	if index >= r.tip.size {
		return fmt.Errorf("record %d of %d: %w", index, r.tip.size, ErrNotStored)
	}
	if index < s.base.FirstIndex {
		return incomplete(s.base.Height)
	}
	if b := r.blockOf(index); b != nil {
		return f(&b.value, b.leaves)
	}
	return view(s.db, func(tx *bbolt.Tx) error {
		height, err := heightOf(tx, index)
		if err != nil {
			return err
		}
		b, err := readBlock(tx, height)
		if err != nil {
			return err
		}
		if index < b.ref.FirstIndex || index >= b.ref.Size {
			return tableBlocks.damage(number(height), fmt.Sprintf("it spans leaves %d to %d and was found for %d",
				b.ref.FirstIndex, b.ref.Size, index))
		}
		return f(&b, nil)
	})
}

// copyBlock returns a block that remains valid after the transaction. leaves is nil unless the leaves are in
// memory.
func (s *reader) copyBlock(height uint64) (value blockValue, leaves [][]byte, err error) {
	r := s.recent.Load()
	if b := r.block(height); b != nil {
		return b.value, b.leaves, nil
	}
	if height >= r.tip.blocks {
		return value, nil, fmt.Errorf("block %d of %d: %w", height, r.tip.blocks, ErrNotStored)
	}
	if height < s.base.Height {
		return value, nil, incomplete(s.base.Height)
	}
	err = view(s.db, func(tx *bbolt.Tx) error {
		value, err = readBlock(tx, height)
		value.detach()
		return err
	})
	return value, nil, err
}

// detach copies a block's lists out of its transaction.
func (b *blockValue) detach() {
	b.hashes = clone(b.hashes)
	b.nodes = clone(b.nodes)
	b.places = clone(b.places)
	b.cosignature = clone(b.cosignature)
}

func readBlock(tx *bbolt.Tx, height uint64) (blockValue, error) {
	b, err := tableBlocks.get(tx, number(height))
	if err == nil && b == nil && tx.Bucket([]byte(tableColdBlocks)) != nil {
		if b, err = tableColdBlocks.get(tx, number(height)); b != nil {
			return decodeColdBlock(height, b)
		}
	}
	if err != nil {
		return blockValue{}, err
	}
	return decodeBlock(height, b) // a missing value is rejected as too short
}

// heightOf finds the last block whose first index is at most the given index.
func heightOf(tx *bbolt.Tx, index uint64) (uint64, error) {
	b, err := tableFirsts.in(tx)
	if err != nil {
		return 0, err
	}
	want := number(index)
	c := b.Cursor()
	key, sealed := c.Seek(want)
	switch {
	case key == nil:
		key, sealed = c.Last()
	case !bytes.Equal(key, want):
		key, sealed = c.Prev()
	}
	if key == nil {
		return 0, tableFirsts.damage(want, "no block begins at or before this leaf")
	}
	value, err := tableFirsts.open(key, sealed)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, tableFirsts.damage(key, fmt.Sprintf("the value has %d bytes, want 8", len(value)))
	}
	return binary.BigEndian.Uint64(value), nil
}
