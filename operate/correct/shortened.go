package correct

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Short is a verification that ends earlier than its statement specified.
type Short struct {
	*recordv1.Verification

	Number        uint64 // number of its statement in the meter's history
	UntilUnixNano int64  // actual end
}

// Shortened returns the verifications that end early and have no successor at their end. This happens when a later
// verification cut one short, and a correction then removed or moved the later one. The state does not keep the
// original end, so only a correction with the original dates restores it. corrected is the state of the meter after
// the correction.
func Shortened(corrected *statev1.Meter, stated []receipt.Stated, correction *recordv1.Correction) ([]Short, error) {
	type given struct {
		by     digest.Digest
		number uint64
		right  *recordv1.Verification
	}
	var all []given
	correct := func(c *recordv1.Correction) error {
		wrong, err := record.Parse(c.GetCorrected().GetRecord())
		if err != nil {
			return err
		}
		by := record.ToEnvelope(wrong.GetStatement()).Digest()
		for i := range all {
			if all[i].by == by && len(c.GetParameters()) == 0 && (c.GetVerification() != nil || i > 0) {
				all[i].right = c.GetVerification()
			}
		}
		return nil
	}
	for _, st := range stated {
		m, err := receipt.DecodeOnMeter(st.Envelope)
		if err != nil {
			return nil, err
		}
		if c, ok := m.(*recordv1.Correction); ok {
			if err := correct(c); err != nil {
				return nil, err
			}
		} else if gives, ok := m.(interface {
			GetVerification() *recordv1.Verification
		}); ok {
			all = append(all, given{st.Envelope.Digest(), m.GetHeader().GetSequence(), gives.GetVerification()})
		}
	}
	if err := correct(correction); err != nil {
		return nil, err
	}
	var list []Short
	spans := corrected.GetVerifications()
	for i, span := range spans {
		at := slices.IndexFunc(all, func(g given) bool {
			return g.right != nil && g.right.GetValidFromUnixNano() == span.GetFromUnixNano()
		})
		if at < 0 || span.GetUntilUnixNano() >= all[at].right.GetValidUntilUnixNano() ||
			i+1 < len(spans) && span.GetUntilUnixNano() >= spans[i+1].GetFromUnixNano() {
			continue
		}
		list = append(list, Short{all[at].right, all[at].number, span.GetUntilUnixNano()})
	}
	return list, nil
}
