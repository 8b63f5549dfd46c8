package indexer

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// block holds the decoded parts of a block that the daily files need.
type block struct {
	height      uint64
	blockTime   int64        // from its header
	leaves      []state.Leaf // statements and the header in full, other leaves as hashes
	certificate []byte

	sets         []([]string) // the nodes that signed each endorsement set
	measurements []measurement
	signs        []sign
	disputed     []dispute
}

// dispute is a report that endorsers signed different results on a recording of a meter.
type dispute struct{ meter, detail string }

type measurement struct {
	meter    string
	counter  uint64
	captured int64
	raw      digest.Digest
	values   []int64
	leaf     int // position in its block
	approval digest.Digest
	objections.Kind
	value int64 // the measured value; 0 for a refusal
	set   int   // index into sets
}

// sign is a heartbeat.
type sign struct {
	meter string
	at    int64
}

// decode decodes a block. A block in the administrative view has no measurements or
// heartbeats.
func decode(response *blocks.Served, view ledgerv1.StreamView) (*block, error) {
	leaves, err := blocks.Leaves(response)
	if err != nil {
		return nil, err
	}
	b := &block{height: response.GetHeight(), certificate: response.GetCertificate(), leaves: leaves}
	last := len(leaves) - 1
	for i, leaf := range leaves[:last] {
		if leaf.Record == nil && view != blocks.Statements { // would verify, but make the counts too low
			return nil, fmt.Errorf("block %d: leaf %d arrived without its bytes, which were requested", b.height, i)
		}
		if leaf.Record == nil || blocks.IsStatement(leaf.Record) {
			continue
		}
		leaves[i] = state.Leaf{Hash: tlog.LeafHash(leaf.Record)}
		if err := b.record(leaf.Record, i); err != nil {
			return nil, fmt.Errorf("block %d: leaf %d: %w", b.height, i, err)
		}
	}
	header, err := record.Parse(leaves[last].Record)
	if err != nil || header.GetBlockHeader() == nil {
		return nil, fmt.Errorf("block %d does not end with its header: %w", b.height, err)
	}
	b.blockTime = header.GetBlockHeader().GetBlockTimeUnixNano()
	return b, nil
}

const eventPrefix = "meter/"

// record adds a leaf that is not a statement. It relies on the quorum to have validated the leaf.
func (b *block) record(leaf []byte, position int) error {
	if record.Kind(leaf) == record.KindMeasurement {
		m, err := receipt.ParseMeasurement(leaf)
		if err != nil {
			return err
		}
		if len(b.sets) == 0 {
			return fmt.Errorf("a measurement has no preceding endorsement set")
		}
		one := measurement{
			meter: m.Sample.MeterID, counter: m.Sample.Counter, captured: m.Sample.CapturedAtUnixNano,
			raw: m.Sample.RawDigest, values: m.Result.Values,
			leaf: position, approval: m.Approval, Kind: objections.KindOf(m), set: len(b.sets) - 1,
		}
		if len(m.Result.Values) > 0 {
			one.value = m.Result.Values[0]
		}
		b.measurements = append(b.measurements, one)
		return nil
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return err
	}
	switch {
	case r.GetEndorsementSet() != nil:
		var nodes []string
		for _, e := range r.GetEndorsementSet().GetEndorsements() {
			nodes = append(nodes, e.GetNodeId())
		}
		b.sets = append(b.sets, nodes)
	case r.GetHeartbeat() != nil:
		h, err := heartbeat.Parse(r.GetHeartbeat().GetHeartbeat())
		if err != nil {
			return err
		}
		b.signs = append(b.signs, sign{h.MeterID, h.AtUnixNano})
	case r.GetSecurityEvent() != nil:
		report := new(recordv1.EventReport)
		if err := record.Decode(r.GetSecurityEvent().GetReport(), record.MaxBytes, report); err != nil {
			return err
		}
		if report.GetKind() == recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE {
			b.disputed = append(b.disputed, dispute{strings.TrimPrefix(report.GetSubject(), eventPrefix), report.GetDetail()})
		}
	}
	return nil
}
