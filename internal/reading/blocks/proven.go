package blocks

import (
	"cmp"
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Verify checks that a record is in the tree of Head.
func (l *Ledger) Verify(p *recordv1.ProvenRecord) error {
	_, err := l.verify(p)
	return err
}

func (l *Ledger) verify(p *recordv1.ProvenRecord) ([]digest.Digest, error) {
	path, err := digests(p.GetProof())
	if err == nil {
		err = tlog.VerifyInclusion(tlog.LeafHash(p.GetRecord()), p.GetIndex(), l.Head.Size, path, l.Head.Root)
	}
	if err != nil {
		return nil, refuted("record %d: %w", p.GetIndex(), err)
	}
	return path, nil
}

// Headers is a list of proven blocks in ascending order.
type Headers []state.BlockRef

// Headers verifies header records that a replica sent with their proofs in the tree of Head.
func (l *Ledger) Headers(proven []*recordv1.ProvenRecord) (Headers, error) {
	list := make(Headers, len(proven))
	for i, p := range proven {
		path, err := l.verify(p)
		if err != nil {
			return nil, err
		}
		if list[i], _, err = l.openHeader(p.GetRecord(), p.GetIndex(), path); err != nil {
			return nil, err
		}
	}
	list.sort()
	return list, nil
}

func (h Headers) sort() {
	slices.SortFunc(h, func(a, b state.BlockRef) int { return cmp.Compare(a.Size, b.Size) })
}

// Of returns the block that contains the record at an index.
func (h Headers) Of(index uint64) (state.BlockRef, error) {
	i, _ := slices.BinarySearchFunc(h, index, func(b state.BlockRef, index uint64) int {
		return cmp.Compare(b.Size-1, index)
	})
	if i == len(h) || index < h[i].FirstIndex {
		return state.BlockRef{}, refuted("it withholds the header of the block of record %d", index)
	}
	return h[i], nil
}

// BlockOf returns the block that contains the record at an index.
func (l *Ledger) BlockOf(ctx context.Context, index uint64) (state.BlockRef, error) {
	page, err := l.client.ListStatements(ctx, &ledgerv1.ListStatementsRequest{Height: &l.Head.Height, HeaderOf: &index})
	if err != nil {
		return state.BlockRef{}, err
	}
	headers, err := l.Headers(page.GetHeaders())
	if err != nil {
		return state.BlockRef{}, err
	}
	return headers.Of(index)
}
