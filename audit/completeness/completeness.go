// Package completeness builds the file that proves that no measurement of a meter is missing in a
// period. Package core/completeness verifies it offline.
//
// Source: docs/architecture.md, rule S6.
//
// Invariants:
//   - Every record in a file is certified. There is no file if a check fails or nothing is certified.
//   - All proofs lead to the source's newest certificate.
package completeness

import (
	"context"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Options selects the span by counters or, if First is 0, by capture times.
type Options struct {
	Trust                       *trust.Bundle // required
	Meter                       string
	First, Last                 uint64 // inclusive
	FromUnixNano, UntilUnixNano int64  // capture times; the end is exclusive, 0 means no bound
	// Resume is the state of an earlier replay to continue. Its blocks are re-read
	// and compared with the state, but not replayed. It is not modified.
	Resume *audit.State
	// Replica, if set, serves the same ledger as the source. From record version 5, the meter's records are then
	// fetched from it one by one, unless Resume is set. Blocks are read only to prove that a counter is missing.
	Replica  ledgerv1.LedgerServiceClient
	Progress func(audit.Progress)
}

// MaxFiles is the maximum number of files for one span.
const MaxFiles = 4096

// Of returns the files that cover the span, in ascending order. It returns no
// files if a check fails; the report then names the check. A span of capture
// times is extended by the sample before it and the sample after it, if they
// exist, to prove that nothing is missing at either end. If the ledger has no
// earlier sample although the meter has signed one, the files list its counter as
// missing. The error is a *reason.Error if the ledger lacks the meter or the
// span, and otherwise a read error.
//
// A file states counters, not times. Files that verify prove a span of capture
// times complete only if their last sample was captured at or after its end.
func Of(ctx context.Context, source audit.Source, o Options) ([][]byte, *audit.Report, error) {
	if o.Last < o.First {
		return nil, nil, reason.New(reason.Malformed, "span of counters %d to %d, want ascending ones", o.First, o.Last)
	}
	if o.Resume != nil {
		o.Replica = nil
	}
	return period.Answer(ctx, o.Replica, o.Trust, func(l *period.Ledger) ([][]byte, error) { return fetch(ctx, l, o) },
		func() ([][]byte, *audit.Report, error) { return replay(ctx, source, o) })
}

func replay(ctx context.Context, source audit.Source, o Options) ([][]byte, *audit.Report, error) {
	c := &collector{Options: o, measurements: map[uint64]item{}}
	report, err := audit.Visit(ctx, source, audit.Options{Trust: o.Trust, Resume: o.Resume, Progress: o.Progress},
		c.block)
	if err != nil {
		return nil, report, err
	}
	if report.Verdict == receipt.Refuted || !report.Certified {
		return nil, report, nil
	}
	files, err := c.files(report.CertifiedHeight)
	return files, report, err
}

// item is a leaf with its index.
type item struct {
	index uint64
	leaf  []byte
	sign  period.Sign // what the replica listed, if the leaf is still to be fetched
}

// certified is a block's certificate with the height and size that it covers.
type certified struct {
	height, size uint64
	text         []byte
}

// collector keeps the hash of every leaf and the meter's records that the span
// needs. It runs on the audit's goroutine.
type collector struct {
	Options
	hashes       []digest.Digest
	certificates []certified // the last few certificates, ascending
	registration item
	firstCounter uint64 // of the meter's very first sample
	rollovers    []item
	measurements map[uint64]item // by counter
	before       uint64          // highest counter captured before the period, or 0
	after        uint64          // lowest counter captured after the period
}

func (c *collector) block(b *audit.Block, _ state.View) {
	for _, leaf := range b.Leaves {
		index := uint64(len(c.hashes))
		c.hashes = append(c.hashes, tlog.LeafHash(leaf))
		r, err := record.Parse(leaf)
		if err != nil {
			continue // unreachable after a replay
		}
		if r.GetStatement() != nil {
			c.statement(r.GetStatement(), item{index: index, leaf: leaf})
		}
		if m, err := receipt.ParseMeasurement(leaf); r.GetMeasurement() != nil && err == nil &&
			m.Sample.MeterID == c.Meter &&
			c.wants(m.Sample.Counter, m.Sample.CapturedAtUnixNano) {
			c.measurements[m.Sample.Counter] = item{index: index, leaf: leaf}
		}
	}
	if len(b.Certificate) > 0 {
		c.certificates = append(c.certificates, certified{b.Height, uint64(len(c.hashes)), b.Certificate})
		if len(c.certificates) > 2*blocks.MaxUncertified {
			c.certificates = slices.Clone(c.certificates[blocks.MaxUncertified:])
		}
	}
}

// wants reports whether a sample belongs to the span. For a span of capture
// times, this includes the nearest sample on each side.
func (c *collector) wants(counter uint64, capturedAtUnixNano int64) bool {
	switch {
	case c.First > 0:
		return counter >= c.First && counter <= c.Last
	case capturedAtUnixNano < c.FromUnixNano:
		if counter < c.before {
			return false
		}
		delete(c.measurements, c.before)
		c.before = counter
	case c.UntilUnixNano != 0 && capturedAtUnixNano >= c.UntilUnixNano:
		if c.after != 0 && counter > c.after {
			return false
		}
		delete(c.measurements, c.after)
		c.after = counter
	}
	return true
}

// statement keeps the meter's registration and the statements that give it a new key.
func (c *collector) statement(e *recordv1.Envelope, at item) {
	// Ignores governance, modules, canaries, retention, oversight, MeterStatus, MeterParameters, NationalTable,
	// Correction, Doubt: they give a meter no key.
	switch e.GetPayloadType() {
	case record.TypeMeterRegistration:
		m := new(recordv1.MeterRegistration)
		if record.Decode(e.GetPayload(), record.MaxBytes, m) == nil && m.GetMeterId() == c.Meter {
			c.registration = at
			c.firstCounter = m.GetFirstCounter()
		}
	case record.TypeMeterKeyRollover:
		m := new(recordv1.MeterKeyRollover)
		if record.Decode(e.GetPayload(), record.MaxBytes, m) == nil && m.GetMeterId() == c.Meter {
			c.rollovers = append(c.rollovers, at)
		}
	case record.TypeMeterReverification:
		if m := reverification(e); m.GetMeterId() == c.Meter && len(m.GetKey()) > 0 {
			c.rollovers = append(c.rollovers, at)
		}
	}
}

// reverification decodes a statement of that type, and returns nil for any other.
func reverification(e *recordv1.Envelope) *recordv1.MeterReverification {
	m := new(recordv1.MeterReverification)
	if e.GetPayloadType() != record.TypeMeterReverification || record.Decode(e.GetPayload(), record.MaxBytes, m) != nil {
		return nil
	}
	return m
}

// keysUpTo truncates statements at the first re-verification whose key signs only counters above the given one.
// Verifiers that predate re-verifications can then still check the file.
func keysUpTo(statements []*recordv1.ProvenRecord, last uint64) []*recordv1.ProvenRecord {
	for i, p := range statements {
		if r, err := record.Parse(p.GetRecord()); err == nil && reverification(r.GetStatement()).GetFirstCounter() > last {
			return statements[:i]
		}
	}
	return statements
}

// check verifies a certificate. The audit does not do so for blocks that were only
// re-read.
func (c *collector) check(tree certified) error {
	certificate, err := tlog.ParseCertificate(tree.text)
	if err != nil {
		return err
	}
	if root := tlog.RootOf(c.hashes[:tree.size]); certificate.Checkpoint.Size != tree.size ||
		certificate.Checkpoint.Root != root {
		return fmt.Errorf("it covers %d records with root %s, but the block ends at %d with root %s",
			certificate.Checkpoint.Size, certificate.Checkpoint.Root.Short(), tree.size, root.Short())
	}
	return c.Trust.Check(signature.Direct{}, certificate)
}

type nodes map[tlog.NodeID]digest.Digest

// Node implements tlog.Nodes.
func (n nodes) Node(id tlog.NodeID) (digest.Digest, error) { return n[id], nil }

// files builds the files with proofs against the newest certificate at or below
// height.
func (c *collector) files(height uint64) ([][]byte, error) {
	newest := slices.IndexFunc(c.certificates, func(x certified) bool { return x.height > height }) - 1
	if newest == -2 { // no certificate is above height
		newest = len(c.certificates) - 1
	}
	if newest < 0 {
		return nil, fmt.Errorf("completeness: the source has no certificate up to block %d, which the proofs need", height)
	}
	tree := c.certificates[newest]
	if err := c.check(tree); err != nil {
		return nil, fmt.Errorf("completeness: certificate of block %d: %w", tree.height, err)
	}
	all := nodes{}
	tlog.NewRange().AppendVisit(c.hashes[:tree.size], func(id tlog.NodeID, h digest.Digest) { all[id] = h })
	return c.build(tree, func(at item) (*recordv1.ProvenRecord, error) {
		path, err := tlog.InclusionProof(all, at.index, tree.size)
		return receipt.Prove(at.leaf, at.index, path), err
	})
}

// build makes the files, with proofs in a certified tree.
func (c *collector) build(tree certified, prove func(item) (*recordv1.ProvenRecord, error)) ([][]byte, error) {
	if c.registration.index == 0 || c.registration.index >= tree.size {
		return nil, reason.New(reason.UnknownMeter, "no registration of meter %s is certified", c.Meter)
	}
	proveAll := func(items []item) ([]*recordv1.ProvenRecord, error) {
		proven := make([]*recordv1.ProvenRecord, len(items))
		return proven, period.Concurrently(len(items), func(i int) (err error) {
			proven[i], err = prove(items[i])
			return err
		})
	}
	statements, err := proveAll(slices.DeleteFunc(append([]item{c.registration}, c.rollovers...), func(at item) bool {
		return at.index >= tree.size
	}))
	if err != nil {
		return nil, err
	}
	first, last, counters, err := c.span(tree.size)
	if err != nil {
		return nil, err
	}
	var files [][]byte
	// The loop counts from 0, because a counter after last can overflow.
	lastOffset := last - first
	for offset := uint64(0); offset <= lastOffset; offset += completeness.MaxMeasurements {
		f := &recordv1.Completeness{
			Certificate:  tree.text,
			FirstCounter: first + offset,
			LastCounter:  first + min(lastOffset, offset+completeness.MaxMeasurements-1),
			Registration: statements[0],
		}
		f.Rollovers = keysUpTo(statements[1:], f.GetLastCounter())
		var items []item
		for ; len(counters) > 0 && counters[0] <= f.GetLastCounter(); counters = counters[1:] {
			items = append(items, c.measurements[counters[0]])
		}
		if f.Measurements, err = proveAll(items); err != nil {
			return nil, err
		}
		file, err := completeness.Build(f)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// span returns the requested range of counters, and the counters of that range that are in the tree of the given size.
func (c *collector) span(size uint64) (first, last uint64, counters []uint64, err error) {
	inside := false
	for counter, at := range c.measurements {
		if at.index < size {
			counters = append(counters, counter)
			inside = inside || counter != c.before && counter != c.after
		}
	}
	slices.Sort(counters)
	first, last = c.First, c.Last
	if c.First == 0 {
		if !inside {
			return 0, 0, nil, reason.New(reason.NotFound, "meter %s has no certified measurement in this period", c.Meter)
		}
		first = counters[0]
		last = counters[len(counters)-1]
		if first != c.before && first > c.firstCounter {
			first-- // its sample is not on the ledger, and may belong to the period
		}
	}
	if last-first >= MaxFiles*completeness.MaxMeasurements {
		return 0, 0, nil, reason.New(reason.TooLarge,
			"the period has counters %d to %d, but %d files of %d counters each can hold at most %d", first, last,
			MaxFiles, completeness.MaxMeasurements, MaxFiles*completeness.MaxMeasurements)
	}
	return first, last, counters, nil
}
