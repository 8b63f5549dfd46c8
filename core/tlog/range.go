package tlog

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"

	"github.com/transparency-dev/merkle/compact"

	"github.com/lacre-metrology/lacre/core/digest"
)

// hashChildren adapts NodeHash to the merkle module.
func hashChildren(left, right []byte) []byte {
	h := NodeHash(digest.Digest(left), digest.Digest(right))
	return h[:]
}

var factory = &compact.RangeFactory{Hash: hashChildren}

// NodeID is the coordinate of a perfect subtree: level 0 holds the leaves; node
// (level, index) covers leaves [index << level, (index+1) << level).
type NodeID = compact.NodeID

// Range is the compact range of a log from its first leaf: the roots of the
// perfect subtrees, largest first, from which the next root is computed
// without the leaves. It is not safe for concurrent use.
type Range struct {
	inner *compact.Range // not shared with callers; its hashes are never modified in place
}

// NewRange returns an empty range.
func NewRange() *Range { return &Range{inner: factory.NewEmptyRange(0)} }

// RangeAt returns the range that covers a stored tree from its first leaf up to the given size.
func RangeAt(nodes Nodes, size uint64) (*Range, error) {
	hashes := make([][]byte, 0, bits.OnesCount64(size))
	for _, id := range Subtrees(0, size) {
		h, err := nodes.Node(id)
		if err != nil {
			return nil, fmt.Errorf("compact range of %d leaves, node %d/%d: %w", size, id.Level, id.Index, err)
		}
		hashes = append(hashes, h.Bytes())
	}
	return newRange(size, hashes)
}

func newRange(size uint64, hashes [][]byte) (*Range, error) {
	inner, err := factory.NewRange(0, size, hashes)
	if err != nil {
		return nil, malformed("compact range", 0, "%v", err)
	}
	return &Range{inner: inner}, nil
}

// ParseRange parses the output of Bytes: the size in eight bytes, big-endian, followed by 32 bytes for each bit that
// is set in the size. The error is a *FormatError.
func ParseRange(b []byte) (*Range, error) {
	if len(b) < 8 {
		return nil, malformed("compact range", 0, "%d bytes, want at least 8", len(b))
	}
	size := binary.BigEndian.Uint64(b)
	if size > MaxTreeSize {
		return nil, malformed("compact range", 0, "size %d is above %d", size, uint64(MaxTreeSize))
	}
	if want := 8 + digest.Size*bits.OnesCount64(size); len(b) != want {
		return nil, malformed("compact range", 0, "%d bytes, a range of %d leaves has %d", len(b), size, want)
	}
	var hashes [][]byte
	for h := range slices.Chunk(slices.Clone(b[8:]), digest.Size) {
		hashes = append(hashes, h)
	}
	return newRange(size, hashes)
}

// Bytes returns the canonical encoding: the size, then the subtree roots, largest first.
func (r *Range) Bytes() []byte {
	b := binary.BigEndian.AppendUint64(nil, r.inner.End())
	for _, h := range r.inner.Hashes() {
		b = append(b, h...)
	}
	return b
}

// Size returns the number of leaves.
func (r *Range) Size() uint64 { return r.inner.End() }

// Clone returns an independent copy.
func (r *Range) Clone() *Range {
	c, err := newRange(r.inner.End(), slices.Clone(r.inner.Hashes()))
	if err != nil {
		panic("tlog: a range refused its own hashes: " + err.Error()) // unreachable
	}
	return c
}

// Append adds leaves by their hashes, in order.
func (r *Range) Append(leafHashes ...digest.Digest) { r.AppendVisit(leafHashes, nil) }

// AppendVisit is like Append but calls the callback for every new node of a perfect subtree, leaves included, so that
// a store can save them. Each node is visited once in the life of a log, children before parents.
func (r *Range) AppendVisit(leafHashes []digest.Digest, visit func(id NodeID, hash digest.Digest)) {
	var inner compact.VisitFn
	if visit != nil {
		inner = func(id NodeID, hash []byte) { visit(id, digest.Digest(hash)) }
	}
	for _, leaf := range leafHashes {
		if r.inner.End() >= MaxTreeSize {
			panic(fmt.Sprintf("tlog: a log of %d leaves cannot grow", r.inner.End()))
		}
		if err := r.inner.Append(leaf.Bytes(), inner); err != nil {
			panic("tlog: compact range is inconsistent: " + err.Error()) // newRange checked it
		}
	}
}

// AppendSubtree adds the 2^level leaves of a perfect subtree by its root. It returns a *FormatError if no subtree
// of this level begins at the end of the range.
func (r *Range) AppendSubtree(level uint, root digest.Digest) error {
	begin := r.inner.End()
	end := begin + 1<<level // no overflow: both are at most 2^63
	subtree, err := factory.NewRange(begin, end, [][]byte{root.Bytes()})
	if err != nil || end > MaxTreeSize {
		return malformed("compact range", 0, "no subtree of level %d begins at leaf %d", level, begin)
	}
	if err := r.inner.AppendRange(subtree, nil); err != nil {
		panic("tlog: compact range is inconsistent: " + err.Error()) // newRange checked it
	}
	return nil
}

// Subtrees returns the fewest perfect subtrees that make up the leaves [begin, end), in order.
func Subtrees(begin, end uint64) []NodeID { return compact.RangeNodes(begin, end, nil) }

// NextPath returns the inclusion proof of the next leaf in the tree that ends with that leaf. The proof does not
// depend on the leaf. It consists of the subtree roots, smallest first, because the leaf has nothing to its right
// (RFC 6962 section 2.1.1).
func (r *Range) NextPath() []digest.Digest {
	hashes := r.inner.Hashes()
	path := make([]digest.Digest, 0, len(hashes))
	for _, h := range slices.Backward(hashes) {
		path = append(path, digest.Digest(h))
	}
	return path
}

// Root returns the RFC 6962 root hash of the leaves so far.
func (r *Range) Root() digest.Digest {
	root, err := r.inner.GetRootHash(nil)
	if err != nil {
		panic("tlog: compact range does not begin at 0: " + err.Error()) // unreachable
	}
	if root == nil {
		return emptyRoot
	}
	return digest.Digest(root)
}
