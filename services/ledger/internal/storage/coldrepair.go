package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/state"
)

// DamagedRecords returns the objects of records that were found missing or altered since the store was opened, and
// have not been repaired, oldest first.
func (s *reader) DamagedRecords() []ColdDamage {
	s.tiles.mu.Lock()
	defer s.tiles.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.tiles.damaged), func(a, b ColdDamage) int {
		return cmp.Compare(a.object.first, b.object.first)
	})
}

// FoundDamage returns a channel that is signalled when DamagedRecords or DamagedRawVectors has grown.
func (s *reader) FoundDamage() <-chan struct{} { return s.tiles.found }

// ColdPlace is a position among the objects in cold storage. Those of records come first.
type ColdPlace struct {
	Tile    uint64 `json:"tile"`    // the next tile
	Segment uint32 `json:"segment"` // the last segment whose raw vectors were checked
}

// CheckCold compares the object at a place with its committed digest, and advances the place. It returns the object's
// size, or 0 if no object is left. A damaged object is listed, and the error is NOT_READY.
func (s *reader) CheckCold(ctx context.Context, p *ColdPlace) (size int64, err error) {
	t := s.recent.Load().tip
	var o ColdObject
	var last *tileRow
	for ; p.Segment == 0 && p.Tile < t.moved.tiles; p.Tile++ {
		row, err := s.tileRow(p.Tile)
		if err != nil {
			return 0, err
		}
		if last != nil && row.object != last.object {
			break
		}
		last, o = row, ColdObject{row.object.name(), row.offset + int64(row.stored), row.object.digest}
	}
	if last == nil {
		if p.Segment = max(p.Segment, t.dropped) + 1; p.Segment > t.cold {
			return 0, nil
		}
		if o, err = s.rawObject(p.Segment); err != nil {
			return 0, err
		}
	}
	intact, err := s.objectIntact(ctx, o)
	if err != nil || intact || last == nil && !s.packed.isCold(p.Segment, kindRawVector) { // it may just have expired
		return o.Bytes, err
	}
	lost := &DataLossError{Height: None, Index: None, Offset: None, File: s.options.Cold.Where(o.Name),
		What: "the object is missing, or differs from its committed digest", coldSegment: p.Segment}
	if last != nil {
		return o.Bytes, s.noteDamage(last, lost)
	}
	return o.Bytes, s.surviveRaw(lost)
}

// Fetch obtains the blocks from one height to another from other replicas. It tries one replica after another, and
// starts each at the height that the function from returns. It passes each block to take, in order, and abandons a
// replica if take fails. Fetch must check a certificate before it passes it on; the store checks the leaves.
type Fetch func(ctx context.Context, from func() uint64, to uint64,
	take func(height uint64, leaves [][]byte, certificate []byte) error) error

// RepairRecords checks every tile of a damaged object, and rebuilds the damaged tiles from blocks that it fetches. It
// stores all the tiles as a new object, reads that back, and then commits the transaction that points to it. The old
// object stays, because backups may refer to it. The result is the number of tiles rebuilt, which is 0 if the object
// turns out to be intact. Errors are as in Pack.
//
// A rebuilt tile has the other replica's certificates, and lacks this replica's own cosignatures.
func (s *maintenance) RepairRecords(ctx context.Context, d ColdDamage, fetch Fetch) (rebuilt int, err error) {
	v, err := newVolume(d.object.first)
	if err != nil {
		return 0, err
	}
	var replaced int64
	var last fetchedBlock
	for tile := d.object.first; tile < s.recent.Load().tip.moved.tiles; tile++ {
		var row *tileRow
		var kept []byte
		err := view(s.db, func(tx *bbolt.Tx) (err error) {
			if row, err = readTileRow(tx, tile); err == nil {
				kept, err = tableColdKept.get(tx, number(tile))
			}
			return err
		})
		if err != nil {
			return 0, err
		}
		if row.object != d.object {
			break
		}
		t, err := s.fetchTile(ctx, row)
		if errors.As(err, new(*DataLossError)) {
			rebuilt++
			t, err = s.rebuildTile(ctx, v, row, fetch, &last)
		}
		if err == nil {
			err = v.add(tile, t, row.nodes, kept != nil)
		}
		if err != nil {
			return 0, err
		}
		replaced += int64(row.stored)
	}
	if rebuilt > 0 {
		if err := s.putVolume(ctx, v); err != nil {
			return 0, err
		}
		err := s.change(func(tx *bbolt.Tx, t *tip) error {
			t.moved.bytes += int64(len(v.bytes)) - replaced
			return v.write(tx)
		})
		if err != nil {
			return 0, err
		}
	}
	s.tiles.mu.Lock()
	defer s.tiles.mu.Unlock()
	delete(s.tiles.damaged, d.object)
	return rebuilt, nil
}

