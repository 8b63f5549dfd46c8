package state

import (
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

func (meterReverification) since() uint32 { return reverificationSince }

func (m meterReverification) check(st *link) error {
	if err := checkMeter(st, m.GetMeterId(), m.GetTlsSpki()); err != nil {
		return err
	}
	switch {
	case m.GetSeal() == "":
		return reason.New(reason.InvalidStatement, "a re-verification needs the number of the new seal")
	case !m.hasKey() && (m.GetFirstCounter() != 0 || len(m.GetTlsSpki()) > 0):
		return reason.New(reason.InvalidStatement, "a first counter or a TLS key is given without a new key")
	case m.hasKey() && len(m.GetReports()) > 0:
		return reason.New(reason.InvalidStatement, "a re-verification with a new key must not include reports")
	case m.hasKey() && (m.GetFirstCounter() == 0 || m.GetFirstCounter() > maxCounter):
		return reason.New(reason.InvalidStatement, "first counter %d, want 1 to %d", m.GetFirstCounter(), uint64(maxCounter))
	}
	if m.hasKey() {
		if err := checkMeterKey(m.GetMeterId(), m.GetKey()); err != nil {
			return err
		}
	}
	if err := checkText("seal", m.GetSeal(), maxMeterText); err != nil {
		return err
	}
	if err := checkVerification(m.GetVerification()); err != nil {
		return err
	}
	return checkText("reason", m.GetReason(), MaxReason)
}

// authority requires only a notified body, because the old key may be lost or held by an attacker.
func (m meterReverification) authority(r *reader, config *Config) ([]signers, error) {
	return r.deciders(config, record.SubjectMeter(m.GetMeterId()))
}

func (m meterReverification) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	old, err := b.meter(m.GetMeterId())
	if err != nil {
		return err
	}
	if old == nil {
		return unknownMeter(m.GetMeterId())
	}
	value, err := m.after(old, st.link, ref)
	if err != nil {
		return err
	}
	if m.hasKey() {
		if err := m.checkFirstCounter(b, old); err != nil {
			return err
		}
		if err := b.ownMeterKeys(st.subject, m.GetKey(), m.GetTlsSpki()); err != nil {
			return err
		}
	}
	r := newestReverification(value)
	r.Height, r.FromUnixNano = b.height, max(r.GetFromUnixNano(), b.blockTimeUnixNano)
	b.putMeter(m.GetMeterId(), value)
	return nil
}

// checkFirstCounter checks that the new key signs every counter above the newest counter on the ledger, and no other
// counter.
func (m meterReverification) checkFirstCounter(b *Block, meter *statev1.Meter) error {
	if b.administrative {
		return nil // a follower has no counters; the certifying replicas checked them
	}
	chain, err := message[statev1.MeterChain](b.reader, ChainKey(m.GetMeterId()))
	if err != nil {
		return err
	}
	if want := max(chain.GetNewestCounter()+1, FirstCounter(meter)); m.GetFirstCounter() != want {
		return reason.New(reason.InvalidStatement, "new key from counter %d, but the next counter of meter %s is %d",
			m.GetFirstCounter(), m.GetMeterId(), want)
	}
	return nil
}

// checkReverified refuses a sample or a heartbeat that may have been signed before the meter's newest re-verification,
// or whose counter belongs to a key that a re-verification replaced (rule S9).
func checkReverified(meter *statev1.Meter, id string, knownHeight, counter uint64) error {
	switch r := newestReverification(meter); {
	case knownHeight < r.GetHeight():
		return reason.New(reason.MeterNotInService,
			"the meter names block %d, but meter %s was re-verified in block %d; earlier samples are not accepted",
			knownHeight, id, r.GetHeight())
	case counter < r.GetLowestCounter():
		return reason.New(reason.CounterOutOfRange,
			"counter %d of meter %s belongs to a key that a re-verification replaced; the new key signs from counter %d",
			counter, id, r.GetLowestCounter())
	}
	return nil
}

// statesIntact reports whether the status reports a broken seal and gives the time at which the seal was last seen
// intact.
func (m meterStatus) statesIntact() bool {
	return m.GetAction() == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN && m.GetEffectiveAtUnixNano() != 0
}

// checkIntact refuses a status that gives the time at which a seal was last seen intact, if the record version in
// force does not support that time. It is separate from checkForm because older builds refuse such a status only
// after checking the signatures and the subject, and with a different reason.
func (st *statement) checkIntact(inForce uint32) error {
	m, ok := st.body.(meterStatus)
	if !ok || !m.statesIntact() || inForce >= reverificationSince {
		return nil
	}
	if err := checkMeter(st.link, m.GetMeterId(), nil); err != nil {
		return err
	}
	return reason.New(reason.InvalidStatement, "%v has no effective time before record version %d; the network is at "+
		"version %d (lacre network change draft --record-version)", m.GetAction(), reverificationSince, inForce)
}
