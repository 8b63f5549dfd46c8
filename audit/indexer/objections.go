package indexer

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// barredShown is how long a meter with a broken seal is still listed after it stops measuring.
const barredShown = 30 * dayNano

// objector lists what the register has against a day's meters and modules. The list is part of the published summary,
// so its form is fixed. It describes statements, and decides no measurement's outcome: see assessments.go for that.
type objector struct {
	run      *run
	view     *follower.Snapshot
	said     map[string][]stated // about the current meter or module, by subject
	day      *statev1.Span       // the day's capture times
	modules  map[digest.Digest]bool
	objected []daily.Objection
}

func (r *run) objector(view *follower.Snapshot, from, until int64) *objector {
	return &objector{run: r, view: view, day: &statev1.Span{FromUnixNano: from, UntilUnixNano: until},
		modules: map[digest.Digest]bool{}, objected: []daily.Objection{}}
}

// overlap returns the intersection of two spans, or nil if it is empty.
func overlap(a, b *statev1.Span) *statev1.Span {
	from, until := max(a.GetFromUnixNano(), b.GetFromUnixNano()), a.GetUntilUnixNano()
	if end := b.GetUntilUnixNano(); until == 0 || end != 0 && end < until {
		until = end
	}
	if until != 0 && until <= from {
		return nil
	}
	return &statev1.Span{FromUnixNano: from, UntilUnixNano: until}
}

// object adds an objection to the captures in span. cause is the statement that causes the objection, or nil.
func (o *objector) object(about daily.Objection, kind daily.ObjectionKind, span *statev1.Span, cause *stated) {
	about.Kind, about.From = kind, notation.Moment(span.GetFromUnixNano())
	if until := span.GetUntilUnixNano(); until != 0 {
		about.Until = notation.Moment(until)
	}
	if cause != nil {
		about.Record, about.Why = cause.index, strings.Join(strings.Fields(cause.why), " ")
		if cause.by != "" {
			about.By = strings.Split(cause.by, ",")
		}
	}
	o.objected = append(o.objected, about)
}

// meter adds the objections to a meter's captures. row is nil if the meter has no
// row on this day.
func (o *objector) meter(id string, row *daily.Meter) error {
	meter, err := state.GetMeter(o.view, id)
	if err != nil {
		return err
	}
	end := o.day.GetUntilUnixNano() - 1
	parameters, err := state.ParametersAt(meter, end)
	if err != nil {
		return err
	}
	of, _, err := o.run.described.inForce(o.view, parameters.Algorithm)
	if err != nil {
		return err
	}
	about := daily.Objection{Meter: id, Instrument: of.name, Site: parameters.Site.GetName()}
	if instrument.MayStandAtHome(parameters.Algorithm,
		o.view.Config().Audience(of.name) == recordv1.Audience_AUDIENCE_EVERYBODY) {
		about.Site = ""
	}
	if o.said, err = o.run.said(id, digest.Zero); err != nil {
		return err
	}
	said := slices.DeleteFunc(slices.Clone(o.said[record.SubjectMeter(id)]), func(one stated) bool {
		return isCorrected(meter, one.statement)
	})
	o.bars(about, meter, said, row != nil)
	if row == nil {
		return nil
	}
	o.modules[parameters.Algorithm] = true
	for _, ran := range row.Modules {
		module, err := digest.Parse(ran.Digest)
		if err != nil {
			return err
		}
		o.modules[module] = true
	}
	if at := meter.GetDecommissionedAtUnixNano(); at != 0 && at <= end {
		o.object(about, daily.Decommissioned, &statev1.Span{FromUnixNano: at}, newest(said, daily.Decommissioned, at))
	}
	for _, s := range meter.GetSuspensions() {
		if overlap(s, o.day) != nil {
			o.object(about, daily.Suspended, s, newest(said, daily.Suspended, s.GetFromUnixNano()))
		}
	}
	o.unverified(about, meter)
	return o.doubts(about, meter, said)
}

// isCorrected reports whether a correction declares that a statement should not have been made.
func isCorrected(meter *statev1.Meter, statement digest.Digest) bool {
	return slices.ContainsFunc(meter.GetCorrected(), func(c *statev1.Corrected) bool {
		return c.GetVerification() == nil && digest.Digest(c.GetStatement()) == statement
	})
}

// bars lists the uncorrected reports of a broken seal or a compromised key. A report that a re-verification ended is
// listed until the day of that re-verification.
func (o *objector) bars(about daily.Objection, meter *statev1.Meter, said []stated, measured bool) {
	for i, one := range said {
		if one.kind != daily.SealBroken && one.kind != daily.KeyCompromised {
			continue
		}
		span := &statev1.Span{FromUnixNano: one.from}
		listed := meter.GetBarred() && (measured || one.from >= o.day.GetUntilUnixNano()-barredShown)
		for _, r := range meter.GetReverifications() {
			if r.GetStatement().GetIndex() > one.index {
				span.UntilUnixNano, listed = r.GetFromUnixNano(), r.GetFromUnixNano() > o.day.GetFromUnixNano()
				break
			}
		}
		if listed {
			o.object(about, one.kind, span, &said[i])
		}
	}
}

