package affected

// This file decides whether to scan the blocks, and proves the statements that a scan needs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/internal/scanned"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// The rough cost of reading by receipts, as the number of records that a scan reads in the same time.
const (
	costOfMeter = 500
	costOfRow   = 20
)

// limits bounds the use of scans. Tests override it.
var limits = struct {
	minMeters int // fewer meters are always read by their receipts
	maxBytes  int // of the measurements that one scan keeps
}{minMeters: ahead + 1, maxBytes: 256 << 20}

// errNoScan indicates that the meters must be read by their receipts.
var errNoScan = errors.New("a scan of the blocks is impossible or too costly")

// A scanner reads the measurements of many meters from the blocks, which saves the receipts and a bundle for each
// meter. If they exceed its memory, it scans the same blocks again for the remaining meters.
type scanner struct {
	scope       *Scope
	client      ledgerv1.LedgerServiceClient
	trust       *trust.Bundle
	minTreeSize uint64

	ledger       *period.Ledger // nil before the first scan
	fromUnixNano int64          // the blocks have all measurements that were captured from this time on
	fromHeight   uint64
	records      uint64           // in the blocks
	pending      []*scannedMeter  // the meters that no scan has read, in the order of the scope
	last         *scan            // nil before the first
	ended        bool             // there will be no further scan
	statements   []receipt.Stated // until they are added to reader

	mu     sync.Mutex // guards reader
	reader *objections.Reader
}

// clientOf returns the client with which to read a meter. The caller must ask in the order of the scope's parts.
func (s *scanner) clientOf(ctx context.Context, meter string) (ledgerv1.LedgerServiceClient, error) {
	if !s.ended && s.last.meter(meter) == nil {
		err := s.scanNext(ctx)
		if err != nil {
			s.ended = true
			s.last = nil
		}
		switch {
		case errors.Is(err, blocks.ErrRefuted):
			return nil, fmt.Errorf("%w: %w", history.ErrRefuted, err)
		case errors.Is(err, history.ErrRefuted):
			return nil, err
		}
		// Receipts prove the same rows, so they can be tried after any other failure. For example, the network may show
		// its blocks only to observers.
	}
	m := s.last.meter(meter)
	if m == nil {
		return s.client, nil
	}
	result := &scanned.Meter{LedgerServiceClient: s.client, Found: m.found, Read: s.read}
	if s.fromHeight == 0 || m.lastCaptureUnixNano >= s.fromUnixNano { // capture times never decrease (rule S2)
		result.Newest = &m.newest
	}
	return result, nil
}

// read implements scanned.Meter.Read.
func (s *scanner) read(m *receipt.Measurement, index uint64) (*receipt.Reading, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reader.Read(m, index)
}

// scanNext scans the blocks for as many of the pending meters as fit into memory.
func (s *scanner) scanNext(ctx context.Context) error {
	first := s.ledger == nil
	if first {
		if err := s.open(ctx); err != nil {
			return err
		}
	}
	s.last = newScan(s.pending, s.trust)
	for block, err := range s.ledger.Read(ctx, s.fromHeight, math.MaxUint64, blocks.Records) {
		if err != nil {
			return err
		}
		certificate := block.Served.GetCertificate()
		if len(certificate) == 0 && block.Height == s.ledger.Head.Height {
			certificate = s.ledger.Certificate
		}
		if err := s.last.add(block, certificate); err != nil {
			return fmt.Errorf("block %d: %w", block.Height, err)
		}
		if first && block.Height > s.scope.CertifiedHeight {
			if err := s.addStatements(block); err != nil {
				return fmt.Errorf("block %d: %w", block.Height, err)
			}
		}
	}
	rows := s.last.finish()
	s.pending = s.pending[len(s.last.meters):]
	s.ended = len(s.pending) == 0 || !s.pays(len(s.last.meters), rows)
	if first {
		return s.indexStatements(ctx)
	}
	return nil
}

// pays reports whether a scan costs less than the receipts of the given numbers of meters and rows.
func (s *scanner) pays(meters int, rows uint64) bool {
	return s.records <= costOfMeter*uint64(meters)+costOfRow*rows
}

