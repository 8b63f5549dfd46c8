package bills

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/blocks"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// maxSize limits the spans and the ranges of counters that a pass keeps for one meter.
const maxSize = 8

// Summary counts the bills of a pass.
type Summary struct {
	Bills, Incomplete uint64
	Noted             uint64 // bills with notes
	Others            uint64 // meters that were left out, because they do not measure electrical energy
	Idle              uint64 // meters that were left out, because they had no data and were not in service
	Reread            uint64 // meters whose bills needed their receipts
	Blocks, Samples   uint64 // read in the pass
	AsOf              time.Time
}

// All passes the bill of each waveform meter, interval meter and charging station to the callback, ordered by id. It
// includes the meters that sent nothing, unless they were out of service for the whole period. The period must have
// both ends, and no steps.
//
// All reads the blocks once, proven against one checkpoint, and keeps about 400 bytes for each meter. It reads from
// the start of the period to the newest block, because an interval or a copy of it can be signed at any later time. It
// then walks through the certified register, so a replica can hide neither a meter nor a measurement. If a statement
// may object to a meter's values, if the meter has many gaps or any overlap, or if it is a charging station, All reads
// that meter's receipts, as Read does. Otherwise a waveform meter gets no opening and closing readings.
func (l Ledger) All(ctx context.Context, o billing.Options, visit func(*billing.Bill) error) (Summary, error) {
	if o.FromUnixNano == 0 || o.UntilUnixNano <= o.FromUnixNano || o.Every != 0 {
		return Summary{}, errors.New("the bills of all meters need a period with both ends, and have no steps")
	}
	if o.Deliveries {
		return Summary{}, errors.New("the bills of all meters cover no deliveries: bill each such meter by its name")
	}
	canaries := history.NewChronicle(history.NoRecord, record.SubjectCanary(""))
	register, err := history.Replica{Client: l.Client}.Prove(ctx, l.Trust, canaries)
	if errors.Is(err, follower.ErrNoRegister) {
		return Summary{}, fmt.Errorf("billing all meters needs record version 5; until then, bill each meter by its "+
			"name: %w", err)
	}
	if err != nil {
		return Summary{}, err
	}
	if l.Reveals, err = objections.Of(canaries.On(record.SubjectCanary(""), register.Head().Height)); err != nil {
		return Summary{}, err
	}
	p := &pass{Ledger: l, Options: &o, register: register, modules: map[digest.Digest]*module{},
		meters: map[string]*passed{}}
	p.filter = objections.Filter{Doubts: map[string]*statev1.Doubts{}, Module: p.approved}
	p.AsOf = time.Unix(0, register.Head().BlockTimeUnixNano).UTC()
	if err := register.Walk(ctx, state.WithPrefix(state.PrefixDoubt), p.doubt); err != nil {
		return p.Summary, err
	}
	if err := p.readBlocks(ctx); err != nil {
		return p.Summary, err
	}
	p.Progress = nil
	err = register.Walk(ctx, state.WithPrefix(state.PrefixMeter), func(key string, value []byte) error {
		id := strings.TrimPrefix(key, state.PrefixMeter)
		b, err := p.bill(ctx, id, value)
		if err != nil {
			return fmt.Errorf("meter %s: %w", id, err)
		}
		if b == nil {
			return nil
		}
		if p.Bills++; !b.Complete {
			p.Incomplete++
		}
		if len(b.Notes) > 0 {
			p.Noted++
		}
		return visit(b)
	})
	return p.Summary, err
}

// A pass is the state of All.
type pass struct {
	Ledger
	*billing.Options
	Summary
	register *follower.Snapshot
	modules  map[digest.Digest]*module // nil for a module that is not billed
	meters   map[string]*passed
	filter   objections.Filter
}

// A module is a built-in module whose results add up.
type module struct {
	*billing.Layout
	of    *instrument.Instrument
	state *statev1.Algorithm
	terms *approval.Approval
}

// passed summarises one meter in the blocks read so far.
type passed struct {
	billing.Meter
	module  *module
	covered receipt.Span // contains the periods and capture times of its billed measurements
	reread  bool         // Meter is not valid
	// unsynchronised and flagged report that a billed sample has such a clock, or status flags.
	unsynchronised, flagged bool
}

// observe records the caveats of a billed sample.
func (m *passed) observe(found *receipt.Measurement) {
	clock := found.Sample.ClockSync
	m.unsynchronised = m.unsynchronised ||
		clock != recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED && clock != recordv1.ClockSync_CLOCK_SYNC_HOLDOVER
	m.flagged = m.flagged || found.Sample.StatusFlags != 0
}

// unchallenged returns the assessment that the meter's receipts would give if no statement objects to them.
func (m *passed) unchallenged(origin string, asOf time.Time) *receipt.Assessment {
	f := receipt.Facts{Verdict: receipt.Verified, AsOf: notation.Time(asOf)}
	add := func(caveat receipt.Caveat, applies bool) {
		if applies {
			f.Caveats = append(f.Caveats, caveat)
		}
	}
	add(receipt.CaveatDevelopment, tlog.Development(origin) != "")
	add(receipt.CaveatClock, m.unsynchronised)
	add(receipt.CaveatStatusFlags, m.flagged)
	add(receipt.CaveatCountsOnly, m.module.of.Intervals)
	a := receipt.Assess(f)
	return &a
}

func (p *pass) doubt(key string, value []byte) error {
	about := strings.TrimPrefix(key, state.PrefixDoubt)
	d := new(statev1.Doubts)
	if err := proto.Unmarshal(value, d); err != nil {
		return fmt.Errorf("doubt about %s: %w", about, err)
	}
	if len(d.GetSpans()) > 0 {
		p.filter.Doubts[about] = d
	}
	return nil
}

