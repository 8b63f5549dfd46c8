// Package statetest provides a complete in-memory Lacre network for tests: keys, a store that implements
// state.View, certificates, statements, meters and endorsed measurements. Keys are derived from names, so a test
// produces the same bytes on every run, except for P-256 signatures, which are randomised.
//
// Source: package state. This package takes the same steps as a ledger replica and its clients, without their
// services.
package statetest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Store is a ledger in memory: a state.View, the tree and all leaves.
type Store struct {
	Values map[string][]byte
	Leaves [][]byte
	Hashes []digest.Digest
	Blocks []state.BlockRef
	tree   *tlog.Range
	// Fail, if set, is called before each read, and the read fails with any error that it returns. Its argument is a
	// state key, or the word "block" or "record".
	Fail func(key string) error
}

// NewStore returns an empty store, without a genesis block.
func NewStore() *Store {
	return &Store{Values: make(map[string][]byte), tree: tlog.NewRange()}
}

// Head returns the newest block.
func (s *Store) Head() state.BlockRef { return s.Blocks[len(s.Blocks)-1] }

// Apply appends a sealed block and returns its reference with the root.
func (s *Store) Apply(b *state.Sealed) state.BlockRef {
	s.tree.Append(b.LeafHashes...)
	s.Leaves = append(s.Leaves, b.Records...)
	s.Hashes = append(s.Hashes, b.LeafHashes...)
	for _, w := range b.Writes {
		s.Values[string(w.Key)] = slices.Clone(w.Value)
	}
	ref := b.Complete(s.tree.Root())
	s.Blocks = append(s.Blocks, ref)
	return ref
}

// BlockLeaves returns the leaves of a block, with the header as the last leaf.
func (s *Store) BlockLeaves(height uint64) [][]byte {
	ref := s.Blocks[height]
	return s.Leaves[ref.FirstIndex:ref.Size]
}

// Clone returns an independent copy.
func (s *Store) Clone() *Store {
	c := NewStore()
	c.tree = s.tree.Clone()
	c.Leaves = slices.Clone(s.Leaves)
	c.Hashes = slices.Clone(s.Hashes)
	c.Blocks = slices.Clone(s.Blocks)
	maps.Copy(c.Values, s.Values)
	return c
}

// Digest returns a digest of all state values.
func (s *Store) Digest() digest.Digest { return state.DigestWrites(s.Writes()) }

func (s *Store) failing(key string) error {
	if s.Fail == nil {
		return nil
	}
	return s.Fail(key)
}

// Get implements state.View.
func (s *Store) Get(key []byte) ([]byte, error) {
	if err := s.failing(string(key)); err != nil {
		return nil, err
	}
	return s.Values[string(key)], nil
}

// Scan implements state.Scanner.
func (s *Store) Scan(prefix, from []byte, visit func(key, value []byte) bool) error {
	for _, w := range s.Writes() {
		if bytes.HasPrefix(w.Key, prefix) && bytes.Compare(w.Key, from) >= 0 && !visit(w.Key, w.Value) {
			break
		}
	}
	return s.failing(string(prefix))
}

// Block implements state.View.
func (s *Store) Block(height uint64) (state.BlockRef, bool, error) {
	if err := s.failing("block"); err != nil {
		return state.BlockRef{}, false, err
	}
	if height >= uint64(len(s.Blocks)) {
		return state.BlockRef{}, false, nil
	}
	return s.Blocks[height], true, nil
}

// Record implements state.View.
func (s *Store) Record(index uint64) ([]byte, error) {
	if err := s.failing("record"); err != nil {
		return nil, err
	}
	if index >= uint64(len(s.Leaves)) {
		return nil, fmt.Errorf("leaf %d of %d", index, len(s.Leaves))
	}
	return s.Leaves[index], nil
}

// nodeMap is a tree's nodes.
type nodeMap map[tlog.NodeID]digest.Digest

func (m nodeMap) Node(id tlog.NodeID) (digest.Digest, error) { return m[id], nil }

// Nodes returns the nodes of the newest tree.
func (s *Store) Nodes() tlog.Nodes {
	nodes := nodeMap{}
	tlog.NewRange().AppendVisit(s.Hashes, func(id tlog.NodeID, h digest.Digest) { nodes[id] = h })
	return nodes
}

// Writes returns all state values, sorted by key.
func (s *Store) Writes() []state.Write {
	keys := slices.Sorted(maps.Keys(s.Values))
	writes := make([]state.Write, len(keys))
	for i, k := range keys {
		writes[i] = state.Write{Key: []byte(k), Value: s.Values[k]}
	}
	return writes
}
