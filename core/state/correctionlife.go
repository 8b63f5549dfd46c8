package state

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// correction marks an earlier statement about a meter as wrong and gives the correct content. It erases nothing and
// changes nothing that is certified: the corrected state applies only to later blocks.
//
// The state does not keep a meter's statements, and followers have no records. A correction therefore carries the
// statement that it corrects, with that statement's inclusion proof.
type correction struct{ *recordv1.Correction }

// wrong returns the statement that is being corrected.
func (c correction) wrong() (*envelope.Envelope, headed, error) {
	r, err := record.Parse(c.GetCorrected().GetRecord())
	if err != nil {
		return nil, nil, err
	}
	if r.GetStatement() == nil {
		return nil, nil, reason.New(reason.Malformed, "the record that is corrected is not a statement")
	}
	e := record.ToEnvelope(r.GetStatement())
	m, _ := record.NewMessage(e.PayloadType).(headed)
	// Refuses governance, modules, canaries, retention, oversight, MeterKeyRollover, NationalTable, Correction, Doubt:
	// they give a meter no parameters, status or verification.
	switch e.PayloadType {
	case record.TypeMeterRegistration, record.TypeMeterParameters, record.TypeMeterStatus,
		record.TypeMeterReverification:
	default:
		return nil, nil, reason.New(reason.InvalidStatement,
			"a statement of type %.80q cannot be corrected; only a meter's registration, parameters and status can be "+
				"corrected", e.PayloadType)
	}
	if err := record.Decode(e.Payload, record.MaxBytes, m); err != nil {
		return nil, nil, err
	}
	if got, want := m.GetHeader().GetSubject(), record.SubjectMeter(c.GetMeterId()); got != want {
		return nil, nil, reason.New(reason.Malformed, "the corrected statement is about %.80q, but the correction is "+
			"about %q",
			got, want)
	}
	return e, m, nil
}

// after returns the meter's new state, in which the correction replaces the effect of the statement that it corrects.
func (c correction) after(old *statev1.Meter, _ *link, ref *statev1.StatementRef) (*statev1.Meter, error) {
	// Default for MeterParameters: its version is replaced or dropped.
	// Refuses governance, modules, canaries, retention, oversight, MeterKeyRollover, NationalTable, Correction, Doubt:
	// c.wrong fails for them.
	e, wrong, err := c.wrong()
	if err != nil {
		return nil, err
	}
	value := proto.CloneOf(old)
	value.LastCorrection = ref
	given, gives := wrong.(interface {
		GetVerification() *recordv1.Verification
	})
	status, isStatus := wrong.(*recordv1.MeterStatus)
	_, isReverification := wrong.(*recordv1.MeterReverification)
	switch _, isFirst := wrong.(*recordv1.MeterRegistration); {
	case isReverification && c.GetVerification() == nil:
		return nil, reason.New(reason.InvalidStatement,
			"only the verification of a re-verification can be corrected; to bar the meter again, report its seal broken")
	case len(c.GetParameters()) > 0 && (isStatus || c.GetVerification() != nil):
		return nil, reason.New(reason.InvalidStatement,
			"corrected parameters can only replace parameters; correct a verification in a separate statement")
	case len(c.GetParameters()) > 0: // the newer version already applies; the correction only gives the reason
		return value, c.namesVersion(old, e.Digest())
	case isFirst && c.GetVerification() == nil: // corrects a field that is not in the state, such as the model
		if c.GetReason() == "" {
			return nil, reason.New(reason.InvalidStatement,
				"a correction of a registration needs a verification, parameters, or a text with the correct information")
		}
		return value, nil
	case gives && given.GetVerification() != nil:
		return value, c.correctVerification(value, e.Digest(), given.GetVerification(), ref)
	case c.GetVerification() != nil:
		return nil, reason.New(reason.InvalidStatement, "the corrected statement has no verification")
	}
	if err := undoOnce(value, e.Digest(), ref); err != nil {
		return nil, err
	}
	if isStatus {
		return value, undoStatus(value, status)
	}
	return value, dropVersion(value, e.Digest())
}

// namesVersion checks that the corrected parameters are a version recorded on the ledger.
func (c correction) namesVersion(meter *statev1.Meter, wrong digest.Digest) error {
	if bytes.Equal(c.GetParameters(), wrong[:]) || versionOf(meter, c.GetParameters()) < 0 {
		return reason.New(reason.InvalidStatement, "meter %s has no later parameter change with digest %s; record that "+
			"change first",
			c.GetMeterId(), shortOf(c.GetParameters()))
	}
	return nil
}

