package bills

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// maxMeterSize limits the spans and the ranges of counters that a pass keeps for one meter. A meter that needs more is
// billed from its receipts.
const maxMeterSize = 8

// Summary counts the bills of a pass.
type Summary struct {
	Bills, Incomplete uint64
	Noted             uint64 // bills with notes
	Assuming          uint64 // complete bills with assumptions
	Others            uint64 // meters that were left out, because they do not measure electrical energy
	Idle              uint64 // meters that were left out, because they had no data and were not in service
	Reread            uint64 // meters whose bills needed their receipts
	Blocks, Samples   uint64 // read in the pass
	AsOf              time.Time
}

// All passes the bill of each waveform meter, interval meter and charging station to visit, ordered by id. It
// includes the meters that sent nothing, unless they were out of service for the whole period. The period must have
// both ends, and no steps. A bill that cannot be divided into the options' tariff periods has none, and is incomplete.
//
// All reads the blocks once, proven against one checkpoint, and keeps about 400 bytes for each meter. It reads from
// the start of the period to the newest block, because an interval or a copy of it can be signed at any later time. It
// then walks through the certified register, so a replica can hide neither a meter nor a measurement. If a statement
// may object to a meter's values, if the meter has many gaps, any overlap or error flags, or if it is a charging
// station, All reads that meter's receipts, as Read does, and fails if they lack one that the bill needs from the start
// of the period on. Otherwise a waveform meter gets no opening and closing readings.
func (l Ledger) All(ctx context.Context, o billing.Options, visit func(*billing.Bill) error) (Summary, error) {
	if err := checkPassOptions(&o); err != nil {
		return Summary{}, err
	}
	billing.KeepUndivided(&o)
	p, err := newPass(ctx, l, &o)
	if err != nil {
		return Summary{}, err
	}
	if err := p.register.Walk(ctx, state.WithPrefix(state.PrefixDoubt), p.addDoubts); err != nil {
		return p.summary, err
	}
	if err := p.readBlocks(ctx); err != nil {
		return p.summary, err
	}
	err = p.billMeters(ctx, visit)
	return p.summary, err
}

func checkPassOptions(o *billing.Options) error {
	switch {
	case o.FromUnixNano == 0:
		return errors.New("the bills of all meters need a period with both ends, but it has no start")
	case o.UntilUnixNano <= o.FromUnixNano:
		return errors.New("the bills of all meters need a period with both ends, but it has no end after its start")
	case o.Every != 0:
		return errors.New("the bills of all meters have no steps: bill a meter by its name to get them")
	case o.Deliveries:
		return errors.New("the bills of all meters cover no deliveries: bill each such meter by its name")
	}
	return nil
}

// A pass is the state of All.
type pass struct {
	ledger   Ledger
	options  *billing.Options
	register *follower.Snapshot // the ledger's certified state at the pass's checkpoint
	filter   objections.Filter  // finds the meters to which a statement may object

	equivocations *objections.Equivocations
	modules       map[digest.Digest]*module // a cache; nil for a module that is not billed
	meters        map[string]*passMeter
	summary       Summary
}

// A module is a built-in module whose results add up.
type module struct {
	layout     *billing.Layout
	instrument *instrument.Instrument
	entry      *statev1.Algorithm // in the register
	approval   *approval.Approval
}

// A passMeter summarises one meter in the blocks read so far.
type passMeter struct {
	billing.Meter
	module         *module
	covered        receipt.Span // contains the periods and capture times of its billed measurements
	found          tally        // its receipts must include these
	needsReceipts  bool         // the pass cannot bill the meter, and Meter is not valid
	unsynchronised bool         // a billed sample has a clock that was not synchronised
}

// newPass proves the newest register, and reads the canary tests up to it.
func newPass(ctx context.Context, l Ledger, o *billing.Options) (*pass, error) {
	if err := l.readTests(ctx); err != nil {
		return nil, err
	}
	register, err := l.tests.Register()
	if err != nil {
		return nil, err
	}
	if !register.OnDemand() {
		return nil, fmt.Errorf("billing all meters needs record version 5; "+
			"until then, bill each meter by its name: %w", follower.ErrNoRegister)
	}
	equivocations, err := canaries.SourceOf(l.Client).Equivocations(ctx, register.Head())
	if err != nil {
		return nil, err
	}
	p := &pass{
		ledger:   l,
		options:  o,
		register: register,
		modules:  map[digest.Digest]*module{},
		meters:   map[string]*passMeter{},
		summary:  Summary{AsOf: time.Unix(0, register.Head().BlockTimeUnixNano).UTC()},
	}
	p.filter = objections.Filter{Doubts: map[string]*statev1.Doubts{}, Module: p.lookUpApproval}
	p.equivocations = equivocations
	return p, nil
}

