package batch

import (
	"fmt"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file applies the rule of merge.go to statuses, verifications and responsibilities. Each sets one aspect of its
// subject, and conflicts with a statement that has changed that aspect since the draft. A status that only takes its
// subject out of service has no conflict.

// A decision is what a draft does to one aspect of its subject.
type decision struct {
	aspect  string
	drafted string
	// stateAfter describes the aspect after a part of the subject's history, in the same form as drafted.
	stateAfter func([]receipt.Stated) (string, error)
}

// check returns a conflict if the aspect has changed since the draft, even if it has changed back. It returns
// errDecided if the change is that of the draft.
func (d decision) check(l lineage) error {
	var states []string
	for n := l.least; n <= len(l.stated); n++ {
		text, err := d.stateAfter(l.stated[:n])
		if err != nil {
			return err
		}
		states = append(states, text)
	}
	states = slices.Compact(states)
	recorded := states[len(states)-1]
	switch {
	case len(states) == 1:
		return nil
	case recorded == d.drafted:
		return errDecided
	}
	return errConflicts(conflict{field: d.aspect, ancestor: states[0], recorded: recorded, drafted: d.drafted})
}

// checkMeterStatus refuses a resumption or a verification that would undo a statement that its drafter never saw.
func (a *Again) checkMeterStatus(m *recordv1.MeterStatus, h *recordv1.StatementHeader) error {
	meter, err := state.GetMeter(a.Ledger, m.GetMeterId())
	if err != nil || meter == nil {
		return err
	}
	var d decision
	switch m.GetAction() {
	case recordv1.MeterAction_METER_ACTION_SUSPEND:
		if suspendedFrom(meter.GetSuspensions(), m.GetEffectiveAtUnixNano()) {
			return errDecided
		}
		a.postponeSuspension(m, meter.GetSuspensions())
		return nil
	case recordv1.MeterAction_METER_ACTION_RESUME:
		d = decision{"suspension", resumedText(m.GetEffectiveAtUnixNano()), meterSuspension}
	case recordv1.MeterAction_METER_ACTION_VERIFIED:
		spans := meter.GetVerifications()
		if m.GetVerification().GetValidFromUnixNano() >= spans[len(spans)-1].GetUntilUnixNano() {
			return nil // it shortens no other verification
		}
		d = decision{"verification", verificationText(m.GetVerification()), newestVerification}
	default:
		return nil
	}
	if onlyParametersSince(meter, h.GetSequence()) {
		return nil
	}
	l, err := a.lineageOf(h, record.SubjectCorrection(m.GetMeterId()))
	if err != nil {
		return err
	}
	return d.check(l)
}

// postponeSuspension moves a suspension to the end of an earlier one, because the ledger refuses an overlap. It keeps a
// time that the user gave for the redraft.
func (a *Again) postponeSuspension(m *recordv1.MeterStatus, earlier []*statev1.Span) {
	if a.AtUnixNano != 0 || len(earlier) == 0 {
		return
	}
	if resumed := earlier[len(earlier)-1].GetUntilUnixNano(); resumed > m.GetEffectiveAtUnixNano() {
		m.EffectiveAtUnixNano = resumed
		a.remark("%s: the suspension begins on %s, when an earlier one ends", record.SubjectMeter(m.GetMeterId()),
			notation.Second(resumed))
	}
}

// onlyParametersSince reports whether a meter has had nothing but new parameters from the statement with a sequence
// number on, and no correction since the statement before it.
func onlyParametersSince(meter *statev1.Meter, sequence uint64) bool {
	indexes := meter.GetStatements()
	if sequence < 2 || sequence-1 > uint64(len(indexes)) {
		return false
	}
	for _, index := range indexes[sequence-1:] {
		if !slices.ContainsFunc(meter.GetParameters(), func(v *statev1.Version) bool { return v.GetIndex() == index }) {
			return false
		}
	}
	return meter.GetLastCorrection().GetIndex() < indexes[sequence-2]
}

// checkModuleStatus refuses a resumption or a supersession that would undo a statement that its drafter never saw.
func (a *Again) checkModuleStatus(m *recordv1.AlgorithmStatus, h *recordv1.StatementHeader) error {
	sum, err := record.Digest32("algorithm", m.GetAlgorithm())
	if err != nil {
		return err
	}
	module, err := state.GetAlgorithm(a.Ledger, sum)
	if err != nil || module == nil {
		return err
	}
	terms, err := approval.ParseAccepted(module.GetApprovalPayload())
	if err != nil {
		return err
	}
	last := module.GetLast().GetSequence()
	onlyRenewed := last == h.GetSequence() && last == terms.Sequence
	if last < h.GetSequence() || onlyRenewed {
		return nil
	}

	var d decision
	at := m.GetEffectiveAtUnixNano()
	switch m.GetAction() {
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND:
		if suspendedFrom(module.GetSuspensions(), at) { // the ledger would postpone that suspension
			return errDecided
		}
		return nil
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME:
		d = decision{"suspension", resumedText(at), moduleState(func(module *statev1.Algorithm) string {
			return suspensionText(module.GetSuspensions())
		})}
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE:
		d = decision{"successor", successorText(m.GetSuccessor(), at), moduleState(func(module *statev1.Algorithm) string {
			return successorText(module.GetSuccessor(), module.GetSupersededAtUnixNano())
		})}
	default:
		return nil
	}
	l, err := a.lineageOf(h)
	if err != nil {
		return err
	}
	return d.check(l)
}

// checkResponsibility refuses a claim or a transfer that was overtaken by one to another body.
func (a *Again) checkResponsibility(m *recordv1.Responsibility, h *recordv1.StatementHeader) error {
	l, err := a.lineageOf(h)
	if err != nil {
		return err
	}
	return decision{"transfer", "to " + m.GetNotifiedBody(), newestTransfer}.check(l)
}

func newestTransfer(stated []receipt.Stated) (string, error) {
	if len(stated) == 0 {
		return absent, nil
	}
	m := new(recordv1.Responsibility)
	err := record.Decode(stated[len(stated)-1].Envelope.Payload, record.MaxBytes, m)
	return "to " + m.GetNotifiedBody(), err
}

// suspendedFrom reports whether a suspension without an end has begun by a time.
func suspendedFrom(spans []*statev1.Span, unixNano int64) bool {
	return state.Covers(spans, math.MaxInt64) && spans[len(spans)-1].GetFromUnixNano() <= unixNano
}

func meterSuspension(stated []receipt.Stated) (_ string, err error) {
	var meter *statev1.Meter
	for _, st := range stated {
		if meter, err = state.MeterAfter(meter, st.Envelope, st.Index); err != nil {
			return "", err
		}
	}
	return suspensionText(meter.GetSuspensions()), nil
}

// moduleState returns a decision's stateAfter for an aspect of a module.
func moduleState(describe func(*statev1.Algorithm) string) func([]receipt.Stated) (string, error) {
	return func(stated []receipt.Stated) (_ string, err error) {
		var module *statev1.Algorithm
		for _, st := range stated {
			if module, err = state.AlgorithmAfter(module, st.Envelope, st.Index); err != nil {
				return "", err
			}
		}
		return describe(module), nil
	}
}

// newestVerification describes a meter's last verification that was not cancelled, as corrected.
func newestVerification(stated []receipt.Stated) (string, error) {
	given := make(map[uint64]*recordv1.Verification) // by the index of the statement
	for _, st := range stated {
		m, err := statement.Decode(st.Envelope)
		if err != nil {
			return "", err
		}
		if c, ok := m.(*recordv1.Correction); ok {
			// The registration's verification cannot be cancelled: such a correction is about another of its fields.
			if index := c.GetCorrected().GetIndex(); c.GetVerification() != nil || index != stated[0].Index {
				given[index] = c.GetVerification()
			}
		} else if v, ok := m.(interface{ GetVerification() *recordv1.Verification }); ok {
			given[st.Index] = v.GetVerification()
		}
	}
	for _, st := range slices.Backward(stated) {
		if v := given[st.Index]; v != nil {
			return verificationText(v), nil
		}
	}
	return absent, nil
}

func verificationText(v *recordv1.Verification) string {
	return fmt.Sprintf("certificate %q from %s until %s", v.GetCertificate(), notation.Moment(v.GetValidFromUnixNano()),
		notation.Moment(v.GetValidUntilUnixNano()))
}

// suspensionText describes the newest suspension.
func suspensionText(spans []*statev1.Span) string {
	if len(spans) == 0 {
		return absent
	}
	last := spans[len(spans)-1]
	if last.GetUntilUnixNano() != 0 {
		return resumedText(last.GetUntilUnixNano())
	}
	return "suspended from " + notation.Moment(last.GetFromUnixNano())
}

func resumedText(unixNano int64) string { return "resumed at " + notation.Moment(unixNano) }

func successorText(successor []byte, unixNano int64) string {
	if len(successor) == 0 {
		return absent
	}
	return fmt.Sprintf("module %x from %s", successor, notation.Moment(unixNano))
}
