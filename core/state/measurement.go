package state

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// measurement is a decoded measurement with the derived values that the transition checks.
type measurement struct {
	claim.Measurement
	claimHash digest.Digest
	signed    []byte // the message that the meter signed
}

func parseMeasurement(r *recordv1.Measurement) (*measurement, error) {
	opened, err := claim.OpenMeasurement(r)
	if err != nil {
		return nil, err
	}
	return &measurement{Measurement: opened, claimHash: claim.Hash(r.GetClaim()), signed: opened.Sample.Signed()}, nil
}

// submitMeasurements accepts or refuses an endorsement set and its measurements. The set becomes a leaf just before
// the first accepted measurement. If no measurement is accepted, the set is not recorded.
func (b *Block) submitMeasurements(s *Submission, outcomes []Outcome) error {
	v, err := b.judgeSet(s.items[0].set)
	if err != nil {
		return err
	}
	if !b.trial {
		// includes room for the header
		b.leaves, b.hashes = slices.Grow(b.leaves, len(s.items)+1), slices.Grow(b.hashes, len(s.items)+1)
	}
	for i := 1; i < len(s.items); i++ {
		it := &s.items[i]
		if it.err != nil {
			continue
		}
		m := it.measurement
		next, err := b.judgeMeasurement(m, v, s.raw[i-1])
		if err != nil {
			if outcomes[i], err = settle(err); err != nil {
				return err
			}
			continue
		}
		if !outcomes[0].Accepted {
			outcomes[0] = Outcome{Accepted: true, Index: b.append(s.items[0].bytes, s.items[0].hash)}
			b.putRaw(setKey(v.set.digest), encodeIndex(outcomes[0].Index))
		}
		outcomes[i] = Outcome{Accepted: true, Index: b.append(it.bytes, it.hash)}
		if err := b.putAdvance(m.Sample, next, outcomes[i].Index); err != nil {
			return err
		}
		if b.trial {
			return nil
		}
	}
	if outcomes[0].Accepted {
		return nil
	}
	var earlier *earlierError
	switch {
	case errors.As(v.refused, &earlier):
		outcomes[0] = earlier.outcome()
	case v.refused != nil:
		outcomes[0] = refusal(v.refused)
	default:
		outcomes[0] = refusal(reason.New(reason.WrongPlace, "none of its %d measurements was accepted", len(s.items)-1))
	}
	return nil
}

// judgeMeasurement checks one measurement and returns its effect on the meter's counters. It reports a
// duplicate first, regardless of later changes to the approval or endorsers, so that a meter that resends a recorded
// sample always gets an answer.
func (b *Block) judgeMeasurement(m *measurement, v *verdict, raw RawVector) (advance, error) {
	s := m.Sample
	if s.NetworkID != b.config.NetworkID {
		return advance{}, reason.New(reason.WrongNetwork, "sample is for network %s, but this network is %s",
			s.NetworkID.Short(), b.config.NetworkID.Short())
	}
	meter, err := b.knownMeter(s)
	if err != nil {
		return advance{}, err
	}
	chain, err := message[statev1.MeterChain](b.reader, ChainKey(s.MeterID))
	if err != nil {
		return advance{}, err
	}
	if closed(chain, s.Counter) {
		return advance{}, b.refuseClosed(m, v, raw, meter, chain)
	}
	key, err := b.checkMeasurement(m, v, raw, meter)
	if err != nil {
		return advance{}, err
	}
	if err := m.checkSignature(b.verifier, key); err != nil {
		return advance{}, err
	}
	next, err := b.advanceChain(chain, FirstCounter(meter.state.Meter), s)
	if err != nil {
		return advance{}, err
	}
	if err := b.checkDisposition(m); err != nil {
		return advance{}, err
	}
	// The set is on the ledger. This is checked last, so that a second replica also reports what is wrong with the
	// measurement.
	if earlier, ok := errors.AsType[*earlierError](v.refused); ok {
		return advance{}, reason.New(reason.BadEndorsement,
			"%s; an endorsement set and its measurements must be in the same block: endorse them again",
			earlier.refusal.Detail)
	}
	return next, nil
}

// refuseClosed refuses a sample whose counter is closed. The history determines only the reason (rule S11).
func (b *Block) refuseClosed(m *measurement, v *verdict, raw RawVector, meter *registered,
	chain *statev1.MeterChain) error {
	s, verifier := m.Sample, b.verifier
	if !b.mayReadHistory() {
		verifier = signature.Direct{} // the question outlives the block
	}
	key, unfit := b.checkMeasurement(m, v, raw, meter)
	if _, err := settle(unfit); err != nil {
		return err
	}
	_, unused := b.advanceChain(chain, FirstCounter(meter.state.Meter), s) // always refuses a closed counter
	return b.ask(&Question{Age: chain.GetNewestCounter() - s.Counter, answer: func(h *history) error {
		used, err := h.earlierSample(s)
		if err != nil || unfit != nil {
			return cmp.Or(err, unfit)
		}
		return cmp.Or(m.checkSignature(verifier, key), used, unused)
	}})
}

