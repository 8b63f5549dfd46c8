package blocks

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/bits"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// ErrUntrusted reports that the trust bundle does not accept a replica's newest certificate. The certificate may be
// forged, or the bundle may be older than the configuration in force.
var ErrUntrusted = errors.New("the trust bundle does not accept the newest certificate")

// The views of a block.
const (
	// Statements has the statements and the header in full, and hashes for everything else.
	Statements = ledgerv1.StreamView_STREAM_VIEW_ADMINISTRATIVE
	// Records has every leaf in full.
	Records = ledgerv1.StreamView_STREAM_VIEW_RECORDS
	// RawVectors has the raw vectors too.
	RawVectors = ledgerv1.StreamView_STREAM_VIEW_FULL
)

// maxHeldBytes is the total size of buffered blocks at which Read requests their proof.
const maxHeldBytes = 8 << 20

// Ledger is a ledger up to one certified block. It is safe for concurrent use.
type Ledger struct {
	Head state.BlockRef
	// Certificate certifies Head. AsOfUnixNano is the latest time at which, according to the certificate, Head was the
	// newest block. Only Open sets these two fields.
	Certificate  []byte
	AsOfUnixNano int64

	client ledgerv1.LedgerServiceClient
}

// At returns the ledger up to a block whose certificate the caller has verified.
func At(client ledgerv1.LedgerServiceClient, head state.BlockRef) *Ledger {
	return &Ledger{Head: head, client: client}
}

// Through returns the same ledger, read through another client.
func (l *Ledger) Through(client ledgerv1.LedgerServiceClient) *Ledger {
	other := *l
	other.client = client
	return &other
}

// Open returns the ledger up to a replica's newest checkpoint, which the trust bundle must accept.
func Open(ctx context.Context, client ledgerv1.LedgerServiceClient, trust tlog.Checker) (*Ledger, error) {
	newest, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
	if err != nil {
		return nil, err
	}
	c, err := tlog.ParseCertificate(newest.GetCertificate())
	if err == nil {
		err = trust.Check(signature.Direct{}, c)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUntrusted, err)
	}
	l := At(client, state.BlockRef{Size: c.Checkpoint.Size, Root: c.Checkpoint.Root})
	l.Certificate = newest.GetCertificate()
	if l.Head, _, err = l.header(ctx, c.Checkpoint.Size-1); err != nil {
		return nil, err
	}
	l.AsOfUnixNano = max(l.Head.BlockTimeUnixNano, c.MedianTimeUnixNano())
	return l, nil
}

// Record returns the leaf at an index, with its verified inclusion proof in the tree of Head.
func (l *Ledger) Record(ctx context.Context, index uint64) (leaf []byte, path []digest.Digest, err error) {
	if index >= l.Head.Size {
		return nil, nil, refuted("it names record %d, but the certified tree has %d", index, l.Head.Size)
	}
	response, err := l.client.GetRecord(ctx, &ledgerv1.GetRecordRequest{Index: index})
	if err != nil {
		return nil, nil, err
	}
	// The replica's proof may be for any tree that contains the leaf. The siblings to its left are the same in every
	// such tree.
	c, err := tlog.ParseCertificate(response.GetCertificate())
	if err == nil {
		path, err = digests(response.GetProof())
	}
	if err != nil {
		return nil, nil, refuted("record %d: %w", index, err)
	}
	if c.Checkpoint.Size <= index {
		return nil, nil, refuted("record %d is proven in a tree of %d records", index, c.Checkpoint.Size)
	}
	if size := index + 1; size == l.Head.Size {
		path = leftSiblings(path, index, c.Checkpoint.Size)
	} else if c.Checkpoint.Size != l.Head.Size {
		// A consistency proof has two parts. The first is the root of the smallest subtree that ends with the leaf; it
		// is omitted if that subtree is the whole old tree. The second is that subtree's inclusion proof.
		upper, err := l.consistency(ctx, size)
		if err != nil {
			return nil, nil, err
		}
		if bits.OnesCount64(size) > 1 && len(upper) > 0 {
			upper = upper[1:]
		}
		path = slices.Concat(path[:min(bits.TrailingZeros64(size), len(path))], upper)
	}
	leaf = response.GetRecord()
	if err := tlog.VerifyInclusion(tlog.LeafHash(leaf), index, l.Head.Size, path, l.Head.Root); err != nil {
		return nil, nil, refuted("record %d: %w", index, err)
	}
	return leaf, path, nil
}