// newest returns the last statement of a kind that takes effect at the given time, or nil if there is none. If that
// time is 0, any time matches.
func newest(said []stated, kind daily.ObjectionKind, from int64) *stated {
	for i, one := range slices.Backward(said) {
		if one.kind == kind && (from == 0 || one.from == from) {
			return &said[i]
		}
	}
	return nil
}

// unverified adds objections for the gaps between verifications and the time after the last one. The meter did not
// exist before the first.
func (o *objector) unverified(about daily.Objection, meter *statev1.Meter) {
	spans := meter.GetVerifications()
	for i, v := range spans {
		gap := &statev1.Span{FromUnixNano: v.GetUntilUnixNano()}
		if i+1 < len(spans) {
			gap.UntilUnixNano = spans[i+1].GetFromUnixNano()
		}
		if overlap(gap, o.day) != nil {
			o.object(about, daily.Unverified, gap, nil)
		}
	}
}

// doubts adds objections for a notified body's doubts about the meter, its verifications or its parameters.
func (o *objector) doubts(about daily.Objection, meter *statev1.Meter, said []stated) error {
	if err := o.doubt(about, daily.Doubted, record.SubjectMeter(about.Meter), o.day); err != nil {
		return err
	}
	told := map[digest.Digest]bool{} // a registration provides both a verification and parameters
	for _, one := range said {
		if one.kind != verified {
			continue
		}
		at := slices.IndexFunc(meter.GetVerifications(), func(v *statev1.Span) bool {
			return v.GetFromUnixNano() == one.from
		})
		if at < 0 {
			continue
		}
		if within := overlap(meter.GetVerifications()[at], o.day); within != nil {
			before := len(o.objected)
			err := o.doubt(about, daily.VerificationDoubt, record.SubjectStatement(one.statement), within)
			if err != nil {
				return err
			}
			told[one.statement] = len(o.objected) > before
		}
	}
	for at := o.day.GetFromUnixNano(); at < o.day.GetUntilUnixNano(); { // each version of the parameters in turn
		within := &statev1.Span{FromUnixNano: at, UntilUnixNano: o.day.GetUntilUnixNano()}
		for _, v := range meter.GetParameters() {
			if from := v.GetFromUnixNano(); from > at {
				within.UntilUnixNano = min(within.GetUntilUnixNano(), from)
			}
		}
		p, err := state.ParametersAt(meter, at)
		if err == nil && !told[p.Statement] {
			err = o.doubt(about, daily.ParametersDoubt, record.SubjectStatement(p.Statement), within)
		}
		if err != nil {
			return err
		}
		at = within.GetUntilUnixNano()
	}
	return nil
}

// doubt adds objections for the doubts about one subject that overlap a span.
func (o *objector) doubt(about daily.Objection, kind daily.ObjectionKind, of string, within *statev1.Span) error {
	doubts, err := state.GetDoubts(o.view, of)
	if err != nil {
		return err
	}
	for _, s := range doubts.GetSpans() {
		if overlap(s, within) == nil {
			continue
		}
		o.object(about, kind, s, newest(o.said[of], daily.Doubted, 0))
	}
	return nil
}

// module adds the objections to a module's results.
func (o *objector) module(algorithm digest.Digest) error {
	value, err := state.GetAlgorithm(o.view, algorithm)
	if err != nil || value == nil {
		return err
	}
	terms, err := approval.ParseAccepted(value.GetApprovalPayload())
	if err != nil {
		return err
	}
	if o.said, err = o.run.said("", algorithm); err != nil {
		return err
	}
	subject := record.SubjectAlgorithm(algorithm)
	about := daily.Objection{Instrument: terms.ModuleName, Version: terms.ModuleVersion, Module: algorithm.String()}
	for i, one := range o.said[subject] {
		if one.kind == daily.ModuleWithdrawn {
			o.object(about, one.kind, &statev1.Span{FromUnixNano: one.from}, &o.said[subject][i])
		}
	}
	for _, s := range value.GetSuspensions() {
		if overlap(s, o.day) != nil {
			by := newest(o.said[subject], daily.ModuleSuspended, s.GetFromUnixNano())
			o.object(about, daily.ModuleSuspended, s, by)
		}
	}
	if until := terms.NotAfterUnix * int64(time.Second); until < o.day.GetUntilUnixNano() {
		o.object(about, daily.ModuleExpired, &statev1.Span{FromUnixNano: until}, nil)
	}
	if at := value.GetSupersededAtUnixNano(); at != 0 && at < o.day.GetUntilUnixNano() {
		o.object(about, daily.ModuleSuperseded, &statev1.Span{FromUnixNano: at},
			newest(o.said[subject], daily.ModuleSuperseded, at))
	}
	return o.doubt(about, daily.ModuleDoubted, subject, o.day)
}

// all adds the objections to the day's modules and returns all objections, the most serious
// first.
func (o *objector) all() ([]daily.Objection, error) {
	for algorithm := range o.modules { // sorted below
		if err := o.module(algorithm); err != nil {
			return nil, err
		}
	}
	rank := func(k daily.ObjectionKind) int { return slices.Index(daily.ObjectionKinds, k) }
	slices.SortStableFunc(o.objected, func(a, b daily.Objection) int {
		return cmp.Or(cmp.Compare(rank(a.Kind), rank(b.Kind)),
			cmp.Compare(a.Meter, b.Meter), cmp.Compare(a.Module, b.Module), cmp.Compare(a.From, b.From))
	})
	return o.objected, nil
}
