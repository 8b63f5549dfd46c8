package storage

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"go.etcd.io/bbolt"
)

// tilesKeptBytes limits the cache of tiles that were read from cold storage. A tile takes about 130 KiB.
const tilesKeptBytes = 32 << 20

// coldTiles holds what readers have learned about the tiles in cold storage. No lock and no transaction is held while
// cold storage is read.
type coldTiles struct {
	found chan struct{} // signals newly found damage; capacity 1

	mu      sync.Mutex                                 // guards the rest
	cache   cache.Recent[[sha256.Size]byte, *coldTile] // by the digest of the stored bytes
	damaged map[recordObject]ColdDamage
	raws    map[uint32]*DataLossError // damaged objects of raw vectors, by segment
	total   uint64                    // objects of either kind that were found damaged
}

// ColdDamage describes an object of records that is missing or altered.
type ColdDamage struct {
	Lost   *DataLossError // the first problem found in the object
	object recordObject
}

func (c *coldTiles) init() {
	c.found, c.damaged = make(chan struct{}, 1), make(map[recordObject]ColdDamage)
	c.raws = make(map[uint32]*DataLossError)
	c.cache.Limit = memlimit.Cache(tilesKeptBytes) / 2
	c.cache.Weigh = func(_ [sha256.Size]byte, t *coldTile) int { return t.bytes + len(t.hashes)*digest.Size }
}

// ColdCacheBytes returns the size of the cached tiles.
func (s *reader) ColdCacheBytes() (size int) {
	s.tiles.mu.Lock()
	defer s.tiles.mu.Unlock()
	for key, t := range s.tiles.cache.All() {
		size += s.tiles.cache.Weigh(key, t)
	}
	return size
}

// note records damage, to be repaired.
func (c *coldTiles) note(object recordObject, lost *DataLossError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.damaged[object]; known {
		return
	}
	c.damaged[object] = ColdDamage{Lost: lost, object: object}
	c.signal()
}

// signal counts newly found damage and announces it. The caller holds mu.
func (c *coldTiles) signal() {
	c.total++
	select {
	case c.found <- struct{}{}:
	default: // a signal is already pending
	}
}

func (s *reader) tileRow(tile uint64) (row *tileRow, err error) {
	err = view(s.db, func(tx *bbolt.Tx) error {
		row, err = readTileRow(tx, tile)
		return err
	})
	return row, err
}

// tile returns a moved tile from the cache, from its local copy, or with one request to cold storage.
//
// In a store that is open for writing, a damaged object is noted for RepairRecords and the error is NOT_READY, because
// the replica can continue without the object. In other stores the error is a *DataLossError.
func (s *reader) tile(tile uint64) (*coldTile, error) {
	var row *tileRow
	var t *coldTile
	var kept []byte
	err := view(s.db, func(tx *bbolt.Tx) (err error) {
		if row, err = readTileRow(tx, tile); err != nil {
			return err
		}
		s.tiles.mu.Lock()
		t, _ = s.tiles.cache.Get(row.digest)
		s.tiles.mu.Unlock()
		if t == nil {
			kept, err = tableColdKept.get(tx, number(tile))
			kept = clone(kept)
		}
		return err
	})
	if err != nil || t != nil {
		return t, err
	}
	if kept != nil {
		if t, err = row.open(kept); err != nil {
			return nil, tableColdKept.damage(number(tile), err.Error())
		}
	} else if t, err = s.fetchTile(context.Background(), row); err != nil {
		return nil, s.noteDamage(row, err)
	}
	s.tiles.mu.Lock()
	defer s.tiles.mu.Unlock()
	s.tiles.cache.Put(row.digest, t)
	return t, nil
}

// noteDamage converts an error of fetchTile as described at tile.
func (s *reader) noteDamage(row *tileRow, err error) error {
	lost, ok := errors.AsType[*DataLossError](err)
	if !ok || !s.options.writable {
		return err
	}
	s.tiles.note(row.object, lost)
	return reason.New(reason.NotReady, "%v; ask another replica until this one has repaired the object", lost)
}