// RootAt returns the root of the first size leaves, with the verified proof that the tree of Head begins with them.
func (l *Ledger) RootAt(ctx context.Context, size uint64) (root digest.Digest, proof []digest.Digest, err error) {
	if size == 0 || size > l.Head.Size {
		return root, nil, fmt.Errorf("the certified tree has %d records, not %d", l.Head.Size, size)
	}
	if proof, err = l.consistency(ctx, size); err != nil {
		return root, nil, err
	}
	// The root is that of the subtrees to the left of the next leaf. A consistency proof has them, except if there is
	// only one. Then take it from the inclusion proof of the next leaf.
	var subtrees, path []digest.Digest
	switch level := bits.TrailingZeros64(size); {
	case size == l.Head.Size:
		subtrees = []digest.Digest{l.Head.Root}
	case size != 1<<level && len(proof) > 0:
		subtrees = slices.Concat(proof[:1], leftSiblings(proof[1:], (size-1)>>level, (l.Head.Size-1)>>level+1))
	case size == 1 || size+1 == l.Head.Size: // a record that anyone may read: part of the genesis block, or a header
		_, path, err = l.Record(ctx, size)
		subtrees = leftSiblings(path, size, l.Head.Size)
	default:
		path, err = l.consistency(ctx, size+1) // the hash of that leaf, followed by its inclusion proof
		subtrees = leftSiblings(path[min(1, len(path)):], size, l.Head.Size)
	}
	if err != nil {
		return root, nil, err
	}
	for i, hash := range subtrees {
		if i > 0 {
			hash = tlog.NodeHash(hash, root)
		}
		root = hash
	}
	if err := tlog.VerifyConsistency(size, l.Head.Size, proof, root, l.Head.Root); err != nil {
		return root, nil, refuted("the first %d records: %w", size, err)
	}
	return root, proof, nil
}

// leftSiblings returns the hashes of an inclusion proof that are to the left of its leaf, smallest subtree first.
func leftSiblings(path []digest.Digest, index, size uint64) (left []digest.Digest) {
	inner := bits.Len64(index ^ (size - 1)) // above this level the path follows the tree's right border
	for level, hash := range path {
		if level >= inner || index>>level&1 == 1 {
			left = append(left, hash)
		}
	}
	return left
}

// consistency fetches the proof that the tree of Head extends the tree of the given size. It does not verify the
// proof.
func (l *Ledger) consistency(ctx context.Context, size uint64) ([]digest.Digest, error) {
	if size == l.Head.Size {
		return nil, nil
	}
	response, err := l.client.GetConsistencyProof(ctx,
		&ledgerv1.GetConsistencyProofRequest{FromSize: size, ToSize: l.Head.Size})
	if err != nil {
		return nil, err
	}
	path, err := digests(response.GetProof())
	if err != nil {
		return nil, refuted("consistency proof from size %d: %w", size, err)
	}
	return path, nil
}

func digests(hashes [][]byte) (path []digest.Digest, err error) {
	path = make([]digest.Digest, len(hashes))
	for i, hash := range hashes {
		if path[i], err = digest.FromBytes(hash); err != nil {
			return nil, fmt.Errorf("hash %d: %w", i, err)
		}
	}
	return path, nil
}

// header proves the header at an index. It returns the block and the tree that ends with the header.
func (l *Ledger) header(ctx context.Context, index uint64) (state.BlockRef, *tlog.Range, error) {
	leaf, path, err := l.Record(ctx, index)
	if err != nil {
		return state.BlockRef{}, nil, err
	}
	return l.openHeader(leaf, index, path)
}

// Last verifies that a header is the last leaf of a checkpoint's tree. It returns the header's block and that tree.
func Last(header *recordv1.ProvenRecord, checkpoint tlog.Checkpoint) (state.BlockRef, *tlog.Range, error) {
	index := checkpoint.Size - 1
	path, err := digests(header.GetProof())
	if err == nil {
		err = tlog.VerifyInclusion(tlog.LeafHash(header.GetRecord()), index, checkpoint.Size, path, checkpoint.Root)
	}
	if err != nil {
		return state.BlockRef{}, nil, fmt.Errorf("newest header: %w", err)
	}
	return At(nil, state.BlockRef{Size: checkpoint.Size}).openHeader(header.GetRecord(), index, path)
}

// openHeader is like header for a leaf whose inclusion proof has already been verified.
func (l *Ledger) openHeader(leaf []byte, index uint64, path []digest.Digest) (state.BlockRef, *tlog.Range, error) {
	h, err := parseHeader(leaf)
	if err != nil {
		return state.BlockRef{}, nil, refuted("record %d: %w", index, err)
	}
	tree := tlog.NewRange()
	for _, hash := range slices.Backward(leftSiblings(path, index, l.Head.Size)) {
		if err := tree.AppendSubtree(uint(bits.Len64(index-tree.Size())-1), hash); err != nil {
			return state.BlockRef{}, nil, err
		}
	}
	tree.Append(tlog.LeafHash(leaf))
	ref, err := refOf(h, leaf, tree)
	return ref, tree, err
}

