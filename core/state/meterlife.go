package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// MaxRollovers is the maximum number of keys that a meter can have, not counting the first. The limit ensures that a
// bundle can hold all of them.
const MaxRollovers = 64

// MeterStanding is the status of a meter with respect to a capture.
type MeterStanding string

// The standings of a meter. MeterBarred applies regardless of the capture time and takes precedence. The others are
// evaluated as of the capture time (rule S2).
const (
	MeterInService      MeterStanding = "in service"
	MeterBarred         MeterStanding = "barred" // broken seal or compromised key
	MeterDecommissioned MeterStanding = "decommissioned"
	MeterSuspended      MeterStanding = "suspended"
	MeterUnverified     MeterStanding = "out of verification"
)

// MeterStandingAt returns the standing of a meter for a capture. It is the only implementation of this decision,
// used both by the transition and by code that displays a meter's standing.
func MeterStandingAt(meter *statev1.Meter, capturedAtUnixNano int64) MeterStanding {
	ended := meter.GetDecommissionedAtUnixNano()
	switch {
	case meter.GetBarred():
		return MeterBarred
	case ended != 0 && capturedAtUnixNano >= ended:
		return MeterDecommissioned
	case Covers(meter.GetSuspensions(), capturedAtUnixNano):
		return MeterSuspended
	case !Covers(meter.GetVerifications(), capturedAtUnixNano):
		return MeterUnverified
	}
	return MeterInService
}

// meterBody is a statement that changes a meter. Its method (after) returns the meter's new state, or the reason to
// refuse the statement. It considers only the statements on that meter.
type meterBody interface {
	after(old *statev1.Meter, st *link, ref *statev1.StatementRef) (*statev1.Meter, error)
}

// meterBodyOf returns the rules for a statement that changes a registered meter, or nil for any other content.
func meterBodyOf(content any) meterBody {
	switch m := content.(type) {
	case *recordv1.MeterStatus:
		return meterStatus{m}
	case *recordv1.MeterParameters:
		return meterParameters{m}
	case *recordv1.MeterKeyRollover:
		return meterKeyRollover{m}
	case *recordv1.MeterReverification:
		return meterReverification{m}
	case *recordv1.Correction:
		return correction{m}
	}
	return nil
}

// changeMeter applies the statement to the meter and writes the result.
func (b *Block) changeMeter(id string, body meterBody, st *statement, ref *statev1.StatementRef) error {
	old, err := b.meter(id)
	if err != nil {
		return err
	}
	if old == nil {
		return unknownMeter(id)
	}
	value, err := body.after(old, st.link, ref)
	if err != nil {
		return err
	}
	b.putMeter(id, value)
	return nil
}

// next returns a copy of the meter with ref recorded as its newest statement.
func next(old *statev1.Meter, ref *statev1.StatementRef) *statev1.Meter {
	value := proto.CloneOf(old)
	value.Last, value.Statements = ref, append(value.Statements, ref.GetIndex())
	return value
}

func isEnded(meter *statev1.Meter) bool {
	return meter.GetBarred() || meter.GetDecommissionedAtUnixNano() != 0
}

// outOfService refuses a statement on a meter that is barred or decommissioned.
func outOfService(id string, meter *statev1.Meter) error {
	if meter.GetDecommissionedAtUnixNano() != 0 {
		return reason.New(reason.InvalidStatement, "meter %s is decommissioned", id)
	}
	return reason.New(reason.InvalidStatement,
		"meter %s is barred by a broken seal or a compromised key; it needs a re-verification first (record version %d)", id,
		reverificationSince)
}

// MeterAfter returns the state of a meter after its next statement, as the transition computes it. The old state is
// nil before the registration.
//
// It is for callers that have a meter's statements, including corrections, but not the ledger. It checks that the
// statement is the next in the meter's chain (rule S4) and is consistent with the earlier ones. It does not check
// signatures or anything that depends on other state (approvals, counters, other keys); the ledger has done that.
// Errors are *reason.Error.
func MeterAfter(old *statev1.Meter, e *envelope.Envelope, index uint64) (*statev1.Meter, error) {
	m, ok := record.NewMessage(e.PayloadType).(headed)
	if !ok {
		return nil, reason.New(reason.Malformed, "%q is not a statement about a meter", e.PayloadType)
	}
	st := &link{envelope: e, digest: e.Digest()}
	if err := st.decode(e.Payload, m); err != nil {
		return nil, err
	}
	last := old.GetLast()
	if _, corrects := m.(*recordv1.Correction); corrects {
		last = old.GetLastCorrection() // corrections form a separate chain
	}
	if err := st.follows(last); err != nil {
		return nil, err
	}
	if registration, ok := m.(*recordv1.MeterRegistration); ok && old == nil {
		return meterRegistration{registration}.first(st, st.ref(index)), nil
	}
	if body := meterBodyOf(m); body != nil && old != nil {
		return body.after(old, st, st.ref(index))
	}
	return nil, reason.New(reason.WrongPlace,
		"statement %d on %s is of type %q; a meter's first statement, and only the first, must be its registration",
		st.sequence, st.subject, e.PayloadType)
}