// addDoubts adds an entry of the register, which has the doubts about one subject, to the filter.
func (p *pass) addDoubts(key string, value []byte) error {
	subject := strings.TrimPrefix(key, state.PrefixDoubt)
	doubts := new(statev1.Doubts)
	if err := proto.Unmarshal(value, doubts); err != nil {
		return fmt.Errorf("doubt about %s: %w", subject, err)
	}
	if len(doubts.GetSpans()) > 0 {
		p.filter.Doubts[subject] = doubts
	}
	return nil
}

// readBlocks adds the measurements of every block that can concern the period.
func (p *pass) readBlocks(ctx context.Context) error {
	chain := blocks.At(p.ledger.Client, p.register.Head())
	// A capture time can be ahead of its block's time by the future bound.
	futureBoundNano := p.register.Config().Message.GetLimits().GetFutureBoundNano()
	from, err := chain.Search(ctx, p.options.FromUnixNano-billing.LookBack-futureBoundNano)
	if err != nil {
		return err
	}
	until := chain.Head.Height + 1
	for b, err := range chain.Read(ctx, from, until, blocks.Records) {
		if err != nil {
			return err
		}
		for i, leaf := range b.Leaves {
			if record.Kind(leaf.Record) != record.KindMeasurement {
				continue
			}
			index := b.FirstIndex + uint64(i)
			risk, err := p.ledger.tests.Risk(ctx, index)
			if err != nil {
				return err
			}
			if err := p.addMeasurement(leaf.Record, risk); err != nil {
				return fmt.Errorf("record %d: %w", index, err)
			}
		}
		p.summary.Blocks++
		if p.ledger.Progress != nil {
			p.ledger.Progress(p.summary.Blocks, until-from)
		}
	}
	return nil
}

// addMeasurement adds the measurement in leaf to its meter, or finds that the meter must be billed from its receipts.
func (p *pass) addMeasurement(leaf []byte, risk billing.CanaryRisk) error {
	found, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return err
	}
	module, err := p.lookUpModule(found.Claim.Algorithm)
	if err != nil {
		return err
	}
	if module == nil {
		return nil
	}
	p.summary.Samples++
	id := found.Sample.MeterID
	m := p.meters[id]
	if m == nil {
		m = &passMeter{module: module}
		p.meters[strings.Clone(id)] = m // the clone keeps no record in memory
	}
	m.found.add(found, p.options)

	moduleChanged := module != m.module
	isStation := module.instrument.Session != nil
	if moduleChanged || isStation {
		m.needsReceipts = true
	}
	if m.needsReceipts {
		return nil
	}

	billed, err := m.Add(p.options, module.layout, found, module.approval.Schema.CodeName(found.Result.Code))
	if err != nil {
		return err
	}
	needsAssessment := false
	if !billed.Empty() {
		m.cover(billed.From, found.Sample.CapturedAtUnixNano+1)
		m.recordCaveats(found)
		m.CanaryRisk = max(m.CanaryRisk, risk)
		needsAssessment = found.Sample.StatusFlags != 0 || p.ledger.tests.Tested(id, found.Sample.Counter)
	}
	if needsAssessment || m.Size() > maxMeterSize {
		m.needsReceipts = true
		m.Meter = billing.Meter{} // frees the spans
	}
	return nil
}

// cover widens m.covered to include the given times.
func (m *passMeter) cover(fromUnixNano, untilUnixNano int64) {
	if m.covered.From == 0 || fromUnixNano < m.covered.From {
		m.covered.From = fromUnixNano
	}
	m.covered.Until = max(m.covered.Until, untilUnixNano)
}

// recordCaveats records the caveats of a billed measurement.
func (m *passMeter) recordCaveats(found *receipt.Measurement) {
	clock := found.Sample.ClockSync
	if clock != recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED && clock != recordv1.ClockSync_CLOCK_SYNC_HOLDOVER {
		m.unsynchronised = true
	}
}

// billMeters calls visit with the bill of each meter in the register that has one.
func (p *pass) billMeters(ctx context.Context, visit func(*billing.Bill) error) error {
	p.ledger.Progress = nil // the progress of a pass counts blocks, not the receipts that follow
	return p.register.Walk(ctx, state.WithPrefix(state.PrefixMeter), func(key string, value []byte) error {
		id := strings.TrimPrefix(key, state.PrefixMeter)
		b, err := p.billMeter(ctx, id, value)
		if err != nil {
			return fmt.Errorf("meter %s: %w", id, err)
		}
		if b == nil {
			return nil
		}
		p.summary.Bills++
		if !b.Complete {
			p.summary.Incomplete++
		}
		if b.Complete && len(b.Assumptions) > 0 {
			p.summary.Assuming++
		}
		if len(b.Notes) > 0 {
			p.summary.Noted++
		}
		return visit(b)
	})
}

