package intentions

import (
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file suspends, resumes and verifies the meter.

func (e *examiner) suspended() bool {
	suspended, _ := e.statuses.at(now())
	return suspended
}

// draftStatus drafts a status that begins now. Each verification outlasts the history, and is shorter than the last.
func (e *examiner) draftStatus(kind string) (*drafting.Draft, error) {
	e.log("draft a %s", kind)
	change := map[string]string{toSuspend: "suspend", toResume: "resume", toVerify: "verified"}[kind]
	s := drafting.MeterStatus{Meter: meterID, Change: change, Reason: e.raise(doubt{}).reason}
	if kind == toVerify {
		days := 300 - len(e.statuses)
		s.Certificate = drafting.Certificate{Number: s.Reason, FromUnixNano: now(),
			UntilUnixNano: now() + int64(days)*int64(24*time.Hour)}
	}
	return e.desk.DraftMeterStatus(e.TB.Context(), s)
}

func (e *examiner) decideStatus(kind string) {
	draft, err := e.draftStatus(kind)
	e.must(err)
	e.must(e.submit(draft, e.truth))
}

// resumeAtOnce ends a suspension without a call to the network, so that no colleague can intervene.
func (e *examiner) resumeAtOnce() {
	e.log("resume")
	e.wait(time.Second)
	e.Accept(e.Sign(&recordv1.MeterStatus{Header: e.Header(record.SubjectMeter(meterID)), MeterId: meterID,
		Action: recordv1.MeterAction_METER_ACTION_RESUME, EffectiveAtUnixNano: now()}, keys[responsibleBody]))
	e.statuses = append(e.statuses, status{kind: toResume, from: now()})
	e.wait(time.Second)
}

// noteStatus adds a statement to the model if it is a status of the meter.
func (e *examiner) noteStatus(recorded *envelope.Envelope) {
	message, err := statement.Decode(recorded)
	e.must(err)
	m, ok := message.(*recordv1.MeterStatus)
	if !ok || m.GetMeterId() != meterID {
		return
	}
	if m.GetEffectiveAtUnixNano() > now() {
		e.TB.Fatalf("the status begins only at %s", notation.Second(m.GetEffectiveAtUnixNano()))
	}
	switch m.GetAction() {
	case recordv1.MeterAction_METER_ACTION_SUSPEND:
		e.statuses = append(e.statuses, status{kind: toSuspend, from: m.GetEffectiveAtUnixNano()})
	case recordv1.MeterAction_METER_ACTION_RESUME:
		e.statuses = append(e.statuses, status{kind: toResume, from: m.GetEffectiveAtUnixNano()})
	case recordv1.MeterAction_METER_ACTION_VERIFIED:
		e.noteVerification(m.GetVerification())
	default: // a bar lasts only until the reseal that follows it
	}
}

func (e *examiner) noteVerification(v *recordv1.Verification) {
	e.statuses = append(e.statuses, status{toVerify, v.GetValidFromUnixNano(), v.GetValidUntilUnixNano()})
}

// checkStatuses compares the ledger with the model just before and on the beginning and the end of each status.
func (e *examiner) checkStatuses() {
	meter := e.meter()
	for _, s := range e.statuses {
		for _, at := range []int64{s.from - 1, s.from, s.until - 1, s.until} {
			suspended, verified := e.statuses.at(at)
			if state.Covers(meter.GetSuspensions(), at) != suspended ||
				state.Covers(meter.GetVerifications(), at) != verified {
				e.TB.Fatalf("at %s the ledger does not have suspended %t and verified %t", notation.Moment(at), suspended,
					verified)
			}
		}
	}
}

// checkRedraftedStatus checks the result of a redraft after another decision, which its drafter had not seen.
func (e *examiner) checkRedraftedStatus(refusal error, redrafted, meanwhile string) {
	if undoes(redrafted, meanwhile) && refusal == nil {
		e.TB.Fatalf("the redrafted %s undoes a %s", redrafted, meanwhile)
	}
	if redrafted == toSuspend && meanwhile != toSuspend && refusal != nil {
		e.TB.Fatalf("a suspension cannot be redrafted after a %s: %v", meanwhile, refusal)
	}
}
