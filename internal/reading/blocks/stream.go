// Package blocks reads the blocks of a ledger from a replica or from a data directory. Neither is trusted.
//
// A [Ledger] is pinned to one checkpoint. It finds a block by height or by time, and [Ledger.Read] yields parsed
// blocks only after it has proven that they are part of that checkpoint's tree. The cost depends on the blocks that
// are read, and grows only with the logarithm of the ledger's size.
//
// A reader that replays the ledger's rules derives the quorum from the blocks themselves, so it cannot pin a
// checkpoint first. It reads from [Stream], groups the blocks with [Runs] or [Held], and checks each certificate.
//
// Source: docs/adr/0031-a-question-reads-its-period.md; docs/architecture.md, rules C4 and S6.
package blocks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// MaxUncertified is the largest number of blocks by which a ledger can be ahead of its newest certificate, under any
// configuration.
const MaxUncertified = 1024

// ErrRefuted reports that a replica served something other than the certified ledger.
var ErrRefuted = errors.New("the replica does not serve the certified ledger")

func refuted(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrRefuted, fmt.Errorf(format, args...))
}

// Served is a block as a replica sent it. Nothing in it is verified.
type Served = ledgerv1.StreamBlocksResponse

// Stream yields the blocks that a replica sends for a request. An error ends the sequence. Stream enforces the
// request's limit, because a dishonest replica could exceed it.
func Stream(ctx context.Context, client ledgerv1.LedgerServiceClient,
	request *ledgerv1.StreamBlocksRequest) iter.Seq2[*Served, error] {
	return func(yield func(*Served, error) bool) {
		ctx, cancel := context.WithCancel(ctx) // ends the stream when the caller stops early
		defer cancel()
		stream, err := client.StreamBlocks(ctx, request)
		if err != nil {
			yield(nil, err)
			return
		}
		for n := uint64(0); request.GetLimit() == 0 || n < request.GetLimit(); n++ {
			b, err := stream.Recv()
			if errors.Is(err, io.EOF) || !yield(b, err) || err != nil {
				return
			}
		}
	}
}

// Runs groups blocks so that each group ends with a block that has a certificate. The caller must check that
// certificate before it uses the group. Blocks after the last certificate are dropped.
//
// A replica may omit certificates, but the protocol puts one into a header at least every [MaxUncertified] blocks.
// Runs falls back on that certificate, so it never holds more than MaxUncertified blocks and the next one.
func Runs(served iter.Seq2[*Served, error]) iter.Seq2[[]*Served, error] { return runs(served, false) }

// runs is like Runs. If withUncertified is set, it also yields the blocks after the last certificate as a final group.
func runs(served iter.Seq2[*Served, error], withUncertified bool) iter.Seq2[[]*Served, error] {
	return func(yield func([]*Served, error) bool) {
		var held []*Served
		for b, err := range served {
			if err != nil {
				yield(nil, err)
				return
			}
			held = append(held, b)
			end := len(held)
			if len(b.GetCertificate()) == 0 {
				if len(held) <= MaxUncertified {
					continue
				}
				if end = certifyFromHeaders(held); end == 0 {
					yield(nil, refuted("it sent %d blocks in a row without a certificate", len(held)))
					return
				}
			}
			if !yield(held[:end:end], nil) {
				return
			}
			held = slices.Clone(held[end:])
		}
		if withUncertified && len(held) > 0 {
			yield(held, nil)
		}
	}
}

// Bounded yields every served block. Like [Runs], it takes certificates from headers where necessary, so that at most
// [MaxUncertified] consecutive blocks lack a certificate. It is for readers that apply a block before they see its
// certificate.
func Bounded(served iter.Seq2[*Served, error]) iter.Seq2[*Served, error] {
	return func(yield func(*Served, error) bool) {
		for run, err := range runs(served, true) {
			if err != nil {
				yield(nil, err)
				return
			}
			for _, b := range run {
				if !yield(b, nil) {
					return
				}
			}
		}
	}
}

// certifyFromHeaders attaches the newest certificate in the held headers to its block. It returns the number of blocks
// that the certificate covers, or 0 if there is none.
func certifyFromHeaders(held []*Served) int {
	for i, b := range slices.Backward(held) {
		h, err := headerOf(b)
		if err != nil {
			return 0
		}
		if at := h.GetCertifiedHeight() - held[0].GetHeight(); len(h.GetCertificate()) > 0 && at < uint64(i) {
			held[at].Certificate = h.GetCertificate()
			return int(at) + 1
		}
	}
	return 0
}