func versionOf(meter *statev1.Meter, statement []byte) int {
	return slices.IndexFunc(meter.GetParameters(), func(v *statev1.Version) bool {
		return bytes.Equal(v.GetStatement(), statement)
	})
}

// correctVerification replaces or removes the verification span given by a statement, or by the latest correction
// of that statement.
func (c correction) correctVerification(value *statev1.Meter, statement digest.Digest, v *recordv1.Verification,
	ref *statev1.StatementRef) error {
	was := spanOf(v)
	i := correctedAt(value, statement)
	if i < 0 {
		if i = len(value.Corrected); i >= maxSpans {
			return tooMany()
		}
		value.Corrected = append(value.Corrected, &statev1.Corrected{Statement: statement.Bytes()})
	} else if was = value.Corrected[i].GetVerification(); was == nil {
		return corrected(statement)
	}
	var right *statev1.Span
	if c.GetVerification() != nil {
		right = spanOf(c.GetVerification())
	} else if bytes.Equal(value.GetRegistration(), statement[:]) {
		return reason.New(reason.InvalidStatement, "a meter's first verification cannot be removed; give the correct one")
	}
	var err error
	value.Corrected[i].Verification, value.Corrected[i].Index = right, ref.GetIndex()
	value.Verifications, err = replaceSpan(value.GetVerifications(), was, right)
	return err
}

func correctedAt(meter *statev1.Meter, statement digest.Digest) int {
	return slices.IndexFunc(meter.GetCorrected(), func(k *statev1.Corrected) bool {
		return bytes.Equal(k.GetStatement(), statement[:])
	})
}

func corrected(statement digest.Digest) error {
	return reason.New(reason.InvalidStatement, "statement %s was corrected already and no longer counts",
		statement.Short())
}

func tooMany() error {
	return reason.New(reason.InvalidStatement, "%d statements on the meter were corrected, which is the limit", maxSpans)
}

// undoOnce records that a statement no longer applies.
func undoOnce(value *statev1.Meter, statement digest.Digest, ref *statev1.StatementRef) error {
	if correctedAt(value, statement) >= 0 {
		return corrected(statement)
	}
	if len(value.Corrected) >= maxSpans {
		return tooMany()
	}
	value.Corrected = append(value.Corrected, &statev1.Corrected{Statement: statement.Bytes(), Index: ref.GetIndex()})
	return nil
}

// undoStatus reverses the effect of a status statement. It relies on two facts. A meter is decommissioned only once.
// A meter has at most one uncorrected report of a broken seal since its newest re-verification.
func undoStatus(value *statev1.Meter, m *recordv1.MeterStatus) error {
	spans, at := value.GetSuspensions(), m.GetEffectiveAtUnixNano()
	last := len(spans) - 1
	switch m.GetAction() {
	case recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
		// A report from before a re-verification concerns an earlier seal. Undoing that report must not lift a newer
		// bar.
		if m.GetHeader().GetSequence() > newestReverification(value).GetStatement().GetSequence() {
			value.Barred = value.GetKeyCompromised()
		}
	case recordv1.MeterAction_METER_ACTION_DECOMMISSION:
		value.DecommissionedAtUnixNano = 0
	case recordv1.MeterAction_METER_ACTION_SUSPEND:
		i := slices.IndexFunc(spans, func(s *statev1.Span) bool { return s.GetFromUnixNano() == at })
		if i < 0 {
			return reason.New(reason.InvalidStatement, "no suspension begins at %s", moment(at))
		}
		value.Suspensions = slices.Delete(spans, i, i+1)
	case recordv1.MeterAction_METER_ACTION_RESUME:
		if last < 0 || spans[last].GetUntilUnixNano() != at {
			return reason.New(reason.InvalidStatement, "the newest suspension does not end at %s; correct the later "+
				"statements first",
				moment(at))
		}
		spans[last] = &statev1.Span{FromUnixNano: spans[last].GetFromUnixNano()}
	default:
		return reason.New(reason.InvalidStatement,
			"a report of a compromised key cannot be corrected: re-verify the meter with a new key")
	}
	return nil
}

// dropVersion removes a version of the parameters under which nothing was measured.
func dropVersion(value *statev1.Meter, statement digest.Digest) error {
	i := versionOf(value, statement[:])
	if i < 0 {
		return corrected(statement)
	}
	value.Parameters = slices.Delete(value.Parameters, i, i+1)
	value.DroppedParameters++
	return nil
}