// fetchTile reads a tile from cold storage and checks it. The error is a *DataLossError if the object is missing or
// altered, and NOT_READY if cold storage does not answer.
func (s *reader) fetchTile(ctx context.Context, row *tileRow) (*coldTile, error) {
	name, first := row.object.name(), row.number<<tileLevel
	if s.options.Cold == nil {
		return nil, reason.New(reason.NotReady, "records %d to %d are in cold storage, which is not configured here", first,
			first+tileLeaves-1)
	}
	ctx, cancel := context.WithTimeout(ctx, s.options.ColdTimeout)
	defer cancel()
	stored, err := s.options.Cold.Range(ctx, name, row.offset, int64(row.stored))
	lost := &DataLossError{Height: None, Index: int64(first), File: s.options.Cold.Where(name), Offset: row.offset}
	switch {
	case errors.Is(err, ErrAbsent):
		lost.What, lost.Offset = "the object of records is missing from cold storage", None
		return nil, lost
	case err != nil:
		return nil, reason.New(reason.NotReady, "%s cannot be read at byte %d: %v", lost.File, row.offset, err)
	}
	t, err := row.open(stored)
	if err != nil {
		lost.What = fmt.Sprintf("records %d to %d: %v", first, first+tileLeaves-1, err)
		return nil, lost
	}
	return t, nil
}

// coldRecord returns a leaf of a moved tile.
func (s *reader) coldRecord(index uint64) ([]byte, error) {
	t, err := s.tile(index >> tileLevel)
	if err != nil {
		return nil, err
	}
	return clone(t.leaves[index%tileLeaves]), nil // a copy, so that the leaf does not keep its tile in memory
}

// coldRecords returns the leaves from first up to end, which are in moved tiles.
func (s *reader) coldRecords(first, end uint64) ([][]byte, error) {
	var leaves [][]byte
	for first < end {
		t, err := s.tile(first >> tileLevel)
		if err != nil {
			return nil, err
		}
		part := t.leaves[first%tileLeaves:]
		part = part[:min(uint64(len(part)), end-first)]
		for _, leaf := range part {
			leaves = append(leaves, clone(leaf))
		}
		first += uint64(len(part))
	}
	return leaves, nil
}

// coldNode returns a node whose last leaf is in a moved tile. Only nodes inside the tile need cold storage.
func (s *reader) coldNode(id tlog.NodeID) (digest.Digest, error) {
	tile := lastLeaf(id) >> tileLevel
	if id.Level >= tileLevel {
		row, err := s.tileRow(tile)
		if err != nil {
			return digest.Zero, err
		}
		return row.nodes[id.Level-tileLevel], nil
	}
	t, err := s.tile(tile)
	if err != nil {
		return digest.Zero, err
	}
	return t.node(id), nil
}

// coldSigned returns the signatures on a moved block.
func (s *reader) coldSigned(b *blockValue) (signedBlock, error) {
	t, err := s.tile(tileOf(&b.ref))
	if err != nil {
		return signedBlock{}, err
	}
	signed := t.signed(b.ref.Height)
	signed.certificate, signed.cosignature = clone(signed.certificate), clone(signed.cosignature)
	return signed, nil
}

// certifiedColdBlock returns the first moved block from one height to another that has a certificate, or nil.
func certifiedColdBlock(tx *bbolt.Tx, from, to uint64) (*blockValue, error) {
	blocks := tx.Bucket([]byte(tableColdBlocks))
	if blocks == nil {
		return nil, nil //nolint:nilnil // no block has moved.
	}
	c := blocks.Cursor()
	for key, sealed := c.Seek(number(from)); len(key) == 8 && binary.BigEndian.Uint64(key) <= to; key, sealed = c.Next() {
		value, err := tableColdBlocks.open(key, sealed)
		if err != nil {
			return nil, err
		}
		b, err := decodeColdBlock(binary.BigEndian.Uint64(key), value)
		if err != nil || b.cold.certified {
			return &b, err
		}
	}
	return nil, nil //nolint:nilnil // none has a certificate.
}

// coldVectors finds the raw vectors of a moved block, whose positions are no longer stored. It searches the few
// segments that the block spans. The caller asks for ascending leaves.
type coldVectors struct {
	store   *reader
	frames  *frames
	block   *blockValue
	segment uint32 // the segment of the last raw vector found, or 0
}

