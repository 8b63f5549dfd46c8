package api

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// pace is the least time between what a follower gets at the head of the ledger. A
// small ledger has a block every few milliseconds, and each one that a follower gets
// alone costs it a wake-up and a certificate; the blocks of a pace cost it one.
// Whatever comes after a longer quiet is sent at once.
const pace = 50 * time.Millisecond

// quietPace is the pace while no statement is among what a follower lacks: it waits for
// none, and would hear of nothing but measurements.
const quietPace = 250 * time.Millisecond

// What a follower is sent in a row without a certificate is bounded: it holds what
// none covers yet, and drops it and asks another replica if none comes for 10 s.
const (
	maxBare      = time.Second
	maxBareBytes = 256 << 10
)

// StreamBlocks follows the ledger from a height and goes on as blocks are
// certified. Every block that is sent is certified here; its own certificate is
// sent along if it has one, and that of a later block covers it otherwise. Who
// follows the statements, and not only up to the head, gets the blocks of a pace
// together, with the certificate of the newest and those of blocks with statements.
func (s *Server) StreamBlocks(request *ledgerv1.StreamBlocksRequest,
	stream grpc.ServerStreamingServer[ledgerv1.StreamBlocksResponse]) error {
	ctx := stream.Context()
	stop := s.Collector.Newest().Block.Height
	view := request.GetView()
	rawVectors := view == ledgerv1.StreamView_STREAM_VIEW_FULL
	records := rawVectors || view == ledgerv1.StreamView_STREAM_VIEW_RECORDS
	paced := !records && !request.GetStopAtHead()
	var admitted digest.Digest // the configuration under which the caller may read
	var sent time.Time
	covered, bare := time.Now(), 0 // when the newest certificate was sent, and the bytes since then
	for height := request.GetFromHeight(); ; height++ {
		if request.GetStopAtHead() && height > stop {
			return nil
		}
		if limit := request.GetLimit(); limit > 0 && height-request.GetFromHeight() == limit {
			return nil
		}
		if last := s.Collector.Newest().Block; paced && height > last.Height {
			s.gather(ctx, sent, last)
		}
		newest, err := s.Collector.Wait(ctx, height)
		if err != nil {
			return context.Cause(ctx)
		}
		if records && newest.Block.Config != admitted {
			if err := s.admitAll(rpcserver.PeerFrom(ctx), rawVectors); err != nil {
				return err
			}
			admitted = newest.Block.Config
		}
		response, err := s.block(height, request)
		if err != nil {
			return err
		}
		if paced && height < newest.Block.Height && mayBeBare(response.GetLeaves(), bare, time.Since(covered)) {
			response.Certificate = nil
		}
		if bare += proto.Size(response); len(response.GetCertificate()) > 0 {
			covered, bare = time.Now(), 0
		}
		if err := stream.Send(response); err != nil {
			return err
		}
		sent = time.Now()
	}
}

