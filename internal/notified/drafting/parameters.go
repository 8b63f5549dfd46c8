package drafting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/parameters"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Parameters is a change of a meter's parameters. Nil fields keep their value from the ledger.
type Parameters struct {
	Meter      string
	Reason     string
	AtUnixNano int64             // first capture time to which they apply; 0 means the default
	Named      map[string]string // some parameters of the module, with their units
	Values     []int64           // all parameters of the module, instead of Named

	Module                    *string // name or digest of an approved module
	SampleRateMillihertz      *uint64
	Site, Seal, NationalTable *string
	LatitudeE7, LongitudeE7   *int32
	Lane                      *uint32
}

// DraftParameters drafts the next version of a meter's parameters.
func (d *Desk) DraftParameters(ctx context.Context, p Parameters) (*Draft, error) {
	d = d.online()
	now := time.Now().Truncate(time.Millisecond)
	l, err := d.MeterLife(ctx, p.Meter)
	if err != nil {
		return nil, err
	}
	t, err := l.timeline()
	if err != nil {
		return nil, err
	}
	m, terms, err := p.applyTo(l.Snapshot, t.Final())
	if err != nil {
		return nil, err
	}
	d.noteValues(m, terms)
	m.MeterId = p.Meter
	m.Version = state.NextVersion(l.Meter)
	m.EffectiveAtUnixNano = cmp.Or(p.AtUnixNano, earliest(l.Meter, now))
	m.Reason = p.Reason
	if m.Header, err = headerOn(l.Snapshot, record.SubjectMeter(p.Meter)); err != nil {
		return nil, err
	}
	known, err := d.scheduled(ctx, l.Snapshot, now, map[string]bool{p.Meter: p.AtUnixNano == 0}, m)
	if err != nil {
		return nil, err
	}
	d.note("meter %s: version %d of the parameters, for measurements from %s on", p.Meter, m.GetVersion(),
		notation.Second(m.GetEffectiveAtUnixNano()))
	if err := d.ask(batch.Batch{envelopeOf(m)}, known); err != nil {
		return nil, err
	}
	messages, err := d.carryDoubts(ctx, l.Snapshot, []proto.Message{m}, nil)
	if err != nil {
		return nil, err
	}
	return d.Noted(ctx, known, messages...)
}

// applyTo returns old with the fields that p names, and the approval of the resulting module if there is one.
func (p Parameters) applyTo(ledger *follower.Snapshot,
	old *claim.Parameters) (*recordv1.MeterParameters, *approval.Approval, error) {
	if len(p.Named) > 0 && p.Values != nil {
		return nil, nil, wrong("values", "give --values (all parameters) or --parameter (some of them), not both")
	}
	module := old.Algorithm
	if p.Module != nil {
		var err error
		if module, err = moduleOn(ledger, *p.Module, time.Unix(0, OrNow(p.AtUnixNano))); err != nil {
			return nil, nil, wrong("module", "--module: %w", err)
		}
	}
	if schema, _ := statement.BuiltIn(module); schema != nil && len(p.Values) < len(schema.Parameters) {
		if named := NameValues(schema, p.Values); len(named) > 0 { // they were written for an older version
			p.Named = named
			p.Values = nil
		}
	}
	start := *old
	if p.Values != nil { // they are meant for the new module, even if they equal the old integers
		if err := checkAssumptions(ledger, old, module); err != nil {
			return nil, nil, err
		}
		start.Algorithm = module
		start.Values = p.Values
	}
	m, terms, err := parameters.Edit(ledger, &start, p.Named, func(m *recordv1.MeterParameters) {
		m.Algorithm = module.Bytes()
		replace(&m.SampleRateMillihertz, p.SampleRateMillihertz)
		replace(&m.Seal, p.Seal)
		if p.NationalTable != nil {
			m.NationalTable = statement.TableID(*p.NationalTable)
		}
		replace(&m.Site.Name, p.Site)
		replace(&m.Site.Lane, p.Lane)
		replace(&m.Site.LatitudeE7, p.LatitudeE7)
		replace(&m.Site.LongitudeE7, p.LongitudeE7)
	})
	if values := (*parameters.ValuesError)(nil); errors.As(err, &values) {
		return nil, nil, wrong("parameter", "%w", err)
	}
	if err != nil {
		return nil, nil, err
	}
	return m, terms, refuseExcesses(ranges.Introduced(ranges.Stated(m, old.Channels), ranges.Recorded(old)))
}

// NameValues returns integer parameters by name, with their units. For a built-in module they may be those of any
// version. It returns nil if no version takes that many.
func NameValues(schema *approval.Schema, values []int64) map[string]string {
	of, _ := instrument.For(schema.Definition())
	version := of.Taking(len(values))
	if version == nil {
		return nil
	}
	named := make(map[string]string)
	for _, v := range approval.Values(approval.SchemaOf(version.Definition).Parameters, values) {
		named[v.Name] = v.Readable()
	}
	return named
}

