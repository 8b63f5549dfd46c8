package state

import (
	"math"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

const (
	maxMeterText = 128     // maximum length in bytes of a model, certificate, seal or site
	maxCounter   = 1 << 62 // small enough that arithmetic on counters never overflows
)

// singleChannelSince is the first record version whose meters may have one channel.
const singleChannelSince = 4

func (m meterRegistration) allowedSince() uint32 {
	if m.GetChannels() == 1 {
		return singleChannelSince
	}
	return 1
}

func (m meterRegistration) check(st *link) error {
	if err := checkMeter(st, m.GetMeterId(), m.GetTlsSpki()); err != nil {
		return err
	}
	switch {
	case st.sequence != 1:
		return reason.New(reason.AlreadyRegistered,
			"the registration of meter %s is statement %d; it must be the first statement and cannot overwrite another",
			m.GetMeterId(),
			st.sequence)
	case m.GetChannels() == 0 || m.GetChannels() > sample.MaxChannels:
		return invalid("%d channels, want 1 to %d", m.GetChannels(), sample.MaxChannels)
	case m.GetFirstCounter() == 0 || m.GetFirstCounter() > maxCounter:
		return invalid("first counter %d, want 1 to %d", m.GetFirstCounter(), uint64(maxCounter))
	}
	for _, text := range []string{m.GetModel(), m.GetTypeApproval()} {
		if err := checkText("model or type approval", text, maxMeterText); err != nil {
			return err
		}
	}
	if err := checkVersioned(m); err != nil {
		return err
	}
	if err := checkVerification(m.GetVerification()); err != nil {
		return err
	}
	return checkMeterKey(m.GetMeterId(), m.GetKey())
}

// checkMeter checks the id and subject of a statement on a meter, and the digest of its TLS key if it has one.
func checkMeter(st *link, id string, spki []byte) error {
	if err := record.CheckID(id); err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectMeter(id)); err != nil {
		return err
	}
	if len(spki) == 0 {
		return nil
	}
	return checkSPKI(spki)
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

func unknownMeter(id string) error {
	return reason.New(reason.UnknownMeter, "meter %s is not registered", id)
}

func checkMeterKey(id string, key []byte) error {
	return checkKey("key of meter "+id, key, signature.Ed25519ZIP215, signature.P256)
}

func checkVerification(v *recordv1.Verification) error {
	if v.GetValidFromUnixNano() <= 0 || v.GetValidUntilUnixNano() <= v.GetValidFromUnixNano() {
		return reason.New(reason.InvalidStatement, "verification from %s until %s: want a span after 1970",
			moment(v.GetValidFromUnixNano()), moment(v.GetValidUntilUnixNano()))
	}
	return checkText("certificate", v.GetCertificate(), maxMeterText)
}

func (m meterRegistration) authority(_ *reader, config *Config) ([]signers, error) {
	return []signers{notifiedBodies(config)}, nil
}

func (m meterRegistration) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	if err := b.fitsApproval(m); err != nil {
		return err
	}
	if err := b.ownMeterKeys(st.subject, m.GetKey(), m.GetTlsSpki()); err != nil {
		return err
	}
	b.putMeter(m.GetMeterId(), m.first(st.link, ref))
	return b.indexStationKey(m.GetMeterId(), digest.Digest(m.GetAlgorithm()), m.GetParameters())
}

// ownMeterKeys records the meter as the owner of both keys. If a key has another owner, the error names that owner.
func (b *Block) ownMeterKeys(subject string, key, spki []byte) error {
	if err := b.takeKey(signedByKey(key), "the key of "+subject, subject); err != nil {
		return err
	}
	if len(spki) > 0 {
		if err := b.observerOf(spki, subject); err != nil {
			return err
		}
		if err := b.takeKey(tlsKey(spki), "the TLS key of "+subject, subject); err != nil {
			return err
		}
		b.putRaw(tlsKey(spki), []byte(subject))
	}
	b.putRaw(signedByKey(key), []byte(subject))
	return nil
}