// read returns the raw vector of a leaf, checked against the digest in the leaf. The error is ErrNoRawVector if the
// leaf is not a measurement, and satisfies isNotLocal if the vector may have expired.
func (v *coldVectors) read(index uint64, leaf []byte) ([]byte, error) {
	want, measurement := rawDigest(leaf)
	if !measurement {
		return nil, fmt.Errorf("record %d: %w", index, ErrNoRawVector)
	}
	lost := &DataLossError{Height: int64(v.block.ref.Height), Index: int64(index), Offset: None, Want: want,
		File: packedName(v.block.start.segment, kindRawVector), What: "the measurement's raw vector is absent"}
	var absent error = lost
	if v.block.ref.Height < v.store.PrunedBelow() {
		absent = errNeverStored
	}
	for n := max(v.segment, v.block.start.segment); n <= v.block.cold.lastSegment; n++ {
		if v.store.packed.isCold(n, kindRawVector) {
			lost.coldSegment = n
		}
		raw, err := v.frames.readPacked(frame{at: position{segment: n}, length: anyLength}, kindRawVector, index)
		switch {
		case errors.Is(err, errDropped):
			absent = err
		case err != nil:
			return nil, err
		case raw != nil:
			if got := digest.Of(digest.RawVector, raw); got != want {
				lost.File, lost.Got = packedName(n, kindRawVector), got
				lost.What = "the raw vector is not the one that the measurement names"
				if lost.coldSegment != n {
					lost.coldSegment = 0 // the local file is damaged
				}
				return nil, lost
			}
			v.segment = n
			return raw, nil
		}
	}
	return nil, absent
}

// coldRawVector implements RawVector for a leaf of a moved block.
func (s *reader) coldRawVector(b *blockValue, index uint64) ([]byte, error) {
	leaf, err := s.coldRecord(index)
	if err != nil {
		return nil, err
	}
	r := s.frames(true)
	defer r.close()
	raw, err := (&coldVectors{store: s, frames: &r, block: b}).read(index, leaf)
	if isNotLocal(err) {
		err = s.absent(b.ref.Height, index, err)
	}
	return sound(raw, b.ref.Height, err)
}

// loadCold implements Load for a moved block.
func (s *reader) loadCold(b *blockValue) (out Stored, err error) {
	out.Ref = b.ref
	if out.Leaves, err = s.coldRecords(b.ref.FirstIndex, b.ref.Size); err != nil {
		return Stored{}, err
	}
	r := s.frames(false)
	defer r.close()
	vectors := coldVectors{store: s, frames: &r, block: b}
	for i, leaf := range out.Leaves {
		index := b.ref.FirstIndex + uint64(i)
		raw, err := vectors.read(index, leaf)
		if errors.Is(err, ErrNoRawVector) {
			continue
		}
		if isNotLocal(err) {
			err = s.absent(b.ref.Height, index, err)
		}
		if _, err = sound(nil, b.ref.Height, err); err != nil && reason.Of(err) != reason.RawVectorExpired {
			return Stored{}, err
		}
		out.RawVectors = append(out.RawVectors, RawVector{Leaf: i, Bytes: raw})
	}
	return out, nil
}

// ColdRecords returns the number of records in cold storage, which are the oldest.
func (s *reader) ColdRecords() uint64 { return s.recent.Load().tip.moved.size() }

// ColdRecordBytes returns the size of the records in cold storage.
func (s *reader) ColdRecordBytes() int64 { return s.recent.Load().tip.moved.bytes }

// ColdRecordSegments returns the number of segments whose records are only in cold storage.
func (s *reader) ColdRecordSegments() uint32 { return s.recent.Load().tip.moved.segments }

// ColdObject is an object in cold storage that the store refers to.
type ColdObject struct {
	Name   string
	Bytes  int64
	Digest [sha256.Size]byte
}

// ColdObjectsIn lists the objects that a copy of store.db refers to. It needs no other file of the store.
func ColdObjectsIn(path string) (objects []ColdObject, err error) {
	err = withCopy(path, func(s *Store, t *tip) (err error) {
		objects, err = s.coldObjects(t)
		return err
	})
	return objects, err
}

// coldObjects lists the objects that hold the store's records and raw vectors.
func (s *reader) coldObjects(t *tip) (objects []ColdObject, err error) {
	for tile := range t.moved.tiles {
		row, err := s.tileRow(tile)
		if err != nil {
			return nil, err
		}
		if tile == row.object.first {
			objects = append(objects, ColdObject{Name: row.object.name(), Digest: row.object.digest})
		}
		if len(objects) > 0 {
			objects[len(objects)-1].Bytes += int64(row.stored)
		}
	}
	for n := t.dropped + 1; n <= t.cold; n++ {
		o, err := s.rawObject(n)
		if err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	return objects, nil
}