// module returns a module as of the register, or nil if its meters are not billed.
func (p *pass) module(id digest.Digest) (*module, error) {
	if m, ok := p.modules[id]; ok {
		return m, nil
	}
	of, built := instrument.ByModule(id)
	if of == nil || !of.Joined && !of.Intervals && of.Session == nil {
		p.modules[id] = nil
		return nil, nil
	}
	m := &module{of: of}
	var err error
	if m.Layout, err = billing.LayoutOf(approval.SchemaOf(built.Definition).Values, of, p.Values); err != nil {
		return nil, err
	}
	if m.state, m.terms, err = p.approved(id); err != nil {
		return nil, fmt.Errorf("approval of module %s: %w", id.Short(), err)
	}
	p.modules[id] = m
	return m, nil
}

func (p *pass) readBlocks(ctx context.Context) error {
	ledger, limits := blocks.At(p.Client, p.register.Head()), p.register.Config().Message.GetLimits()
	from, err := ledger.Search(ctx, p.FromUnixNano-billing.LookBack-limits.GetFutureBoundNano())
	if err != nil {
		return err
	}
	until := ledger.Head.Height + 1
	for b, err := range ledger.Read(ctx, from, until, blocks.Records) {
		if err != nil {
			return err
		}
		for i, leaf := range b.Leaves {
			if record.Kind(leaf.Record) != record.KindMeasurement {
				continue
			}
			if err := p.measurement(leaf.Record); err != nil {
				return fmt.Errorf("record %d: %w", b.FirstIndex+uint64(i), err)
			}
		}
		if p.Blocks++; p.Progress != nil {
			p.Progress(p.Blocks, until-from)
		}
	}
	return nil
}

// measurement adds a measurement to its meter.
func (p *pass) measurement(leaf []byte) error {
	found, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return err
	}
	module, err := p.module(found.Claim.Algorithm)
	if err != nil || module == nil {
		return err
	}
	p.Samples++
	m := p.meters[found.Sample.MeterID]
	if m == nil {
		m = &passed{module: module}
		p.meters[strings.Clone(found.Sample.MeterID)] = m
	}
	if m.reread = m.reread || module != m.module || module.of.Session != nil; m.reread {
		return nil
	}
	billed, err := m.Add(p.Options, module.Layout, found, module.terms.Schema.CodeName(found.Result.Code))
	if err != nil {
		return err
	}
	if !billed.Empty() {
		m.covered = receipt.Span{From: min(cmp.Or(m.covered.From, billed.From), billed.From),
			Until: max(m.covered.Until, found.Sample.CapturedAtUnixNano+1)}
		m.observe(found)
	}
	if !billed.Empty() && p.Reveals.Tested(found.Sample.MeterID, found.Sample.Counter) || m.Size() > maxSize {
		m.reread, m.Meter = true, billing.Meter{}
	}
	return nil
}

// bill returns the bill of a registered meter, or nil if the meter has none.
func (p *pass) bill(ctx context.Context, id string, value []byte) (*billing.Bill, error) {
	registered := new(statev1.Meter)
	if err := proto.Unmarshal(value, registered); err != nil {
		return nil, err
	}
	m := p.meters[id]
	if m == nil {
		parameters, err := state.ParametersAt(registered, p.UntilUnixNano-1)
		if err != nil {
			return nil, err
		}
		m = new(passed)
		if m.module, err = p.module(parameters.Algorithm); err != nil {
			return nil, err
		}
		if m.module == nil {
			p.Others++
			return nil, nil
		}
	}
	if !m.reread && m.Empty(p.Options) && !p.installed(registered) {
		p.Idle++
		return nil, nil
	}
	if !m.reread && !m.covered.Empty() {
		may, err := p.filter.MayObject(id, registered, m.covered, true)
		if err != nil {
			return nil, err
		}
		m.reread = may || registered.GetLastCorrection() != nil // any correction may give a caveat
	}
	if !m.reread {
		b, err := m.Close(p.Options, m.module.Layout, id)
		if err == nil && b.Windows > 0 {
			b.Assessment = m.unchallenged(p.Trust.Origin(), p.AsOf)
		}
		if !errors.Is(err, billing.ErrNeedsFullRead) {
			return b, err
		}
	}
	p.Reread++
	b, err := p.Read(ctx, []string{id}, *p.Options)
	if err == nil && b.Station != nil && len(b.Station.Sessions) == 0 && !p.installed(registered) {
		p.Idle++
		return nil, nil
	}
	return b, err
}

// installed reports whether a meter was first verified before the period ended, and not decommissioned before it
// began.
func (p *pass) installed(m *statev1.Meter) bool {
	removed := m.GetDecommissionedAtUnixNano()
	return (removed == 0 || removed > p.FromUnixNano) && slices.ContainsFunc(m.GetVerifications(),
		func(v *statev1.Span) bool { return v.GetFromUnixNano() < p.UntilUnixNano })
}

// approved returns a module's entry in the register, and its approval.
func (p *pass) approved(id digest.Digest) (*statev1.Algorithm, *approval.Approval, error) {
	if m := p.modules[id]; m != nil {
		return m.state, m.terms, nil
	}
	value, err := state.GetAlgorithm(p.register, id)
	if err != nil {
		return nil, nil, err
	}
	terms, err := approval.ParseAccepted(value.GetApprovalPayload())
	return value, terms, err
}
