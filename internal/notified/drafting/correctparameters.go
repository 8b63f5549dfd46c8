package drafting

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
	"github.com/lacre-metrology/lacre/operate/parameters"
)

// This file turns "these fields of that statement were wrong" into statements. Every other field and every other
// period keeps its value. Source: docs/adr/0057-how-old-parameters-are-corrected.md.

// A Mistake identifies wrong parameters.
type Mistake struct {
	Meter      string
	Statement  uint64 // its number; 0 means the meter's newest parameters
	Reason     string
	AtUnixNano int64 // when the versions that the correction records begin; 0 means the default
}

// An edit returns the given values with the fields that the examiner named, in the form of parameters.Values.
type edit func(*claim.Parameters) (*recordv1.MeterParameters, error)

// DraftCorrectedParameters drafts the correction of the fields that right names. number is that of the wrong
// statement, or 0 for the meter's newest parameters.
func (d *Desk) DraftCorrectedParameters(ctx context.Context, right Parameters, number uint64) (*Draft, error) {
	life, err := d.MeterLife(ctx, right.Meter)
	if err != nil {
		return nil, err
	}
	mistake := Mistake{Meter: right.Meter, Statement: number, Reason: right.Reason, AtUnixNano: right.AtUnixNano}
	return d.online().draftRepair(ctx, life, mistake, func(old *claim.Parameters) (*recordv1.MeterParameters, error) {
		m, _, err := right.applyTo(life.Snapshot, old)
		return m, err
	})
}

// DraftCorrectedRow is like DraftCorrectedParameters, but takes the fields from a table with one line.
func (d *Desk) DraftCorrectedRow(ctx context.Context, mistake Mistake, right *batch.Table) (*Draft, error) {
	life, err := d.MeterLife(ctx, mistake.Meter)
	if err != nil {
		return nil, err
	}
	table, err := d.tableDrafting(ctx, Batch{Change: batch.Parameters}, life.Snapshot)
	if err != nil {
		return nil, err
	}
	table.Begin = func(_ string, meter *statev1.Meter) int64 {
		return cmp.Or(mistake.AtUnixNano, earliest(meter, table.Now))
	}
	return d.online().draftRepair(ctx, life, mistake, func(old *claim.Parameters) (*recordv1.MeterParameters, error) {
		table.Base = func(string, *statev1.Meter) (*claim.Parameters, error) { return old, nil }
		messages, err := table.Draft(right)
		if err != nil {
			return nil, err
		}
		m, _ := messages[0].(*recordv1.MeterParameters) // batch.Parameters yields no other type.
		return &recordv1.MeterParameters{Algorithm: m.GetAlgorithm(), SampleRateMillihertz: m.GetSampleRateMillihertz(),
			Parameters: m.GetParameters(), Site: m.GetSite(), Seal: m.GetSeal(), NationalTable: m.GetNationalTable()}, nil
	})
}

// A repair is the correction of a mistake while it is drafted.
type repair struct {
	Mistake
	life     *MeterLife
	issued   time.Time // the time until which life was read
	before   *timeline.Timeline
	named    *timeline.Version   // the one that the examiner called wrong
	also     []*timeline.Version // those of other settings that the examiner called wrong too
	right    map[*timeline.Version]*recordv1.MeterParameters
	carriers []*recordv1.MeterParameters
	carried  []uint64                  // the setting whose past each carrier holds
	final    *recordv1.MeterParameters // what the meter measures with afterwards
}

func (d *Desk) draftRepair(ctx context.Context, life *MeterLife, mistake Mistake, change edit) (*Draft, error) {
	now := time.Now().Truncate(time.Millisecond)
	r, err := newRepair(life, mistake, now)
	if err != nil {
		return nil, err
	}
	for _, number := range d.Neighbours.Also {
		v := r.before.Numbered(number)
		if v == nil || v.Carrier {
			return nil, wrong("also", "statement %d sets no parameters: remove it from --also", number)
		}
		r.also = append(r.also, v)
	}
	known, err := d.onLedger(ctx, life.Snapshot, &recordv1.MeterParameters{MeterId: life.ID})
	if err != nil {
		return nil, err
	}
	usual := max(earliest(life.Meter, now), batch.Postponed(known.Meters[life.ID], now, 0))
	r.AtUnixNano = cmp.Or(r.AtUnixNano, usual)
	if _, err := life.timeline(envelopeOf(r.asNext(r.final))); err != nil {
		return nil, r.refusal(err)
	}
	if err := r.decide(change); err != nil {
		return nil, err
	}
	for _, m := range r.added() {
		if err := checkDraft(life.Snapshot, known, r.asNext(m)); err != nil {
			return nil, r.refusal(err)
		}
	}
	messages, err := d.statementsOf(ctx, r)
	if err != nil {
		return nil, err
	}
	draft, b, err := d.noted(ctx, known, messages)
	if err != nil {
		return nil, err
	}
	if err := r.verify(b); err != nil {
		return nil, r.refusal(err)
	}
	d.show(ctx, b, life.Snapshot, fmt.Sprintf("digest of all %d statements  %s", len(b), draft.Digest))
	d.noteDeadline(known, messages)
	settings := r.before.Settings()
	if last := settings[len(settings)-1]; last.From > now.UnixNano() && len(r.carriers) > 0 {
		d.note(warn.Refusal+"after this correction, the scheduled statement %d can no longer be cancelled",
			last.Number)
	}
	if err := d.askAboutNeighbours(life, r.named.Number, b); err != nil {
		return nil, err
	}
	if err := d.ask(b, known); err != nil {
		return nil, err
	}
	return draft, nil
}