// open pins the replica's newest checkpoint, and finds the blocks to scan.
func (s *scanner) open(ctx context.Context) error {
	s.pending = metersOf(s.scope.Parts)
	if len(s.pending) < limits.minMeters || s.scope.unconfirmed != "" {
		return errNoScan
	}
	ledger, err := period.Open(ctx, s.client, s.trust)
	if err != nil {
		return err
	}
	isBehind := ledger.Head.Height < s.scope.CertifiedHeight || ledger.Head.Size < s.minTreeSize
	if isBehind || !blocks.Current(s.trust, ledger.Certificate) {
		return errNoScan
	}
	s.ledger = ledger

	captures := s.pending[0].captures
	for _, m := range s.pending {
		captures.From = min(captures.From, m.captures.From)
		captures.Until = max(captures.Until, m.captures.Until)
	}
	heights, err := ledger.Recorded(captures.From-ledger.Future, captures.Until)
	if err != nil {
		return err
	}
	// The scan ends at the newest block, because a measurement can arrive at any later time. It includes the blocks
	// whose statements the scope lacks.
	s.fromUnixNano = captures.From
	s.fromHeight = min(heights.From, s.scope.CertifiedHeight+1)
	start, err := ledger.Ledger.Before(ctx, s.fromHeight)
	if err != nil {
		return err
	}
	end, err := ledger.Ledger.Before(ctx, max(heights.Until, s.fromHeight))
	if err != nil {
		return err
	}
	s.records = ledger.Head.Size - start.Last.Size
	share := float64(len(s.pending)) / float64(s.scope.registered)
	if likelyRows := share * float64(end.Last.Size-start.Last.Size); !s.pays(len(s.pending), uint64(likelyRows)) {
		return errNoScan
	}
	return nil
}

// addStatements keeps the statements of a block.
func (s *scanner) addStatements(block *blocks.Block) error {
	for i, leaf := range block.Leaves {
		if !blocks.IsStatement(leaf.Record) {
			continue
		}
		r, err := record.Parse(leaf.Record)
		if err != nil {
			return err
		}
		s.statements = append(s.statements, receipt.Stated{Index: block.FirstIndex + uint64(i),
			BlockTimeUnixNano: block.BlockTimeUnixNano, Envelope: record.ToEnvelope(r.GetStatement())})
	}
	return nil
}

// indexStatements sets s.reader. The first scan has supplied the statements after the scope's block, and the scope has
// the earlier ones on meters and modules. That leaves the earlier doubts and reveals, and the national tables.
func (s *scanner) indexStatements(ctx context.Context) error {
	doubts, err := s.ledger.Statements(s.scope.CertifiedHeight, record.SubjectDoubt(""))
	if err != nil {
		return fmt.Errorf("read the doubts: %w", err)
	}
	tests, err := canaries.Read(ctx, s.client, s.trust)
	if err != nil {
		return fmt.Errorf("read the canary tests: %w", err)
	}
	if !tests.Covers(s.ledger.Head.Size) {
		return errNoScan
	}
	if err := s.ledger.Register.Load(ctx, state.WithPrefix(state.PrefixTable)); err != nil {
		return fmt.Errorf("read the national tables: %w", err)
	}

	equivocations, err := canaries.SourceOf(s.client).Equivocations(ctx, s.ledger.Head)
	if err != nil {
		return err
	}

	all := slices.Concat(s.statements, s.scope.onModules, doubts)
	s.statements = nil
	for _, part := range s.scope.Parts { // the index ignores repetitions
		all = append(all, part.timeline.index.Below(math.MaxUint64)...)
		all = append(all, tests.Reveals(part.Meter)...)
	}
	slices.SortFunc(all, func(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) })

	s.reader = &objections.Reader{Origin: s.trust.Origin(), Tables: s.ledger.Register,
		KnownUnixNano: s.ledger.AsOfUnixNano}
	s.reader.Index.Equivocations = equivocations
	for _, stated := range all {
		if err := s.reader.Index.Add(stated); err != nil {
			return err
		}
	}
	return nil
}
