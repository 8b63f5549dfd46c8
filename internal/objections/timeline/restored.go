package timeline

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// This file judges a correction of parameters, which can return a version to values that are in doubt.

// A Restoration is a version that had changed doubted values, but has them again after a correction.
type Restoration struct {
	Handover
	// Commands are the command lines that put the version and its copies in doubt.
	Commands []string
}

// RestoredBy returns the first version to which a correction, or a later one, gives doubted values without the doubt.
// It returns nil if there is none. liftedBefore reports whether the doubts about a version were lifted without
// knowledge of the correction. That does not count, because the version may have had other values then.
func (t *Timeline) RestoredBy(meter string, correction receipt.Stated,
	liftedBefore func(*Version) bool) (*Restoration, error) {
	earlier := slices.DeleteFunc(t.statements(), func(st receipt.Stated) bool { return st.Index >= correction.Index })
	before, err := New(earlier)
	if err != nil {
		return nil, err
	}

	for _, v := range t.Versions {
		h := t.HandoverTo(v)
		if !h.Copy || v.Carrier {
			continue
		}
		if liftedBefore(v) {
			h.Lost = h.Spans.Without(t.DoubtAbout(v).GetSpans())
		}
		if len(h.Lost) == 0 || !t.becameCopy(before, v) {
			continue
		}
		r := &Restoration{Handover: h, Commands: DoubtCommands(meter, v, h.Lost)}
		for next := t.Next(v); next != nil && t.Copies(next); next = t.Next(next) {
			if t.becameCopy(before, next) {
				r.Commands = append(r.Commands, DoubtCommands(meter, next, h.Lost.Since(next.From))...)
			}
		}
		return r, nil
	}
	return nil, nil
}

// statements returns the statements of the timeline, in the order of the ledger.
func (t *Timeline) statements() []receipt.Stated {
	all := slices.Concat(t.Chain, t.Corrections)
	for _, doubts := range t.doubts {
		for _, d := range doubts {
			all = append(all, d.Stated)
		}
	}
	slices.SortFunc(all, func(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) })
	return all
}

// becameCopy reports whether v was a change in an earlier timeline, but now has the values of the version before it:
// either the present ones, or those that it had when it was doubted.
func (t *Timeline) becameCopy(before *Timeline, v *Version) bool {
	old := before.Numbered(v.Number)
	if old == nil {
		return false
	}
	gainsPresent := t.Copies(v) && !before.Copies(old)
	gainsDoubted := t.HandoverTo(v).Copy && !before.HandoverTo(old).Copy
	return gainsPresent || gainsDoubted
}

// Problem describes what the correction does, in a sentence without a full stop.
func (r *Restoration) Problem(meter string) string {
	return fmt.Sprintf("the correction leaves statement %d of meter %s with the values of statement %d, which are in "+
		"doubt (%q)", r.To.Number, meter, r.From.Number, r.Reason())
}

// Remedy returns the steps after which the correction is accepted.
func (r *Restoration) Remedy() string {
	return `first record "` + strings.Join(r.Commands, `", then "`) + `", and draft the correction again`
}

// CorrectsParameters reports whether a correction replaces or cancels parameters.
func CorrectsParameters(c *recordv1.Correction) bool {
	r, err := record.Parse(c.GetCorrected().GetRecord())
	if err != nil {
		return false
	}
	return len(c.GetParameters()) > 0 || record.ToEnvelope(r.GetStatement()).PayloadType == record.TypeMeterParameters
}

// correctionsAtRisk returns the meters whose parameters the call corrects and that have had a doubt about any version,
// by ID.
func (c call) correctionsAtRisk(ctx context.Context, register Register) (map[string]*statev1.Meter, error) {
	var keys []state.KeyRange
	for id := range c.ofParameters {
		keys = append(keys, state.OneKey(state.MeterKey(id)))
	}
	if err := register.Load(ctx, keys...); err != nil {
		return nil, fmt.Errorf("read the corrected meters: %w", err)
	}

	meters := make(map[string]*statev1.Meter)
	keys = nil
	for id := range c.ofParameters {
		meter, err := state.GetMeter(register, id)
		if err != nil {
			return nil, err
		}
		meters[id] = meter
		for _, about := range versionSubjects(meter) {
			keys = append(keys, state.OneKey(state.DoubtKey(about)))
		}
	}
	if err := register.Load(ctx, keys...); err != nil {
		return nil, fmt.Errorf("read the doubts about the corrected meters: %w", err)
	}

	atRisk := make(map[string]*statev1.Meter)
	for id, meter := range meters {
		for _, about := range versionSubjects(meter) {
			doubted, err := c.hasHadDoubt(register, about)
			if err != nil {
				return nil, err
			}
			if doubted {
				atRisk[id] = meter
			}
		}
	}
	return atRisk, nil
}

// restorations returns the refusals of the call's corrections that would return a version to doubted values.
func (c call) restorations(ctx context.Context, register Register,
	history History) (map[*envelope.Envelope]*reason.Error, error) {
	meters, err := c.correctionsAtRisk(ctx, register)
	if err != nil || len(meters) == 0 {
		return nil, err
	}
	subjects := make(map[string][]string)
	for id, meter := range meters {
		subjects[id] = Subjects(id, meter)
	}
	recorded, err := readMeters(ctx, history, subjects)
	if err != nil {
		return nil, fmt.Errorf("read the history of the corrected meters: %w", err)
	}

	refusals := make(map[*envelope.Envelope]*reason.Error)
	for id, meter := range meters {
		added := c.upToCorrection(id, meter, register.Head().Size)
		if added == nil {
			continue // the ledger refuses it, or has it already
		}
		after, err := New(slices.Concat(recorded[id], added))
		if err != nil {
			return nil, fmt.Errorf("meter %s: %w", id, err)
		}
		correction := added[len(added)-1]
		r, err := after.RestoredBy(id, correction, func(*Version) bool { return true })
		if err != nil {
			return nil, fmt.Errorf("meter %s: %w", id, err)
		}
		if r != nil {
			refusals[correction.Envelope] = reason.New(reason.EndsDoubt, "%s: %s", r.Problem(id), r.Remedy())
		}
	}
	return refusals, nil
}

// upToCorrection is like upTo, but ends with the meter's correction. That follows new parameters only if it depends on
// them.
func (c call) upToCorrection(id string, meter *statev1.Meter, next uint64) []receipt.Stated {
	correction := c.corrections[id]
	if _, err := state.MeterAfter(meter, correction, next); err == nil {
		stated := c.doubtsOn(Subjects(id, meter), next)
		return append(stated, asPending(correction, next+uint64(len(stated))))
	}

	i := slices.IndexFunc(c.parameters, func(p Candidate) bool { return p.Message.GetMeterId() == id })
	if i < 0 {
		return nil
	}
	stated := c.upTo(c.parameters[i], meter, next)
	if stated == nil {
		return nil
	}
	parameters := stated[len(stated)-1]
	changed, err := state.MeterAfter(meter, parameters.Envelope, parameters.Index)
	if err != nil {
		return nil
	}
	if _, err := state.MeterAfter(changed, correction, parameters.Index+1); err != nil {
		return nil
	}
	return append(stated, asPending(correction, parameters.Index+1))
}

// asPending returns a statement at an index. Its block is later than the drafting of every pending statement.
func asPending(e *envelope.Envelope, index uint64) receipt.Stated {
	return receipt.Stated{Index: index, BlockTimeUnixNano: math.MaxInt64, Envelope: e}
}
