package trie

import (
	"encoding/binary"
	"errors"
	"slices"
	"sort"

	"github.com/lacre-metrology/lacre/core/digest"
)

// ValueDigest returns the digest by which a leaf commits to a value.
func ValueDigest(value []byte) digest.Digest { return digest.Of(digest.RegisterValue, value) }

func leafHash(key string, value digest.Digest) digest.Digest {
	return digest.Of(digest.RegisterLeaf, value[:], []byte(key))
}

func branchHash(split string, left, right digest.Digest) digest.Digest {
	return digest.Of(digest.RegisterBranch, left[:], right[:], []byte(split))
}

// maxDepth bounds recursion over damaged or hostile input. A trie is at most nine levels deep for each byte of its
// longest key.
const maxDepth = 2048

// The first byte of a node, in chunks and in proofs.
const (
	tagHidden = iota // proofs only: the hash of a subtree
	tagBranch
	tagLeaf  // key and digest of the value
	tagValue // proofs only: key and value
)

// Range is the keys from From up to but excluding Until. An empty Until means that there is no upper bound.
type Range struct{ From, Until string }

// endsAfter reports whether key is below the range's upper bound.
func (r Range) endsAfter(key string) bool { return r.Until == "" || key < r.Until }

// Contains reports whether key is in the range.
func (r Range) Contains(key string) bool { return key >= r.From && r.endsAfter(key) }

// firstOverlap returns the first of the sorted, disjoint ranges that shares a key with r.
func firstOverlap(ranges []Range, r Range) (Range, bool) {
	at := sort.Search(len(ranges), func(i int) bool { return ranges[i].endsAfter(r.From) })
	if at == len(ranges) || !r.endsAfter(ranges[at].From) {
		return Range{}, false
	}
	return ranges[at], true
}

func only(key string) Range { return Range{key, key + "\x00"} }

// Proven is the content of a proof. It means nothing until the caller has compared Root with a trusted root.
type Proven struct {
	Root   digest.Digest
	keys   []string // ascending
	values [][]byte
	hidden []Range // sorted, disjoint ranges of the keys that the proof does not cover
}

// Open decodes a proof and computes its root. The result refers to the proof's bytes.
func Open(proof []byte) (*Proven, error) {
	p, d := new(Proven), &decoder{rest: proof}
	p.Root = p.read(d, Range{}, 0)
	if err := d.end(); err != nil {
		return nil, err
	}
	return p, nil
}

// read decodes the subtree that is responsible for the keys in span, and returns its hash.
func (p *Proven) read(d *decoder, span Range, depth int) digest.Digest {
	tag := d.tag()
	if tag == tagHidden {
		p.hidden = append(p.hidden, span)
		return d.digest()
	}
	key := string(d.field())
	switch {
	case depth > maxDepth:
		d.fail("the tree is too deep")
	case !span.Contains(key) || tag == tagBranch && key == span.From:
		d.fail("a key is out of order")
	case tag == tagBranch:
		left := p.read(d, Range{span.From, key}, depth+1)
		return branchHash(key, left, p.read(d, Range{key, span.Until}, depth+1))
	case tag == tagLeaf:
		p.hidden = append(p.hidden, only(key))
		return leafHash(key, d.digest())
	case tag == tagValue:
		value := d.field()
		p.keys, p.values = append(p.keys, key), append(p.values, value)
		return leafHash(key, ValueDigest(value))
	default:
		d.fail("a node has an unknown tag")
	}
	return digest.Zero
}

// Get returns the value of a key, or nil if the key is absent. It returns ok == false if the proof does not cover
// key.
func (p *Proven) Get(key string) (value []byte, ok bool) {
	if at, found := slices.BinarySearch(p.keys, key); found {
		return p.values[at], true
	}
	_, hidden := firstOverlap(p.hidden, only(key))
	return nil, !hidden
}

// decoder reads from a byte string. After the first error it returns zero values.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) fail(problem string) {
	d.rest = nil
	if d.err == nil {
		d.err = errors.New(problem)
	}
}

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.fail("the data ends early")
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) tag() byte {
	if b := d.take(1); b != nil {
		return b[0]
	}
	return tagHidden
}

func (d *decoder) number() uint64 {
	value, n := binary.Uvarint(d.rest)
	if n <= 0 || n > 1 && d.rest[n-1] == 0 {
		d.fail("a number is not a minimal varint")
		return 0
	}
	d.rest = d.rest[n:]
	return value
}

// field reads a length, which must be at least 1, and then that many bytes.
func (d *decoder) field() []byte {
	b := d.take(d.number())
	if len(b) == 0 {
		d.fail("a key or value is empty")
	}
	return b
}

func (d *decoder) digest() (value digest.Digest) {
	copy(value[:], d.take(digest.Size))
	return value
}

func (d *decoder) end() error {
	if len(d.rest) > 0 {
		d.fail("bytes follow the end")
	}
	return d.err
}
