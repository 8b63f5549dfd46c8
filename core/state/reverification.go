package state

import (
	"bytes"
	"slices"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// reverificationSince is the first record version in which a barred meter can return to service, and in which the
// report of a broken seal can state when the seal was last seen intact.
const reverificationSince = 5

// meterReverification returns a barred meter to service under a new seal (rule S9).
type meterReverification struct{ *recordv1.MeterReverification }

func (meterReverification) since() uint32 { return reverificationSince }

func (m meterReverification) hasKey() bool { return len(m.GetKey()) > 0 }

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
func (meterReverification) authority(_ *reader, config *Config) ([]signers, error) {
	return []signers{notifiedBodies(config)}, nil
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

// withSealAt returns the parameters in force at a capture time. If a re-verification followed those parameters, the
// result has the seal from that re-verification.
func withSealAt(p *claim.Parameters, meter *statev1.Meter, capturedAtUnixNano int64) *claim.Parameters {
	for _, r := range slices.Backward(meter.GetReverifications()) {
		if r.GetFromUnixNano() > capturedAtUnixNano {
			continue
		}
		if VersionAt(meter.GetParameters(), capturedAtUnixNano).GetIndex() > r.GetStatement().GetIndex() {
			return p
		}
		resealed := *p
		resealed.Seal = r.GetSeal()
		return &resealed
	}
	return p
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
