package state

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// VersionAt returns the version in force at the given time: the last version that began at or before that time. It
// returns nil if no version had begun.
func VersionAt(versions []*statev1.Version, unixNano int64) *statev1.Version {
	for i := len(versions) - 1; i >= 0; i-- {
		if versions[i].GetFromUnixNano() <= unixNano {
			return versions[i]
		}
	}
	return nil
}

// ParametersAt returns the parameters in force at a capture of a meter. Endorsers compute with them, the transition
// checks claims against them, and audits recompute with them.
func ParametersAt(meter *statev1.Meter, capturedAtUnixNano int64) (*claim.Parameters, error) {
	p, err := decodeParameters(meter, VersionAt(meter.GetParameters(), capturedAtUnixNano))
	if err != nil {
		return nil, err
	}
	return withSealAt(p, meter, capturedAtUnixNano), nil
}

// decodeParameters decodes a version. A nil version means the parameters of the registration.
func decodeParameters(meter *statev1.Meter, version *statev1.Version) (*claim.Parameters, error) {
	registration := new(recordv1.MeterRegistration)
	if err := wire.Decode(meter.GetRegistrationPayload(), registration); err != nil {
		return nil, corrupt("registration of a meter: %w", err)
	}
	statement, err := digest.FromBytes(meter.GetRegistration())
	if err != nil {
		return nil, corrupt("registration of meter %s: %w", registration.GetMeterId(), err)
	}
	first, err := claim.FirstParameters(registration, statement)
	if err != nil {
		return nil, corrupt("registration of meter %s: %w", registration.GetMeterId(), err)
	}
	if version == nil {
		return first, nil
	}
	m := new(recordv1.MeterParameters)
	if err := wire.Decode(version.GetPayload(), m); err != nil {
		return nil, corrupt("parameters of meter %s: %w", registration.GetMeterId(), err)
	}
	if statement, err = digest.FromBytes(version.GetStatement()); err != nil {
		return nil, corrupt("parameters of meter %s: %w", registration.GetMeterId(), err)
	}
	p, err := claim.LaterParameters(registration, m, statement)
	if err != nil {
		return nil, corrupt("parameters of meter %s: %w", registration.GetMeterId(), err)
	}
	return p, nil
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

// MeterKeyAt returns the key that signs the given counter of a meter. It returns false for a counter below the
// meter's first.
func MeterKeyAt(meter *statev1.Meter, counter uint64) (signature.Key, bool) {
	keys := meter.GetKeys()
	for i := len(keys) - 1; i >= 0; i-- {
		if counter >= keys[i].GetFirstCounter() {
			return storedKey(keys[i].GetKey()), true
		}
	}
	return signature.Key{}, false
}

// storedKey parses a key that was checked when it was accepted. If parsing fails, it returns the zero key, which
// verifies nothing.
func storedKey(tagged []byte) signature.Key {
	key, err := signature.ParseKey(tagged)
	if err != nil {
		return signature.Key{}
	}
	return key
}

// GetTable returns a national table, or nil and no error if there is none.
func GetTable(view View, id string) (*statev1.Table, error) {
	table := new(statev1.Table)
	if found, err := load(view, TableKey(id), table); err != nil || !found {
		return nil, err
	}
	return table, nil
}
