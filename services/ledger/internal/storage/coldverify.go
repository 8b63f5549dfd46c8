package storage

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// coldCheck re-hashes the blocks that have leaves in cold storage. It reads each tile once, bypassing the cache.
type coldCheck struct {
	*verification
	*blockCheck
	row    *tileRow  // of the last tile read
	last   *coldTile // the last tile read; nil if it is damaged or was skipped
	broken bool      // tree lacks some leaves
}

// coldBlocks checks the blocks that have leaves in cold storage, and prepares the check for the blocks after them. It
// returns the height of the first block that it has not checked.
func (v *verification) coldBlocks(ctx context.Context, check *blockCheck) (height uint64, err error) {
	size := v.tip.moved.size()
	if size == 0 {
		return 0, nil
	}
	if err := v.coldNodes(ctx); err != nil {
		return 0, err
	}
	c := &coldCheck{verification: v, blockCheck: check}
	for ; height < v.tip.blocks; height++ {
		if err := ctx.Err(); err != nil {
			return 0, fmt.Errorf("verify block %d of %d: %w", height, v.tip.blocks, err)
		}
		b, err := v.storedBlock(height)
		if err != nil {
			return 0, err
		}
		if b.ref.FirstIndex >= size {
			check.end = b.start
			if c.broken {
				check.tree, err = tlog.RangeAt(v.store, b.ref.FirstIndex)
			}
			return height, err
		}
		if err := c.coldBlock(ctx, &b); err != nil {
			return 0, err
		}
		check.prev = &b.ref
		v.checked(check, b.ref.Size)
	}
	return 0, tableMeta.damage(keyTip, fmt.Sprintf("%d leaves of %d are in cold storage", size, v.tip.size))
}

