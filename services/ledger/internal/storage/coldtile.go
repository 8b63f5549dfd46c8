package storage

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"go.etcd.io/bbolt"
)

// Old records move to cold storage in tiles of 256 leaves, each of which is a perfect subtree of the log (ADR 44). An
// object is a sequence of tiles, and each tile is one zstd frame (RFC 8878) of
//
//	tile  = 256 x bytes, block*       the leaves, then the blocks that end in the tile
//	block = height uvarint, certificate bytes, cosignature bytes
//	bytes = length uvarint, data[length]
//
// A block's certificate or cosignature is empty if the replica had none. Leaf hashes and the nodes inside a tile are
// not stored, because reading the tile recomputes them. store.db keeps a tileRow for each tile, and a short row for
// each block that ends in a moved tile.
const (
	tileLevel  = 8
	tileLeaves = 1 << tileLevel

	// maxTileBytes bounds the content of a tile. Valid records need less than a tenth of it.
	maxTileBytes = 256 << 20

	tileRowFixedBytes = 8 + sha256.Size + 8 + 4 + 4 + sha256.Size
	coldBlockBytes    = RefBytes + 4 + 4 + 1
	coldExtentBytes   = 4 + 4*8
)

// coldExtent is the part of the tip that describes the records in cold storage.
type coldExtent struct {
	segments uint32 // segments up to this number have no local file of records
	tiles    uint64 // number of tiles in cold storage, which are the first ones
	blocks   uint64 // number of blocks that end in those tiles
	kept     uint64 // number of tiles that are also in tableColdKept
	bytes    int64  // stored size of the tiles
}

// size returns the number of leaves in cold storage.
func (m coldExtent) size() uint64 { return m.tiles << tileLevel }

