package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// blockCheck re-hashes blocks in order: every byte of every frame, the tree and
// the chain of headers. Opening runs it over the newest blocks, Verify over all.
type blockCheck struct {
	store  *Store
	frames frames          // bypasses the shared caches
	tree   *tlog.Range     // built from the stored leaf hashes of the blocks so far
	prev   *state.BlockRef // nil before the first block
	end    position        // end of the last frame so far; segment 0 before the first
	bytes  int64           // bytes of frames read
	raws   uint64          // number of raw vectors read

	cold, skipped uint64 // raw vectors in cold storage, and those of them that were not read
	unreachable   error  // set if cold storage did not respond, which ends the check

	decided uint64  // raw vectors of blocks below this height have expired, according to the state as last read
	expired Expired // raw vectors that expired
	owed    Expired // raw vectors that never arrived, and whose expiry decision has not arrived either
}

// newBlockCheck returns a check that starts after the block prev, given the tree up to that block. prev is nil at
// the beginning of the ledger.
func newBlockCheck(s *Store, tree *tlog.Range, prev *blockValue) (*blockCheck, error) {
	c := &blockCheck{store: s, frames: s.frames(false), tree: tree}
	c.frames.fresh = true
	if prev == nil {
		return c, nil
	}
	ref := prev.ref
	c.prev = &ref
	return c, prev.place(func(_ int, p placed) bool {
		c.end = p.end()
		return true
	})
}

// end returns the position after the leaf and its raw vector.
func (p placed) end() position {
	if p.raw.length > 0 {
		return p.raw.end()
	}
	return p.leaf.end()
}

// block checks the next block and returns its leaves with all problems found.
func (c *blockCheck) block(b *blockValue) (leaves [][]byte, problems []*DataLossError) {
	height := int64(b.ref.Height)
	add := func(p *DataLossError) {
		if p != nil {
			p.Height = height
			problems = append(problems, p)
		}
	}
	if size := c.tree.Size(); b.ref.FirstIndex != size {
		add(tableBlocks.damage(number(b.ref.Height), fmt.Sprintf("the first index is %d, the blocks before have %d leaves",
			b.ref.FirstIndex, size)))
		return nil, problems // everything after this would be misplaced
	}
	err := b.place(func(i int, p placed) bool {
		index := b.ref.FirstIndex + uint64(i)
		add(c.follows(p.leaf, index))
		leaf, lost := c.leaf(p.leaf, index, b.leafHash(i))
		add(lost)
		leaves = append(leaves, leaf)
		var raw []byte
		if p.raw.length > 0 {
			add(c.follows(p.raw, index))
			if c.store.packed.isCold(p.raw.at.segment, kindRawVector) {
				if c.cold++; c.store.options.SkipCold {
					c.skipped++
					return true
				}
			}
			if raw, lost = c.read(p.raw, kindRawVector, index); lost != nil {
				if isNotLocal(lost) && c.mayLack(b.ref.Height) {
					c.expired.add(b.ref.Height)
					return true
				}
				lost.Want, _ = rawDigest(leaf)
				if raw != nil {
					lost.Got = digest.Of(digest.RawVector, raw)
				}
				add(lost)
				return true
			}
			c.raws++
		}
		switch {
		case leaf == nil:
		case p.raw.length == 0 && c.lacks(b.ref.Height, leaf):
			if c.mayLack(b.ref.Height) {
				c.expired.add(b.ref.Height)
			} else {
				c.owed.add(b.ref.Height)
			}
		default:
			add(c.content(p, index, leaf, raw))
		}
		return true
	})
	if err != nil {
		add(asDataLoss(err))
	}
	for _, p := range c.nodes(b) {
		add(p)
	}
	if len(leaves) == b.leaves() {
		for _, p := range c.header(b, leaves[len(leaves)-1]) {
			add(p)
		}
	}
	ref := b.ref
	c.prev = &ref
	return leaves, problems
}

// lacks reports whether a leaf is a measurement that was committed without its raw vector because the vector had
// expired.
func (c *blockCheck) lacks(height uint64, leaf []byte) bool {
	t := c.store.recent.Load().tip
	return t.lacks(height, leaf)
}

// mayLack reports whether an expiry decision in the state covers a block's raw vectors. It rereads the state if the
// last known decision does not, because decisions can arrive during a verification.
func (c *blockCheck) mayLack(height uint64) bool {
	if height >= c.decided {
		// An unreadable value counts as no decision. The check of the state reports it.
		if decision, err := state.NewestExpiry(c.store); err == nil {
			c.decided = decision.GetBelowHeight()
		}
	}
	return height < c.decided
}

