// Package blockstest serves a test network's ledger from memory, and counts the blocks that it sends.
package blockstest

import (
	"bytes"
	"context"
	"io"
	"sort"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Replica is a client of an in-memory replica. Methods that it does not define panic.
type Replica struct {
	ledgerv1.LedgerServiceClient

	Network *statetest.Network
	// IgnoresLimit makes the replica send more blocks than a request allows.
	IgnoresLimit bool
	// Every, if not 0, leaves out the certificates of blocks whose height is not a multiple of it.
	Every uint64
	// Raw returns the raw vector of the measurement at an index.
	Raw func(index uint64) []byte
	// Serve returns the blocks to send in place of a given block.
	Serve func(b *ledgerv1.StreamBlocksResponse, view ledgerv1.StreamView) []*ledgerv1.StreamBlocksResponse
	// Sent counts the blocks that callers received.
	Sent atomic.Int64

	mu           sync.Mutex // guards the fields below
	size         uint64     // size of the tree stored in nodes
	nodes        tlog.Nodes
	certificates map[uint64][]byte
}

func (r *Replica) tree() tlog.Nodes {
	r.mu.Lock()
	defer r.mu.Unlock()
	if size := r.Network.Store.Head().Size; size != r.size {
		r.size, r.nodes = size, r.Network.Store.Nodes()
	}
	return r.nodes
}

// covering returns the first block at or above a height that has a certificate, and that certificate.
func (r *Replica) covering(height uint64) (state.BlockRef, []byte) {
	if r.Every > 0 {
		height = min((height+r.Every-1)/r.Every*r.Every, r.Network.Store.Head().Height)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.certificates == nil {
		r.certificates = map[uint64][]byte{}
	}
	if r.certificates[height] == nil {
		r.certificates[height] = r.Network.Certificate(height)
	}
	return r.Network.Store.Blocks[height], r.certificates[height]
}

// prove returns a leaf with its proof under the first certificate that covers it.
func (r *Replica) prove(index uint64) (*recordv1.ProvenRecord, []byte, error) {
	store := r.Network.Store
	leaf, err := store.Record(index)
	if err != nil {
		return nil, nil, err
	}
	ref, certificate := r.covering(uint64(sort.Search(len(store.Blocks), func(i int) bool {
		return store.Blocks[i].Size > index
	})))
	path, err := tlog.InclusionProof(r.tree(), index, ref.Size)
	return receipt.Prove(bytes.Clone(leaf), index, path), certificate, err
}

// GetCheckpoint returns the newest certificate.
func (r *Replica) GetCheckpoint(context.Context, *ledgerv1.GetCheckpointRequest,
	...grpc.CallOption) (*ledgerv1.GetCheckpointResponse, error) {
	ref, certificate := r.covering(r.Network.Store.Head().Height)
	return &ledgerv1.GetCheckpointResponse{Height: ref.Height, Certificate: certificate}, nil
}

// GetRecord returns a leaf with its proof.
func (r *Replica) GetRecord(_ context.Context, q *ledgerv1.GetRecordRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRecordResponse, error) {
	p, certificate, err := r.prove(q.GetIndex())
	return &ledgerv1.GetRecordResponse{Record: p.GetRecord(), Proof: p.GetProof(), Certificate: certificate}, err
}

// GetConsistencyProof proves that one tree extends another.
func (r *Replica) GetConsistencyProof(_ context.Context, q *ledgerv1.GetConsistencyProofRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetConsistencyProofResponse, error) {
	path, err := tlog.ConsistencyProof(r.tree(), q.GetFromSize(), q.GetToSize())
	return &ledgerv1.GetConsistencyProofResponse{Proof: receipt.Prove(nil, 0, path).GetProof()}, err
}

// StreamBlocks sends blocks up to the newest, one for each call of Recv.
func (r *Replica) StreamBlocks(_ context.Context, q *ledgerv1.StreamBlocksRequest,
	_ ...grpc.CallOption) (grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse], error) {
	s := &stream{replica: r, view: q.GetView(), next: q.GetFromHeight(), until: r.Network.Store.Head().Height + 1}
	if q.GetLimit() > 0 && !r.IgnoresLimit {
		s.until = min(s.until, s.next+q.GetLimit())
	}
	return s, nil
}

type stream struct {
	grpc.ClientStream
	replica     *Replica
	view        ledgerv1.StreamView
	next, until uint64
	queue       []*ledgerv1.StreamBlocksResponse
}

func (s *stream) Recv() (*ledgerv1.StreamBlocksResponse, error) {
	for ; len(s.queue) == 0; s.next++ {
		if s.next >= s.until {
			return nil, io.EOF
		}
		s.queue = append(s.queue, s.replica.Block(s.next, s.view))
		if s.replica.Serve != nil {
			s.queue = s.replica.Serve(s.queue[0], s.view)
		}
	}
	b := s.queue[0]
	s.queue = s.queue[1:]
	s.replica.Sent.Add(1)
	return b, nil
}

// Block returns a block as an honest replica sends it.
func (r *Replica) Block(height uint64, view ledgerv1.StreamView) *ledgerv1.StreamBlocksResponse {
	b := &ledgerv1.StreamBlocksResponse{Height: height}
	if ref, certificate := r.covering(height); ref.Height == height {
		b.Certificate = certificate
	}
	leaves := r.Network.Store.BlockLeaves(height)
	for i, leaf := range leaves {
		served := &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Record{Record: bytes.Clone(leaf)}}
		if view == blocks.Statements && i < len(leaves)-1 && !blocks.IsStatement(leaf) {
			served.Content = &ledgerv1.Leaf_Hash{Hash: tlog.LeafHash(leaf).Bytes()}
		}
		b.Leaves = append(b.Leaves, served)
		if view == blocks.RawVectors && record.Kind(leaf) == record.KindMeasurement {
			b.RawVectors = append(b.RawVectors, bytes.Clone(r.Raw(r.Network.Store.Blocks[height].FirstIndex+uint64(i))))
		}
	}
	return b
}

