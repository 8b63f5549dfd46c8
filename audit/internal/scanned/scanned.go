// Package scanned passes what a scan of the blocks has found about one meter to a measurements.Reader. The Reader
// applies its usual rules, but needs no receipts and no bundles.
//
// Invariant: everything in a Meter is proven against one checkpoint whose signers have not been replaced.
package scanned

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Meter is a client for a Reader of one meter, within the period that was scanned. The Reader asks the embedded
// replica only for what the other fields leave open.
type Meter struct {
	ledgerv1.LedgerServiceClient

	// Found has every measurement of the period and the first one after it, in the order of their counters. It may also
	// have one from before the period.
	Found []Measurement
	// Newest is nil if the meter's newest measurement may precede the blocks that were scanned.
	Newest *Newest
	// Read interprets one of the measurements. It is safe for concurrent use.
	Read func(m *receipt.Measurement, index uint64) (*receipt.Reading, error)
}

// Measurement is a measurement in a block.
type Measurement struct {
	Counter, Index      uint64
	CapturedAtUnixNano  int64
	CertifiedAtUnixNano int64 // the median time of the first certificate that covers it
	Record              []byte
}

// Newest describes a meter's newest records.
type Newest struct {
	Counter   uint64               // 0 if the meter has no measurement
	Heartbeat *heartbeat.Heartbeat // may be nil if it precedes the newest measurement
}

// From returns the measurements that were found from a counter on.
func (m *Meter) From(counter uint64) []Measurement {
	at, _ := slices.BinarySearchFunc(m.Found, counter, func(found Measurement, counter uint64) int {
		return cmp.Compare(found.Counter, counter)
	})
	return m.Found[at:]
}
