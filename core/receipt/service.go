package receipt

// This file finds the objections that follow from a change to a meter or a module. The ledger accepts a capture only
// while both are in service, so such an objection to a capture comes from a later statement. The ledger does not look
// at the period that a measurement covers, so an objection to a period can also come from an earlier one.

import (
	"fmt"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// An outage is a time in which a meter or a module is out of service for one cause, such as a suspension.
type outage struct {
	Span
	since Stated // the statement since which that has been so
}

// outages holds the outages of one cause.
type outages []outage

// update sets the times of the outages after a statement. The statement is responsible for the times that are new.
func (o *outages) update(st Stated, now ...Span) {
	var next outages
	var before []Span
	for _, old := range *o {
		before = append(before, old.Span)
		for _, s := range now {
			if kept := old.And(s); !kept.Empty() {
				next = append(next, outage{kept, old.since})
			}
		}
	}
	for _, s := range now {
		for _, added := range s.without(before...) {
			next = append(next, outage{added, st})
		}
	}
	*o = next
}

func spansOf(list []*statev1.Span) (spans []Span) {
	for _, s := range list {
		spans = append(spans, spanOf(s))
	}
	return spans
}

// onwards returns the times from the given one on. It is empty for 0, which means never.
func onwards(unixNano int64) Span {
	if unixNano == 0 {
		return Span{}
	}
	return Span{unixNano, always.Until}
}

// before returns the indices of the records before a statement.
func before(st Stated) Span { return Span{0, int64(st.Index)} }

// onMeter adds the objections from the statements on the meter, and returns the meter's state after all of them.
func (b *rangeBuilder) onMeter(statements []Stated) (meter *statev1.Meter, err error) {
	var decommissioned, suspended, unverified outages
	for _, st := range statements {
		if meter, err = state.MeterAfter(meter, st.Envelope, st.Index); err != nil {
			return nil, fmt.Errorf("statement at index %d: %w", st.Index, err)
		}
		decommissioned.update(st, onwards(meter.GetDecommissionedAtUnixNano()))
		suspended.update(st, spansOf(meter.GetSuspensions())...)
		unverified.update(st, always.without(spansOf(meter.GetVerifications())...)...)
	}
	for i, cause := range []outages{decommissioned, suspended, unverified} {
		for _, o := range cause {
			r, err := b.meterRange(o.since)
			if err != nil {
				return nil, err
			}
			if r.ID == MeterUnverified { // the ledger never accepted a capture from this time
				r.what = ""
				r.Stated = ""
				r.Text = b.unverifiedText(o.Span)
			} else {
				b.add(r, before(o.since), o.Span)
			}
			if i > 0 { // a period ends with its capture, so a meter cannot be decommissioned only in between
				b.addPeriod(r, always, always, o.Span)
			}
		}
	}
	err = b.bars(statements, meter)
	b.sortFrom(0)
	return meter, err
}

func (b *rangeBuilder) unverifiedText(s Span) string {
	when := "from " + timeText(s.From) + " " + untilText(s)
	if s.From == 0 {
		when = "before " + timeText(s.Until)
	}
	return fmt.Sprintf("meter %s has no verification %s, which concerns the period that this measurement covers", b.meter,
		when)
}

// onModule adds the objections from the statements on the module. They concern only the capture time.
func (b *rangeBuilder) onModule(statements []Stated) (err error) {
	var module *statev1.Algorithm
	var causes [4]outages
	for _, st := range statements {
		if module, err = state.AlgorithmAfter(module, st.Envelope, st.Index); err != nil {
			return fmt.Errorf("statement at index %d: %w", st.Index, err)
		}
		if st.Envelope.PayloadType == record.TypeApproval {
			terms, err := approval.ParseAccepted(st.Envelope.Payload)
			if err != nil {
				return err
			}
			causes[0].update(st, always.without(Span{terms.NotBeforeUnix * second, terms.NotAfterUnix * second})...)
		}
		causes[1].update(st, onwards(module.GetSupersededAtUnixNano()))
		causes[2].update(st, spansOf(module.GetSuspensions())...)
		if module.GetWithdrawn() {
			causes[3].update(st, always)
		}
	}
	first := len(b.ranges)
	for _, cause := range causes {
		for _, o := range cause {
			if o.since.Index == statements[0].Index { // the ledger never accepted a capture from this time
				continue
			}
			r, err := b.moduleRange(o.since)
			if err != nil {
				return err
			}
			b.add(r, before(o.since), o.Span)
		}
	}
	b.sortFrom(first)
	return nil
}

// meterRange describes the objection that a statement raises by taking the meter out of service.
func (b *rangeBuilder) meterRange(st Stated) (Range, error) {
	m, err := DecodeOnMeter(st.Envelope)
	if err != nil {
		return Range{}, err
	}
	const replaced = "the verification that covered the capture was replaced by "
	o := Objection{ID: MeterChanged, Of: b.meter}
	what, from := "the data of meter "+b.meter+" were changed", int64(0)
	// Default for governance, modules, canaries, retention, oversight, MeterParameters, MeterKeyRollover,
	// NationalTable, Doubt: they never take a meter out of service.
	switch m := m.(type) {
	case *recordv1.MeterRegistration:
		o.ID = MeterUnverified
	case *recordv1.Correction:
		o.ID = MeterCorrected
		o.Why = m.GetReason()
		what = "a statement about meter " + b.meter + " was corrected"
	case *recordv1.MeterReverification:
		o.ID = VerificationReplaced
		o.Of = m.GetVerification().GetCertificate()
		o.Why = m.GetReason()
		what = replaced + o.Of
	case *recordv1.MeterStatus:
		from, o.Why = m.GetEffectiveAtUnixNano(), m.GetReason()
		switch m.GetAction() {
		case recordv1.MeterAction_METER_ACTION_SUSPEND:
			o.ID, what = MeterSuspended, "meter "+b.meter+" was suspended"
		case recordv1.MeterAction_METER_ACTION_DECOMMISSION:
			o.ID, what = MeterDecommissioned, "meter "+b.meter+" was decommissioned"
		case recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
			o.ID, what = MeterSealBroken, "the seal of meter "+b.meter+" was reported broken"
			if from != 0 {
				o.From, from = timeText(from), 0
				what = fmt.Sprintf("the seal of meter %s, last seen intact at %s, was reported broken", b.meter, o.From)
			}
		case recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED:
			o.ID, what = MeterKeyCompromised, "the key of meter "+b.meter+" was reported compromised"
		case recordv1.MeterAction_METER_ACTION_VERIFIED:
			o.ID, o.Of = VerificationReplaced, m.GetVerification().GetCertificate()
			what = replaced + o.Of
		}
	}
	return describeRange(st, o, what, from), nil
}

// moduleRange is like meterRange for a statement on the module.
func (b *rangeBuilder) moduleRange(st Stated) (Range, error) {
	o, what := Objection{ID: ModuleValidityChanged, Of: b.moduleName}, "the approval of module "+b.moduleName
	if st.Envelope.PayloadType != record.TypeAlgorithmStatus {
		return describeRange(st, o, what+" was given another validity", 0), nil
	}
	m := new(recordv1.AlgorithmStatus)
	if err := wire.Decode(st.Envelope.Payload, m); err != nil {
		return Range{}, err
	}
	switch o.Why = m.GetReason(); m.GetAction() {
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND:
		o.ID, what = ModuleSuspended, what+" was suspended"
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW:
		o.ID, what = ModuleWithdrawn, what+" was withdrawn"
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE:
		o.ID = ModuleSuperseded
		what = fmt.Sprintf("module %s was superseded by module %s", b.moduleName, shortDigest(m.GetSuccessor()))
	default:
		o.ID, what = ModuleChanged, what+" was changed"
	}
	return describeRange(st, o, what, m.GetEffectiveAtUnixNano()), nil
}

// describeRange returns a range whose text gives the action, its effective time and the time of the statement.
func describeRange(st Stated, o Objection, what string, fromUnixNano int64) Range {
	if fromUnixNano != 0 {
		o.From = timeText(fromUnixNano)
		what += " from " + o.From + ", as stated"
	}
	return Range{Objection: st.objection(o), what: what + " " + st.when()}
}
