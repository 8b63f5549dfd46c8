// Package tiles reads a ledger for the auditor from static files: a replica's HTTP interface, a mirror, a CDN or a
// folder.
//
// Source: C2SP tlog-tiles (https://c2sp.org/tlog-tiles), tlog-checkpoint; RFC 6962 section 2.1.
//
// Invariants:
//   - Before the auditor gets a record, it is checked against a hash tile, and that tile against the checkpoint's
//     root. A wrong tile is therefore reported by name, as a fault of the mirror rather than of the ledger. The
//     auditor checks the checkpoint's signatures.
//   - Tiles have no raw vectors. WithRaw takes them from another source.
//   - Memory use is bounded by one block, a few tiles, and eight bytes for each block read.
package tiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tile"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
)

// Reader reads a resource by its path, such as /tile/0/000. Read returns at most limit bytes, and
// fs.ErrNotExist for a missing resource. It must be safe for concurrent use.
type Reader interface {
	Read(ctx context.Context, path string, limit int64) ([]byte, error)
}

// Error identifies an invalid resource.
type Error struct{ Path, What string }

func (e *Error) Error() string { return e.Path + ": " + e.What }

func wrong(path, format string, args ...any) error { return &Error{path, fmt.Sprintf(format, args...)} }

// Source is a ledger up to one checkpoint. It implements audit.Source and is not safe for
// concurrent use.
type Source struct {
	reader      Reader
	certificate []byte
	checkpoint  tlog.Checkpoint
	edge        [levels][]digest.Digest // the partial tile of each level; together they give the root
	kept        [levels]*hashes         // for each level, the most recently read full tile
	from        uint64                  // height of the block that ends[0] refers to
	ends        []uint64                // end indices of consecutive blocks
	blocks      uint64
}

// levels is the number of tile levels in a tree of tlog.MaxTreeSize records.
const levels = 8

type hashes struct {
	index  uint64
	hashes []digest.Digest
}

// Open reads the checkpoint and the tiles at the right edge of its tree.
func Open(ctx context.Context, r Reader) (*Source, error) {
	const path = checkpointPath
	text, err := r.Read(ctx, path, int64(witness.MaxSize))
	if err != nil {
		return nil, err
	}
	certified, _, err := witness.Cut(text) // a mirror may serve a witnessed checkpoint
	if err != nil {
		return nil, wrong(path, "%v", err)
	}
	c, err := tlog.ParseCertificate(certified)
	if err != nil {
		return nil, wrong(path, "%v", err)
	}
	if c.Checkpoint.Size == 0 {
		return nil, wrong(path, "the ledger is empty")
	}
	s := &Source{reader: r, certificate: certified, checkpoint: c.Checkpoint}
	for level := range uint(levels) {
		count := s.count(level)
		if width := int(count % tile.FullWidth); width > 0 {
			t := tile.Tile{Level: level, Index: count / tile.FullWidth, Width: width}
			if s.edge[level], err = s.read(ctx, t); err != nil {
				return nil, err
			}
		}
	}
	tree, err := tlog.RangeAt(s, s.checkpoint.Size)
	if err != nil {
		return nil, err
	}
	if root := tree.Root(); root != s.checkpoint.Root {
		return nil, wrong(path, "the partial tiles lead to root %s, but the checkpoint has %s: one of them is wrong or "+
			"belongs to another tree", root, s.checkpoint.Root)
	}
	if err := s.last(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// last sets the number of blocks from the newest record, which must be a block header.
func (s *Source) last(ctx context.Context) error {
	for leaf, err := range s.records(ctx, s.checkpoint.Size-1, 1) {
		if err != nil {
			return err
		}
		h, err := record.Parse(leaf)
		if err != nil || h.GetBlockHeader() == nil {
			return wrong("/checkpoint", "it does not end with a block header, so it is not a Lacre ledger")
		}
		height := h.GetBlockHeader().GetHeight()
		if height >= s.checkpoint.Size {
			return wrong("/checkpoint", "its %d records cannot end with block %d, because each block has at least one "+
				"record", s.checkpoint.Size,
				height)
		}
		s.blocks = height + 1
	}
	return nil
}

// Certificate returns the certificate of the newest block. Open has not verified its signatures.
func (s *Source) Certificate() []byte { return s.certificate }

// Count returns the number of blocks, according to the newest header.
func (s *Source) Count() uint64 { return s.blocks }

// count returns the number of hashes at a tile level.
func (s *Source) count(level uint) uint64 { return s.checkpoint.Size >> (8 * level) }

// Node returns the hash of a subtree on the right edge of the tree. All such subtrees
// are in partial tiles.
func (s *Source) Node(id tlog.NodeID) (digest.Digest, error) {
	level, up := id.Level/8, id.Level%8
	first := id.Index << up % tile.FullWidth
	if edge := s.edge[level]; first+1<<up <= uint64(len(edge)) {
		return tlog.RootOf(edge[first : first+1<<up]), nil
	}
	return digest.Zero, fmt.Errorf("node %d/%d is not at the edge", id.Level, id.Index)
}

// read reads a hash tile. If a partial tile is missing, it tries the full tile.
func (s *Source) read(ctx context.Context, t tile.Tile) ([]digest.Digest, error) {
	b, err := s.reader.Read(ctx, t.Path(), tile.FullWidth*digest.Size)
	if errors.Is(err, fs.ErrNotExist) && t.Width < tile.FullWidth {
		full := t
		full.Width = tile.FullWidth
		if b, full := s.reader.Read(ctx, full.Path(), tile.FullWidth*digest.Size); full == nil &&
			len(b) == tile.FullWidth*digest.Size {
			return split(b[:t.Width*digest.Size]), nil
		}
	}
	if err != nil {
		return nil, err
	}
	if len(b) != t.Width*digest.Size {
		return nil, wrong(t.Path(), "%d bytes, want %d hashes of %d bytes", len(b), t.Width, digest.Size)
	}
	return split(b), nil
}

func split(b []byte) []digest.Digest {
	list := make([]digest.Digest, len(b)/digest.Size)
	for i := range list {
		copy(list[i][:], b[i*digest.Size:])
	}
	return list
}

// proven returns the hashes of a tile, after checking that they lead to the
// root.
func (s *Source) proven(ctx context.Context, level uint, index uint64) ([]digest.Digest, error) {
	if (index+1)*tile.FullWidth > s.count(level) {
		return s.edge[level], nil
	}
	if k := s.kept[level]; k != nil && k.index == index {
		return k.hashes, nil
	}
	above, err := s.proven(ctx, level+1, index/tile.FullWidth)
	if err != nil {
		return nil, err
	}
	t := tile.Tile{Level: level, Index: index, Width: tile.FullWidth}
	found, err := s.read(ctx, t)
	if err != nil {
		return nil, err
	}
	if got, want := tlog.RootOf(found), above[index%tile.FullWidth]; got != want {
		return nil, wrong(t.Path(), "its hashes lead to %s, but the tree has %s there", got, want)
	}
	s.kept[level] = &hashes{index, found}
	return found, nil
}