// refOf describes the block whose header is the last leaf of a tree.
func refOf(h *recordv1.BlockHeader, leaf []byte, tree *tlog.Range) (state.BlockRef, error) {
	bound, err := digests([][]byte{h.GetConfig(), h.GetAdmin()})
	if err != nil {
		return state.BlockRef{}, refuted("header of block %d: %w", h.GetHeight(), err)
	}
	return state.BlockRef{Height: h.GetHeight(), Header: record.HeaderDigest(leaf),
		BlockTimeUnixNano: h.GetBlockTimeUnixNano(), FirstIndex: h.GetFirstIndex(), Size: tree.Size(), Root: tree.Root(),
		Config: bound[0], Admin: bound[1], CertifiedHeight: h.GetCertifiedHeight()}, nil
}

// peek returns the header at a height as the replica sends it, without verifying it.
func (l *Ledger) peek(ctx context.Context, height uint64) (*recordv1.BlockHeader, error) {
	for b, err := range Stream(ctx, l.client, &ledgerv1.StreamBlocksRequest{FromHeight: height, Limit: 1,
		View: Statements, Subtrees: true, StopAtHead: true}) {
		if err != nil {
			return nil, err
		}
		if b.GetHeight() != height {
			return nil, refuted("received block %d, expected block %d", b.GetHeight(), height)
		}
		h, err := headerOf(b)
		if err != nil {
			return nil, refuted("block %d: %w", height, err)
		}
		return h, nil
	}
	return nil, fmt.Errorf("the replica does not have block %d, but block %d is certified", height, l.Head.Height)
}

// Block returns the proven block at a height, and the tree up to its end.
func (l *Ledger) Block(ctx context.Context, height uint64) (state.BlockRef, *tlog.Range, error) {
	if height > l.Head.Height {
		return state.BlockRef{}, nil, fmt.Errorf("block %d is not certified yet: the newest certified block is %d",
			height, l.Head.Height)
	}
	h, err := l.peek(ctx, height)
	if err != nil {
		return state.BlockRef{}, nil, err
	}
	ref, tree, err := l.header(ctx, h.GetFirstIndex()+uint64(h.GetRecordCount()))
	if err == nil && ref.Height != height {
		return state.BlockRef{}, nil, refuted("it sent the header of block %d for block %d", ref.Height, height)
	}
	return ref, tree, err
}

// Search returns the height of the first block whose time is not before unixNano, or the height after Head. Block
// times never decrease (rule C4), so it is enough to prove the two headers on either side of the result. The other
// headers only steer the search.
func (l *Ledger) Search(ctx context.Context, unixNano int64) (uint64, error) {
	if l.Head.BlockTimeUnixNano < unixNano {
		return l.Head.Height + 1, nil
	}
	if unixNano <= 0 {
		return 0, nil
	}
	low, high := uint64(0), l.Head.Height
	for low < high {
		middle := low + (high-low)/2
		h, err := l.peek(ctx, middle)
		if err != nil {
			return 0, err
		}
		if h.GetBlockTimeUnixNano() >= unixNano {
			high = middle
		} else {
			low = middle + 1
		}
	}
	ref, _, err := l.Block(ctx, low)
	if err != nil {
		return 0, err
	}
	found := ref.BlockTimeUnixNano >= unixNano
	if found && low > 0 {
		if ref, _, err = l.header(ctx, ref.FirstIndex-1); err != nil {
			return 0, err
		}
		found = ref.BlockTimeUnixNano < unixNano
	}
	if !found {
		return 0, refuted("the header that it sent for block %d is not the certified one", ref.Height)
	}
	return low, nil
}

// Block is a proven block.
type Block struct {
	state.BlockRef
	// Leaves are the block's leaves, ending with the header. Statements are always included in full; in the Statements
	// view the other leaves may be hashes.
	Leaves []state.Leaf
	// Served is the block as it arrived. Its certificate and its raw vectors are not verified.
	Served *Served
}

// Read yields the blocks from one height up to, and not including, another. It stops after Head. An error ends the
// sequence; every block before it is proven.
//
// Read holds at most [MaxUncertified] blocks, and fewer if they are large, until one consistency proof shows that the
// tree of Head contains them. It verifies no signature.
func (l *Ledger) Read(ctx context.Context, from, until uint64, view ledgerv1.StreamView) iter.Seq2[*Block, error] {
	return func(yield func(*Block, error) bool) {
		if from >= min(until, l.Head.Height+1) {
			return
		}
		at, err := l.Before(ctx, from)
		if err != nil {
			yield(nil, err)
			return
		}
		l.Continue(ctx, at, until, view)(yield)
	}
}

// Position is a place between two blocks. A reader that saves a Position can continue under a newer Head without
// proving the position again.
type Position struct {
	Next uint64         // height of the next block
	Last state.BlockRef // zero before the genesis block
	tree *tlog.Range
}

