// Package trie implements the authenticated map behind the register: a binary Patricia trie with Merkle hashes.
//
// Source: docs/formats.md, "The register".
//
// The leaves are the entries in key order. A branch holds a split key: all keys below the split are on its left,
// and all others on its right. The shape depends only on the set of keys, so every replica computes the same root
// whatever the order of the updates.
//
// Nodes are immutable. An update appends the nodes that it creates to new chunks and refers to unchanged nodes at
// their existing positions. Every earlier root therefore stays readable, and the host's database sees only sequential
// writes. The position of a node is not hashed and is not part of the ledger's format.
package trie

import (
	"math"
	"math/bits"
	"sort"

	"github.com/lacre-metrology/lacre/core/digest"
)

// Entry is a key and the digest of its value.
type Entry struct {
	Key   string
	Value digest.Digest // see ValueDigest
}

// The trie reads a key as nine bits for each byte: a one, then the byte's bits from the most significant. Zeros
// follow the last byte. A key therefore sorts before any longer key that starts with it, as strings do.
const bitsPerByte = 9

// noBit is the result of firstDifference for equal keys.
const noBit = math.MaxInt

// firstDifference returns the position of the first bit in which two keys differ.
func firstDifference(a, b string) int {
	shorter := min(len(a), len(b))
	for i := range shorter {
		if a[i] != b[i] {
			return bitsPerByte*i + 1 + bits.LeadingZeros8(a[i]^b[i])
		}
	}
	if len(a) == len(b) {
		return noBit
	}
	return bitsPerByte * shorter
}

// splitAt returns the smallest key that has the same bits as key up to and including the given position. The bit at
// that position must be set in key.
func splitAt(key string, bit int) string {
	split := []byte(key[:bit/bitsPerByte+1])
	split[len(split)-1] &^= 0xff >> (bit % bitsPerByte)
	return string(split)
}

// splitBit returns the position of the last set bit of a split key, which is the position that was passed to splitAt.
func splitBit(split string) int {
	last := len(split) - 1
	return bitsPerByte*last + 8 - bits.TrailingZeros8(split[last])
}

// Update sets entries in the trie at root, which is the zero Ref for an empty trie. The entries are sorted by key,
// each key appears once, and no key is empty. Update returns the new root and a list of chunks. The caller must store
// each chunk under the given version and its position in that list. No earlier update may have used that version.
func Update(store Store, root Ref, version uint64, entries []Entry, layout Layout) (Ref, [][]byte, error) {
	u := updater{reader: newReader(store), writer: writer{layout: layout, version: version}}
	root, err := u.merge(root, entries, 0)
	return root, u.chunks, err
}

type updater struct {
	*reader
	writer
}

// merge returns a subtree that contains the entries and the other keys of the given existing
// subtree.
func (u *updater) merge(at Ref, entries []Entry, depth int) (Ref, error) {
	if len(entries) == 0 {
		return at, nil
	}
	if at.Hash.IsZero() {
		return u.build(entries), nil
	}
	n, err := u.node(at, depth)
	if err != nil {
		return Ref{}, err
	}
	first, last := entries[0].Key, entries[len(entries)-1].Key
	bit := min(firstDifference(n.key, first), firstDifference(n.key, last))
	split := n.key
	left := n.left
	right := n.right
	switch {
	case n.leaf && bit == noBit:
		return u.leaf(entries[0]), nil
	case n.leaf || bit < splitBit(n.key):
		// Some entries are outside this subtree, which becomes a child of a new branch.
		split = splitAt(max(n.key, last), bit)
		left = at
		right = Ref{}
		if n.key >= split {
			left, right = right, left
		}
	}
	below, rest := cut(entries, split)
	if left, err = u.merge(left, below, depth+1); err != nil {
		return Ref{}, err
	}
	if right, err = u.merge(right, rest, depth+1); err != nil {
		return Ref{}, err
	}
	return u.branch(split, left, right), nil
}

// build returns a new subtree of at least one entry.
func (u *updater) build(entries []Entry) Ref {
	if len(entries) == 1 {
		return u.leaf(entries[0])
	}
	last := entries[len(entries)-1].Key
	split := splitAt(last, firstDifference(entries[0].Key, last))
	below, rest := cut(entries, split)
	return u.branch(split, u.build(below), u.build(rest))
}

func cut(entries []Entry, split string) (below, rest []Entry) {
	at := sort.Search(len(entries), func(i int) bool { return entries[i].Key >= split })
	return entries[:at], entries[at:]
}