// Held buffers the values that a reader derives from replayed blocks, until a certificate covers those blocks. The
// zero value is empty.
type Held[T any] struct {
	heights []uint64
	values  []T
}

// Add buffers the value of the next block. If a buffered block now has more than [MaxUncertified] blocks above it, Add
// releases and returns its value. That is safe because the later blocks replay successfully only if the ledger's
// quorum has certified that block.
func (h *Held[T]) Add(height uint64, value T) []T {
	h.heights, h.values = append(h.heights, height), append(h.values, value)
	return h.release(max(0, len(h.values)-MaxUncertified-1))
}

// Release returns the values up to a certified height, oldest first, and forgets them.
func (h *Held[T]) Release(height uint64) []T {
	n := 0
	for n < len(h.heights) && h.heights[n] <= height {
		n++
	}
	return h.release(n)
}

func (h *Held[T]) release(n int) []T {
	released := slices.Clone(h.values[:n])
	clear(h.values[:n])
	h.heights, h.values = h.heights[n:], h.values[n:]
	return released
}

// Leaves converts the leaves of a block to the form that state.ReplayAdministrative takes.
func Leaves(b *Served) ([]state.Leaf, error) {
	if len(b.GetLeaves()) == 0 {
		return nil, fmt.Errorf("block %d has no leaves", b.GetHeight())
	}
	leaves := make([]state.Leaf, len(b.GetLeaves()))
	for i, l := range b.GetLeaves() {
		var err error
		switch content := l.GetContent().(type) {
		case *ledgerv1.Leaf_Record:
			leaves[i].Record = content.Record
		case *ledgerv1.Leaf_Hash:
			leaves[i].Hash, err = digest.FromBytes(content.Hash)
		case *ledgerv1.Leaf_Subtree:
			leaves[i].Level = uint(content.Subtree.GetLevel())
			leaves[i].Hash, err = digest.FromBytes(content.Subtree.GetHash())
		default:
			err = errors.New("it is empty")
		}
		if err != nil {
			return nil, fmt.Errorf("leaf %d of block %d: %w", i, b.GetHeight(), err)
		}
	}
	return leaves, nil
}

// Contents returns the bytes of a block's leaves, and the raw vectors, each at the same index as its measurement. A
// raw vector that the replica did not send is nil.
func Contents(b *Served) (leaves, raw [][]byte, err error) {
	raw, vectors := make([][]byte, len(b.GetLeaves())), b.GetRawVectors()
	for i, leaf := range b.GetLeaves() {
		content := leaf.GetRecord()
		if content == nil {
			return nil, nil, fmt.Errorf("block %d: the replica left out the content of record %d", b.GetHeight(), i)
		}
		leaves = append(leaves, content)
		if len(vectors) == 0 {
			continue
		}
		if r, err := record.Parse(content); err == nil && r.GetMeasurement() != nil {
			if len(vectors[0]) > 0 { // empty if the raw vector has expired
				raw[i] = vectors[0]
			}
			vectors = vectors[1:]
		}
	}
	if len(vectors) > 0 {
		return nil, nil, fmt.Errorf("block %d has %d more raw vectors than measurements", b.GetHeight(), len(vectors))
	}
	return leaves, raw, nil
}

// Grow appends leaves to a tree. After an error the tree must be discarded.
func Grow(tree *tlog.Range, leaves []state.Leaf) error {
	for i, leaf := range leaves {
		switch {
		case tree.Size() >= tlog.MaxTreeSize:
			return fmt.Errorf("leaf %d: the tree is full", i)
		case leaf.Record != nil:
			tree.Append(tlog.LeafHash(leaf.Record))
		case leaf.Level == 0:
			tree.Append(leaf.Hash)
		default:
			if err := tree.AppendSubtree(min(leaf.Level, 63), leaf.Hash); err != nil {
				return fmt.Errorf("leaf %d: %w", i, err)
			}
		}
	}
	return nil
}

// headerOf parses the last leaf of a block.
func headerOf(b *Served) (*recordv1.BlockHeader, error) {
	leaves := b.GetLeaves()
	if len(leaves) == 0 {
		return nil, fmt.Errorf("block %d has no leaves", b.GetHeight())
	}
	return parseHeader(leaves[len(leaves)-1].GetRecord())
}

func parseHeader(leaf []byte) (*recordv1.BlockHeader, error) {
	r, err := record.Parse(leaf)
	if err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	if r.GetBlockHeader() == nil {
		return nil, fmt.Errorf("got a %T, want a block header", r.GetBody())
	}
	return r.GetBlockHeader(), nil
}