func (m meterStatus) check(st *link) error {
	if err := checkMeter(st, m.GetMeterId(), nil); err != nil {
		return err
	}
	atCapture, verified := false, false
	switch m.GetAction() {
	case recordv1.MeterAction_METER_ACTION_SUSPEND, recordv1.MeterAction_METER_ACTION_RESUME,
		recordv1.MeterAction_METER_ACTION_DECOMMISSION:
		atCapture = true
	case recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
		atCapture = m.statesIntact()
	case recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED:
	case recordv1.MeterAction_METER_ACTION_VERIFIED:
		verified = true
	default:
		return reason.New(reason.Malformed, "meter status without an action")
	}
	if atCapture {
		if err := checkEffective(m.GetEffectiveAtUnixNano()); err != nil {
			return err
		}
	} else if m.GetEffectiveAtUnixNano() != 0 {
		return reason.New(reason.InvalidStatement, "%v has no effective time", m.GetAction())
	}
	if verified {
		if err := checkVerification(m.GetVerification()); err != nil {
			return err
		}
	} else if m.GetVerification() != nil {
		return reason.New(reason.InvalidStatement, "%v must not have a verification", m.GetAction())
	}
	return checkText("reason", m.GetReason(), MaxReason)
}

func (m meterStatus) authority(r *reader, config *Config) ([]signers, error) {
	return r.deciders(config, record.SubjectMeter(m.GetMeterId()))
}

func (m meterStatus) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	old, err := b.meter(m.GetMeterId())
	if err != nil {
		return err
	}
	if old.GetBarred() && m.GetAction() == recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED &&
		b.recordVersion(st) < correctionsSince { // older versions never lift a bar, so a second bar adds nothing
		return outOfService(m.GetMeterId(), old)
	}
	bound := b.config.Message.GetLimits().GetFutureBoundNano()
	if at := m.GetEffectiveAtUnixNano(); m.statesIntact() && at-b.blockTimeUnixNano > bound {
		return reason.New(reason.InvalidStatement, "the seal was last seen intact at %s, which is after the block time %s",
			moment(at), moment(b.blockTimeUnixNano))
	}
	if spans := old.GetSuspensions(); m.GetAction() == recordv1.MeterAction_METER_ACTION_SUSPEND && !isEnded(old) &&
		Covers(spans, math.MaxInt64) && !Covers(spans, m.GetEffectiveAtUnixNano()) {
		return invalid("already suspended since %s; for an earlier start, the notified body must first correct that "+
			"suspension (lacre meter correct)", moment(spans[len(spans)-1].GetFromUnixNano()))
	}
	return b.changeMeter(m.GetMeterId(), m, st, ref)
}

func (m meterKeyRollover) check(st *link) error {
	if err := checkMeter(st, m.GetMeterId(), m.GetTlsSpki()); err != nil {
		return err
	}
	if m.GetFirstCounter() == 0 || m.GetFirstCounter() > maxCounter {
		return reason.New(reason.InvalidStatement, "first counter %d, want 1 to %d", m.GetFirstCounter(), uint64(maxCounter))
	}
	return checkMeterKey(m.GetMeterId(), m.GetKey())
}

// authority requires a notified body and the meter's old key. The old key follows the signature rules for
// statements (rule B3): an Ed25519 key signs as signature.Ed25519, with the key id of that kind.
func (m meterKeyRollover) authority(r *reader, config *Config) ([]signers, error) {
	meter, err := r.meter(m.GetMeterId())
	if err != nil {
		return nil, err
	}
	keys := meter.GetKeys()
	if len(keys) == 0 {
		return nil, unknownMeter(m.GetMeterId())
	}
	old := storedKey(keys[len(keys)-1].GetKey())
	groups, err := r.deciders(config, record.SubjectMeter(m.GetMeterId()))
	return append(groups, oneOf("the meter's old key", old.ForStatements())), err
}

func (m meterKeyRollover) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	chain, err := message[statev1.MeterChain](b.reader, ChainKey(m.GetMeterId()))
	if err != nil {
		return err
	}
	if m.GetFirstCounter() <= chain.GetNewestCounter() {
		return reason.New(reason.InvalidStatement, "new key from counter %d, but the meter already signed up to %d",
			m.GetFirstCounter(), chain.GetNewestCounter())
	}
	old, err := b.meter(m.GetMeterId())
	if err != nil {
		return err
	}
	value, err := m.after(old, st.link, ref) // the authority method found the old key, so the meter exists
	if err != nil {
		return err
	}
	if err := b.ownMeterKeys(st.subject, m.GetKey(), m.GetTlsSpki()); err != nil {
		return err
	}
	b.putMeter(m.GetMeterId(), value)
	return nil
}
