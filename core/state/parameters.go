package state

import (
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

const (
	maxVersions  = 64 // parameter versions per meter after its registration; the state keeps each message
	maxLatitude  = 90 * 10_000_000
	maxLongitude = 180 * 10_000_000
)

// versioned is the set of fields that a registration sets and that MeterParameters replaces.
type versioned interface {
	GetMeterId() string
	GetAlgorithm() []byte
	GetSampleRateMillihertz() uint64
	GetParameters() []int64
	GetSite() *recordv1.Site
	GetSeal() string
	GetNationalTable() string
}

// checkVersioned checks the fields that a registration and a MeterParameters statement share. It checks only the form
// of the national table's id, because a table may be recorded after the meters that use it.
func checkVersioned(m versioned) error {
	if _, err := record.Digest32("algorithm", m.GetAlgorithm()); err != nil {
		return err
	}
	site := m.GetSite()
	switch {
	case m.GetSampleRateMillihertz() == 0:
		return reason.New(reason.InvalidStatement, "sample rate is 0")
	case site.GetLatitudeE7() < -maxLatitude || site.GetLatitudeE7() > maxLatitude ||
		site.GetLongitudeE7() < -maxLongitude || site.GetLongitudeE7() > maxLongitude:
		return reason.New(reason.InvalidStatement, "site at %d, %d (1e-7 degrees) is not on Earth", site.GetLatitudeE7(),
			site.GetLongitudeE7())
	}
	for _, text := range []string{m.GetSeal(), site.GetName()} {
		if err := checkText("seal or site", text, maxMeterText); err != nil {
			return err
		}
	}
	if table := m.GetNationalTable(); table != "" {
		return record.CheckID(table)
	}
	return nil
}

// fitsApproval checks that the module is approved and that the number of parameters matches its schema.
func (b *Block) fitsApproval(m versioned) error {
	module := digest.Digest(m.GetAlgorithm())
	algorithm, err := b.algorithm(module)
	switch {
	case err != nil:
		return err
	case algorithm == nil:
		return reason.New(reason.UnknownAlgorithm, "no approval names module %s", module.Short())
	case algorithm.state.GetWithdrawn():
		return reason.New(reason.AlgorithmNotInForce, "the approval of module %s was withdrawn", module.Short())
	case len(m.GetParameters()) != len(algorithm.terms.Schema.Parameters):
		return reason.New(reason.InvalidStatement, "meter %s has %d parameters, but the schema of module %s has %d",
			m.GetMeterId(), len(m.GetParameters()), module.Short(), len(algorithm.terms.Schema.Parameters))
	}
	return nil
}

// meterParameters is a new version of a meter's parameters. The capture time determines which version applies (rule
// S2).
type meterParameters struct{ *recordv1.MeterParameters }

func (m meterParameters) check(st *link) error {
	if err := checkMeter(st, m.GetMeterId(), nil); err != nil {
		return err
	}
	if m.GetVersion() < 2 {
		return reason.New(reason.InvalidStatement,
			"version %d of the parameters of meter %s; the registration is version 1, so updates start at 2", m.GetVersion(),
			m.GetMeterId())
	}
	if err := checkEffective(m.GetEffectiveAtUnixNano()); err != nil {
		return err
	}
	if err := checkVersioned(m); err != nil {
		return err
	}
	return checkText("reason", m.GetReason(), MaxReason)
}

func (m meterParameters) authority(_ *reader, config *Config) ([]signers, error) {
	return []signers{notifiedBodies(config)}, nil
}

// apply requires the version to begin after every capture of the meter on the ledger. Those captures were checked
// under the previous version, and an earlier start would contradict that. One comparison is enough, because the
// sample with the highest counter also has the latest capture time. Times never decrease with the counter, and a
// sample that fills a gap is between its neighbours.
//
// A version may begin before its own block. For example, if a loop was relaid an hour ago, the old spacing is wrong
// for every capture since then.
func (m meterParameters) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	id, from := m.GetMeterId(), m.GetEffectiveAtUnixNano()
	chain, err := message[statev1.MeterChain](b.reader, ChainKey(id))
	if err != nil {
		return err
	}
	if chain != nil && from <= chain.GetNewestCapturedAtUnixNano() {
		return overlapping("version %d is effective from %s, but the ledger has a capture of meter %s at %s under the "+
			"previous version; want a later time",
			m.GetVersion(), moment(from), id, moment(chain.GetNewestCapturedAtUnixNano()))
	}
	if err := b.fitsApproval(m); err != nil {
		return err
	}
	if err := b.changeMeter(id, m, st, ref); err != nil {
		return err
	}
	return b.indexStationKey(id, digest.Digest(m.GetAlgorithm()), m.GetParameters())
}

func (m meterParameters) after(old *statev1.Meter, st *link, ref *statev1.StatementRef) (*statev1.Meter, error) {
	id, from, versions := m.GetMeterId(), m.GetEffectiveAtUnixNano(), old.GetParameters()
	invalid := func(format string, args ...any) error { return reason.New(reason.InvalidStatement, format, args...) }
	switch count := len(versions); {
	case isEnded(old):
		return nil, outOfService(id, old)
	case m.GetVersion() != NextVersion(old):
		return nil, invalid("version %d of the parameters of meter %s, but the next is %d",
			m.GetVersion(), id, NextVersion(old))
	case count >= maxVersions:
		return nil, invalid("meter %s already has %d versions of its parameters after the registration, which is the limit",
			id, count)
	case count > 0 && from <= versions[count-1].GetFromUnixNano():
		return nil, overlapping("version %d is effective from %s, but the previous version is effective from %s; want "+
			"a later time",
			m.GetVersion(),
			moment(from), moment(versions[count-1].GetFromUnixNano()))
	}
	value := next(old, ref)
	value.Parameters = append(value.Parameters, &statev1.Version{
		FromUnixNano: from, Statement: st.digest.Bytes(), Payload: st.envelope.Payload, Index: ref.GetIndex(),
	})
	return value, nil
}

// NextVersion returns the number of a meter's next version of parameters. The numbers of versions that a correction
// dropped are not reused.
func NextVersion(meter *statev1.Meter) uint32 {
	return uint32(len(meter.GetParameters())) + meter.GetDroppedParameters() + 2 // the registration is version 1
}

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

// GetParameters is like ParametersAt, for a meter read from view.
func GetParameters(view View, meter *Enrolled, capturedAtUnixNano int64) (*claim.Parameters, error) {
	p, err := lookup(view).enrolledParameters(meter, capturedAtUnixNano)
	if err != nil {
		return nil, err
	}
	return withSealAt(p, meter.Meter, capturedAtUnixNano), nil
}

// parametersAt is like ParametersAt but decodes each version only once. Versions never change, so they are cached
// by statement digest. The result has the version's own seal, even after a re-verification.
func (r *reader) parametersAt(meter *statev1.Meter, capturedAtUnixNano int64) (*claim.Parameters, error) {
	version := VersionAt(meter.GetParameters(), capturedAtUnixNano)
	statement := meter.GetRegistration()
	if version != nil {
		statement = version.GetStatement()
	}
	return once(r.memory, "parameters/"+string(statement), statement, func() (*claim.Parameters,
		error) {
		return decodeParameters(meter, version)
	})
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
