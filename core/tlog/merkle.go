package tlog

import (
	"crypto/sha256"
	"fmt"
	"math/bits"

	"github.com/lacre-metrology/lacre/core/digest"
)

// LeafHash returns the RFC 6962 hash of a leaf: SHA-256(0x00 || record).
func LeafHash(record []byte) digest.Digest {
	h := sha256.New()
	h.Write([]byte{0})
	h.Write(record)
	var d digest.Digest
	h.Sum(d[:0])
	return d
}

// NodeHash returns the RFC 6962 hash of an interior node: SHA-256(0x01 || left || right).
func NodeHash(left, right digest.Digest) digest.Digest {
	var b [1 + 2*digest.Size]byte
	b[0] = 1
	copy(b[1:], left[:])
	copy(b[1+digest.Size:], right[:])
	return sha256.Sum256(b[:])
}

// EmptyRoot returns the root of the tree without leaves, the SHA-256 of the empty string.
func EmptyRoot() digest.Digest { return emptyRoot }

var emptyRoot digest.Digest = sha256.Sum256(nil)

// RootOf returns the root hash of a list of leaf hashes (RFC 6962 section 2.1), such as the root that an
// endorsement signs for its batch of claims. It avoids a Range, which would allocate twice for each leaf.
func RootOf(leafHashes []digest.Digest) digest.Digest {
	switch n := len(leafHashes); n {
	case 0:
		return emptyRoot
	case 1:
		return leafHashes[0]
	default:
		left := 1 << (bits.Len(uint(n-1)) - 1) // the largest power of two below n
		return NodeHash(RootOf(leafHashes[:left]), RootOf(leafHashes[left:]))
	}
}

// maxProofHashes is the length of the longest path in a tree of MaxTreeSize leaves, plus one hash for a consistency
// proof.
const maxProofHashes = 64

// VerifyInclusion checks that the leaf is at index in the tree with the given size and root. The error is a
// *RootError or a *ProofShapeError.
func VerifyInclusion(leafHash digest.Digest, index, size uint64, path []digest.Digest, root digest.Digest) error {
	if index >= size {
		return &ProofShapeError{What: leafName(index, size), Reason: "the tree ends before it"}
	}
	inner, border := pathLength(index, size)
	if len(path) != inner+border {
		return &ProofShapeError{What: leafName(index, size), Reason: fmt.Sprintf("%d hashes, want %d", len(path),
			inner+border)}
	}
	got := leafHash
	for level, sibling := range path {
		got = above(got, sibling, index, level, inner)
	}
	if got != root {
		return &RootError{What: leafName(index, size), Got: got, Want: root}
	}
	return nil
}

// pathLength returns the number of hashes in a leaf's path. The first result counts one sibling for each level below
// the point where the path joins the last leaf's path. The second result counts the siblings above that point, which
// are all on the left.
func pathLength(index, size uint64) (inner, border int) {
	inner = bits.Len64(index ^ (size - 1))
	return inner, bits.OnesCount64(index >> inner)
}

// The function returns the parent of a node on the path from the leaf at index to the root.
func above(node, sibling digest.Digest, index uint64, level, inner int) digest.Digest {
	if level < inner && index>>level&1 == 0 {
		return NodeHash(node, sibling)
	}
	return NodeHash(sibling, node)
}

func leafName(index, size uint64) string { return fmt.Sprintf("record %d of %d", index, size) }
