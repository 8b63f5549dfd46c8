package objections

// This file answers questions about times, for callers that do not have the measurements.

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// A Period is a span of capture times in which all of a meter's measurements have the same assessment.
type Period struct {
	receipt.Span
	// Assessment applies to a real measurement that has a value and was delivered immediately. It is nil if the ledger
	// accepts no measurement from this period.
	Assessment *receipt.Assessment
	// Standing is set if there is no assessment. The value "in service" means that the module, not the meter, is the
	// reason why no measurement is accepted.
	Standing state.MeterStanding
}

// Periods assesses the captures that a meter may have made in a span. x must have all statements on the meter and on
// the modules that it used then, up to a block time. It omits the objections that depend on a counter.
func (x *Index) Periods(id string, span receipt.Span, blockTime int64) (list []Period, err error) {
	meter, err := x.Meter(id)
	if err != nil {
		return nil, err
	}
	versions, err := VersionsDuring(meter, span)
	if err != nil {
		return nil, err
	}
	equivocations := x.Equivocations.list(id)
	for _, v := range versions {
		set, err := x.Set(id, v.Module)
		if err != nil {
			return nil, err
		}
		all := slices.Concat(x.OnMeter(id), x.module(v.Module).chain)
		slices.SortFunc(all, byIndex)
		var recorded []int64
		for _, st := range all {
			recorded = append(recorded, st.BlockTimeUnixNano, recordedBy(st))
		}
		for _, e := range equivocations {
			recorded = append(recorded, e.BlockTimeUnixNano)
		}
		for _, part := range cut(v.Span, x.meter(id).times, x.module(v.Module).times, recorded) {
			index, standing, err := acceptedAt(all, part.From)
			if err != nil {
				return nil, err
			}
			p := Period{Span: part, Standing: standing}
			if index > 0 {
				index = max(index, indexAfter(equivocations, part.From))
				p.Standing = ""
				p.Assessment = new(assess(set.To(receipt.Case{Index: index, Captured: part.From}), Kind{}, blockTime))
			}
			if n := len(list) - 1; n >= 0 && list[n].Standing == p.Standing &&
				reflect.DeepEqual(list[n].Assessment, p.Assessment) {
				list[n].Until = p.Until
			} else {
				list = append(list, p)
			}
		}
	}
	return list, nil
}

// indexAfter returns the index after the last equivocation that may have been recorded before a capture, or 0.
func indexAfter(equivocations []receipt.Equivocation, captured int64) uint64 {
	for _, e := range slices.Backward(equivocations) {
		if e.BlockTimeUnixNano <= captured {
			return e.Index + 1
		}
	}
	return 0
}

// A Version is a span of capture times in which one version of a meter's parameters is in force.
type Version struct {
	receipt.Span
	Statement, Module digest.Digest
}

// VersionsDuring returns the versions of a meter's parameters that are in force at some time in a span.
func VersionsDuring(meter *statev1.Meter, span receipt.Span) (list []Version, err error) {
	var starts []int64
	for _, v := range meter.GetParameters() {
		starts = append(starts, v.GetFromUnixNano())
	}
	for _, part := range cut(span, starts) {
		p, err := state.ParametersAt(meter, part.From)
		if err != nil {
			return nil, err
		}
		list = append(list, Version{part, p.Statement, p.Algorithm})
	}
	return list, nil
}