// follows checks that a frame immediately follows the previous one.
func (c *blockCheck) follows(f frame, index uint64) *DataLossError {
	before := c.end
	c.end = f.end()
	if f.at == before {
		return nil
	}
	lost := &DataLossError{
		Height: None, Index: int64(index),
		File: segmentName(f.at.segment), Offset: f.at.offset,
	}
	if f.at != (position{segment: before.segment + 1, offset: segmentHeaderBytes}) {
		lost.What = fmt.Sprintf("the frame does not follow the one before, which ends in %s at byte %d",
			segmentName(before.segment), before.offset)
		return lost
	}
	if before.segment == 0 {
		return nil
	}
	lost.Index = None
	lost.File = segmentName(before.segment)
	lost.Offset = before.offset
	if c.frames.isPacked(before.segment) {
		return c.packedEnds(before)
	}
	info, err := os.Stat(segmentPath(c.store.dir, before.segment))
	if missing(err) && c.frames.isPacked(before.segment) { // it was packed meanwhile
		return c.packedEnds(before)
	}
	if err != nil {
		lost.What, lost.Cause = "the full segment cannot be examined", err
		return lost
	}
	if info.Size() != before.offset {
		lost.What = fmt.Sprintf("the full segment has %d bytes, its frames end at byte %d", info.Size(), before.offset)
		return lost
	}
	return nil
}

// packedEnds checks that a segment, when it was packed, contained exactly the committed frames.
func (c *blockCheck) packedEnds(end position) *DataLossError {
	p, err := c.store.packedSegment(end.segment)
	if err != nil {
		return asDataLoss(err)
	}
	if p.plain == end.offset {
		return nil
	}
	return packedDamage(packedName(end.segment, kindRecord), None,
		fmt.Sprintf("the segment had %d bytes when it was packed, its frames end at byte %d", p.plain, end.offset), nil)
}

// read reads a frame and counts its bytes. It may return bytes even if they are damaged.
func (c *blockCheck) read(f frame, k kind, index uint64) ([]byte, *DataLossError) {
	b, err := c.frames.read(f, k, index)
	c.bytes += int64(len(b))
	if reason.Of(err) == reason.NotReady {
		c.unreachable = err
	}
	if errors.Is(err, errDropped) {
		return nil, &DataLossError{Height: None, Index: int64(index), File: packedName(f.at.segment, k), Offset: None,
			What: "the raw vector is marked as expired, but no expiry decision in the local state covers it", Cause: err}
	}
	if err != nil {
		return b, asDataLoss(err)
	}
	return b, nil
}

// leaf reads a leaf and checks its hash. It returns nil bytes if the leaf is damaged.
func (c *blockCheck) leaf(f frame, index uint64, want digest.Digest) ([]byte, *DataLossError) {
	leaf, lost := c.read(f, kindRecord, index)
	if lost == nil && tlog.LeafHash(leaf) == want {
		return leaf, nil
	}
	if lost == nil {
		lost = &DataLossError{
			Height: None, Index: int64(index),
			File: segmentName(f.at.segment), Offset: f.at.offset, What: "the record's leaf hash differs",
		}
	}
	lost.Want = want
	if leaf != nil {
		lost.Got = tlog.LeafHash(leaf)
	}
	return nil, lost
}

// rawDigest returns the raw vector digest in a leaf; ok is false if the leaf is not a measurement.
func rawDigest(leaf []byte) (d digest.Digest, ok bool) {
	r, err := record.Parse(leaf)
	if err != nil || r.GetMeasurement() == nil {
		return digest.Zero, false
	}
	var h recordv1.SampleHeader
	if err := wire.Decode(r.GetMeasurement().GetHeader(), &h); err != nil {
		return digest.Zero, false
	}
	d, err = digest.FromBytes(h.GetRawDigest())
	return d, err == nil
}

// content checks that a leaf has a raw vector if and only if it is a measurement, and that the vector is the one
// that the meter signed.
func (c *blockCheck) content(p placed, index uint64, leaf, raw []byte) *DataLossError {
	f, lost := p.leaf, &DataLossError{Height: None, Index: int64(index)}
	if raw != nil {
		f = p.raw
	}
	lost.File, lost.Offset = segmentName(f.at.segment), f.at.offset
	want, measurement := rawDigest(leaf)
	switch {
	case measurement && raw == nil:
		lost.What, lost.Want = "the measurement's raw vector is absent", want
	case !measurement && raw != nil:
		lost.What, lost.Got = "a leaf that is not a measurement has a raw vector", digest.Of(digest.RawVector, raw)
	case measurement:
		if got := digest.Of(digest.RawVector, raw); got != want {
			lost.What = "the raw vector is not the one that the measurement names"
			lost.Want = want
			lost.Got = got
			return lost
		}
		return nil
	default:
		return nil
	}
	return lost
}

