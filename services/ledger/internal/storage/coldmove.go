package storage

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sort"
	"time"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
)

const (
	// objectBytes is the size at which an object of records ends. An object is built in memory.
	objectBytes = 16 << 20
	// objectTiles is the greatest number of tiles in an object.
	objectTiles = 256
	// objectBlocks is the number of blocks at which an object ends. It bounds the transaction that records the move,
	// for which commits wait.
	objectBlocks = 2048
)

// MoveRecords moves the next records of the oldest segment that still has local ones to cold storage, as one object,
// together with their hashes, certificates and cosignatures. It moves only blocks that are packed, certified, not
// above the lock, older than the given age in ledger time, and not among those that Open re-hashes. The caller must
// ensure that the state transition no longer reads old records.
//
// MoveRecords reads the object back and compares it, then commits the transaction that records the move and deletes
// the local index, and only then removes the segment's file of records. A failure before that transaction leaves the
// store unchanged; after it, Open removes the file. Errors are as in Pack.
func (s *maintenance) MoveRecords(ctx context.Context, after time.Duration, rest Rest) (done bool, err error) {
	if s.options.Cold == nil || s.tail == nil || !s.packing.TryLock() {
		return false, nil
	}
	defer s.packing.Unlock()
	if !s.moving.TryLock() {
		return false, nil
	}
	defer s.moving.Unlock()
	t := s.recent.Load().tip
	goal, ok, err := s.tilesToMove(&t, after)
	if err != nil || !ok {
		return false, err
	}
	v, err := newVolume(t.moved.tiles)
	if err != nil {
		return false, err
	}
	next, pace := t.moved, newPacer(rest)
	for ; next.tiles < goal && !v.full(); next.tiles++ {
		if err := s.addLocalTile(v, next.tiles); err != nil {
			return false, err
		}
		if err := pace.pause(ctx); err != nil {
			return false, err
		}
	}
	if err := s.putVolume(ctx, v); err != nil {
		return false, err
	}
	if next.tiles >= goal {
		next.segments++
	}
	next.blocks, next.kept = next.blocks+uint64(len(v.blocks)), next.kept+uint64(len(v.kept))
	err = s.change(func(tx *bbolt.Tx, t *tip) error {
		next.bytes = t.moved.bytes + int64(len(v.bytes)) // a repair may have changed the count meanwhile
		t.moved = next
		if err := v.write(tx); err != nil {
			return err
		}
		return v.deleteLocal(tx)
	})
	if err != nil || next.segments == t.moved.segments {
		return err == nil, err
	}
	return true, s.options.disk.Remove(packedPath(s.dir, next.segments, kindRecord))
}

// tilesToMove returns the number of tiles that cover the next segment's records; ok is false if they must stay.
func (s *maintenance) tilesToMove(t *tip, after time.Duration) (tiles uint64, ok bool, err error) {
	segment := t.moved.segments + 1
	if segment >= t.packed {
		return 0, false, nil
	}
	height, err := s.firstBlockBeyond(t, segment)
	if err != nil {
		return 0, false, err
	}
	ref, _, err := s.Block(height)
	if err != nil {
		return 0, false, err
	}
	if tiles = tileOf(&ref) + 1; tiles<<tileLevel >= t.size {
		return 0, false, nil
	}
	// The first block that stays must satisfy every condition too, because some of its leaves may move.
	if height, err = s.HeightOf(tiles << tileLevel); err != nil {
		return 0, false, err
	}
	stays, _, err := s.copyBlock(height)
	if err != nil {
		return 0, false, err
	}
	last, err := stays.lastSegment()
	if err != nil || last > t.packed || !t.lock.IsZero() && height > t.lock.Height {
		return 0, false, err
	}
	certificate, certified, err := s.NewestCertificate()
	if err != nil || !certified || height > certificate.Height {
		return 0, false, err
	}
	ok, err = s.olderThan(t, height, after)
	return tiles, ok, err
}

// firstBlockBeyond returns the height of the first block that ends after a full segment.
func (s *reader) firstBlockBeyond(t *tip, segment uint32) (height uint64, err error) {
	err = view(s.db, func(tx *bbolt.Tx) (failed error) {
		height = uint64(sort.Search(int(t.blocks), func(h int) bool {
			b, err := readBlock(tx, uint64(h))
			var last uint32
			if err == nil {
				last, err = b.lastSegment()
			}
			if err != nil {
				failed = err
			}
			return err != nil || last > segment
		}))
		return failed
	})
	return height, err
}

// addLocalTile adds a tile that has not moved yet to a volume.
func (s *maintenance) addLocalTile(v *volume, tile uint64) error {
	first, t := tile<<tileLevel, new(coldTile)
	err := s.Records(first, tileLeaves, func(_ uint64, leaf []byte) error {
		t.leaves = append(t.leaves, leaf)
		return nil
	})
	if err != nil {
		return err
	}
	nodes := make([]digest.Digest, nodesCompletedBy(tile))
	for i := range nodes {
		if nodes[i], err = s.Node(tlog.NodeID{Level: tileLevel + uint(i), Index: tile >> i}); err != nil {
			return err
		}
	}
	if root := t.hash(); root != nodes[0] {
		return &DataLossError{Height: None, Index: int64(first), File: segmentsDir, Offset: None, Want: nodes[0], Got: root,
			What: fmt.Sprintf("records %d to %d do not hash to their node in the tree", first, first+tileLeaves-1)}
	}
	height, err := s.HeightOf(first)
	if err != nil {
		return err
	}
	keep := false
	for end := first; end < first+tileLeaves; height++ {
		b, _, err := s.copyBlock(height)
		if err != nil {
			return err
		}
		configures, follows, err := s.configures(height)
		if err != nil {
			return err
		}
		end = b.ref.Size
		keep = keep || configures
		if tileOf(&b.ref) > tile {
			break
		}
		keep = keep || follows
		certificate, err := s.Certificate(height)
		if err != nil {
			return err
		}
		last, err := b.lastSegment()
		if err != nil {
			return err
		}
		t.blocks = append(t.blocks, signedBlock{height: height, certificate: certificate, cosignature: b.cosignature})
		v.blocks = append(v.blocks, blockValue{ref: b.ref, start: b.start,
			cold: &coldBlock{lastSegment: last, certified: certificate != nil}})
	}
	return v.add(tile, t, nodes, keep)
}