// newRepair finds the version that a mistake names.
func newRepair(life *MeterLife, mistake Mistake, now time.Time) (*repair, error) {
	if mistake.Reason == "" {
		return nil, errNoReason
	}
	t, err := life.timeline()
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	for _, v := range t.Settings() {
		numbers = append(numbers, v.Number)
	}
	named := t.Numbered(cmp.Or(mistake.Statement, numbers[len(numbers)-1]))
	if named != nil && named.Carrier {
		return nil, wrong("statement", "statement %d only holds the corrected values of statement %d: correct that one or, "+
			"for measurements that an unfinished correction left in doubt, give --right", named.Number, named.Setting)
	}
	if named == nil {
		return nil, wrong("statement", "--statement is %d, but only the statements %v set parameters", mistake.Statement,
			numbers)
	}
	if mistake.Statement == 0 && mistake.AtUnixNano == 0 && named.From > now.UnixNano() {
		return nil, wrong("statement", "give --statement: the parameters of statement %d are in force, and those of "+
			"statement %d begin at %s", t.At(now.UnixNano()).Setting, named.Number, notation.Second(named.From))
	}
	_, issued, err := readUntil(life.Snapshot)
	if err != nil {
		return nil, err
	}
	return &repair{Mistake: mistake, life: life, issued: issued, before: t, named: named,
		final: parameters.Values(t.Final()), right: map[*timeline.Version]*recordv1.MeterParameters{}}, nil
}

// culprit returns the wrong version from which v has the mistake, or nil: v belongs to the same setting, or an earlier
// correction gave it that setting's values.
func (r *repair) culprit(v *timeline.Version) *timeline.Version {
	for _, mistaken := range append([]*timeline.Version{r.named}, r.also...) {
		passesOn := func(source *timeline.Version) bool {
			return source.Setting == mistaken.Setting && (source == v || source.Statement == v.Values.Statement)
		}
		if !v.Carrier && slices.ContainsFunc(r.before.Versions, passesOn) {
			return mistaken
		}
	}
	return nil
}

// decide finds the right values of each version that has the mistake, and the new versions that will hold them.
func (r *repair) decide(change edit) (err error) {
	edited := func(old *claim.Parameters, number uint64) (*recordv1.MeterParameters, error) {
		m, err := change(old)
		if err != nil || m.GetSeal() == old.Seal || !r.before.ResealedBetween(r.named.Number, number) {
			return m, err
		}
		if r.Statement == 0 {
			return nil, wrong("seal", "the meter was re-sealed after statement %d: to correct its former seal, give "+
				"--statement %[1]d; to change its present one, use \"lacre meter parameters\"", r.named.Number)
		}
		m.Seal = old.Seal // this seal does not come from the wrong statement
		return m, nil
	}
	// A correction follows later corrections of the version that it names. It must therefore not name a version of
	// another setting, even one with equal values.
	usable := make(map[uint64][]*recordv1.MeterParameters) // by setting
	if culprit := r.culprit(r.before.Newest()); culprit != nil {
		if r.final, err = edited(r.before.Final(), math.MaxUint64); err != nil {
			return err
		}
		usable[culprit.Setting] = append(usable[culprit.Setting], r.final)
	}
	for _, v := range r.before.Versions {
		culprit := r.culprit(v)
		if culprit == nil {
			continue
		}
		right, err := edited(v.Values, v.Number)
		if err != nil {
			return err
		}
		if !v.Void && proto.Equal(right, parameters.Values(v.Values)) {
			continue
		}
		own := usable[culprit.Setting]
		if i := slices.IndexFunc(own, func(m *recordv1.MeterParameters) bool { return proto.Equal(m, right) }); i >= 0 {
			right = own[i]
		} else {
			usable[culprit.Setting] = append(own, right)
			r.carriers = append(r.carriers, right)
			r.carried = append(r.carried, culprit.Setting)
		}
		r.right[v] = right
	}
	if len(r.right) == 0 {
		return wrong("statement", "statement %d already has these values: give the values that differ, or another "+
			"statement with --statement", r.named.Number)
	}
	return nil
}

// added returns the values of the new versions, in order.
func (r *repair) added() []*recordv1.MeterParameters {
	return append(slices.Clone(r.carriers), r.final)
}