// nodes checks the stored tree nodes and the root against the leaf hashes.
func (c *blockCheck) nodes(b *blockValue) (problems []*DataLossError) {
	hashes := make([]digest.Digest, b.leaves())
	for i := range hashes {
		hashes[i] = b.leafHash(i)
	}
	add := func(what string, want, got digest.Digest) {
		if want != got {
			p := tableBlocks.damage(number(b.ref.Height), what)
			p.Want, p.Got = want, got
			problems = append(problems, p)
		}
	}
	c.tree.AppendVisit(hashes, func(id tlog.NodeID, hash digest.Digest) {
		if id.Level > 0 {
			add(fmt.Sprintf("tree node %d/%d differs", id.Level, id.Index), hash, b.node(id))
		}
	})
	add("the root differs from the tree's", c.tree.Root(), b.ref.Root)
	return problems
}

// header checks the header record, which is a block's last leaf, against the
// stored reference and the block before. leaf is nil if it was damaged.
func (c *blockCheck) header(b *blockValue, leaf []byte) (problems []*DataLossError) {
	if leaf == nil {
		return nil
	}
	index := b.ref.Size - 1
	add := func(what string, want, got digest.Digest) {
		problems = append(problems, &DataLossError{
			Height: None, Index: int64(index),
			File: dbName, Offset: None, What: what, Want: want, Got: got,
		})
	}
	if got := record.HeaderDigest(leaf); got != b.ref.Header {
		add("the header record's digest differs", b.ref.Header, got)
	}
	r, err := record.Parse(leaf)
	h := r.GetBlockHeader()
	if err != nil || h == nil {
		add(fmt.Sprintf("the last leaf is not a block header (%v)", err), digest.Zero, digest.Zero)
		return problems
	}
	var previous digest.Digest
	if c.prev != nil {
		previous = c.prev.Header
	}
	if !names(h.GetPrevious(), previous) {
		got, _ := digest.FromBytes(h.GetPrevious())
		add("the header does not link to the previous block", previous, got)
	}
	for _, n := range []struct {
		name      string
		want, got uint64
	}{
		{"height", b.ref.Height, h.GetHeight()},
		{"first index", b.ref.FirstIndex, h.GetFirstIndex()},
		{"record count", b.ref.Size - b.ref.FirstIndex - 1, uint64(h.GetRecordCount())},
		{"block time", uint64(b.ref.BlockTimeUnixNano), uint64(h.GetBlockTimeUnixNano())},
		{"certified height", b.ref.CertifiedHeight, h.GetCertifiedHeight()},
	} {
		if n.want != n.got {
			add(fmt.Sprintf("the header has %s %d, the store has %d", n.name, n.got, n.want), digest.Zero, digest.Zero)
		}
	}
	for _, d := range []struct {
		name string
		want digest.Digest
		got  []byte
	}{{"configuration", b.ref.Config, h.GetConfig()}, {"administrative", b.ref.Admin, h.GetAdmin()}} {
		if !names(d.got, d.want) {
			got, _ := digest.FromBytes(d.got)
			add("the header has a different "+d.name+" digest from the store", d.want, got)
		}
	}
	return problems
}

// names reports whether a header field contains the digest d. The zero digest is encoded as an empty field.
func names(field []byte, d digest.Digest) bool {
	if d.IsZero() {
		return len(field) == 0
	}
	return bytes.Equal(field, d[:])
}

// tip checks the tip against the blocks. It is called after the newest block has been checked.
func (c *blockCheck) tip(t *tip) *DataLossError {
	switch {
	case t.size != c.tree.Size():
		return tableMeta.damage(keyTip, fmt.Sprintf("it counts %d leaves, the blocks have %d", t.size, c.tree.Size()))
	case t.end != c.end:
		return tableMeta.damage(keyTip,
			fmt.Sprintf("the tail is segment %d, byte %d, the last frame ends in segment %d at byte %d",
				t.end.segment, t.end.offset, c.end.segment, c.end.offset))
	}
	return nil
}

// lockedBlock checks the lock against the block that it locks (rule C1).
func lockedBlock(l Lock, b *blockValue) *DataLossError {
	if own := (Lock{Height: b.ref.Height, Size: b.ref.Size, Root: b.ref.Root}); l != own {
		lost := tableMeta.damage(keyTip, fmt.Sprintf("the lock on height %d is of size %d, the block's size is %d", l.Height,
			l.Size, own.Size))
		lost.Height = int64(l.Height)
		lost.Want = own.Root
		lost.Got = l.Root
		return lost
	}
	return nil
}
