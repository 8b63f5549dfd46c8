package canary

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Options configures the listing of canaries. Trust is required.
type Options struct {
	Trust *trust.Bundle
	// AtUnixNano is the block time as of which the list is made. Later records are
	// omitted. 0 means the time of the newest certified block.
	AtUnixNano int64
	Overdue    time.Duration // how long a commitment may stay open
	// Resume is the state of an earlier replay to continue. Its blocks are re-read
	// and compared with the state, but not replayed. It is not modified.
	Resume *audit.State
	// Raw supplies the raw vectors of mismatches. If it is nil, the main source is
	// used.
	Raw audit.Source
	// Modules looks up a module by its SHA-256, and Runner runs it. They are used
	// to find the cause of a mismatch.
	Modules  func(module digest.Digest) ([]byte, bool)
	Runner   receipt.Runner
	Progress func(audit.Progress)
	// Replica, if set, serves the same ledger as the source. From record version 5, the canaries are then found in its
	// register, unless Resume is set. No block is replayed, so the quorum vouches for the verdicts.
	Replica ledgerv1.LedgerServiceClient
	// SinceUnixNano lets a list from Replica leave out the canaries that were revealed before this block time.
	SinceUnixNano int64
}

// Of lists the canaries of a ledger. It proves them from Options.Replica if it can. Otherwise it replays the source,
// which rechecks each revealed verdict. The list is nil if a check fails; the report then names the check. An error
// means that reading could not continue.
func Of(ctx context.Context, source audit.Source, o Options) (*List, *audit.Report, error) {
	if o.Resume != nil {
		o.Replica = nil
	}
	return period.Answer(ctx, o.Replica, o.Trust, NewCollector(ctx, source, o).prove,
		func() (*List, *audit.Report, error) { return replay(ctx, source, o) })
}

func replay(ctx context.Context, source audit.Source, o Options) (*List, *audit.Report, error) {
	c := NewCollector(ctx, source, o)
	report, err := audit.Visit(ctx, source, audit.Options{Trust: o.Trust, Resume: o.Resume, Progress: o.Progress},
		c.Block)
	if err != nil {
		return nil, report, err
	}
	if report.Verdict == receipt.Refuted || !report.Certified {
		return nil, report, nil
	}
	l, err := c.List(report)
	return l, report, err
}

// Collector gathers the canaries in replayed blocks. It is for callers that run their own audit and use the blocks for
// other purposes too; otherwise use Of. Measurements are re-read afterwards through the view, which checks that they
// have not changed.
type Collector struct {
	Options
	ctx context.Context

	view        state.View
	commitments []stated[*recordv1.CanaryCommitment]
	reveals     []stated[*recordv1.CanaryReveal]
	reports     map[vectorKey][]uint64 // indices of events in which endorsers disagree
	size        uint64                 // number of leaves included
	height      uint64                 // height of the newest certified block
}

// stated is a statement with its position in the ledger.
type stated[M any] struct {
	message M
	index   uint64
	ref     state.BlockRef
}

// NewCollector returns an empty Collector. It ignores the replay options, which
// the caller applies.
func NewCollector(ctx context.Context, source audit.Source, o Options) *Collector {
	c := &Collector{Options: o, ctx: ctx, reports: map[vectorKey][]uint64{}}
	if c.Raw == nil {
		c.Raw = source
	}
	return c
}

// Block must be called with each replayed block.
func (c *Collector) Block(b *audit.Block, after state.View) {
	c.view = after
	ref, _, err := after.Block(b.Height)
	if err != nil {
		panic(fmt.Sprintf("canary: block %d was replayed but is missing: %v", b.Height, err)) // the block is in memory
	}
	for i, leaf := range b.Leaves {
		r, err := record.Parse(leaf)
		if err != nil {
			continue // unreachable after a replay
		}
		at := ref.FirstIndex + uint64(i)
		if r.GetStatement() != nil {
			c.statement(record.ToEnvelope(r.GetStatement()), at, ref)
		} else if r.GetSecurityEvent() != nil {
			if report := disagreement(r.GetSecurityEvent()); report != nil {
				c.disagreed(report.GetSubject(), report.GetCounter(), at)
			}
		}
	}
}