func (m coldExtent) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, m.segments)
	for _, n := range []uint64{m.tiles, m.blocks, m.kept, uint64(m.bytes)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

func decodeColdExtent(b []byte) coldExtent {
	at := func(i int) uint64 { return binary.BigEndian.Uint64(b[4+8*i:]) }
	return coldExtent{
		segments: binary.BigEndian.Uint32(b),
		tiles:    at(0),
		blocks:   at(1),
		kept:     at(2),
		bytes:    int64(at(3)),
	}
}

// recordObject identifies an object of tiles.
type recordObject struct {
	first  uint64 // number of its first tile
	digest [sha256.Size]byte
}

func (o recordObject) name() string { return fmt.Sprintf("%010d-%x.records", o.first, o.digest) }

// tileRow locates and authenticates a tile. The encoding in tableColdTiles is big-endian:
//
//	object: first[8] sha256[32] offset[8] stored[4] length[4] sha256[32] nodes[32]*
type tileRow struct {
	number uint64
	object recordObject
	offset int64
	stored uint32            // size in the object
	length uint32            // size of the content
	digest [sha256.Size]byte // of the stored bytes
	nodes  []digest.Digest   // the tile's root, then the nodes above it that the tile completes
}

// nodesCompletedBy returns the number of nodes at or above tileLevel whose last leaf is in a tile.
func nodesCompletedBy(tile uint64) int { return 1 + bits.TrailingZeros64(tile+1) }

func (r *tileRow) encode() []byte {
	b := newSealBuffer(tileRowFixedBytes + len(r.nodes)*digest.Size)
	b = append(binary.BigEndian.AppendUint64(b, r.object.first), r.object.digest[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(r.offset))
	b = binary.BigEndian.AppendUint32(b, r.stored)
	b = append(binary.BigEndian.AppendUint32(b, r.length), r.digest[:]...)
	for i := range r.nodes {
		b = append(b, r.nodes[i][:]...)
	}
	return b
}

func decodeTileRow(tile uint64, b []byte) (*tileRow, error) {
	r := &tileRow{number: tile, nodes: make([]digest.Digest, nodesCompletedBy(tile))}
	if want := tileRowFixedBytes + len(r.nodes)*digest.Size; len(b) != want {
		return nil, tableColdTiles.damage(number(tile), fmt.Sprintf("the value has %d bytes, want %d", len(b), want))
	}
	r.object.first = binary.BigEndian.Uint64(b)
	b = b[8+copy(r.object.digest[:], b[8:]):]
	r.offset = int64(binary.BigEndian.Uint64(b))
	r.stored, r.length = binary.BigEndian.Uint32(b[8:]), binary.BigEndian.Uint32(b[12:])
	b = b[16+copy(r.digest[:], b[16:]):]
	for i := range r.nodes {
		b = b[copy(r.nodes[i][:], b):]
	}
	if r.offset < 0 || r.stored == 0 || r.stored > maxTileBytes || r.length > maxTileBytes {
		return nil, tableColdTiles.damage(number(tile), fmt.Sprintf("the tile has %d bytes, stored as %d at byte %d",
			r.length, r.stored, r.offset))
	}
	return r, nil
}

func readTileRow(tx *bbolt.Tx, tile uint64) (*tileRow, error) {
	b, err := tableColdTiles.get(tx, number(tile))
	if err != nil {
		return nil, err
	}
	return decodeTileRow(tile, b) // a missing value is rejected as too short
}

// encodeColdBlock returns a block's value in tableColdBlocks, preceded by space for its seal:
//
//	ref (as in blockValue) firstSegment[4] lastSegment[4] certified[1]
func encodeColdBlock(b *blockValue) []byte {
	v := AppendRef(newSealBuffer(coldBlockBytes), b.ref)
	v = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(v, b.start.segment), b.cold.lastSegment)
	if b.cold.certified {
		return append(v, 1)
	}
	return append(v, 0)
}

// coldBlock replaces the lists of a blockValue whose leaves are in cold storage.
type coldBlock struct {
	lastSegment uint32 // the segment of the block's header
	certified   bool   // the tile in which the block ends has the block's certificate
}

func decodeColdBlock(height uint64, v []byte) (blockValue, error) {
	if len(v) != coldBlockBytes || v[coldBlockBytes-1] > 1 {
		return blockValue{}, tableColdBlocks.damage(number(height), fmt.Sprintf("the value of %d bytes is malformed",
			len(v)))
	}
	var b blockValue
	b.ref, v = ParseRef(height, [RefBytes]byte(v)), v[RefBytes:]
	b.start.segment = binary.BigEndian.Uint32(v)
	b.cold = &coldBlock{lastSegment: binary.BigEndian.Uint32(v[4:]), certified: v[8] == 1}
	if b.ref.FirstIndex >= b.ref.Size || b.ref.Size > tlog.MaxTreeSize || b.start.segment > b.cold.lastSegment {
		return blockValue{}, tableColdBlocks.damage(number(height), fmt.Sprintf(
			"it spans leaves %d to %d and segments %d to %d", b.ref.FirstIndex, b.ref.Size, b.start.segment,
			b.cold.lastSegment))
	}
	return b, nil
}

// lastSegment returns the segment in which a block ends.
func (b *blockValue) lastSegment() (segment uint32, err error) {
	if b.cold != nil {
		return b.cold.lastSegment, nil
	}
	err = b.place(func(_ int, p placed) bool {
		segment = p.end().segment
		return true
	})
	return segment, err
}

// tileOf returns the tile in which a block ends.
func tileOf(ref *state.BlockRef) uint64 { return (ref.Size - 1) >> tileLevel }

// coldTile is the content of a tile.
type coldTile struct {
	leaves [][]byte
	blocks []signedBlock   // ascending by height
	hashes []digest.Digest // node i has the children 2i and 2i+1, so 1 is the root; set by hash
	bytes  int             // size of the decoded content
}

// signedBlock holds the signatures on a block that ends in a tile.
type signedBlock struct {
	height                   uint64
	certificate, cosignature []byte
}

// hash computes the tile's nodes and returns its root.
func (t *coldTile) hash() digest.Digest {
	t.hashes = make([]digest.Digest, 2*tileLeaves)
	for i, leaf := range t.leaves {
		t.hashes[tileLeaves+i] = tlog.LeafHash(leaf)
	}
	for i := tileLeaves - 1; i > 0; i-- {
		t.hashes[i] = tlog.NodeHash(t.hashes[2*i], t.hashes[2*i+1])
	}
	return t.hashes[1]
}

// node returns a node inside the tile.
func (t *coldTile) node(id tlog.NodeID) digest.Digest {
	width := uint64(tileLeaves) >> id.Level
	return t.hashes[width+id.Index%width]
}

// signed returns the signatures on the block at a height, which are empty if the tile has none.
func (t *coldTile) signed(height uint64) signedBlock {
	for _, b := range t.blocks {
		if b.height == height {
			return b
		}
	}
	return signedBlock{}
}

func (t *coldTile) encode() (content []byte) {
	add := func(b []byte) { content = append(binary.AppendUvarint(content, uint64(len(b))), b...) }
	for _, leaf := range t.leaves {
		add(leaf)
	}
	for _, b := range t.blocks {
		content = binary.AppendUvarint(content, b.height)
		add(b.certificate)
		add(b.cosignature)
	}
	return content
}

var errMalformedTile = errors.New("the tile is malformed")

// decodeTile decodes the content of a tile. The result aliases it.
func decodeTile(content []byte) (*coldTile, error) {
	t, ok := &coldTile{leaves: make([][]byte, tileLeaves), bytes: len(content)}, true
	integer := func() uint64 {
		n, used := binary.Uvarint(content)
		if ok = ok && used > 0; !ok {
			return 0
		}
		content = content[used:]
		return n
	}
	next := func() (b []byte) {
		n := integer()
		if ok = ok && n <= uint64(len(content)); ok && n > 0 {
			b, content = content[:n:n], content[n:]
		}
		return b
	}
	for i := range t.leaves {
		t.leaves[i] = next()
		ok = ok && t.leaves[i] != nil
	}
	for ok && len(content) > 0 {
		t.blocks = append(t.blocks, signedBlock{height: integer(), certificate: next(), cosignature: next()})
		ok = ok && len(t.blocks) <= tileLeaves
	}
	if !ok {
		return nil, errMalformedTile
	}
	return t, nil
}

// open checks a tile's stored bytes against the row, and its leaves against the local tree.
func (r *tileRow) open(stored []byte) (*coldTile, error) {
	if got := sha256.Sum256(stored); got != r.digest {
		return nil, fmt.Errorf("%d bytes with SHA-256 %x were stored, found %d with %x", r.stored, r.digest, len(stored),
			got)
	}
	content, err := unzstd().DecodeAll(stored, make([]byte, 0, r.length))
	if err != nil {
		return nil, fmt.Errorf("the tile cannot be decompressed: %w", err)
	}
	t, err := decodeTile(content)
	if err != nil {
		return nil, err
	}
	if root := t.hash(); root != r.nodes[0] {
		return nil, fmt.Errorf("the records hash to %s, the tree has %s", root, r.nodes[0])
	}
	return t, nil
}
