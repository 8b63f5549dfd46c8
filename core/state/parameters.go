package state

import (
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

const (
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

func (m meterParameters) authority(r *reader, config *Config) ([]signers, error) {
	return r.deciders(config, record.SubjectMeter(m.GetMeterId()))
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