// statement keeps a commitment or a reveal.
func (c *Collector) statement(e *envelope.Envelope, index uint64, ref state.BlockRef) {
	// Ignores governance, modules, meters, retention, oversight, NationalTable, Correction, Doubt:
	// not part of a canary test.
	switch e.PayloadType {
	case record.TypeCanaryCommitment:
		m := new(recordv1.CanaryCommitment)
		if record.Decode(e.Payload, record.MaxBytes, m) == nil {
			c.commitments = append(c.commitments, stated[*recordv1.CanaryCommitment]{m, index, ref})
		}
	case record.TypeCanaryReveal:
		m := new(recordv1.CanaryReveal)
		if record.Decode(e.Payload, record.MaxBytes, m) == nil {
			c.reveals = append(c.reveals, stated[*recordv1.CanaryReveal]{m, index, ref})
		}
	}
}

// disagreed keeps the index of an event in which endorsers disagree on a sample.
func (c *Collector) disagreed(subject string, counter, index uint64) {
	key := vectorKey{strings.TrimPrefix(subject, record.SubjectMeter("")), counter}
	c.reports[key] = append(c.reports[key], index)
}

// disagreement returns the report of an ENDORSERS_DISAGREE event, or nil for
// other events.
func disagreement(e *recordv1.SecurityEvent) *recordv1.EventReport {
	report := new(recordv1.EventReport)
	if record.Decode(e.GetReport(), record.MaxBytes, report) != nil ||
		report.GetKind() != recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE {
		return nil
	}
	return report
}

// List returns the canaries that were certified at the time of the list.
func (c *Collector) List(report *audit.Report) (*List, error) {
	l, err := c.list(report)
	if err != nil {
		return nil, fmt.Errorf("canary: %w", err)
	}
	return l, nil
}

func (c *Collector) list(report *audit.Report) (*List, error) {
	newest, _, err := c.view.Block(report.CertifiedHeight)
	if err != nil {
		return nil, err
	}
	if c.AtUnixNano == 0 {
		c.AtUnixNano = newest.BlockTimeUnixNano
	}
	counts := func(ref state.BlockRef) bool {
		return ref.Height <= report.CertifiedHeight && ref.BlockTimeUnixNano <= c.AtUnixNano
	}
	l := &List{Network: report.Network, CertifiedHeight: report.CertifiedHeight, At: notation.Moment(c.AtUnixNano),
		OverdueAfter: c.Overdue.String(), Canaries: []Canary{}}
	if !counts(newest) {
		after, err := c.first(newest.Height, func(ref state.BlockRef) bool { return !counts(ref) })
		if err != nil {
			return nil, err
		}
		newest.Size = after.FirstIndex
	}
	c.size, c.height = newest.Size, newest.Height
	for _, m := range c.commitments {
		if !counts(m.ref) {
			continue
		}
		one := Canary{
			ID: m.message.GetCanaryId(), NotifiedBody: m.message.GetNotifiedBody(),
			Commitment:     digest.Digest(m.message.GetCommitment()),
			CommittedIndex: m.index, CommittedAt: notation.Moment(m.ref.BlockTimeUnixNano), Standing: Open,
			Vectors: []Judged{}, Remarks: []string{},
		}
		open := c.AtUnixNano - m.ref.BlockTimeUnixNano
		reveal := slices.IndexFunc(c.reveals, func(r stated[*recordv1.CanaryReveal]) bool {
			return r.message.GetCanaryId() == one.ID && counts(r.ref)
		})
		switch {
		case reveal >= 0:
			open = c.reveals[reveal].ref.BlockTimeUnixNano - m.ref.BlockTimeUnixNano
			if err := c.revealed(&one, m.ref.Height, &c.reveals[reveal]); err != nil {
				return nil, fmt.Errorf("%s: %w", one.ID, err)
			}
		case open > int64(c.Overdue):
			one.Standing = Overdue
		}
		one.OpenFor = spanText(open)
		l.Canaries = append(l.Canaries, one)
	}
	l.count()
	l.remark()
	return l, nil
}