// gather lets blocks come together behind the last one sent: for a pace, and for a quiet
// one while none of them has a statement, which their running digest tells (rule S6).
func (s *Server) gather(ctx context.Context, sent time.Time, last state.BlockRef) {
	sleep(ctx, time.Until(sent.Add(pace)))
	ctx, cancel := context.WithDeadline(ctx, sent.Add(quietPace))
	defer cancel()
	for newest := last; newest.Admin == last.Admin; {
		certified, err := s.Collector.Wait(ctx, newest.Height+1)
		if err != nil {
			return // that long there was none, or the follower left
		}
		newest = certified.Block
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// mayBeBare says whether a block's certificate may be held back behind so many bytes
// without one, sent in so long. One with a statement comes with its own: leaves, in the
// administrative view, show nothing else but the header, the last.
func mayBeBare(leaves []*ledgerv1.Leaf, bare int, since time.Duration) bool {
	statement := func(l *ledgerv1.Leaf) bool { return l.GetRecord() != nil }
	return bare < maxBareBytes && since < maxBare && !slices.ContainsFunc(leaves[:len(leaves)-1], statement)
}

// block is a block as the view asked for shows it; only the full one reads more than the leaves.
func (s *Server) block(height uint64, request *ledgerv1.StreamBlocksRequest) (response *ledgerv1.StreamBlocksResponse,
	err error) {
	response = &ledgerv1.StreamBlocksResponse{Height: height}
	switch request.GetView() {
	case ledgerv1.StreamView_STREAM_VIEW_FULL:
		var stored storage.Stored
		if stored, err = s.Store.Load(height); err == nil {
			response.Leaves, response.RawVectors = whole(stored.Leaves), vectors(stored)
		}
	case ledgerv1.StreamView_STREAM_VIEW_RECORDS:
		var leaves [][]byte
		if leaves, err = s.Store.Leaves(height); err == nil {
			response.Leaves = whole(leaves)
		}
	default:
		response.Leaves, err = s.administrativeView(height, request.GetSubtrees())
	}
	if err != nil {
		return nil, err
	}
	response.Certificate, err = s.exactCertificate(height)
	return response, err
}

func whole(leaves [][]byte) []*ledgerv1.Leaf {
	out := make([]*ledgerv1.Leaf, len(leaves))
	for i, leaf := range leaves {
		out[i] = &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Record{Record: leaf}}
	}
	return out
}

// administrativeView has statements and the header in full. Most blocks hold no
// statement, which their running digest tells (rule S6): of such a block only the
// header is read, and of the tree the few subtrees that are the rest.
func (s *Server) administrativeView(height uint64, subtrees bool) ([]*ledgerv1.Leaf, error) {
	block, _, err := s.Store.Block(height)
	if err != nil {
		return nil, err
	}
	var before state.BlockRef
	if height > 0 {
		if before, _, err = s.Store.Block(height - 1); err != nil {
			return nil, err
		}
	}
	if !subtrees || block.Admin != before.Admin {
		leaves, err := s.Store.Leaves(height)
		return leafByLeaf(leaves), err
	}
	header := block.Size - 1
	var out []*ledgerv1.Leaf
	for _, id := range tlog.Subtrees(block.FirstIndex, header) {
		hash, err := s.Store.Node(id)
		if err != nil {
			return nil, err
		}
		out = append(out, &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Subtree{Subtree: &ledgerv1.Subtree{Level: uint32(id.Level),
			Hash: hash[:]}}})
	}
	record, err := s.Store.Record(header)
	return append(out, whole([][]byte{record})...), err
}

// leafByLeaf is the administrative view for who knows no subtrees, and of a block
// with statements.
func leafByLeaf(leaves [][]byte) []*ledgerv1.Leaf {
	out := make([]*ledgerv1.Leaf, len(leaves))
	for i, leaf := range leaves {
		if administrative(leaf) {
			out[i] = &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Record{Record: leaf}}
			continue
		}
		hash := tlog.LeafHash(leaf)
		out[i] = &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Hash{Hash: hash[:]}}
	}
	return out
}

// administrative leaves and headers are what followers get in full.
func administrative(leaf []byte) bool {
	r, err := record.Parse(leaf)
	if err != nil {
		return true // whoever follows shall see it
	}
	switch r.GetBody().(type) {
	case *recordv1.Record_Statement, *recordv1.Record_BlockHeader:
		return true
	}
	return false
}

func vectors(stored storage.Stored) [][]byte {
	out := make([][]byte, len(stored.RawVectors))
	for i, v := range stored.RawVectors {
		out[i] = v.Bytes
	}
	return out
}

// exactCertificate is the certificate of this very height, or nil.
func (s *Server) exactCertificate(height uint64) ([]byte, error) {
	c, ok, err := s.Certificates.From(height)
	if err != nil || !ok || c.Height != height {
		return nil, err
	}
	return c.Note, nil
}

// FetchBlocks streams whole blocks to a replica that lacks them. They need not
// be certified: the replica validates each by itself and checks certificates.
func (r *Replica) fetchBlocks(ctx context.Context, from, to uint64, send func(height uint64, stored storage.Stored,
	certificate []byte) error) error {
	head := r.server.Machine.Head().Block.Height
	if to > head {
		return reason.New(reason.NotFound, "block %d was asked for, and the newest here is %d", to, head)
	}
	for height := from; height <= to && ctx.Err() == nil; height++ {
		stored, err := r.server.Store.Load(height)
		if err != nil {
			return err
		}
		certificate, err := r.server.exactCertificate(height)
		if err != nil {
			return err
		}
		if err := send(height, stored, certificate); err != nil {
			return err
		}
	}
	return ctx.Err()
}