// acceptedAt returns the first index in the log at which the ledger would have accepted a capture. If there is none,
// it returns 0 and the meter's standing at the capture. The given list holds the statements on the meter and the
// module, in order and without the doubts.
func acceptedAt(all []receipt.Stated, captured int64) (index uint64, standing state.MeterStanding, err error) {
	var meter *statev1.Meter
	var module *statev1.Algorithm
	for i, st := range all {
		wasBarred := meter.GetBarred()
		// Default for meters: they change the meter's state.
		// Refuses governance, canaries, retention, oversight, NationalTable, Doubt: state.MeterAfter fails for them.
		if kind := st.Envelope.PayloadType; kind == record.TypeApproval || kind == record.TypeAlgorithmStatus {
			module, err = state.AlgorithmAfter(module, st.Envelope, st.Index)
		} else {
			meter, err = state.MeterAfter(meter, st.Envelope, st.Index)
		}
		if err != nil {
			return 0, "", err
		}
		if wasBarred && !meter.GetBarred() && st.Envelope.PayloadType != record.TypeCorrection &&
			st.BlockTimeUnixNano > captured {
			break // a re-verification admits no earlier capture
		}
		if meter == nil || module == nil || i+1 < len(all) && recordedBy(all[i+1]) <= captured {
			continue
		}
		terms, err := approval.ParseAccepted(module.GetApprovalPayload())
		if err != nil {
			return 0, "", err
		}
		now := state.MeterStandingAt(meter, captured)
		if now == state.MeterInService && state.AlgorithmStanding(module, terms, captured) == state.InForce {
			return st.Index + 1, now, nil
		}
		standing = cmp.Or(standing, now)
	}
	return 0, cmp.Or(standing, state.MeterUnverified), nil
}

// recordedBy returns a time at which a statement was certainly on the ledger. Block times are rounded down to seconds.
func recordedBy(st receipt.Stated) int64 { return st.BlockTimeUnixNano + second }

// A Filter uses only the register to rule out objections, so that a caller needs the statements of few meters.
type Filter struct {
	Doubts map[string]*statev1.Doubts // all doubts, by subject
	// Module returns a module's entry in the register, and its approval.
	Module func(digest.Digest) (*statev1.Algorithm, *approval.Approval, error)
}

// MayObject returns false only if no statement can contest or correct the measurements of a meter in a span. The span
// must include their periods, if they have any. Canary tests and equivocations are not considered.
func (f Filter) MayObject(id string, meter *statev1.Meter, span receipt.Span, periods bool) (bool, error) {
	last := span.Until - 1
	overlaps := func(s *statev1.Span) bool {
		return s.GetFromUnixNano() <= last && (s.GetUntilUnixNano() == 0 || s.GetUntilUnixNano() > span.From)
	}
	unverified := span.From // the first time without a verification
	for _, v := range meter.GetVerifications() {
		if v.GetFromUnixNano() <= unverified {
			unverified = max(unverified, v.GetUntilUnixNano())
		}
	}
	// A meter's clock may be ahead of the block that has a re-verification.
	later := func(v *statev1.Reverification) bool { return v.GetFromUnixNano() > span.From-86_400*second }
	changed := len(meter.GetStatements()) > 1 || meter.GetLastCorrection() != nil
	if (changed || periods) && (state.MeterStandingAt(meter, last) != state.MeterInService || unverified <= last ||
		slices.ContainsFunc(meter.GetSuspensions(), overlaps) || slices.ContainsFunc(meter.GetReverifications(), later)) {
		return true, nil
	}
	if meter.GetLastCorrection() != nil && (len(meter.GetParameters()) > 0 || meter.GetDroppedParameters() > 0) {
		return true, nil // the state does not record which parameters a correction names
	}
	versions, err := VersionsDuring(meter, span)
	if err != nil {
		return false, err
	}
	subjects := []string{record.SubjectMeter(id), record.SubjectStatement(digest.Digest(meter.GetRegistration()))}
	for _, v := range versions {
		module, terms, err := f.Module(v.Module)
		if err != nil {
			return false, err
		}
		if module.GetLast().GetSequence() > 1 && (state.AlgorithmStanding(module, terms, span.From) != state.InForce ||
			state.AlgorithmStanding(module, terms, last) != state.InForce ||
			slices.ContainsFunc(module.GetSuspensions(), overlaps)) {
			return true, nil
		}
		subjects = append(subjects, record.SubjectAlgorithm(v.Module))
	}
	// The state has the digests of only a meter's first and last statement. If there are more, assume that a doubt
	// about any statement may concern the meter.
	subjects = append(subjects, record.SubjectStatement(digest.Digest(meter.GetLast().GetDigest())))
	if len(meter.GetStatements()) > 2 {
		for about := range f.Doubts {
			if strings.HasPrefix(about, "statement/") {
				subjects = append(subjects, about)
			}
		}
	}
	return slices.ContainsFunc(subjects, func(about string) bool {
		return slices.ContainsFunc(f.Doubts[about].GetSpans(), overlaps)
	}), nil
}
