package trie

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/digest"
)

// Store holds the chunks that earlier calls to Update returned.
type Store interface {
	// Chunk returns a chunk by its version and its position in that version's list, or nil if there is none.
	Chunk(version, position uint64) ([]byte, error)
}

// chunkBytes is the size at which a chunk is full. Every node starts below this offset.
const chunkBytes = 8 << 10

// Layout selects how Update stores nodes. It affects no hash, and a trie may have nodes in both layouts.
type Layout int

const (
	// Plain stores the hashes of both children in every branch.
	Plain Layout = iota
	// Compact omits the hash of a child in the same chunk if the child is a leaf or the only new child. A reader
	// computes that hash. Most new branches have only one new child if keys are scattered, as digests are.
	Compact
)

const (
	// nearLeft and nearRight are set in the tag of a branch that refers to a child only by its distance in the chunk.
	nearLeft, nearRight = 0x10, 0x20
	// maxNear bounds the other nodes that must be read to compute the hash of a node.
	maxNear = 12
	// compactMargin ends a compact chunk early, so that it fits into two pages with its last node and its key.
	compactMargin = 192
)

// Ref identifies a stored node.
type Ref struct {
	Hash    digest.Digest
	version uint64
	offset  uint64 // position of the chunk times chunkBytes, plus the offset in the chunk

	// These fields are set only in the update that creates the node.
	leaf bool
	near int // see maxNear
}

// Append appends the stored form of r to b.
func (r Ref) Append(b []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(append(b, r.Hash[:]...), r.version), r.offset)
}

// ParseRef decodes what Append appended.
func ParseRef(b []byte) (Ref, error) {
	d := decoder{rest: b}
	r := d.ref()
	return r, d.end()
}

// chunk returns the version and the position of the chunk that contains the node.
func (r Ref) chunk() [2]uint64 { return [2]uint64{r.version, r.offset / chunkBytes} }

// node is either a leaf, which has a key and a value, or a branch. In a branch, the key field is the split key.
type node struct {
	leaf        bool
	key         string
	value       digest.Digest
	left, right Ref
}

// writer appends nodes to the chunks of one version.
type writer struct {
	layout  Layout
	version uint64
	chunks  [][]byte
}

// start begins a node. It returns the node's reference and the chunk to which the caller must append the rest of the
// node.
func (w *writer) start(tag byte, key string, hash digest.Digest) (Ref, *[]byte) {
	full := chunkBytes
	if w.layout == Compact {
		full -= compactMargin
	}
	if n := len(w.chunks); n == 0 || len(w.chunks[n-1]) >= full {
		w.chunks = append(w.chunks, nil)
	}
	position := len(w.chunks) - 1
	chunk := &w.chunks[position]
	ref := Ref{Hash: hash, version: w.version, offset: uint64(position)*chunkBytes + uint64(len(*chunk))}
	*chunk = appendField(append(*chunk, tag), key)
	return ref, chunk
}

func (w *writer) leaf(e Entry) Ref {
	ref, chunk := w.start(tagLeaf, e.Key, leafHash(e.Key, e.Value))
	*chunk, ref.leaf = append(*chunk, e.Value[:]...), true
	return ref
}

func (w *writer) branch(split string, left, right Ref) Ref {
	ref, chunk := w.start(tagBranch, split, branchHash(split, left.Hash, right.Hash))
	add := func(child, sibling Ref, flag byte) {
		cheap := child.leaf || sibling.version != w.version && child.near < maxNear
		if w.layout == Plain || child.chunk() != ref.chunk() || !cheap {
			*chunk = child.Append(*chunk)
			return
		}
		(*chunk)[ref.offset%chunkBytes] |= flag
		*chunk = binary.AppendUvarint(*chunk, ref.offset-child.offset)
		ref.near += 1 + child.near
	}
	add(left, right, nearLeft)
	add(right, left, nearRight)
	return ref
}

func appendField[T string | []byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// chunksKept is the size of one generation of a reader's chunks. An operation visits the nodes in key order, which is
// also their order in each version's chunks, so it rarely returns to a chunk that it has not used for long.
const chunksKept = 512

// reader reads nodes during one operation. Its memory is bounded, although an operation on a thousand scattered keys
// of a large trie reads some ten thousand chunks.
type reader struct {
	store  Store
	loaded cache.Recent[[2]uint64, []byte]
}

func newReader(store Store) *reader {
	return &reader{store: store, loaded: cache.Recent[[2]uint64, []byte]{Limit: chunksKept}}
}

// node reads a node and checks it against its hash.
func (r *reader) node(at Ref, depth int) (node, error) {
	id := at.chunk()
	chunk, ok := r.loaded.Get(id)
	if !ok {
		var err error
		if chunk, err = r.store.Chunk(id[0], id[1]); err != nil {
			return node{}, err
		}
		r.loaded.Put(id, chunk)
	}
	n, hash, ok := decodeNode(chunk, at, new(maxNear))
	if !ok || hash != at.Hash || depth > maxDepth {
		return node{}, fmt.Errorf("register node %s in chunk %d of block %d is missing or damaged", at.Hash.Short(),
			id[1], id[0])
	}
	return n, nil
}

// decodeNode decodes a node in its chunk and computes its hash. It deducts the other nodes that it reads from budget.
func decodeNode(chunk []byte, at Ref, budget *int) (n node, hash digest.Digest, ok bool) {
	d := decoder{rest: chunk}
	d.take(at.offset % chunkBytes)
	tag := d.tag()
	n.leaf = tag == tagLeaf
	n.key = string(d.field())
	if n.leaf {
		n.value = d.digest()
		return n, leafHash(n.key, n.value), d.err == nil
	}
	var children [2]Ref
	for i, flag := range [2]byte{nearLeft, nearRight} {
		if tag&flag == 0 {
			children[i] = d.ref()
			continue
		}
		children[i] = Ref{version: at.version, offset: at.offset - d.number()}
		if *budget--; *budget < 0 {
			return n, hash, false
		}
		if _, children[i].Hash, ok = decodeNode(chunk, children[i], budget); !ok {
			return n, hash, false
		}
	}
	n.left, n.right = children[0], children[1]
	return n, branchHash(n.key, n.left.Hash, n.right.Hash), d.err == nil
}

// branchesKept is the size of one generation of Branches, which takes about 8 MiB. It is enough for the proofs of a
// million meters.
const branchesKept = 30_000

// Branches caches the branches that lead from one chunk to another, once they have been checked against their hashes.
// These are few, and without them the path to each key reads several chunks for one node each. A Branches must serve
// only one store, whose chunks never change. The zero value is ready to use, and is safe for concurrent use.
type Branches struct {
	mu    sync.Mutex // guards nodes
	nodes cache.Recent[Ref, *node]
}

// node is like r.node, but tries the cache before it reads a chunk. A nil Branches is always empty.
func (b *Branches) node(r *reader, at Ref, depth int) (node, error) {
	if _, _, loaded := r.loaded.Peek(at.chunk()); loaded || b == nil || depth > maxDepth {
		return r.node(at, depth)
	}
	b.mu.Lock()
	known, ok := b.nodes.Get(at)
	b.mu.Unlock()
	if ok {
		return *known, nil
	}
	n, err := r.node(at, depth)
	if err == nil && !n.leaf && (n.left.chunk() != at.chunk() || n.right.chunk() != at.chunk()) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.nodes.Limit = branchesKept
		b.nodes.Put(at, new(n))
	}
	return n, err
}

func (d *decoder) ref() Ref { return Ref{Hash: d.digest(), version: d.number(), offset: d.number()} }
