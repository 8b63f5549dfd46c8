package state

import (
	"bytes"
	"slices"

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
	// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, NationalTable, Doubt:
	// they do not change the state of a registered meter.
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
	// Default for MeterStatus, MeterParameters, MeterKeyRollover, MeterReverification: meterBodyOf has their rules.
	// Refuses governance, modules, canaries, retention, oversight, NationalTable, Doubt:
	// they do not change a meter's state.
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

// meterRegistration puts a meter into service. It is the first statement on the meter, and no later registration
// can overwrite it.
type meterRegistration struct{ *recordv1.MeterRegistration }

// first returns the meter's state after its registration.
func (m meterRegistration) first(st *link, ref *statev1.StatementRef) *statev1.Meter {
	return &statev1.Meter{
		Last: ref, Statements: []uint64{ref.GetIndex()},
		Registration: st.digest.Bytes(), RegistrationPayload: st.envelope.Payload, RegistrationIndex: ref.GetIndex(),
		Keys:          []*statev1.MeterKey{{Key: m.GetKey(), FirstCounter: m.GetFirstCounter(), Index: ref.GetIndex()}},
		TlsSpki:       m.GetTlsSpki(),
		Verifications: []*statev1.Span{spanOf(m.GetVerification())},
	}
}

func spanOf(v *recordv1.Verification) *statev1.Span {
	return &statev1.Span{FromUnixNano: v.GetValidFromUnixNano(), UntilUnixNano: v.GetValidUntilUnixNano()}
}

// meterStatus changes the standing of a meter.
type meterStatus struct{ *recordv1.MeterStatus }

func (m meterStatus) after(old *statev1.Meter, _ *link, ref *statev1.StatementRef) (*statev1.Meter, error) {
	value, err := next(old, ref), error(nil)
	// A barred or decommissioned meter accepts a new status only if that status adds a different reason for the meter
	// to be out of service.
	ended := isEnded(old)
	switch action := m.GetAction(); action {
	case recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
		ended, value.Barred = old.GetBarred(), true
	case recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED:
		// Correcting the report of a broken seal must not also lift this bar.
		ended = old.GetKeyCompromised()
		value.Barred = true
		value.KeyCompromised = old.GetBarred()
	case recordv1.MeterAction_METER_ACTION_DECOMMISSION:
		ended, value.DecommissionedAtUnixNano = old.GetDecommissionedAtUnixNano() != 0, m.GetEffectiveAtUnixNano()
	case recordv1.MeterAction_METER_ACTION_SUSPEND:
		value.Suspensions, err = suspend(old.GetSuspensions(), m.GetEffectiveAtUnixNano())
	case recordv1.MeterAction_METER_ACTION_RESUME:
		value.Suspensions, err = resume(old.GetSuspensions(), m.GetEffectiveAtUnixNano())
	case recordv1.MeterAction_METER_ACTION_VERIFIED:
		value.Verifications, err = replaceFrom(old.GetVerifications(), spanOf(m.GetVerification()))
	}
	if ended {
		return nil, outOfService(m.GetMeterId(), old)
	}
	return value, err
}

// meterKeyRollover gives a meter a new key from a given counter onwards (rule S3).
type meterKeyRollover struct{ *recordv1.MeterKeyRollover }

func (m meterKeyRollover) after(old *statev1.Meter, _ *link, ref *statev1.StatementRef) (*statev1.Meter, error) {
	last := old.GetKeys()[len(old.GetKeys())-1]
	switch {
	case isEnded(old):
		return nil, outOfService(m.GetMeterId(), old)
	case m.GetFirstCounter() <= last.GetFirstCounter():
		return nil, invalid("new key from counter %d, but the current key starts at %d", m.GetFirstCounter(),
			last.GetFirstCounter())
	}
	value := next(old, ref)
	if err := addKey(value, m, ref); err != nil {
		return nil, err
	}
	return value, nil
}

// newKey is a statement that gives a meter a new key.
type newKey interface {
	GetMeterId() string
	GetKey() []byte
	GetFirstCounter() uint64
	GetTlsSpki() []byte
}

// addKey appends a key, which the meter must not have had before.
func addKey(value *statev1.Meter, m newKey, ref *statev1.StatementRef) error {
	if len(value.GetKeys()) > MaxRollovers {
		return reason.New(reason.InvalidStatement, "meter %s already had %d rollovers, which is the limit", m.GetMeterId(),
			MaxRollovers)
	}
	for _, k := range value.GetKeys() {
		if bytes.Equal(k.GetKey(), m.GetKey()) {
			return reason.New(reason.KeyInUse, "meter %s had this key before", m.GetMeterId())
		}
	}
	value.Keys = append(value.Keys, &statev1.MeterKey{Key: m.GetKey(), FirstCounter: m.GetFirstCounter(),
		Index: ref.GetIndex()})
	value.TlsSpki = m.GetTlsSpki()
	return nil
}

const maxVersions = 64 // parameter versions per meter after its registration; the state keeps each message

// meterParameters is a new version of a meter's parameters. The capture time determines which version applies (rule
// S2).
type meterParameters struct{ *recordv1.MeterParameters }

func (m meterParameters) after(old *statev1.Meter, st *link, ref *statev1.StatementRef) (*statev1.Meter, error) {
	id := m.GetMeterId()
	from := m.GetEffectiveAtUnixNano()
	versions := old.GetParameters()
	switch count := len(versions); {
	case isEnded(old):
		return nil, outOfService(id, old)
	case m.GetVersion() != NextVersion(old):
		return nil, invalid("version %d of the parameters of meter %s, but the next is %d",
			m.GetVersion(), id, NextVersion(old))
	case count >= maxVersions:
		return nil, invalid("meter %s already has %d versions of its parameters after the registration, which is the limit",
			id, count)
	case count > 0 && from <= versions[count-1].GetFromUnixNano():
		return nil, overlapping("version %d is effective from %s, but the previous version is effective from %s; want "+
			"a later time",
			m.GetVersion(),
			moment(from), moment(versions[count-1].GetFromUnixNano()))
	}
	value := next(old, ref)
	value.Parameters = append(value.Parameters, &statev1.Version{
		FromUnixNano: from, Statement: st.digest.Bytes(), Payload: st.envelope.Payload, Index: ref.GetIndex(),
	})
	return value, nil
}

// NextVersion returns the number of a meter's next version of parameters. The numbers of versions that a correction
// dropped are not reused.
func NextVersion(meter *statev1.Meter) uint32 {
	return uint32(len(meter.GetParameters())) + meter.GetDroppedParameters() + 2 // the registration is version 1
}

// reverificationSince is the first record version in which a barred meter can return to service, and in which the
// report of a broken seal can state when the seal was last seen intact.
const reverificationSince = 5

// meterReverification returns a barred meter to service under a new seal (rule S9).
type meterReverification struct{ *recordv1.MeterReverification }

func (m meterReverification) hasKey() bool { return len(m.GetKey()) > 0 }

// The method does not know the statement's block, so the apply method adds the block's height and time.
func (m meterReverification) after(old *statev1.Meter, st *link, ref *statev1.StatementRef) (*statev1.Meter, error) {
	id, from := m.GetMeterId(), m.GetVerification().GetValidFromUnixNano()
	if old.GetDecommissionedAtUnixNano() != 0 {
		return nil, outOfService(id, old)
	}
	if !old.GetBarred() {
		return nil, reason.New(reason.InvalidStatement,
			"meter %s is not barred; report its broken seal first, or record an ordinary verification", id)
	}
	if err := m.checkSeal(old); err != nil {
		return nil, err
	}
	value := next(old, ref)
	r := &statev1.Reverification{Statement: ref, FromUnixNano: from, Seal: m.GetSeal(),
		LowestCounter: max(m.GetFirstCounter(), newestReverification(old).GetLowestCounter())}
	var err error
	if m.hasKey() {
		err = addKey(value, m, ref)
	} else {
		err = m.checkKeptKey(old, st)
	}
	if err != nil {
		return nil, err
	}
	if value.Verifications, err = replaceFrom(old.GetVerifications(), spanOf(m.GetVerification())); err != nil {
		return nil, err
	}
	value.Barred, value.KeyCompromised = false, false
	value.Reverifications = append(value.Reverifications, r)
	return value, nil
}

// checkSeal refuses a new seal that has the same number as the seal being replaced, or as the seal of an earlier
// re-verification.
func (m meterReverification) checkSeal(old *statev1.Meter) error {
	inForce, err := ParametersAt(old, m.GetVerification().GetValidFromUnixNano())
	if err != nil {
		return err
	}
	if inForce.Seal == m.GetSeal() || slices.ContainsFunc(old.GetReverifications(),
		func(r *statev1.Reverification) bool { return r.GetSeal() == m.GetSeal() }) {
		return reason.New(reason.InvalidStatement, "meter %s had seal %q before; give the number of the new seal",
			m.GetMeterId(), m.GetSeal())
	}
	return nil
}

// checkKeptKey refuses to keep a key that was reported compromised. The state does not record which kind of report
// barred a meter, so the statement includes the reports. Their digests link them to the statement's predecessor.
func (m meterReverification) checkKeptKey(old *statev1.Meter, st *link) error {
	compromised := reason.New(reason.InvalidStatement,
		"the key of meter %s was reported compromised; the re-verification must give a new key", m.GetMeterId())
	if old.GetKeyCompromised() {
		return compromised
	}
	want, status := st.predecessor[:], new(recordv1.MeterStatus)
	for _, payload := range slices.Backward(m.GetReports()) {
		if got := record.StatementDigest(record.TypeMeterStatus, payload); !bytes.Equal(got[:], want) {
			return reason.New(reason.InvalidStatement, "a report is statement %s, but the chain of meter %s has %s there",
				got.Short(), m.GetMeterId(), shortOf(want))
		}
		status = new(recordv1.MeterStatus)
		if err := record.Decode(payload, record.MaxBytes, status); err != nil {
			return err
		}
		if status.GetAction() == recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED {
			return compromised
		}
		want = status.GetHeader().GetPredecessor()
	}
	if status.GetAction() != recordv1.MeterAction_METER_ACTION_SEAL_BROKEN {
		return reason.New(reason.InvalidStatement,
			"a re-verification that keeps the key of meter %s must carry the report of its broken seal", m.GetMeterId())
	}
	return nil
}

// newestReverification returns the meter's last re-verification, or nil.
func newestReverification(meter *statev1.Meter) *statev1.Reverification {
	all := meter.GetReverifications()
	if len(all) == 0 {
		return nil
	}
	return all[len(all)-1]
}
