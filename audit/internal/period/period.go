// Package period answers queries about a period by reading only that period instead of the whole ledger.
//
// Source: docs/adr/0031-a-question-reads-its-period.md.
//
// Invariants:
//   - Every block, record and register entry is proven against one checkpoint that the trust bundle accepts.
//   - Nothing is replayed: a quorum's certificate vouches that the records follow the rules.
//   - Counters and heartbeats are not in the register. Outside the blocks that are read, the replica supplies
//     their locations. It cannot invent a record, but it can withhold one.
//
// The register is the certified part of the ledger's state. period.go pins a checkpoint and reads blocks and the
// register. meters.go lists the meters, measurements.go finds their measurements, and signs.go their signs of life.
package period

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// ErrReplay indicates that a query needs a replay from the genesis block: the network is below record version 5, or
// only a replay can explain a mismatch with the trust bundle.
var ErrReplay = errors.New("this query needs a replay of the ledger")

// Ledger is a certified ledger with its register. It is a state.View of the state at Head, without counters and
// heartbeats. It is valid until the context passed to Open ends.
type Ledger struct {
	*blocks.Ledger
	Register       *follower.Snapshot // at Head
	NetworkID      digest.Digest
	Configurations []governance.Configuration // up to Head, oldest first
	// Future and Lateness are the largest bounds ever configured, in nanoseconds: how far a capture time may be ahead
	// of its block's time, and how far behind it before the measurement is late.
	Future, Lateness int64
	// Progress, if set, is called after each block.
	Progress func(audit.Progress)

	ctx          context.Context //nolint:containedctx // the methods of state.View take none.
	client       ledgerv1.LedgerServiceClient
	trust        *trust.Bundle
	report       *audit.Report
	keysReplaced bool           // only replaced keys certify Head, or an earlier Head (rule B6)
	current      state.BlockRef // the block that Visit passed last
}

// Open pins a replica's newest checkpoint. It returns ErrReplay if client is nil.
func Open(ctx context.Context, client ledgerv1.LedgerServiceClient, trusted *trust.Bundle) (*Ledger, error) {
	if client == nil || trusted == nil {
		return nil, ErrReplay
	}
	l := &Ledger{ctx: ctx, client: client, trust: trusted}
	if err := l.pin(); err != nil {
		return nil, err
	}
	return l, nil
}

// pin moves Head to the replica's newest checkpoint.
func (l *Ledger) pin() error {
	pinned, err := blocks.Open(l.ctx, l.client, l.trust)
	if errors.Is(err, blocks.ErrUntrusted) || reason.Of(err) == reason.NotCertified {
		return ErrReplay
	}
	if err != nil {
		return err
	}
	if l.Ledger != nil && pinned.Head.Height < l.Head.Height {
		return fmt.Errorf("the replica went back from block %d to block %d", l.Head.Height, pinned.Head.Height)
	}
	if !blocks.Current(l.trust, pinned.Certificate) {
		l.keysReplaced = true
	}
	registerUnchanged := l.Ledger != nil && pinned.Head.Admin == l.Head.Admin
	l.Ledger = pinned
	if registerUnchanged {
		return nil
	}
	if err := l.loadConfigurations(); err != nil {
		return err
	}
	newest, err := follower.Prove(l.ctx, l.client, l.NetworkID)
	if errors.Is(err, follower.ErrNoRegister) {
		return ErrReplay
	}
	if err != nil {
		return err
	}
	// The replica may have advanced since it served the checkpoint, so go back from its newest register to Head.
	l.Register = newest
	l.Register, err = l.RegisterAt(l.Head)
	return err
}

// loadConfigurations verifies the configurations up to Head, and takes the bounds from them.
func (l *Ledger) loadConfigurations() error {
	listed, err := follower.Configurations(l.ctx, l.client)
	if err != nil {
		return err
	}
	verified, err := governance.Verify(listed, l.trust)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrReplay, err)
	}
	last := slices.IndexFunc(verified.Configurations, func(c governance.Configuration) bool {
		return c.Digest == l.Head.Config
	})
	if last < 0 {
		return fmt.Errorf("%w: it withholds configuration %s, which is in force at block %d", blocks.ErrRefuted,
			l.Head.Config.Short(), l.Head.Height)
	}
	l.NetworkID = verified.NetworkID
	l.Configurations = verified.Configurations[:last+1]
	if l.Configurations[last].Message.GetRecordVersion() < state.RegisterSince {
		return ErrReplay
	}
	for _, c := range l.Configurations {
		l.Future = max(l.Future, c.Message.GetLimits().GetFutureBoundNano())
		l.Lateness = max(l.Lateness, c.Message.GetLimits().GetLatenessBoundNano())
	}
	return nil
}

