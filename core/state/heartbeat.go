package state

import (
	"bytes"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// minHeartbeatInterval is the minimum time between two heartbeats of a meter, in nanoseconds. It keeps a meter from
// filling the ledger with heartbeats.
const minHeartbeatInterval = 10 * 1_000_000_000

// parsedHeartbeat is a decoded heartbeat.
type parsedHeartbeat struct {
	*heartbeat.Heartbeat
	signed    []byte
	signature []byte
}

func parseHeartbeat(m *recordv1.SignedHeartbeat) (*parsedHeartbeat, error) {
	h, err := heartbeat.Parse(m.GetHeartbeat())
	if err != nil {
		return nil, err
	}
	if err := sample.CheckSignatureForm(m.GetSignature()); err != nil {
		return nil, err
	}
	return &parsedHeartbeat{Heartbeat: h, signed: heartbeat.Message(m.GetHeartbeat()), signature: m.GetSignature()}, nil
}

// nextCounter returns the counter after the meter's newest counter. The key for that counter signs the heartbeat.
func (p *parsedHeartbeat) nextCounter(meter *statev1.Meter) uint64 {
	if p.NewestCounter == 0 {
		return FirstCounter(meter)
	}
	return p.NewestCounter + 1 // the counter is at most 2^62, or judgeHeartbeat refused it
}

// submitHeartbeats accepts or refuses each heartbeat independently.
func (b *Block) submitHeartbeats(s *Submission, outcomes []Outcome) error {
	for i := range s.items {
		it := &s.items[i]
		if it.err != nil {
			continue
		}
		if err := b.judgeHeartbeat(it); err != nil {
			if outcomes[i], err = settle(err); err != nil {
				return err
			}
			continue
		}
		p := it.heartbeat
		outcomes[i] = Outcome{Accepted: true, Index: b.append(it.bytes, it.hash)}
		b.putMessage(PulseKey(p.MeterID), &statev1.MeterPulse{AtUnixNano: p.AtUnixNano, NewestCounter: p.NewestCounter,
			Index: outcomes[i].Index})
		if b.trial {
			return nil
		}
	}
	return nil
}

// judgeHeartbeat checks one heartbeat. It refuses a heartbeat that a newer sample has overtaken, because that sample
// already showed that the meter is alive. A meter's newest counter therefore never decreases, in whatever order
// records arrive.
func (b *Block) judgeHeartbeat(it *item) error {
	p := it.heartbeat
	if p.NetworkID != b.config.NetworkID {
		return reason.New(reason.WrongNetwork, "heartbeat is for network %s, but this network is %s", p.NetworkID.Short(),
			b.config.NetworkID.Short())
	}
	meter, err := b.meter(p.MeterID)
	if err != nil {
		return err
	}
	if meter == nil {
		return unknownMeter(p.MeterID)
	}
	last, err := message[statev1.MeterPulse](b.reader, PulseKey(p.MeterID))
	if err != nil {
		return err
	}
	// A heartbeat from before a re-verification might name counters that were forged, or that were lost when the old
	// seal was broken.
	if last != nil && last.GetIndex() > newestReverification(meter).GetStatement().GetIndex() {
		if err := b.checkAfterHeartbeat(it, last); err != nil {
			return err
		}
	}
	chain, err := message[statev1.MeterChain](b.reader, ChainKey(p.MeterID))
	if err != nil {
		return err
	}
	ended := meter.GetDecommissionedAtUnixNano()
	switch {
	case meter.GetBarred():
		return reason.New(reason.MeterNotInService, "meter %s is barred: broken seal or compromised key", p.MeterID)
	case ended != 0 && p.AtUnixNano >= ended:
		return reason.New(reason.MeterNotInService, "heartbeat at %s, but meter %s was decommissioned at %s",
			moment(p.AtUnixNano),
			p.MeterID, moment(ended))
	case p.NewestCounter >= maxCounter || p.NewestCounter != 0 && p.NewestCounter < FirstCounter(meter):
		return reason.New(reason.CounterOutOfRange, "newest counter %d, but meter %s counts from %d",
			p.NewestCounter, p.MeterID,
			FirstCounter(meter))
	case p.NewestCounter < chain.GetNewestCounter():
		return reason.New(reason.CounterOutOfRange,
			"newest counter %d of meter %s, but the ledger has %d: a sample overtook the heartbeat",
			p.NewestCounter, p.MeterID,
			chain.GetNewestCounter())
	case chain != nil && p.NewestCounter == chain.GetNewestCounter() &&
		p.NewestSample != digest.Digest(chain.GetNewestSample()):
		return reason.New(reason.Equivocation, "counter %d of meter %s is sample %s in the heartbeat, the ledger has %s",
			p.NewestCounter, p.MeterID, p.NewestSample.Short(), shortOf(chain.GetNewestSample()))
	}
	if err := b.checkTime(p.KnownHeight, p.KnownBlock, p.AtUnixNano); err != nil {
		return err
	}
	if err := checkReverified(meter, p.MeterID, p.KnownHeight, p.nextCounter(meter)); err != nil {
		return err
	}
	key, _ := MeterKeyAt(meter, p.nextCounter(meter))
	if !b.verifier.Verify(key.Kind(), key, p.signed, p.signature) {
		return reason.New(reason.BadSignature, "a heartbeat of meter %s does not verify under its %v%s",
			p.MeterID, key, signature.Hint(key.Kind(), p.signature))
	}
	return nil
}

// checkAfterHeartbeat checks a heartbeat against the meter's previous one.
func (b *Block) checkAfterHeartbeat(it *item, last *statev1.MeterPulse) error {
	p := it.heartbeat
	notLater := func() error {
		return reason.New(reason.TimeNotMonotonic, "heartbeat at %s, but the last heartbeat of meter %s was at %s",
			moment(p.AtUnixNano), p.MeterID, moment(last.GetAtUnixNano()))
	}
	switch ahead := p.AtUnixNano - last.GetAtUnixNano(); { // both are positive, so it does not overflow
	case ahead == 0:
		return b.ask(&Question{answer: func(h *history) error {
			leaf, err := h.recordAt(last.GetIndex())
			if err != nil {
				return err
			}
			if !bytes.Equal(leaf, it.bytes) {
				return notLater()
			}
			return &earlierError{reason.New(reason.Duplicate, "the heartbeat is already leaf %d", last.GetIndex()),
				last.GetIndex()}
		}})
	case ahead < 0:
		return notLater()
	case ahead < minHeartbeatInterval:
		return reason.New(reason.TooSoon, "heartbeat is %s after the previous heartbeat of meter %s, want at least %s",
			time.Duration(ahead), p.MeterID,
			time.Duration(minHeartbeatInterval))
	case p.NewestCounter < last.GetNewestCounter():
		return reason.New(reason.CounterOutOfRange, "newest counter %d of meter %s, but its last heartbeat reported %d",
			p.NewestCounter, p.MeterID, last.GetNewestCounter())
	}
	return nil
}

// GetMeterPulse returns a meter's newest heartbeat, or nil if the meter has not sent one.
func GetMeterPulse(view View, id string) (*statev1.MeterPulse, error) {
	return message[statev1.MeterPulse](newReader(view), PulseKey(id))
}