// configures reports whether the block at a height contains a configuration, and whether the previous block does. A
// replica needs old configurations to know past quorums, and followers need them with the next block's header, so
// the tiles that contain them keep a local copy.
func (s *reader) configures(height uint64) (block, previous bool, err error) {
	var configs [3]digest.Digest // zero before the genesis block
	for back := range min(height+1, 3) {
		ref, _, err := s.Block(height - back)
		if err != nil {
			return false, false, err
		}
		configs[back] = ref.Config
	}
	return configs[0] != configs[1], configs[1] != configs[2], nil
}

// volume is an object of records that is being built, with the rows that will describe it.
type volume struct {
	encoder *zstd.Encoder
	object  recordObject // its digest is set by putVolume
	bytes   []byte
	rows    []*tileRow
	kept    []*tileRow   // the rows of tiles that keep a local copy
	blocks  []blockValue // the blocks that end in the tiles
}

func newVolume(firstTile uint64) (*volume, error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false),
		zstd.WithLowerEncoderMem(true), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20))
	if err != nil {
		return nil, fmt.Errorf("move records: %w", err)
	}
	return &volume{encoder: encoder, object: recordObject{first: firstTile}}, nil
}

func (v *volume) full() bool {
	return len(v.bytes) >= objectBytes || len(v.rows) >= objectTiles || len(v.blocks) >= objectBlocks
}

// add appends a tile and checks that it can be read again, because its other copy will be deleted.
func (v *volume) add(tile uint64, t *coldTile, nodes []digest.Digest, keep bool) error {
	content, offset := t.encode(), len(v.bytes)
	v.bytes = v.encoder.EncodeAll(content, v.bytes)
	stored := v.bytes[offset:]
	if max(len(content), len(stored)) > maxTileBytes {
		return fmt.Errorf("tile %d has %d bytes, at most %d can move", tile, len(content), maxTileBytes)
	}
	row := &tileRow{number: tile, offset: int64(offset), stored: uint32(len(stored)), length: uint32(len(content)),
		digest: sha256.Sum256(stored), nodes: nodes}
	if _, err := row.open(stored); err != nil {
		return fmt.Errorf("tile %d does not unpack as it was packed: %w", tile, err)
	}
	v.rows = append(v.rows, row)
	if keep {
		v.kept = append(v.kept, row)
	}
	return nil
}

// putVolume stores a volume's object, unless it is empty, and reads it back.
func (s *maintenance) putVolume(ctx context.Context, v *volume) error {
	if len(v.rows) == 0 {
		return nil
	}
	v.object.digest = sha256.Sum256(v.bytes)
	name, size := v.object.name(), int64(len(v.bytes))
	ctx, cancel := context.WithTimeout(ctx, coldPutTimeouts*s.options.ColdTimeout)
	defer cancel()
	if err := s.options.Cold.Put(ctx, name, bytes.NewReader(v.bytes), size); err != nil {
		return fmt.Errorf("move %s: %w", s.options.Cold.Where(name), err)
	}
	back, err := s.options.Cold.Range(ctx, name, 0, size)
	if err != nil {
		return fmt.Errorf("read %s back: %w", s.options.Cold.Where(name), err)
	}
	if !bytes.Equal(back, v.bytes) {
		return fmt.Errorf("%s was stored with SHA-256 %x, and is read back with %x", s.options.Cold.Where(name),
			v.object.digest, sha256.Sum256(back))
	}
	return nil
}

// write stores the rows of a volume.
func (v *volume) write(tx *bbolt.Tx) error {
	var errs []error
	for _, t := range coldTables {
		_, err := tx.CreateBucketIfNotExists([]byte(t))
		errs = append(errs, err)
	}
	put := func(t table, key uint64, value []byte) {
		b, err := t.in(tx)
		if err == nil {
			err = t.put(b, number(key), value)
		}
		errs = append(errs, err)
	}
	for _, row := range v.rows {
		row.object = v.object
		put(tableColdTiles, row.number, row.encode())
	}
	for _, row := range v.kept {
		put(tableColdKept, row.number, sealable(v.bytes[row.offset:][:row.stored]))
	}
	for i := range v.blocks {
		put(tableColdBlocks, v.blocks[i].ref.Height, encodeColdBlock(&v.blocks[i]))
	}
	return errors.Join(errs...)
}

// deleteLocal deletes the values and certificates of a volume's blocks.
func (v *volume) deleteLocal(tx *bbolt.Tx) error {
	counted, err := readCertificateTip(tx)
	if err != nil {
		return err
	}
	blocks, err := tableBlocks.in(tx)
	if err != nil {
		return err
	}
	certificates, err := tableCertificates.in(tx)
	if err != nil {
		return err
	}
	for i := range v.blocks {
		key := number(v.blocks[i].ref.Height)
		if certificates.Get(key) != nil {
			counted.count--
		}
		if err := errors.Join(blocks.Delete(key), certificates.Delete(key)); err != nil {
			return fmt.Errorf("delete the index of block %d: %w", v.blocks[i].ref.Height, err)
		}
	}
	return counted.write(tx)
}
