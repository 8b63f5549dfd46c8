package receipt

import (
	"bytes"
	"slices"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// bars adds the objections from uncorrected reports of a broken seal or a compromised key (rule S9). They outlast the
// re-verification that returns the meter to service.
//
// A broken seal contests the captures made after the seal was last seen intact. If the report does not give that time,
// it contests all captures since the last re-verification. It also contests a later measurement whose period began
// before the next re-verification. A compromised key contests all captures since the last re-verification that gave
// the meter a new key.
func (b *rangeBuilder) bars(statements []Stated, meter *statev1.Meter) error {
	var seal, key int64 // the records since which the meter has had its seal, and a key that was not reported
	var sealed int64    // the time since which it has had its seal
	var broken []Range  // the reports about that seal, each with the time from which it may have been broken
	for _, st := range statements {
		if isCorrected(meter, st) {
			continue
		}
		m, err := DecodeOnMeter(st.Envelope)
		if err != nil {
			return err
		}
		index := int64(st.Index)
		// Ignores Correction: isCorrected applies it.
		// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterParameters,
		// MeterKeyRollover, NationalTable, Doubt: they neither bar a meter nor end a bar.
		if m, ok := m.(*recordv1.MeterReverification); ok {
			seal = index
			sealed = m.GetVerification().GetValidFromUnixNano()
			if len(m.GetKey()) > 0 {
				key = index
			}
			for _, r := range broken {
				b.addPeriod(r, onwards(index), always, Span{r.Period.From, sealed})
			}
			broken = nil
		}
		status, ok := m.(*recordv1.MeterStatus)
		if !ok {
			continue
		}
		r, err := b.meterRange(st)
		switch intact := status.GetEffectiveAtUnixNano(); {
		case err != nil:
			return err
		case r.ID == MeterKeyCompromised:
			b.add(r, Span{key, index}, always)
			key = always.Until // a second report adds nothing
		case r.ID == MeterSealBroken && intact == 0:
			b.add(r, Span{seal, index}, always)
			r.Period.From = sealed
			broken = append(broken, r)
		case r.ID == MeterSealBroken:
			b.add(r, before(st), onwards(intact+1))
			r.Period.From = intact + 1
			broken = append(broken, r)
		}
	}
	return nil
}

// isCorrected reports whether a correction declares that the statement should not have been made.
func isCorrected(meter *statev1.Meter, st Stated) bool {
	return slices.ContainsFunc(meter.GetCorrected(), func(c *statev1.Corrected) bool {
		return c.GetVerification() == nil && bytes.Equal(c.GetStatement(), st.Envelope.Digest().Bytes())
	})
}