// RegisterAt returns the register after a proven block. It returns ErrReplay for a block from before record version 5.
func (l *Ledger) RegisterAt(ref state.BlockRef) (*follower.Snapshot, error) {
	s := l.Register
	if s.Head().Height != ref.Height {
		var err error
		s, err = s.At(l.ctx, ref.Height)
		if errors.Is(err, follower.ErrNoRegister) {
			return nil, ErrReplay
		}
		if err != nil {
			return nil, err
		}
	}
	if s.Head().Header != ref.Header {
		return nil, fmt.Errorf("%w: it proves two different headers for block %d, %s and %s",
			blocks.ErrRefuted, ref.Height, ref.Header.Short(), s.Head().Header.Short())
	}
	return s, nil
}

// Answer calls read if the replica supports reading a period, and replay otherwise.
// If the replica does not serve the certified ledger, Answer returns the zero T and a report with the reason, as a
// replay would.
func Answer[T any](ctx context.Context, client ledgerv1.LedgerServiceClient, trusted *trust.Bundle,
	read func(*Ledger) (T, error), replay func() (T, *audit.Report, error)) (T, *audit.Report, error) {
	var answer, none T
	l, err := Open(ctx, client, trusted)
	if err == nil {
		answer, err = read(l)
	}
	switch {
	case err == nil:
		return answer, l.Report(), nil
	case errors.Is(err, ErrReplay):
		return replay()
	case !errors.Is(err, blocks.ErrRefuted):
		return none, nil, err
	}
	report := &audit.Report{}
	if l != nil {
		report = l.Report()
	}
	markRefuted(report, err)
	return none, report, nil
}

// markRefuted makes the refutation err the verdict and the only finding of report.
func markRefuted(report *audit.Report, err error) {
	f := audit.Finding{Kind: audit.WrongRoot, Height: report.FromHeight, Detail: err.Error()}
	if findingErr, ok := errors.AsType[*findingError](err); ok {
		f = findingErr.Finding
	}
	f.Verdict = receipt.Refuted
	report.Verdict = receipt.Refuted
	report.Conclusion = f.Detail
	report.Findings = []audit.Finding{f}
}

// findingError is a refutation of a known kind.
type findingError struct{ audit.Finding }

func (e *findingError) Error() string { return e.String() }
func (e *findingError) Unwrap() error { return blocks.ErrRefuted }

// Report describes the certified ledger and counts what Visit has read of it. Its State is nil.
func (l *Ledger) Report() *audit.Report {
	if l.report == nil {
		l.report = &audit.Report{
			Verdict:      receipt.Verified,
			FromHeight:   l.Head.Height + 1,
			Certified:    true,
			Conclusion:   "the blocks that were read are certified; they were not replayed",
			Codes:        map[uint32]uint64{},
			Refusals:     map[string]uint64{},
			Computations: map[string]uint64{},
			Findings:     []audit.Finding{},
			Expired:      audit.Expired{Decisions: []audit.Decision{}},
		}
	}
	if l.keysReplaced {
		l.report.Unconfirmed = blocks.Unconfirmed
	}
	l.report.Network = l.NetworkID
	l.report.Height = l.Head.Height
	l.report.CertifiedHeight = l.Head.Height
	l.report.TreeSize = l.Head.Size
	return l.report
}

// Range is the half-open range of block heights [From, Until).
type Range struct{ From, Until uint64 }

// Recorded returns the blocks whose time is in a period. The end is exclusive, and 0 means no bound.
func (l *Ledger) Recorded(fromUnixNano, untilUnixNano int64) (r Range, err error) {
	if r.From, err = l.Search(l.ctx, fromUnixNano); err != nil {
		return r, err
	}
	if untilUnixNano == 0 {
		r.Until = l.Head.Height + 1
		return r, nil
	}
	r.Until, err = l.Search(l.ctx, untilUnixNano)
	return r, err
}

// Captured returns the blocks that can have records which were captured in a period and are not LATE.
func (l *Ledger) Captured(fromUnixNano, untilUnixNano int64) (Range, error) {
	if untilUnixNano == 0 || untilUnixNano > math.MaxInt64-l.Lateness {
		return l.Recorded(fromUnixNano-l.Future, 0)
	}
	return l.Recorded(fromUnixNano-l.Future, untilUnixNano+l.Lateness)
}

// Whole reports whether a range is the whole ledger. A replay is then preferable, because it
// checks more without reading more.
func (l *Ledger) Whole(r Range) bool { return r.From == 0 && r.Until > l.Head.Height }