// first returns the earliest block for which the predicate returns true. The predicate must return true for every
// block from that one up to height.
func (c *Collector) first(height uint64, reached func(state.BlockRef) bool) (state.BlockRef, error) {
	for low := uint64(0); low < height; {
		ref, _, err := c.view.Block(low + (height-low)/2)
		switch {
		case err != nil:
			return ref, err
		case reached(ref):
			height = ref.Height
		default:
			low = ref.Height + 1
		}
	}
	ref, _, err := c.view.Block(height)
	return ref, err
}

// indexOf returns the index of a measurement. A view without counters, such as a period.Ledger, provides its own
// IndexOf method for this.
func (c *Collector) indexOf(meter string, counter uint64) (index uint64, ok bool, err error) {
	if v, ok := c.view.(interface {
		IndexOf(string, uint64) (uint64, bool, error)
	}); ok {
		return v.IndexOf(meter, counter)
	}
	return state.IndexOf(c.view, meter, counter)
}

const match = "match"

// Name returns a verdict as one word: match, mismatch or missing.
func Name(v recordv1.CanaryVerdict) string {
	return strings.ToLower(strings.TrimPrefix(v.String(), "CANARY_VERDICT_"))
}

// revealed adds the vectors of a revealed canary. The replay has checked the
// expectation against the commitment and the verdicts against the ledger.
func (c *Collector) revealed(one *Canary, committedHeight uint64, reveal *stated[*recordv1.CanaryReveal]) error {
	one.Standing, one.RevealedIndex = Revealed, reveal.index
	one.RevealedAt = notation.Moment(reveal.ref.BlockTimeUnixNano)
	e, err := state.ParseCanaryExpectation(reveal.message.GetExpectation())
	if err != nil {
		return err
	}
	for i, v := range e.GetVectors() {
		verdict := reveal.message.GetVerdicts()[i]
		j := Judged{Meter: v.GetMeterId(), Counter: v.GetCounter(), Verdict: Name(verdict), Organisations: []string{}}
		switch verdict {
		case recordv1.CanaryVerdict_CANARY_VERDICT_MATCH:
			one.Match++
		case recordv1.CanaryVerdict_CANARY_VERDICT_MISSING:
			one.Missing++
		default:
			one.Mismatch++
		}
		if err := c.judge(&j, v, verdict, committedHeight, reveal.index); err != nil {
			return err
		}
		one.Vectors = append(one.Vectors, j)
	}
	return nil
}

// judge fills in j from the ledger's records of the vector.
func (c *Collector) judge(j *Judged, v *recordv1.CanaryVector, verdict recordv1.CanaryVerdict, committedHeight,
	revealIndex uint64) error {
	for _, index := range c.reports[vectorKey{j.Meter, j.Counter}] {
		if index >= c.size {
			continue
		}
		leaf, err := c.view.Record(index)
		if err != nil {
			return err
		}
		if r, err := record.Parse(leaf); err == nil {
			report := disagreement(r.GetSecurityEvent())
			j.Disagreements = append(j.Disagreements, report.GetReporter()+": "+report.GetDetail())
		}
	}
	index, ok, err := c.indexOf(j.Meter, j.Counter)
	if err != nil || !ok || index >= c.size {
		return err
	}
	leaf, err := c.view.Record(index)
	if err != nil {
		return err
	}
	m, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return err
	}
	j.Index, j.AfterReveal = index, index > revealIndex
	if j.Organisations, err = c.organisations(index, m.EndorsementSet); err != nil {
		return err
	}
	j.SignedAfter = m.Sample.KnownHeight >= committedHeight
	if verdict == recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH {
		return c.blame(j, v, m)
	}
	return nil
}