// billMeter returns the bill of a meter, or nil if the meter is left out. encodedEntry is its value in the register.
func (p *pass) billMeter(ctx context.Context, id string, encodedEntry []byte) (*billing.Bill, error) {
	entry := new(statev1.Meter)
	if err := proto.Unmarshal(encodedEntry, entry); err != nil {
		return nil, err
	}
	m := p.meters[id]
	if m == nil { // the blocks had nothing to bill
		module, err := p.moduleAtEnd(entry)
		if err != nil {
			return nil, err
		}
		if module == nil {
			p.summary.Others++
			return nil, nil
		}
		m = &passMeter{module: module}
	}

	if m.needsReceipts {
		return p.billFromReceipts(ctx, id, entry, m)
	}
	if m.Empty(p.options) && !p.wasInService(entry) {
		p.summary.Idle++
		return nil, nil
	}
	if !m.covered.Empty() {
		const withPeriods = true
		mayObject, err := p.filter.MayObject(id, entry, m.covered, withPeriods)
		if err != nil {
			return nil, err
		}
		if mayObject || p.equivocations.Has(id) || entry.GetLastCorrection() != nil { // any correction may give a caveat
			return p.billFromReceipts(ctx, id, entry, m)
		}
	}

	b, err := m.Close(p.options, m.module.layout, id)
	if errors.Is(err, billing.ErrNeedsFullRead) {
		return p.billFromReceipts(ctx, id, entry, m)
	}
	if err != nil {
		return nil, err
	}
	if b.Windows > 0 {
		b.Assessment = m.assessUnchallenged(p.ledger.Trust.Origin(), p.summary.AsOf)
	}
	return b, nil
}

// assessUnchallenged returns the assessment that the meter's receipts would give if no statement objects to them.
// origin is the name of the ledger's log.
func (m *passMeter) assessUnchallenged(origin string, asOf time.Time) *receipt.Assessment {
	facts := receipt.Facts{Verdict: receipt.Verified, AsOf: notation.Time(asOf)}
	if tlog.Development(origin) != "" {
		facts.Caveats = append(facts.Caveats, receipt.CaveatDevelopment)
	}
	if m.unsynchronised {
		facts.Caveats = append(facts.Caveats, receipt.CaveatClock)
	}
	if m.module.instrument.Intervals {
		facts.Caveats = append(facts.Caveats, receipt.CaveatCountsOnly)
	}
	return new(receipt.Assess(facts))
}

// wasInService reports whether a meter was first verified before the period ended, and not decommissioned before it
// began.
func (p *pass) wasInService(entry *statev1.Meter) bool {
	decommissionedAt := entry.GetDecommissionedAtUnixNano()
	if decommissionedAt != 0 && decommissionedAt <= p.options.FromUnixNano {
		return false
	}
	return slices.ContainsFunc(entry.GetVerifications(), func(v *statev1.Span) bool {
		return v.GetFromUnixNano() < p.options.UntilUnixNano
	})
}

// moduleAtEnd is like lookUpModule, for the module that a meter had at the end of the period.
func (p *pass) moduleAtEnd(entry *statev1.Meter) (*module, error) {
	parameters, err := state.ParametersAt(entry, p.options.UntilUnixNano-1)
	if err != nil {
		return nil, err
	}
	return p.lookUpModule(parameters.Algorithm)
}

// lookUpModule returns a module as of the register, or nil if its meters are not billed.
func (p *pass) lookUpModule(id digest.Digest) (*module, error) {
	if m, ok := p.modules[id]; ok {
		return m, nil
	}
	builtIn, version := instrument.ByModule(id)
	addsUp := builtIn != nil && (builtIn.Joined || builtIn.Intervals || builtIn.Session != nil)
	if !addsUp {
		p.modules[id] = nil
		return nil, nil
	}
	layout, err := billing.LayoutOf(approval.SchemaOf(version.Definition).Values, builtIn, p.options.Values)
	if err != nil {
		return nil, err
	}
	entry, terms, err := p.lookUpApproval(id)
	if err != nil {
		return nil, fmt.Errorf("approval of module %s: %w", id.Short(), err)
	}
	m := &module{layout: layout, instrument: builtIn, entry: entry, approval: terms}
	p.modules[id] = m
	return m, nil
}

// lookUpApproval returns a module's entry in the register, and its approval.
func (p *pass) lookUpApproval(id digest.Digest) (*statev1.Algorithm, *approval.Approval, error) {
	if m := p.modules[id]; m != nil {
		return m.entry, m.approval, nil
	}
	entry, err := state.GetAlgorithm(p.register, id)
	if err != nil {
		return nil, nil, err
	}
	terms, err := approval.ParseAccepted(entry.GetApprovalPayload())
	return entry, terms, err
}
