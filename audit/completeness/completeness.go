// Package completeness makes the file that proves that no measurement of a meter is
// missing in a period. Package core/completeness verifies it, offline.
//
// Source: docs/architecture.md, rule S6.
//
// Invariants:
//   - Every record in a file is certified. There is no file if a check fails or nothing is certified.
//   - All proofs lead to one certificate: the newest that the source has.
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
	"github.com/lacre-metrology/lacre/internal/blocks"
)

// Options choose the span: by counters, or by capture times where First is 0.
type Options struct {
	Trust                       *trust.Bundle // needed
	Meter                       string
	First, Last                 uint64 // inclusive
	FromUnixNano, UntilUnixNano int64  // capture times; the end is not included, 0 is open
	// Resume goes on after an earlier replay. The blocks before are read again and
	// compared with what was replayed, and not replayed. It is not changed.
	Resume *audit.State
	// Replica, if set, serves the same ledger as the source. From record version 5, the meter's records are then
	// fetched from it one by one, unless Resume is set. Blocks are read only to prove that a counter is missing.
	Replica  ledgerv1.LedgerServiceClient
	Progress func(audit.Progress)
}

// MaxFiles bounds what one span is shown by.
const MaxFiles = 4096

// Of collects as many files as the span needs, ascending. There is none when the
// audit finds that something does not hold; the report then says what. By capture
// times the span begins with the sample before them and ends with the one after,
// where there are such: only so nothing is missing at its ends. Errors are
// *reason.Error for a meter or a span that the ledger has not, or why the source
// could not be read.
func Of(ctx context.Context, source audit.Source, o Options) ([][]byte, *audit.Report, error) {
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

// item is a leaf at its place.
type item struct {
	index uint64
	leaf  []byte
	sign  period.Sign // what the replica listed, if the leaf is still to be fetched
}

// certified is a tree that a block's certificate is on.
type certified struct {
	height, size uint64
	text         []byte
}

// collector keeps every leaf's hash, and of the meter what the span needs. It is
// used by the audit's goroutine.
type collector struct {
	Options
	hashes       []digest.Digest
	certificates []certified // ascending; the last few
	registration item
	rollovers    []item
	measurements map[uint64]item // by counter
	before       uint64          // by capture times: the highest counter captured before them; 0 for none
	after        uint64          // the lowest captured after them
}

func (c *collector) block(b *audit.Block, _ state.View) {
	for _, leaf := range b.Leaves {
		index := uint64(len(c.hashes))
		c.hashes = append(c.hashes, tlog.LeafHash(leaf))
		r, err := record.Parse(leaf)
		if err != nil {
			continue // it replayed, so there is none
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

// wants reports whether a sample belongs to the span. Of those outside of a span
// of capture times it keeps the two that are next to it.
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
	switch e.GetPayloadType() {
	case record.TypeMeterRegistration:
		m := new(recordv1.MeterRegistration)
		if record.Decode(e.GetPayload(), record.MaxBytes, m) == nil && m.GetMeterId() == c.Meter {
			c.registration = at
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

// keysUpTo omits the statements from the first re-verification on whose key signs only counters above last. Verifiers
// that do not know re-verifications can then still check a file.
func keysUpTo(statements []*recordv1.ProvenRecord, last uint64) []*recordv1.ProvenRecord {
	for i, p := range statements {
		if r, err := record.Parse(p.GetRecord()); err == nil && reverification(r.GetStatement()).GetFirstCounter() > last {
			return statements[:i]
		}
	}
	return statements
}

// check judges the certificate of a block that was read again, which no audit did.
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

// files prove what was collected under the newest certificate up to a height.
func (c *collector) files(height uint64) ([][]byte, error) {
	newest := slices.IndexFunc(c.certificates, func(x certified) bool { return x.height > height }) - 1
	if newest == -2 { // none is above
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
	for ; first <= last; first += completeness.MaxMeasurements {
		f := &recordv1.Completeness{Certificate: tree.text, FirstCounter: first,
			LastCounter: min(last, first+completeness.MaxMeasurements-1), Registration: statements[0]}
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

// span is what is asked for, and the counters of it that are in a tree.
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
		first, last = counters[0], counters[len(counters)-1]
	}
	if last-first >= MaxFiles*completeness.MaxMeasurements {
		return 0, 0, nil, reason.New(reason.TooLarge,
			"the period has counters %d to %d; %d files of %d counters each can hold at most %d", first, last,
			MaxFiles, completeness.MaxMeasurements, MaxFiles*completeness.MaxMeasurements)
	}
	return first, last, counters, nil
}
