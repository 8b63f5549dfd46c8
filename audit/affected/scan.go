package affected

// This file collects the measurements of many meters from the blocks.

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/scanned"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// bytesPerMeasurement is the memory that a scan needs for a measurement, besides its record.
const bytesPerMeasurement = 128

// A scannedMeter holds what a scan has found about one meter.
type scannedMeter struct {
	id       string
	captures receipt.Span // contains all of its parts

	found               []scanned.Measurement // captured in that span; finish adds before and after
	before, after       *scanned.Measurement  // the nearest ones outside that span, or nil
	bytes               int                   // the memory of found
	newest              scanned.Newest
	lastCaptureUnixNano int64
}

// metersOf returns the meters of the given parts, in their order.
func metersOf(parts []Part) (meters []*scannedMeter) {
	for _, part := range parts {
		until := cmp.Or(part.UntilUnixNano, math.MaxInt64)
		if n := len(meters); n > 0 && meters[n-1].id == part.Meter {
			meters[n-1].captures.Until = until
			continue
		}
		captures := receipt.Span{From: part.FromUnixNano, Until: until}
		meters = append(meters, &scannedMeter{id: part.Meter, captures: captures})
	}
	return meters
}

// A scan is one reading of the blocks.
type scan struct {
	trust  *trust.Bundle
	meters []*scannedMeter // in the order of the scope; those that do not fit into memory are removed from the end
	byID   map[string]*scannedMeter
	bytes  int
	// uncertified holds the measurements since the last certificate, which wait for the time of the next one.
	uncertified []uncertified
}

type uncertified struct {
	meter *scannedMeter
	at    int // in meter.found
}

// newScan returns a scan for copies of the given meters.
func newScan(meters []*scannedMeter, bundle *trust.Bundle) *scan {
	s := &scan{trust: bundle, byID: make(map[string]*scannedMeter, len(meters))}
	for _, wanted := range meters {
		m := &scannedMeter{id: wanted.id, captures: wanted.captures, lastCaptureUnixNano: math.MinInt64}
		s.meters = append(s.meters, m)
		s.byID[m.id] = m
	}
	return s
}

// meter returns the meter with an id, or nil if the scan does not have it. s may be nil.
func (s *scan) meter(id string) *scannedMeter {
	if s == nil {
		return nil
	}
	return s.byID[id]
}

// add adds the next block. certificate is the block's own, and may be empty unless the block is the last.
func (s *scan) add(block *blocks.Block, certificate []byte) error {
	for i, leaf := range block.Leaves {
		index := block.FirstIndex + uint64(i)
		if err := s.addRecord(leaf.Record, index); err != nil {
			return fmt.Errorf("record %d: %w", index, err)
		}
	}
	if len(certificate) == 0 || len(s.uncertified) == 0 {
		return nil
	}

	certifiedAt, err := s.timeOf(certificate, block.BlockRef)
	if err != nil {
		return fmt.Errorf("%w: its certificate: %w", blocks.ErrRefuted, err)
	}
	for _, u := range s.uncertified {
		u.meter.found[u.at].CertifiedAtUnixNano = certifiedAt
	}
	s.uncertified = nil
	for s.bytes > limits.maxBytes {
		s.removeLastMeter()
	}
	if len(s.meters) == 0 {
		return errNoScan
	}
	return nil
}

func (s *scan) addRecord(leaf []byte, index uint64) error {
	kind := record.Kind(leaf)
	if kind != record.KindMeasurement && kind != record.KindHeartbeat {
		return nil
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return err
	}
	if kind == record.KindHeartbeat {
		sign, err := heartbeat.Parse(r.GetHeartbeat().GetHeartbeat())
		if err != nil {
			return err
		}
		if m := s.byID[sign.MeterID]; m != nil {
			m.newest.Heartbeat = sign
		}
		return nil
	}
	header, err := sample.Parse(r.GetMeasurement().GetHeader())
	if err != nil {
		return err
	}
	if m := s.byID[header.MeterID]; m != nil {
		s.addMeasurement(m, scanned.Measurement{Counter: header.Counter, Index: index,
			CapturedAtUnixNano: header.CapturedAtUnixNano, Record: leaf})
	}
	return nil
}

func (s *scan) addMeasurement(m *scannedMeter, found scanned.Measurement) {
	m.newest.Counter = max(m.newest.Counter, found.Counter)
	m.lastCaptureUnixNano = max(m.lastCaptureUnixNano, found.CapturedAtUnixNano)
	switch {
	case found.CapturedAtUnixNano < m.captures.From:
		if m.before == nil || found.Counter > m.before.Counter {
			m.before = new(found)
		}
	case found.CapturedAtUnixNano >= m.captures.Until:
		if m.after == nil || found.Counter < m.after.Counter {
			m.after = new(found)
		}
	default:
		s.uncertified = append(s.uncertified, uncertified{meter: m, at: len(m.found)})
		m.found = append(m.found, found)
		size := len(found.Record) + bytesPerMeasurement
		m.bytes += size
		s.bytes += size
	}
}

// timeOf verifies the certificate of a block, and returns the median time that a receipt from that block has.
func (s *scan) timeOf(encoded []byte, block state.BlockRef) (int64, error) {
	served, err := tlog.ParseCertificate(encoded)
	if err != nil {
		return 0, err
	}
	if tree := served.Checkpoint; tree.Size != block.Size || tree.Root != block.Root {
		return 0, fmt.Errorf("it covers another tree, of %d records", tree.Size)
	}
	if s.trust.Check(signature.Direct{}, served) == nil {
		return served.MedianTimeUnixNano(), nil
	}

	// Two quorums sign a block that changes the replicas, but a receipt has only the signatures of one.
	policy, err := s.trust.Policy(block.Size)
	if err != nil {
		return 0, err
	}
	certificate, err := policy.Assemble(served.Checkpoint, served.Log, served.Cosignatures)
	if err != nil {
		return 0, err
	}
	return certificate.MedianTimeUnixNano(), s.trust.Check(signature.Direct{}, certificate)
}

func (s *scan) removeLastMeter() {
	last := len(s.meters) - 1
	s.bytes -= s.meters[last].bytes
	delete(s.byID, s.meters[last].id)
	s.meters = slices.Delete(s.meters, last, last+1)
}

// finish sorts each meter's measurements after the last block, and returns their number.
func (s *scan) finish() (measurements uint64) {
	for _, m := range s.meters {
		measurements += uint64(len(m.found))
		for _, nearest := range []*scanned.Measurement{m.before, m.after} {
			if nearest != nil {
				m.found = append(m.found, *nearest)
			}
		}
		slices.SortFunc(m.found, func(a, b scanned.Measurement) int { return cmp.Compare(a.Counter, b.Counter) })
	}
	return measurements
}
