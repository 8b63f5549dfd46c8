package receipt

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// A version is a version of a meter's parameters, with the corrections that concern it.
type version struct {
	*claim.Parameters
	captures    Span // the times at which it is in force
	corrections []correction
	// right holds the correct parameters, which equal the version's own if there is no correction. It is nil if the
	// parameters that a correction named were themselves dropped.
	right *claim.Parameters
}

type correction struct {
	Stated
	*recordv1.Correction
}

// versionsOf returns the versions of a meter's parameters in order. The ledger lets no statement change the version of
// a recorded capture, so a capture time identifies its version.
func versionsOf(meter *statev1.Meter, lives *Lives) (versions []version, err error) {
	if meter == nil {
		return nil, nil
	}
	statement, from := digest.Digest(meter.GetRegistration()), int64(0)
	for _, next := range append(slices.Clone(meter.GetParameters()), &statev1.Version{FromUnixNano: always.Until}) {
		v, err := correctedVersion(statement, lives.Meter, lives.Corrections)
		if err != nil {
			return nil, err
		}
		v.captures, from = Span{from, next.GetFromUnixNano()}, next.GetFromUnixNano()
		versions = append(versions, v)
		copy(statement[:], next.GetStatement())
	}
	return versions, nil
}

// correctedVersion returns the version that a statement set, without its times. It follows the corrections in order: a
// correction counts if it is about that statement, or about the statement that the previous correction named.
func correctedVersion(statement digest.Digest, onMeter, corrections []Stated) (v version, err error) {
	right := statement
	for _, st := range correctionsOf(corrections) {
		c := new(recordv1.Correction)
		if err := record.Decode(st.Envelope.Payload, record.MaxBytes, c); err != nil {
			return v, err
		}
		switch wrong := wrongStatement(c); {
		case len(c.GetParameters()) > 0 && (wrong == statement || wrong == right):
			if right, err = record.Digest32("parameters", c.GetParameters()); err != nil {
				return v, err
			}
		case wrong == right && right != statement:
			right = digest.Zero
		default:
			continue
		}
		v.corrections = append(v.corrections, correction{st, c})
	}
	if v.Parameters, err = parametersIn(onMeter, statement); err != nil {
		return v, err
	}
	v.right, err = parametersIn(onMeter, right)
	return v, err
}

// parametersIn returns the parameters that the given statement sets, or nil if the statement is not in onMeter. The
// list onMeter begins with the meter's registration.
func parametersIn(onMeter []Stated, statement digest.Digest) (*claim.Parameters, error) {
	at := slices.IndexFunc(onMeter, func(st Stated) bool { return st.Envelope.Digest() == statement })
	if at < 0 {
		return nil, nil
	}
	registration, later := new(recordv1.MeterRegistration), new(recordv1.MeterParameters)
	if err := record.Decode(onMeter[0].Envelope.Payload, record.MaxBytes, registration); err != nil {
		return nil, err
	}
	if at == 0 {
		return claim.FirstParameters(registration, statement)
	}
	if err := record.Decode(onMeter[at].Envelope.Payload, record.MaxBytes, later); err != nil {
		return nil, err
	}
	return claim.LaterParameters(registration, later, statement)
}

// keepsValue reports whether the correct parameters differ from the version's own only in site or seal.
func (v *version) keepsValue() bool {
	return v.right != nil && v.GivesSameValues(v.right)
}

// CorrectedSite returns the site that a correction gives to a measurement, or nil if no correction changes the site.
func CorrectedSite(m *Measurement, onMeter, corrections []Stated) (*recordv1.Site, error) {
	if len(corrections) == 0 {
		return nil, nil
	}
	v, err := correctedVersion(m.Claim.Registration, onMeter, corrections)
	if err != nil || v.right == nil || v.Parameters != nil && proto.Equal(v.Site, v.right.Site) {
		return nil, err
	}
	return v.right.Site, nil
}