// fetchedBlock is the last block that a repair fetched. It is kept because a large block spans many tiles.
type fetchedBlock struct {
	height      uint64
	leaves      [][]byte
	certificate []byte
}

// rebuildTile returns a tile made of fetched blocks, and adds the rows of the blocks that end in it to a volume.
func (s *maintenance) rebuildTile(ctx context.Context, v *volume, row *tileRow, fetch Fetch,
	last *fetchedBlock) (*coldTile, error) {
	first := row.number << tileLevel
	var blocks []blockValue // all that overlap the tile; only the last can end in a later tile
	err := view(s.db, func(tx *bbolt.Tx) error {
		height, err := heightOf(tx, first)
		for end := first; err == nil && end < first+tileLeaves; height++ {
			var b blockValue
			b, err = readBlock(tx, height)
			blocks, end = append(blocks, blockValue{ref: b.ref, start: b.start, cold: b.cold}), b.ref.Size
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	from, to := blocks[0].ref.Height, blocks[len(blocks)-1].ref.Height
	t := new(coldTile)
	next := from
	whole := false
	restart := func() uint64 {
		t = new(coldTile)
		next = from
		whole = false
		return from
	}
	take := func(height uint64, leaves [][]byte, certificate []byte) error {
		if height != next || height > to {
			return fmt.Errorf("received block %d, want block %d of %d to %d", height, next, from, to)
		}
		next++
		if err := t.take(row.number, &blocks[height-from].ref, leaves, certificate); err != nil || height < to {
			return err
		}
		if root := t.hash(); root != row.nodes[0] {
			return fmt.Errorf("records %d to %d hash to %s, the tree has %s", first, first+tileLeaves-1, root, row.nodes[0])
		}
		whole, *last = true, fetchedBlock{height, leaves, certificate}
		return nil
	}
	if last.leaves == nil || last.height != to || take(last.height, last.leaves, last.certificate) != nil {
		restart()
		err = fetch(ctx, restart, to, take)
	}
	if !whole {
		return nil, errors.Join(fmt.Errorf("no replica supplied records %d to %d", first, first+tileLeaves-1), err)
	}
	for i, signed := range t.blocks {
		blocks[i].cold.certified = len(signed.certificate) > 0
		v.blocks = append(v.blocks, blocks[i])
	}
	return t, nil
}

// take adds the part of a block that belongs to the tile with the given number.
func (t *coldTile) take(tile uint64, ref *state.BlockRef, leaves [][]byte, certificate []byte) error {
	if want := ref.Size - ref.FirstIndex; uint64(len(leaves)) != want {
		return fmt.Errorf("block %d has %d leaves, want %d", ref.Height, len(leaves), want)
	}
	first := tile << tileLevel
	from, to := max(first, ref.FirstIndex), min(first+tileLeaves, ref.Size)
	t.leaves = append(t.leaves, leaves[from-ref.FirstIndex:to-ref.FirstIndex]...)
	if tileOf(ref) == tile {
		t.blocks = append(t.blocks, signedBlock{height: ref.Height, certificate: certificate})
	}
	return nil
}
