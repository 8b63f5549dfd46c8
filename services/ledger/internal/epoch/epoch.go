// Package epoch finds what was in force at a given height of a ledger. The state holds only the newest configuration
// and the previous one, but the blocks hold all of them.
//
// Source: architecture, rule C6 (a configuration is alone in its block, which both the new quorum and the previous
// one certify) and rule S6 (running digests).
package epoch

import (
	"fmt"
	"sort"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// First returns the first block that has the same digest as the block at a height. The callback selects the digest:
// either the configuration or the running digest of statements. These digests never return to an earlier value, so
// blocks with equal ones are consecutive.
func First(store *storage.Store, height uint64, of func(state.BlockRef) digest.Digest) (state.BlockRef, error) {
	last, err := BlockAt(store, height)
	if err != nil {
		return last, err
	}
	first := last
	sort.Search(int(height), func(h int) bool {
		if err != nil {
			return true
		}
		var ref state.BlockRef
		if ref, err = BlockAt(store, uint64(h)); err != nil || of(ref) != of(last) {
			return false
		}
		first = ref
		return true
	})
	return first, err
}

// ConfigBlock returns the block that contains the configuration in force at a height.
func ConfigBlock(store *storage.Store, height uint64) (state.BlockRef, error) {
	return First(store, height, func(b state.BlockRef) digest.Digest { return b.Config })
}

// BlockAt returns the block at a height, or storage.ErrNotStored if the height is above the head.
func BlockAt(store *storage.Store, height uint64) (state.BlockRef, error) {
	ref, ok, err := store.Block(height)
	if err == nil && !ok {
		err = fmt.Errorf("block %d: %w", height, storage.ErrNotStored)
	}
	return ref, err
}

// BlockOf returns the block that contains a record.
func BlockOf(store *storage.Store, index uint64) (state.BlockRef, error) {
	height, err := store.HeightOf(index)
	if err != nil {
		return state.BlockRef{}, err
	}
	return BlockAt(store, height)
}

// ConfigOf reads the configuration in a block, which is its first leaf.
func ConfigOf(store *storage.Store, block state.BlockRef) (*recordv1.NetworkConfig, error) {
	leaf, err := store.Record(block.FirstIndex)
	if err != nil {
		return nil, err
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return nil, err
	}
	message := new(recordv1.NetworkConfig)
	if err := record.Decode(r.GetStatement().GetPayload(), record.MaxBytes, message); err != nil {
		return nil, fmt.Errorf("configuration of block %d: %w", block.Height, err)
	}
	return message, nil
}

// Change returns the configuration that the block at a height contains, and the previous one. The replicas of both
// configurations certify the block (rule C6). Both results are nil for a block without a configuration, and the
// previous configuration is nil for the genesis block.
func Change(store *storage.Store, height uint64) (before, after *recordv1.NetworkConfig, err error) {
	block, err := BlockAt(store, height)
	if err != nil {
		return nil, nil, err
	}
	if height > 0 {
		last, err := BlockAt(store, height-1)
		if err != nil || last.Config == block.Config {
			return nil, nil, err
		}
		first, err := ConfigBlock(store, height-1)
		if err != nil {
			return nil, nil, err
		}
		if before, err = ConfigOf(store, first); err != nil {
			return nil, nil, err
		}
	}
	after, err = ConfigOf(store, block)
	return before, after, err
}