// Visit calls visit for each block of r, with the state after that block. The state is fetched only if visit
// reads it; where the state at Head suffices, the Ledger itself is cheaper. In the RawVectors view, Visit
// checks each raw vector against its measurement.
func (l *Ledger) Visit(r Range, view ledgerv1.StreamView, visit func(b *audit.Block, after state.View) error) error {
	report := l.Report()
	after := &pastView{Ledger: l}
	for proven, err := range l.Read(l.ctx, r.From, r.Until, view) {
		if err != nil {
			return err
		}
		b := &audit.Block{Height: proven.Height}
		if b.Leaves, b.Raw, err = blocks.Contents(proven.Served); err != nil {
			return fmt.Errorf("%w: %w", blocks.ErrRefuted, err)
		}
		l.current = proven.BlockRef
		report.FromHeight = min(report.FromHeight, b.Height)
		report.Records += uint64(len(b.Leaves))
		for i, leaf := range b.Leaves {
			if record.Kind(leaf) != record.KindMeasurement {
				continue
			}
			report.Measurements++
			if view == blocks.RawVectors {
				if err := l.checkRaw(leaf, b.Raw[i], proven.FirstIndex+uint64(i)); err != nil {
					return err
				}
			}
		}
		if after.ref.Admin != proven.Admin {
			after = &pastView{Ledger: l, ref: proven.BlockRef}
		}
		if err := visit(b, after); err != nil {
			return err
		}
		if after.err != nil { // visit may have ignored a failed Get
			return after.err
		}
		if err := l.ctx.Err(); err != nil {
			return err
		}
		if l.Progress != nil {
			l.Progress(audit.Progress{Height: b.Height, Records: report.Records, Measurements: report.Measurements})
		}
	}
	return nil
}

// checkRaw checks that a raw vector is the signed one or, if it is absent, that it has expired.
func (l *Ledger) checkRaw(leaf, raw []byte, index uint64) error {
	m, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return err
	}
	f := audit.Finding{Height: l.current.Height, Index: index, Meter: m.Sample.MeterID, Counter: m.Sample.Counter}
	if raw != nil {
		if sample.DigestRaw(raw) == m.Sample.RawDigest {
			return nil
		}
		f.Kind = audit.RawVectorAltered
		f.Detail = "the raw vector is not the one that the meter signed"
		return &findingError{f}
	}
	expiry, err := state.NewestExpiry(l)
	if err != nil {
		return err
	}
	if f.Height < expiry.GetBelowHeight() {
		return nil
	}
	f.Kind = audit.DataLoss
	f.Detail = "the raw vector is missing, and no expiry decision covers it"
	return &findingError{f}
}

// Get implements state.View. A key outside the register is an error, because nothing proves its value.
func (l *Ledger) Get(key []byte) ([]byte, error) {
	if !state.InRegister(string(key)) {
		return nil, fmt.Errorf("%w %q", state.ErrNotProven, key)
	}
	return l.Register.Get(key)
}

// Block implements state.View.
func (l *Ledger) Block(height uint64) (state.BlockRef, bool, error) {
	switch {
	case height > l.Head.Height:
		return state.BlockRef{}, false, nil
	case height == l.Head.Height:
		return l.Head, true, nil
	case height == l.current.Height && l.current.Size > 0:
		return l.current, true, nil
	}
	ref, _, err := l.Ledger.Block(l.ctx, height)
	return ref, err == nil, err
}

// Record implements state.View.
func (l *Ledger) Record(index uint64) ([]byte, error) {
	leaf, _, err := l.Ledger.Record(l.ctx, index)
	return leaf, err
}

// A pastView is the state after the block ref. It is valid until the next block with a statement.
type pastView struct {
	*Ledger
	ref      state.BlockRef
	register *follower.Snapshot // nil before the first Get
	err      error              // from fetching register
}

// Get implements state.View.
func (v *pastView) Get(key []byte) ([]byte, error) {
	if v.ref.Admin == v.Head.Admin || !state.InRegister(string(key)) {
		return v.Ledger.Get(key)
	}
	if v.register == nil && v.err == nil {
		v.register, v.err = v.RegisterAt(v.ref)
	}
	if v.err != nil {
		return nil, v.err
	}
	return v.register.Get(key)
}

// Each visits the entries of the register with a prefix, ascending. It passes the rest of each key as the id.
func (l *Ledger) Each(prefix string, visit func(id string, value []byte) error) error {
	return l.Register.Scan(l.ctx, state.WithPrefix(prefix), func(key string, value []byte) error {
		return visit(key[len(prefix):], value)
	})
}

// IDs returns the ids that Each visits.
func (l *Ledger) IDs(prefix string) (ids []string, err error) {
	err = l.Each(prefix, func(id string, _ []byte) error {
		ids = append(ids, id)
		return nil
	})
	return ids, err
}

// Statements returns the proven statements on some subjects up to a height, in ledger order. A subject that ends in a
// slash is a prefix.
func (l *Ledger) Statements(height uint64, subjects ...string) ([]receipt.Stated, error) {
	c := history.NewChronicle(history.NoRecord, subjects...)
	s, err := history.Replica{Client: l.client}.Prove(l.ctx, l.trust, c)
	switch {
	case errors.Is(err, history.ErrRefuted):
		return nil, fmt.Errorf("%w: %w", blocks.ErrRefuted, err)
	case errors.Is(err, history.ErrUndecided): // a new configuration since Open
		return nil, ErrReplay
	case err != nil:
		return nil, err
	case s.Head().Height < height:
		return nil, fmt.Errorf("the replica went back from block %d to block %d", l.Head.Height, s.Head().Height)
	}
	return c.OnAny(height, subjects...), nil
}
