package view

// This file keeps every answer of a view at or after its head.

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// guard refuses the answers that present an older block than the head as the newest one. It reads the same fields that
// the caller then verifies. It passes a malformed answer on, for the caller to refute.
type guard struct {
	ledgerv1.LedgerServiceClient
	ledger *blocks.Ledger
}

func (g guard) checkSize(what string, size uint64) error {
	if size < g.ledger.Head.Size {
		return Behind("its %s covers %d records, want %d", what, size, g.ledger.Head.Size)
	}
	return nil
}

func (g guard) checkCertificate(what string, text []byte) error {
	if certificate, err := tlog.ParseCertificate(text); err == nil {
		return g.checkSize(what, certificate.Checkpoint.Size)
	}
	return nil
}

func (g guard) GetCheckpoint(ctx context.Context, request *ledgerv1.GetCheckpointRequest,
	options ...grpc.CallOption) (*ledgerv1.GetCheckpointResponse, error) {
	response, err := g.LedgerServiceClient.GetCheckpoint(ctx, request, options...)
	if err == nil && request.Height == nil {
		err = g.checkCertificate("checkpoint", response.GetCertificate())
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

func (g guard) ListStatements(ctx context.Context, request *ledgerv1.ListStatementsRequest,
	options ...grpc.CallOption) (*ledgerv1.ListStatementsResponse, error) {
	response, err := g.LedgerServiceClient.ListStatements(ctx, request, options...)
	if err == nil && request.Height == nil {
		err = g.checkCertificate("list of statements", response.GetCertificate())
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

func (g guard) GetRegisterProof(ctx context.Context, request *ledgerv1.GetRegisterProofRequest,
	options ...grpc.CallOption) (*ledgerv1.GetRegisterProofResponse, error) {
	response, err := g.LedgerServiceClient.GetRegisterProof(ctx, request, options...)
	if err == nil && request.Height == nil && response.GetHeader() != nil {
		err = g.checkSize("register", response.GetHeader().GetIndex()+1)
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

func (g guard) GetBundle(ctx context.Context, request *ledgerv1.GetBundleRequest,
	options ...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	response, err := g.LedgerServiceClient.GetBundle(ctx, request, options...)
	if err == nil && request.GetWithStanding() {
		err = g.checkStanding(response.GetBundle())
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

// checkStanding refuses an old bundle, which could hide a statement that contests the value. A bundle without a
// standing claims nothing about later statements.
func (g guard) checkStanding(encoded []byte) error {
	bundle, _ := receipt.ParseBundle(encoded)
	if bundle.GetStanding() == nil {
		return nil
	}
	if proof, err := tlog.ParseProof(bundle.GetReceipt()); err == nil {
		return g.checkSize("bundle", proof.Certificate.Checkpoint.Size)
	}
	return nil
}

func (g guard) StreamBlocks(ctx context.Context, request *ledgerv1.StreamBlocksRequest,
	options ...grpc.CallOption) (grpc.ServerStreamingClient[blocks.Served], error) {
	stream, err := g.LedgerServiceClient.StreamBlocks(ctx, request, options...)
	if err != nil || !request.GetStopAtHead() || request.GetLimit() > 0 {
		return stream, err
	}
	return &guardedStream{ServerStreamingClient: stream, ledger: g.ledger, next: request.GetFromHeight()}, nil
}

// guardedStream is a stream that must reach the head.
type guardedStream struct {
	grpc.ServerStreamingClient[blocks.Served]
	ledger *blocks.Ledger
	next   uint64
}

func (s *guardedStream) Recv() (*blocks.Served, error) {
	head := s.ledger.Head.Height
	block, err := s.ServerStreamingClient.Recv()
	if errors.Is(err, io.EOF) && s.next <= head {
		return nil, Behind("its stream ends before block %d, but block %d is certified", s.next, head)
	}
	if err != nil {
		return nil, err
	}
	if s.next == head && len(block.GetCertificate()) == 0 { // a reader drops the blocks after the last certificate
		block.Certificate = s.ledger.Certificate
	}
	s.next++
	return block, nil
}
