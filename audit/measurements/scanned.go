package measurements

// This file answers a Reader's questions from a scan of the blocks, if its client has one.

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/internal/scanned"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// scannedNewest returns the meter's newest records, or nil unless a scan has proven them.
func (r *Reader) scannedNewest() *scanned.Newest {
	if r.scanned == nil {
		return nil
	}
	return r.scanned.Newest
}

// meter returns the meter's counters. After a scan, only the newest counter may be set.
func (r *Reader) meter(ctx context.Context) (*ledgerv1.GetMeterResponse, error) {
	if newest := r.scannedNewest(); newest != nil {
		return &ledgerv1.GetMeterResponse{NewestCounter: newest.Counter}, nil
	}
	return r.client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: r.options.Meter})
}

// receipt is like fetchReceipt, but the result has no proof if it comes from a scan.
func (r *Reader) receipt(ctx context.Context, counter uint64) (*receipt.Receipt, error) {
	if newest := r.scannedNewest(); newest != nil && counter > newest.Counter {
		return nil, nil
	}
	if r.scanned != nil {
		if rest := r.scanned.From(counter); len(rest) > 0 && rest[0].Counter == counter {
			return parseScanned(rest[0])
		}
	}
	return r.fetchReceipt(ctx, counter)
}

// scannedFirstFrom implements firstFrom after a scan.
func (r *Reader) scannedFirstFrom(unixNano int64) (*receipt.Receipt, error) {
	for _, found := range r.scanned.Found {
		if found.CapturedAtUnixNano >= unixNano {
			return parseScanned(found)
		}
	}
	return nil, nil
}

// scannedSpan implements span after a scan.
func (r *Reader) scannedSpan(wanted Span, newest uint64, yield func(*Row, error) bool) bool {
	for _, found := range r.scanned.From(wanted.First) {
		if found.Counter > wanted.Last {
			break
		}
		if !r.inPeriod(found.CapturedAtUnixNano) {
			continue
		}
		row, err := r.scannedRow(found)
		if err != nil {
			yield(nil, err)
			return false
		}
		r.advance(row.Counter, newest)
		if !yield(row, nil) {
			return false
		}
	}
	return true
}

func (r *Reader) scannedRow(found scanned.Measurement) (*Row, error) {
	parsed, err := parseScanned(found)
	if err != nil {
		return nil, err
	}
	reading, err := r.scanned.Read(parsed.Measurement, found.Index)
	if err != nil {
		return nil, fmt.Errorf("record %d: %w", found.Index, err)
	}
	return r.newRow(parsed.Measurement, found.Index, found.CertifiedAtUnixNano, reading), nil
}

// parseScanned returns a measurement as a receipt without a proof.
func parseScanned(found scanned.Measurement) (*receipt.Receipt, error) {
	m, err := receipt.ParseMeasurement(found.Record)
	if err != nil {
		return nil, fmt.Errorf("record %d: %w", found.Index, err)
	}
	return &receipt.Receipt{Measurement: m}, nil
}