// coldNodes checks the local nodes above the moved tiles against the roots of the tiles, and the local copies of
// tiles against their rows.
func (v *verification) coldNodes(ctx context.Context) error {
	tree := tlog.NewRange() // its leaves are the roots of tiles
	for tile := uint64(0); tile < v.tip.moved.tiles && ctx.Err() == nil; tile++ {
		err := view(v.store.db, func(tx *bbolt.Tx) error {
			row, err := readTileRow(tx, tile)
			if err != nil {
				return err
			}
			tree.AppendVisit(row.nodes[:1], func(id tlog.NodeID, hash digest.Digest) {
				if got := row.nodes[id.Level]; got != hash {
					p := tableColdTiles.damage(number(tile), fmt.Sprintf("tree node %d/%d differs", id.Level+tileLevel, id.Index))
					p.Want, p.Got = hash, got
					v.report.add(p)
				}
			})
			kept, err := tableColdKept.get(tx, number(tile))
			if kept != nil {
				if _, err := row.open(kept); err != nil {
					v.report.add(tableColdKept.damage(number(tile), err.Error()))
				}
			}
			return v.found(err)
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// leaves returns a block's leaves, or nil if some are damaged or skipped.
func (c *coldCheck) leaves(ctx context.Context, b *blockValue) (leaves [][]byte, err error) {
	s := c.blockCheck.store
	whole := true
	end := min(b.ref.Size, c.verification.tip.moved.size())
	if s.options.SkipCold {
		c.report.SkippedRecords += b.ref.Size - b.ref.FirstIndex
		return nil, nil
	}
	for index := b.ref.FirstIndex; index < end; index++ {
		if tile := index >> tileLevel; c.row == nil || c.row.number != tile {
			if c.row, err = s.tileRow(tile); err != nil {
				return nil, err
			}
			if c.last, err = s.fetchTile(ctx, c.row); err != nil {
				if _, err = sound(nil, b.ref.Height, err); !errors.As(err, new(*DataLossError)) {
					return nil, err
				}
				c.addOnce(asDataLoss(err))
			}
		}
		if whole = whole && c.last != nil; whole {
			leaves = append(leaves, c.last.leaves[index%tileLeaves])
			c.report.ColdRecords++
		}
	}
	if !whole {
		return nil, nil
	}
	err = s.Records(end, b.ref.Size-end, func(_ uint64, leaf []byte) error {
		leaves = append(leaves, leaf)
		return nil
	})
	if err != nil {
		return nil, c.found(err)
	}
	return leaves, nil
}

// addOnce reports a damaged tile, unless its whole object has just been reported as missing.
func (c *coldCheck) addOnce(lost *DataLossError) {
	if n := len(c.report.Problems); n > 0 && lost.Offset == None && c.report.Problems[n-1].File == lost.File {
		return
	}
	c.report.add(lost)
}

// coldBlock checks one block.
func (c *coldCheck) coldBlock(ctx context.Context, b *blockValue) error {
	add := func(problems ...*DataLossError) {
		for _, p := range problems {
			p.Height = int64(b.ref.Height)
			c.report.add(p)
		}
	}
	if c.prev != nil && b.ref.FirstIndex != c.prev.Size || c.prev == nil && b.ref.FirstIndex != 0 {
		return tableColdBlocks.damage(number(b.ref.Height), fmt.Sprintf(
			"the first index is %d, which is not where the block before ends", b.ref.FirstIndex))
	}
	if c.broken && (c.last != nil || b.ref.FirstIndex%tileLeaves == 0) { // resume after a damaged tile
		tree, err := tlog.RangeAt(c, b.ref.FirstIndex)
		if err != nil {
			return err
		}
		c.tree, c.broken = tree, false
	}
	leaves, err := c.leaves(ctx, b)
	if err != nil || leaves == nil {
		c.broken = true
		return err
	}
	hashes := make([]digest.Digest, len(leaves))
	for i, leaf := range leaves {
		hashes[i] = tlog.LeafHash(leaf)
		c.bytes += int64(len(leaf))
	}
	if b.cold == nil { // the block continues beyond the last moved tile, and still has its hashes
		add(c.nodes(b)...)
		for i := range hashes {
			if hashes[i] != b.leafHash(i) {
				add(tableBlocks.damage(number(b.ref.Height), fmt.Sprintf("the hash of leaf %d differs", i)))
			}
		}
		last, err := b.lastSegment()
		if err != nil {
			return err
		}
		b = &blockValue{ref: b.ref, start: b.start, cold: &coldBlock{lastSegment: last}}
	} else {
		c.tree.Append(hashes...)
		if c.tree.Root() != b.ref.Root {
			p := tableColdBlocks.damage(number(b.ref.Height), "the root differs from the tree's")
			p.Want, p.Got = c.tree.Root(), b.ref.Root
			add(p)
		}
		if has := c.last.signed(b.ref.Height).certificate != nil; has != b.cold.certified {
			add(tableColdBlocks.damage(number(b.ref.Height), "the row and the tile differ on whether there is a certificate"))
		}
	}
	add(c.header(b, leaves[len(leaves)-1])...)
	return c.rawVectors(b, leaves)
}

// Node implements tlog.Nodes for the right edge of a tree that ends in the last tile read.
func (c *coldCheck) Node(id tlog.NodeID) (digest.Digest, error) {
	if id.Level < tileLevel {
		return c.last.node(id), nil
	}
	return c.blockCheck.store.coldNode(id)
}

// rawVectors checks the raw vectors of a block.
func (c *coldCheck) rawVectors(b *blockValue, leaves [][]byte) error {
	s, height := c.blockCheck.store, b.ref.Height
	vectors := coldVectors{store: &s.reader, frames: &c.frames, block: b}
	for i, leaf := range leaves {
		index := b.ref.FirstIndex + uint64(i)
		raw, err := vectors.read(index, leaf)
		switch {
		case err == nil:
			c.raws, c.bytes = c.raws+1, c.bytes+int64(len(raw))
			if s.packed.isCold(vectors.segment, kindRawVector) {
				c.cold++
			}
		case errors.Is(err, ErrNoRawVector):
		case reason.Of(err) == reason.NotReady:
			return err
		case isNotLocal(err) && c.mayLack(height):
			c.expired.add(height)
		case errors.Is(err, errNeverStored):
			c.owed.add(height)
		default:
			if isNotLocal(err) {
				err = s.absent(height, index, err)
			}
			_, err = sound(nil, height, err)
			c.report.add(asDataLoss(err))
		}
	}
	return nil
}