// Before returns the proven position before the block at a height.
func (l *Ledger) Before(ctx context.Context, height uint64) (at *Position, err error) {
	at = &Position{Next: height, tree: tlog.NewRange()}
	if height > 0 {
		at.Last, at.tree, err = l.Block(ctx, height-1)
	}
	return at, err
}

// Continue is like Read but starts at a position, and advances it. The position may come from an older Head. The
// caller must discard the position unless it has read the sequence to its end without an error.
func (l *Ledger) Continue(ctx context.Context, at *Position, until uint64,
	view ledgerv1.StreamView) iter.Seq2[*Block, error] {
	return func(yield func(*Block, error) bool) {
		if err := l.read(ctx, at, min(until, l.Head.Height+1), view, yield); err != nil {
			yield(nil, err)
		}
	}
}

func (l *Ledger) read(ctx context.Context, at *Position, until uint64, view ledgerv1.StreamView,
	yield func(*Block, error) bool) error {
	from := at.Next
	last := at.Last
	tree := at.tree
	if from >= until {
		return nil
	}
	var held []*Block
	next, heldBytes := from, 0
	for served, err := range Stream(ctx, l.client, &ledgerv1.StreamBlocksRequest{FromHeight: from, Limit: until - from,
		View: view, Subtrees: view == Statements, StopAtHead: true}) {
		if err != nil {
			return err
		}
		b, err := extend(tree, last.Admin, next, served, view)
		if err != nil {
			return refuted("block %d: %w", next, err)
		}
		if b.Size > l.Head.Size {
			return refuted("block %d ends at record %d, but the certified tree has %d", next, b.Size, l.Head.Size)
		}
		held = append(held, b)
		heldBytes += b.bytes()
		last = b.BlockRef
		if next++; next < until && len(held) < MaxUncertified && heldBytes < maxHeldBytes {
			continue
		}
		path, err := l.consistency(ctx, b.Size)
		if err != nil {
			return err
		}
		if err := tlog.VerifyConsistency(b.Size, l.Head.Size, path, b.Root, l.Head.Root); err != nil {
			return refuted("blocks %d to %d: %w", held[0].Height, b.Height, err)
		}
		for _, b := range held {
			if !yield(b, nil) {
				return nil
			}
		}
		held, heldBytes = nil, 0
	}
	if next < until {
		return fmt.Errorf("the replica's blocks end before block %d, but block %d is certified", next, l.Head.Height)
	}
	at.Next, at.Last = next, last
	return nil
}

// extend parses the block that is expected at the given height, and appends it to the tree. admin is the running
// digest of the statements before the block. It reveals any statement that the replica has replaced by its hash (rule
// S6).
func extend(tree *tlog.Range, admin digest.Digest, height uint64, served *Served, view ledgerv1.StreamView) (*Block,
	error) {
	leaves, err := Leaves(served)
	if err != nil {
		return nil, err
	}
	h, err := headerOf(served)
	if err != nil {
		return nil, err
	}
	if served.GetHeight() != height || h.GetHeight() != height || h.GetFirstIndex() != tree.Size() {
		return nil, fmt.Errorf("received block %d from record %d, expected block %d from record %d", h.GetHeight(),
			h.GetFirstIndex(), height, tree.Size())
	}
	for i, leaf := range leaves {
		if leaf.Record == nil && view != Statements {
			return nil, fmt.Errorf("leaf %d arrived without its bytes, which were requested", i)
		}
		if IsStatement(leaf.Record) {
			admin = state.ChainAdmin(admin, leaf.Record)
		}
	}
	if err := Grow(tree, leaves); err != nil {
		return nil, err
	}
	b := &Block{Leaves: leaves, Served: served}
	if b.BlockRef, err = refOf(h, leaves[len(leaves)-1].Record, tree); err != nil {
		return nil, err
	}
	if want := b.FirstIndex + uint64(h.GetRecordCount()) + 1; b.Size != want {
		return nil, fmt.Errorf("it ends at record %d, but its header says %d", b.Size, want)
	}
	if admin != b.Admin {
		return nil, fmt.Errorf("a statement is withheld or altered: the running digest is %s, but the header has %s",
			admin.Short(), b.Admin.Short())
	}
	return b, nil
}

var statementKind = (*recordv1.Record)(nil).ProtoReflect().Descriptor().Fields().ByName("statement").Number()

// IsStatement reports whether a leaf of a ledger is a statement.
func IsStatement(leaf []byte) bool { return record.Kind(leaf) == statementKind }

// bytes estimates the memory that a block takes.
func (b *Block) bytes() (n int) {
	for _, leaf := range b.Leaves {
		n += len(leaf.Record) + digest.Size
	}
	for _, raw := range b.Served.GetRawVectors() {
		n += len(raw)
	}
	return n + len(b.Served.GetCertificate())
}