// asNext returns a statement that makes values the meter's next version.
func (r *repair) asNext(values *recordv1.MeterParameters) *recordv1.MeterParameters {
	last := r.life.Meter.GetLast()
	m := proto.CloneOf(values)
	m.Header = firstHeader(r.life.Snapshot, record.SubjectMeter(r.Meter))
	m.Header.Sequence = last.GetSequence() + 1
	m.Header.Predecessor = last.GetDigest()
	m.Header.IssuedAtUnixNano = r.issued.UnixNano()
	m.MeterId = r.Meter
	m.Version = state.NextVersion(r.life.Meter)
	m.EffectiveAtUnixNano = r.AtUnixNano
	return m
}

// versionStatements returns a statement for each of the added versions.
func (r *repair) versionStatements() (versions []*recordv1.MeterParameters) {
	newest := r.before.Newest()
	for i, values := range r.added() {
		m := r.asNext(values)
		m.Version += uint32(i)
		if i > 0 {
			m.Header = headerAfter(versions[i-1])
		}
		if len(r.carriers) > 0 {
			// Each carrier lasts one nanosecond. None is on a round time, at which many meters capture.
			m.EffectiveAtUnixNano += int64(i + 1)
		}
		switch {
		case values != r.final:
			m.Reason = timeline.WithRole(r.Reason, timeline.CarrierRole, r.carried[i])
		case r.culprit(newest) != nil:
			m.Reason = timeline.WithRole(r.Reason, timeline.ContinuationRole, newest.Setting)
		default:
			m.Reason = timeline.WithRole("unchanged", timeline.ContinuationRole, newest.Setting)
		}
		versions = append(versions, m)
	}
	return versions
}

// statementsOf returns the statements of a repair in an order that is safe to interrupt: doubts, versions,
// corrections, and the end of the doubts about the carriers.
func (d *Desk) statementsOf(ctx context.Context, r *repair) ([]proto.Message, error) {
	var doubts, added, corrections, lifts []proto.Message
	versions := r.versionStatements()
	for i, carrier := range versions[:len(r.carriers)] {
		// A carrier stays in force if the next version is not recorded. This doubt then contests what it measures.
		guard := r.doubtAbout(carrier, fmt.Sprintf("the correction of statement %d is unfinished", r.carried[i]))
		guard.Spans = []*recordv1.CaptureSpan{{FromUnixNano: carrier.GetEffectiveAtUnixNano()}}
		doubts = append(doubts, guard)
		lifts = append(lifts, &recordv1.Doubt{Header: headerAfter(guard), About: guard.GetAbout(),
			Reason: fmt.Sprintf("the correction of statement %d is finished", r.carried[i])})
	}
	var pending batch.Batch
	for _, m := range versions {
		added = append(added, m)
		pending = append(pending, envelopeOf(m))
	}
	after, err := r.life.timeline(pending...)
	if err != nil {
		return nil, r.refusal(err)
	}
	if h := after.HandoverTo(after.Newest()); len(h.Spans) > 0 {
		doubts = append(doubts, carriedDoubt(r.life.Snapshot, h))
	}
	// Every version gets its own correction, because verifiers of release 0.3.0 do not follow one to the next.
	for _, v := range r.before.Versions {
		if r.right[v] == nil {
			continue
		}
		m, err := d.correction(ctx, r.life, correct.Order{Meter: r.Meter, Number: v.Number, Reason: r.Reason}, corrections)
		if err != nil {
			return nil, err
		}
		m.Parameters = envelopeOf(versions[slices.Index(r.added(), r.right[v])]).Digest().Bytes()
		corrections = append(corrections, m)
	}
	return slices.Concat(doubts, added, corrections, lifts), nil
}

// doubtAbout returns the first doubt about a new version, without spans.
func (r *repair) doubtAbout(m *recordv1.MeterParameters, reason string) *recordv1.Doubt {
	about := record.SubjectStatement(envelopeOf(m).Digest())
	return &recordv1.Doubt{Header: firstHeader(r.life.Snapshot, record.SubjectDoubt(about)), About: about, Reason: reason}
}

// verify checks that the statements give every recorded version exactly the values that decide found.
func (r *repair) verify(b batch.Batch) error {
	after, err := r.life.timeline(b...)
	if err != nil {
		return err
	}
	for _, v := range r.before.Versions {
		want := cmp.Or(r.right[v], parameters.Values(v.Values))
		if !v.Carrier && !proto.Equal(parameters.Values(after.Numbered(v.Number).Values), want) {
			return fmt.Errorf("an earlier correction would pass other values on to statement %d", v.Number)
		}
	}
	return nil
}

// refusal explains that the repair is impossible, and offers a doubt.
func (r *repair) refusal(cause error) error {
	from := r.named.From
	if from == 0 {
		from = r.life.Meter.GetVerifications()[0].GetFromUnixNano()
	}
	remedy := fmt.Sprintf("To keep its values from being used, record a doubt: lacre meter doubt %s --statement %d "+
		"--from %s --reason TEXT", r.Meter, r.named.Number, notation.Second(from))
	if newest := r.before.Newest(); newest.From >= r.AtUnixNano {
		remedy = fmt.Sprintf("Cancel the scheduled statement %d first and record it again afterwards, or give a later "+
			"time with --at. %s", newest.Number, remedy)
	}
	return fmt.Errorf("statement %d cannot be corrected safely (%w). %s", r.named.Number, cause, remedy)
}
