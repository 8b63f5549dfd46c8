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

// pace is the minimum time between deliveries to a follower at the head of the ledger. A small ledger makes a block
// every few milliseconds. Each block sent alone costs the follower a wake-up and a certificate, whereas all blocks of
// one interval, sent together, cost only one wake-up and one certificate. A block that follows a longer pause is sent
// immediately.
const pace = 50 * time.Millisecond

// quietPace replaces pace while the unsent blocks hold no statement. The follower is not waiting for such blocks,
// which hold only measurements.
const quietPace = 250 * time.Millisecond

// Limits on how much is sent to a follower between two certificates. The follower buffers blocks that no certificate
// covers yet. If no certificate arrives for 10 s, it drops those blocks and asks another replica.
const (
	maxUncovered      = time.Second
	maxUncoveredBytes = 256 << 10
)

// StreamBlocks streams the ledger from a height, and continues as blocks are certified. Every block sent is
// certified here. It carries its own certificate if it has one; otherwise the certificate of a later block covers
// it. A caller that follows the statements and does not stop at the head gets the blocks of each pace interval
// together, with the certificates of only the newest block and of blocks with statements.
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
	covered, uncovered := time.Now(), 0 // when the newest certificate was sent, and the bytes since then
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
		if paced && height < newest.Block.Height &&
			mayOmitCertificate(response.GetLeaves(), uncovered, time.Since(covered)) {
			response.Certificate = nil
		}
		uncovered += proto.Size(response)
		if len(response.GetCertificate()) > 0 {
			covered, uncovered = time.Now(), 0
		}
		if err := stream.Send(response); err != nil {
			return err
		}
		sent = time.Now()
	}
}

// gather waits for blocks to accumulate after the last one sent. It waits for the configured interval (pace). If the
// running digest (rule S6) shows that no new block has a statement, it waits longer, up to quietPace.
func (s *Server) gather(ctx context.Context, sent time.Time, last state.BlockRef) {
	sleep(ctx, time.Until(sent.Add(pace)))
	ctx, cancel := context.WithDeadline(ctx, sent.Add(quietPace))
	defer cancel()
	for newest := last; newest.Admin == last.Admin; {
		certified, err := s.Collector.Wait(ctx, newest.Height+1)
		if err != nil {
			return // no statement arrived in time, or the follower left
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

// mayOmitCertificate reports whether a block may be sent without its certificate, given the bytes sent and the time
// elapsed since the last certificate. A block with a statement always carries its certificate. In the administrative
// view, the only full records among the leaves are statements and the header, which comes last.
func mayOmitCertificate(leaves []*ledgerv1.Leaf, uncovered int, since time.Duration) bool {
	statement := func(l *ledgerv1.Leaf) bool { return l.GetRecord() != nil }
	return uncovered < maxUncoveredBytes && since < maxUncovered &&
		!slices.ContainsFunc(leaves[:len(leaves)-1], statement)
}

// block returns a block in the requested view. Only the full view reads more than the leaves.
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

// administrativeView returns a block with only its statements and header in full. Most blocks hold no statement, as
// their running digest shows (rule S6). For such a block it reads only the header and the hashes of the few subtrees
// that cover the other leaves.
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

// leafByLeaf returns the administrative view without subtrees, for callers that do not support them and for blocks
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

// administrative reports whether followers get a leaf in full: statements and headers.
func administrative(leaf []byte) bool {
	r, err := record.Parse(leaf)
	if err != nil {
		return true // let the follower see the malformed leaf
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

// exactCertificate returns the certificate of exactly this height, or nil.
func (s *Server) exactCertificate(height uint64) ([]byte, error) {
	c, ok, err := s.Certificates.From(height)
	if err != nil || !ok || c.Height != height {
		return nil, err
	}
	return c.Note, nil
}

// fetchBlocks streams whole blocks to a replica that lacks them. The blocks need not be certified: the receiving
// replica validates each one itself and checks the certificates.
func (r *Replica) fetchBlocks(ctx context.Context, from, to uint64, send func(height uint64, stored storage.Stored,
	certificate []byte) error) error {
	head := r.server.Machine.Head().Block.Height
	if to > head {
		return reason.New(reason.NotFound, "block %d was requested, but the newest here is %d", to, head)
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