// blame re-runs the module to find the cause of a mismatch.
func (c *Collector) blame(j *Judged, v *recordv1.CanaryVector, m *receipt.Measurement) error {
	schema, err := c.schema(m.Claim.Algorithm)
	if err != nil {
		return err
	}
	j.Detail = fmt.Sprintf("expected %s, endorsed %s", schema.ResultText(v.GetResult()),
		schema.ResultText(m.Claim.Result))
	other := !bytes.Equal(m.Sample.RawDigest[:], v.GetRawDigest())
	j.Cause = NotRun
	if other {
		j.Cause = OtherVector
	}
	module, ok := []byte(nil), false
	if c.Modules != nil && c.Runner != nil {
		module, ok = c.Modules(m.Claim.Algorithm)
	}
	raw, err := c.raw(j.Index)
	if err != nil {
		return err
	}
	if !ok || len(raw) == 0 {
		j.Detail += fmt.Sprintf("; not run again, because module %s or the raw signal is missing",
			m.Claim.Algorithm.Short())
		return nil
	}
	meter, err := state.GetMeter(c.view, m.Sample.MeterID)
	if err != nil {
		return err
	}
	parameters, err := state.ParametersAt(meter, m.Sample.CapturedAtUnixNano)
	if err != nil {
		return err
	}
	input, err := claim.Input(parameters, m.Sample, raw)
	if err != nil {
		j.Detail += "; not run again, because the raw signal is damaged: " + err.Error()
		return nil //nolint:nilerr // the source's copy of the vector is damaged; Detail reports it.
	}
	result, _, err := c.Runner.Run(module, input, m.Claim.FuelLimit)
	if err != nil {
		return err
	}
	j.Detail += "; run again: " + schema.ResultText(result)
	switch {
	case !bytes.Equal(result, m.Claim.Result):
		j.Cause = WrongResult
	case !other:
		j.Cause = WrongExpectation
	}
	return nil
}

// schema returns the schema in a module's approval, or nil if there is no
// approval.
func (c *Collector) schema(module digest.Digest) (*approval.Schema, error) {
	known, err := state.GetAlgorithm(c.view, module)
	if err != nil || known == nil {
		return nil, err
	}
	terms, err := approval.ParseAccepted(known.GetApprovalPayload())
	if err != nil {
		return nil, err
	}
	return &terms.Schema, nil
}

// organisations returns the sorted organisations that endorsed a measurement.
// The endorsement set precedes the measurement in the same block (rule S5).
func (c *Collector) organisations(index uint64, of digest.Digest) ([]string, error) {
	for ; ; index-- { // the transition guarantees that the set exists
		leaf, err := c.view.Record(index)
		if err != nil {
			return nil, err
		}
		r, err := record.Parse(leaf)
		if err != nil {
			return nil, err
		}
		set := r.GetEndorsementSet()
		if set == nil || record.Digest(leaf) != of {
			continue
		}
		list := make([]string, len(set.GetEndorsements()))
		for i, e := range set.GetEndorsements() {
			node, err := state.GetNode(c.view, e.GetNodeId())
			if err != nil {
				return nil, err
			}
			list[i] = node.GetOrganisation()
		}
		slices.Sort(list)
		return slices.Compact(list), nil
	}
}

// raw returns the raw vector of a leaf, or nil if the source lacks it.
func (c *Collector) raw(index uint64) ([]byte, error) {
	ref, err := c.first(c.height, func(ref state.BlockRef) bool { return ref.Size > index })
	if err != nil {
		return nil, err
	}
	for b, err := range c.Raw.Blocks(c.ctx, ref.Height) {
		if at := index - ref.FirstIndex; err == nil && at < uint64(len(b.Raw)) {
			return b.Raw[at], nil
		}
		return nil, err
	}
	return nil, nil
}