// checkAssumptions is statement.CheckAssumptions for a meter that moves to a module with --values.
func checkAssumptions(ledger state.View, old *claim.Parameters, module digest.Digest) error {
	schemas, err := typeapproval.Schemas("", ledger)
	if err != nil {
		return err
	}
	from, _ := schemas(old.Algorithm)
	to, _ := schemas(module)
	if from == nil || to == nil {
		return nil
	}
	if err := statement.CheckAssumptions(to, nil, approval.Values(from.Parameters, old.Values)); err != nil {
		return wrong("values", "%w (use --parameter NAME=VALUE instead of --values)", err)
	}
	return nil
}

// noteValues notes the module's parameters in m by name. terms is nil if the module is not approved.
func (d *Desk) noteValues(m *recordv1.MeterParameters, terms *approval.Approval) {
	if terms == nil {
		d.note(warn.Refusal+"module %s is not approved, so the ledger will refuse these parameters",
			digest.Digest(m.GetAlgorithm()))
		return
	}
	for _, v := range approval.Values(terms.Schema.Parameters, m.GetParameters()) {
		d.note("  %s: %s", v.Name, v.Readable())
	}
}

// replacedParameters returns, for each module, the newest parameters of one meter to which b gives new ones. ledger
// may be nil.
func replacedParameters(ledger state.View, b batch.Batch) (replaced batch.Batch, _ error) {
	if ledger == nil {
		return nil, nil
	}
	seen := make(map[digest.Digest]bool)
	for _, m := range b.Messages() {
		p, ok := m.(*recordv1.MeterParameters)
		if !ok {
			continue
		}
		meter, err := state.GetMeter(ledger, p.GetMeterId())
		if err != nil {
			return nil, err
		}
		old, err := state.ParametersAt(meter, math.MaxInt64)
		if err != nil {
			return nil, err
		}
		if !seen[old.Algorithm] {
			seen[old.Algorithm] = true
			replaced = append(replaced, envelopeOf(parameters.Values(old)))
		}
	}
	return replaced, nil
}

func replace[T any](old, with *T) {
	if with != nil {
		*old = *with
	}
}

// maxDelay bounds how long new parameters wait for scheduled ones by default. It covers the time that a draft leaves
// to its signers.
const maxDelay = 2*time.Hour + 5*time.Minute

// earliest returns the first default time for a meter's next parameters. It is now, unless other parameters begin
// within about two hours. It is then the second after those, because the ledger accepts versions only in order of time.
func earliest(meter *statev1.Meter, now time.Time) (unixNano int64) {
	scheduled := time.Unix(0, state.VersionAt(meter.GetParameters(), math.MaxInt64).GetFromUnixNano())
	if scheduled.Before(now) || scheduled.Sub(now) > maxDelay {
		return now.UnixNano()
	}
	return scheduled.Truncate(time.Second).Add(time.Second).UnixNano()
}

// scheduled is like checked, but first postpones the parameters of the meters in undated, for which the examiner gave
// no time and the caller has set the earliest. A script, which may sign and measure at once, keeps that time.
// It asks if scheduled parameters delay a change, because the meter keeps its old values until then.
func (d *Desk) scheduled(ctx context.Context, ledger *follower.Snapshot, now time.Time, undated map[string]bool,
	messages ...proto.Message) (*batch.Known, error) {
	known, err := d.onLedger(ctx, ledger, messages...)
	if err != nil {
		return nil, err
	}
	attended := d.attended()
	var questions []statement.Question
	for _, m := range messages {
		p, ok := m.(*recordv1.MeterParameters)
		if !ok || !undated[p.GetMeterId()] {
			continue
		}
		first := p.GetEffectiveAtUnixNano()
		if attended {
			p.EffectiveAtUnixNano = max(first, batch.Postponed(known.Meters[p.GetMeterId()], now, 0))
		}
		if first > now.UnixNano() {
			questions = append(questions, statement.Question{Answer: statement.OddDates, Text: fmt.Sprintf(
				"meter %s has scheduled parameters, so this change follows them at %s", p.GetMeterId(),
				notation.Second(p.GetEffectiveAtUnixNano()))})
		}
	}
	if err := d.User.Ask(questions); err != nil {
		return nil, err
	}
	d.noteDeadline(known, messages)
	return known, checkDrafts(ctx, ledger, known, messages...)
}

// noteDeadline notes by when new parameters of active meters must be recorded. It names the first such meter.
func (d *Desk) noteDeadline(known *batch.Known, messages []proto.Message) {
	for _, m := range messages {
		p, ok := m.(*recordv1.MeterParameters)
		now := time.Now()
		switch later := batch.Postponed(known.Meters[p.GetMeterId()], now, 0); {
		case !ok || later == now.UnixNano():
			continue
		case p.GetEffectiveAtUnixNano() > now.UnixNano():
			d.note("meter %s is active: it keeps its old parameters until %s, and the new ones must be recorded before then",
				p.GetMeterId(), notation.Second(p.GetEffectiveAtUnixNano()))
		default:
			d.note(warn.Refusal+"meter %s is active: the ledger refuses these parameters if it measures before they are "+
				"recorded; to have time to sign, draft them with --at %s or later", p.GetMeterId(), notation.Second(later))
		}
		return
	}
}