// checkMeasurement makes the checks that come before the signature, and returns the key that must have signed.
func (b *Block) checkMeasurement(m *measurement, v *verdict, raw RawVector,
	meter *registered) (key signature.Key, err error) {
	s := m.Sample
	if _, recorded := errors.AsType[*earlierError](v.refused); v.refused != nil && !recorded {
		return key, v.refused
	}
	if err := b.checkNamed(m, v, meter); err != nil {
		return key, err
	}
	if err := checkRaw(s, raw); err != nil {
		return key, err
	}
	if err := b.checkTime(s.KnownHeight, s.KnownBlock, s.CapturedAtUnixNano); err != nil {
		return key, err
	}
	if err := checkStanding(meter.state.Meter, v.algorithm, s); err != nil {
		return key, err
	}
	if err := checkReverified(meter.state.Meter, s.MeterID, s.KnownHeight, s.Counter); err != nil {
		return key, err
	}
	key, ok := meter.state.KeyAt(s.Counter)
	if !ok || s.Counter > maxCounter {
		return key, reason.New(reason.CounterOutOfRange, "counter %d, but meter %s counts from %d", s.Counter, s.MeterID,
			FirstCounter(meter.state.Meter))
	}
	return key, nil
}

func (m *measurement) checkSignature(verifier signature.Verifier, key signature.Key) error {
	if !verifier.Verify(key.Kind(), key, m.signed, m.Message.GetSignature()) {
		return reason.New(reason.BadSignature, "counter %d of meter %s does not verify under its %v%s",
			m.Sample.Counter, m.Sample.MeterID, key, signature.Hint(key.Kind(), m.Message.GetSignature()))
	}
	return nil
}

// registered is a meter together with the parameters that were in force at a capture time.
type registered struct {
	state      *Enrolled
	parameters *claim.Parameters
}

func (b *Block) knownMeter(s *sample.Sample) (*registered, error) {
	state, err := b.enrolled(s.MeterID)
	if err != nil {
		return nil, err
	}
	if state == nil {
		return nil, unknownMeter(s.MeterID)
	}
	parameters, err := b.enrolledParameters(state, s.CapturedAtUnixNano)
	if err != nil {
		return nil, err
	}
	return &registered{state: state, parameters: parameters}, nil
}

// checkNamed checks that the values named by the measurement, the claim and the set match each other and the state in
// force (rule S1).
func (b *Block) checkNamed(m *measurement, v *verdict, meter *registered) error {
	s := m.Sample
	c := m.Claim
	p := meter.parameters
	terms := v.algorithm.terms
	unfit := func(format string, args ...any) error { return reason.New(reason.BadEndorsement, format, args...) }
	index := m.Message.GetClaimIndex() // an unsigned 32-bit value, which may overflow an int
	switch {
	case m.EndorsementSet != v.set.digest:
		return unfit("measurement names endorsement set %s but follows %s", m.EndorsementSet.Short(), v.set.digest.Short())
	case c.NetworkID != b.config.NetworkID:
		return reason.New(reason.WrongNetwork, "claim is for network %s, but this network is %s", c.NetworkID.Short(),
			b.config.NetworkID.Short())
	case m.Config != b.config.Digest:
		return reason.New(reason.StaleConfig, "measurement names configuration %s, but %s is in force", m.Config.Short(),
			b.config.Digest.Short())
	// This check comes before the checks that depend on it, so that a caller that endorsed under another version of
	// the parameters learns the real cause.
	case c.Registration != p.Statement:
		return reason.New(reason.StaleRegistration,
			"claim names registration %s, but %s was in force at the capture (version %d of the parameters of meter %s)",
			c.Registration.Short(), p.Statement.Short(), p.Version, s.MeterID)
	case p.Algorithm != v.set.algorithm:
		return reason.New(reason.WrongAlgorithm, "endorsed with module %s, but meter %s used module %s at the capture",
			v.set.algorithm.Short(), s.MeterID, p.Algorithm.Short())
	case c.Algorithm != v.set.algorithm:
		return reason.New(reason.WrongAlgorithm, "the claim is for module %s, but its set is for %s", c.Algorithm.Short(),
			v.set.algorithm.Short())
	case !bytes.Equal(m.Approval[:], v.algorithm.state.GetApproval()):
		return reason.New(reason.StaleApproval, "measurement names approval %s, but %s is in force", m.Approval.Short(),
			shortOf(v.algorithm.state.GetApproval()))
	case c.Sample != s.Digest:
		return unfit("the claim is for sample %s, but the header is %s", c.Sample.Short(), s.Digest.Short())
	case c.ProfileVersion != terms.ProfileVersion:
		return unfit("the claim used profile %d, but the approval has %d", c.ProfileVersion, terms.ProfileVersion)
	case c.FuelLimit != terms.FuelLimit:
		return unfit("the claim used a fuel limit of %d, but the approval has %d", c.FuelLimit, terms.FuelLimit)
	case index >= uint32(len(v.set.claims)):
		return unfit("claim %d of a set of %d", index, len(v.set.claims))
	case v.set.claims[index] != m.claimHash:
		return unfit("claim %d of the set is %s, but the measurement's claim is %s",
			index, v.set.claims[index].Short(), m.claimHash.Short())
	case s.Channels != p.Channels:
		return reason.New(reason.WrongChannelCount, "sample has %d channels, meter %s is registered with %d", s.Channels,
			s.MeterID, p.Channels)
	case s.SampleRateMillihertz != p.SampleRateMillihertz:
		return reason.New(reason.WrongSampleRate, "sample has %d mHz, but meter %s was set to %d at the capture",
			s.SampleRateMillihertz, s.MeterID, p.SampleRateMillihertz)
	}
	return terms.Schema.CheckResult(m.Result)
}

