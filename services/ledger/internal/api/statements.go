package api

import (
	"context"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// ListStatements pages through the statements on one subject or several, each with its proof.
func (s *Server) ListStatements(ctx context.Context,
	request *ledgerv1.ListStatementsRequest) (*ledgerv1.ListStatementsResponse, error) {
	size, err := pageSize(request.GetPageSize())
	if err != nil {
		return nil, err
	}
	from := uint64(0)
	if token := request.GetPageToken(); token != "" {
		if from, err = parseToken(token); err != nil {
			return nil, err
		}
	}
	if request.Height != nil {
		return s.statementsAt(ctx, request, from, size)
	}
	if len(request.GetSubjects()) > 0 || request.HeaderOf != nil {
		return nil, reason.New(reason.Malformed, "subjects and header_of need a height")
	}
	certificate, height, err := s.newest()
	if err != nil {
		return nil, err
	}
	places, err := s.statementsOn(ctx, request.GetSubject(), height, request.GetWithMarks())
	if err != nil {
		return nil, err
	}
	if len(places) == 0 {
		return nil, reason.New(reason.NotFound, "no statement about %q exists up to block %d", request.GetSubject(), height)
	}
	response := &ledgerv1.ListStatementsResponse{Certificate: certificate.Text(), CertifiedHeight: height}
	first, _ := slices.BinarySearch(places, from)
	bytes := 0
	for _, index := range places[first:] {
		listed, err := s.listedStatement(index, certificate)
		if err != nil {
			return nil, err
		}
		bytes += len(listed.GetRecord().GetRecord())
		if len(response.Statements) == size || bytes > maxPageSize {
			response.NextPageToken = formatToken(index)
			break
		}
		response.Statements = append(response.Statements, listed)
	}
	return response, nil
}

// statementsAt returns a page of the statements on several subjects, proven in the tree of a certified block.
func (s *Server) statementsAt(ctx context.Context, request *ledgerv1.ListStatementsRequest, from uint64,
	size int) (*ledgerv1.ListStatementsResponse, error) {
	if n := len(request.GetSubjects()); n > maxPage {
		return nil, reason.New(reason.Malformed, "%d subjects at once, at most %d", n, maxPage)
	}
	if request.GetSubject() != "" || request.GetWithMarks() {
		return nil, reason.New(reason.Malformed, "a request with a height takes subjects, not subject or with_marks")
	}
	page, err := s.pageAt(request.GetHeight())
	if err != nil {
		return nil, err
	}
	places, err := s.chainsOf(ctx, page.end, slices.Compact(slices.Sorted(slices.Values(request.GetSubjects())))...)
	if err != nil {
		return nil, err
	}
	if request.HeaderOf != nil && request.GetPageToken() == "" {
		if _, err := page.blockOf(request.GetHeaderOf()); err != nil {
			return nil, err
		}
	}
	response := &ledgerv1.ListStatementsResponse{CertifiedHeight: page.end.Height}
	first, _ := slices.BinarySearch(places, from)
	for _, index := range places[first:] {
		if len(response.Statements) == size || page.full() {
			response.NextPageToken = formatToken(index)
			break
		}
		block, err := page.blockOf(index)
		if err != nil {
			return nil, err
		}
		proven, err := page.prove(index)
		if err != nil {
			return nil, err
		}
		response.Statements = append(response.Statements, &ledgerv1.ListedStatement{Record: proven,
			Height: block.Height, BlockTimeUnixNano: block.BlockTimeUnixNano})
	}
	response.Headers = page.headers
	return response, nil
}

// provenPage collects the headers of an answer, proven in the tree of a certified block, and counts its bytes.
type provenPage struct {
	store   *storage.Store
	end     state.BlockRef
	headers []*recordv1.ProvenRecord
	has     map[uint64]bool // headers already in the page, keyed by height
	nodes   map[tlog.NodeID]digest.Digest
	bytes   int
}

func (s *Server) pageAt(height uint64) (*provenPage, error) {
	if newest := s.Collector.Newest().Block.Height; height > newest {
		return nil, reason.New(reason.NotCertified, "block %d is not certified yet; the newest certified is %d", height,
			newest)
	}
	end, err := epoch.BlockAt(s.Store, height)
	return &provenPage{store: s.Store, end: end, has: map[uint64]bool{},
		nodes: map[tlog.NodeID]digest.Digest{}}, err
}

// Node implements tlog.Nodes. It reads each node once, because the proofs of a page share most of them.
func (p *provenPage) Node(id tlog.NodeID) (digest.Digest, error) {
	if hash, ok := p.nodes[id]; ok {
		return hash, nil
	}
	hash, err := p.store.Node(id)
	if err != nil {
		return digest.Zero, err
	}
	p.nodes[id] = hash
	return hash, nil
}

// full reports whether the answer must end, so that it stays below the 4 MiB that gRPC clients accept by default.
func (p *provenPage) full() bool { return p.bytes > maxHistoryBytes }

// blockOf returns the block of a record, and adds its header to the page.
func (p *provenPage) blockOf(index uint64) (state.BlockRef, error) {
	if index >= p.end.Size {
		return state.BlockRef{}, reason.New(reason.NotFound, "record %d is not on the ledger up to block %d", index,
			p.end.Height)
	}
	block, err := epoch.BlockOf(p.store, index)
	if err != nil || p.has[block.Height] {
		return block, err
	}
	header, err := p.prove(block.Size - 1)
	p.headers, p.has[block.Height] = append(p.headers, header), true
	return block, err
}

func (p *provenPage) prove(index uint64) (*recordv1.ProvenRecord, error) {
	leaf, err := p.store.Record(index)
	if err != nil {
		return nil, err
	}
	path, err := tlog.InclusionProof(p, index, p.end.Size)
	p.bytes += len(leaf) + len(path)*digest.Size
	return receipt.Prove(leaf, index, path), err
}

// statementsOn returns the indices of the statements on a subject up to a height, ascending. If marks is set, it adds
// the indices of their corrections, and of the doubts about the subject or one of its statements.
func (s *Server) statementsOn(ctx context.Context, subject string, height uint64, marks bool) ([]uint64, error) {
	end, err := epoch.BlockAt(s.Store, height)
	if err != nil {
		return nil, err
	}
	places, err := s.chainOf(ctx, subject, end)
	if err != nil || !marks || len(places) == 0 {
		return places, err
	}
	var others []string
	if id, ok := strings.CutPrefix(subject, record.SubjectMeter("")); ok {
		others = append(others, record.SubjectCorrection(id), record.SubjectDoubt(subject))
	} else if strings.HasPrefix(subject, "algorithm/") {
		others = append(others, record.SubjectDoubt(subject))
	}
	for _, index := range places {
		e, err := s.statement(index)
		if err != nil {
			return nil, err
		}
		others = append(others, record.SubjectDoubt(record.SubjectStatement(e.Digest())))
	}
	marked, err := s.chainsOf(ctx, end, others...)
	return slices.Sorted(slices.Values(append(places, marked...))), err
}

func (s *Server) listedStatement(index uint64, certificate *tlog.Certificate) (*ledgerv1.ListedStatement, error) {
	leaf, path, err := s.proven(index, certificate)
	if err != nil {
		return nil, err
	}
	block, err := epoch.BlockOf(s.Store, index)
	return &ledgerv1.ListedStatement{Record: receipt.Prove(leaf, index, path), Height: block.Height,
		BlockTimeUnixNano: block.BlockTimeUnixNano}, err
}