// Lies are ways to corrupt a block. Every reader must detect each of them, provided that the block has a record
// besides its header.
var Lies = map[string]func(b *ledgerv1.StreamBlocksResponse) []*ledgerv1.StreamBlocksResponse{
	"a block is withheld": func(*ledgerv1.StreamBlocksResponse) []*ledgerv1.StreamBlocksResponse { return nil },
	"a block is repeated": func(b *ledgerv1.StreamBlocksResponse) []*ledgerv1.StreamBlocksResponse {
		return []*ledgerv1.StreamBlocksResponse{b, b}
	},
	"a record is withheld": func(b *ledgerv1.StreamBlocksResponse) []*ledgerv1.StreamBlocksResponse {
		b.Leaves = b.Leaves[1:]
		return []*ledgerv1.StreamBlocksResponse{b}
	},
	"a record is altered": func(b *ledgerv1.StreamBlocksResponse) []*ledgerv1.StreamBlocksResponse {
		leaf := b.Leaves[len(b.Leaves)-2].GetRecord()
		leaf[len(leaf)-1] ^= 1
		return []*ledgerv1.StreamBlocksResponse{b}
	},
	"a record is replaced by its hash": func(b *ledgerv1.StreamBlocksResponse) []*ledgerv1.StreamBlocksResponse {
		b.Leaves[0].Content = &ledgerv1.Leaf_Hash{Hash: tlog.LeafHash(b.Leaves[0].GetRecord()).Bytes()}
		return []*ledgerv1.StreamBlocksResponse{b}
	},
	"records are reordered": func(b *ledgerv1.StreamBlocksResponse) []*ledgerv1.StreamBlocksResponse {
		b.Leaves[0], b.Leaves[1] = b.Leaves[1], b.Leaves[0]
		return []*ledgerv1.StreamBlocksResponse{b}
	},
}

// Lie makes the replica apply one of Lies to the block at the given height in the given view.
func (r *Replica) Lie(name string, height uint64, in ledgerv1.StreamView) {
	r.Serve = func(b *ledgerv1.StreamBlocksResponse, view ledgerv1.StreamView) []*ledgerv1.StreamBlocksResponse {
		if b.GetHeight() != height || view != in {
			return []*ledgerv1.StreamBlocksResponse{b}
		}
		return Lies[name](b)
	}
}