func checkRaw(s *sample.Sample, raw RawVector) error {
	if raw.Size > record.MaxRawVectorBytes {
		return reason.New(reason.TooLarge, "raw vector has %d bytes, the limit is %d", raw.Size, record.MaxRawVectorBytes)
	}
	if raw.Digest != s.RawDigest {
		return reason.New(reason.DigestMismatch, "raw vector has digest %s, the header names %s", raw.Digest.Short(),
			s.RawDigest.Short())
	}
	return nil
}

// checkTime checks a time that a meter signed (rule S2). It must not be earlier than the block that the meter knew.
// It must not be later than this block's time plus the allowance for fast clocks.
func (b *Block) checkTime(knownHeight uint64, knownBlock digest.Digest, atUnixNano int64) error {
	if knownHeight > b.head.Height {
		return reason.New(reason.UnknownBlock, "the meter names block %d, but the newest is %d", knownHeight, b.head.Height)
	}
	known, ok, err := b.view.Block(knownHeight)
	switch {
	case err != nil:
		return err
	case !ok:
		return corrupt("block %d is missing below head %d", knownHeight, b.head.Height)
	case known.Header != knownBlock:
		return reason.New(reason.UnknownBlock, "the meter names %s as block %d, but that block is %s",
			knownBlock.Short(), knownHeight,
			known.Header.Short())
	case atUnixNano < known.BlockTimeUnixNano:
		return reason.New(reason.BackDated, "captured at %s, but block %d, which the meter already knew, has the time %s",
			moment(atUnixNano),
			knownHeight, moment(known.BlockTimeUnixNano))
	}
	// Both are positive, so the difference does not overflow.
	if ahead, bound := atUnixNano-b.blockTimeUnixNano, b.config.Message.GetLimits().GetFutureBoundNano(); ahead > bound {
		return reason.New(reason.FutureDated, "captured at %s, but block time is %s and a capture may be at most %s ahead",
			moment(atUnixNano),
			moment(b.blockTimeUnixNano), time.Duration(bound))
	}
	return nil
}

// checkStanding checks the standing of the meter and the approval. A broken seal, a compromised key and a withdrawal
// apply regardless of when the capture was made. Everything else is evaluated as of the capture time (rule S2).
func checkStanding(meter *statev1.Meter, algorithm *approved, s *sample.Sample) error {
	at := s.CapturedAtUnixNano
	out := func(format string, args ...any) error {
		return reason.New(reason.MeterNotInService, format, args...)
	}
	switch MeterStandingAt(meter, at) {
	case MeterBarred:
		return out("meter %s is barred: broken seal or compromised key", s.MeterID)
	case MeterDecommissioned:
		return out("captured at %s, but meter %s was decommissioned at %s", moment(at), s.MeterID,
			moment(meter.GetDecommissionedAtUnixNano()))
	case MeterSuspended:
		return out("captured at %s, while meter %s was suspended", moment(at), s.MeterID)
	case MeterUnverified:
		return reason.New(reason.OutOfVerification, "captured at %s, outside every verification of meter %s", moment(at),
			s.MeterID)
	}
	return algorithm.inForce(at)
}

// checkDisposition checks that a sample is marked as late if and only if it is late (rule S3).
func (b *Block) checkDisposition(m *measurement) error {
	age, bound := b.blockTimeUnixNano-m.Sample.CapturedAtUnixNano, b.config.Message.GetLimits().GetLatenessBoundNano()
	want := recordv1.Disposition_DISPOSITION_ON_TIME
	if age > bound {
		want = recordv1.Disposition_DISPOSITION_LATE
	}
	if got := m.Message.GetDisposition(); got != want {
		return reason.New(reason.WrongDisposition, "marked %v, but it is %v: %s old with a bound of %s", got, want,
			time.Duration(age), time.Duration(bound))
	}
	return nil
}
