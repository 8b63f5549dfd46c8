package claim

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Parameters is one version of a meter's legally relevant parameters. Version 1 comes from the registration, and
// later versions come from MeterParameters statements. A capture is measured under the version in force at the
// capture time (rule S2). A caller with the ledger's state finds that version with state.ParametersAt. A bundle
// contains the version's statement, which the claim names.
//
// Source: proto/lacre/record/v1/statement.proto; WELMEC 7.2 U7 as described in docs/welmec.md: parameters are
// signed, versioned and in the audit trail.
type Parameters struct {
	Statement digest.Digest // digest of the statement that set this version; Claim.Registration refers to it
	Version   uint32        // version number, starting at 1
	// FromUnixNano is the first capture time that the version covers. It is 0 for version 1, which has no lower
	// bound.
	FromUnixNano         int64
	Algorithm            digest.Digest // plain SHA-256 of the module
	Channels             uint32        // fixed for the meter's lifetime
	SampleRateMillihertz uint64        // sample rate of each channel
	Values               []int64       // in the order of the approved schema
	Site                 *recordv1.Site
	Seal                 string // number on the physical seal
	NationalTable        string // id of the table; empty if none applies
}

// FirstParameters returns version 1 of a meter's parameters. The error is a *reason.Error with MALFORMED.
func FirstParameters(m *recordv1.MeterRegistration, statement digest.Digest) (*Parameters, error) {
	algorithm, err := record.Digest32("algorithm", m.GetAlgorithm())
	if err != nil {
		return nil, err
	}
	return &Parameters{
		Statement: statement, Version: 1, Algorithm: algorithm,
		Channels: m.GetChannels(), SampleRateMillihertz: m.GetSampleRateMillihertz(), Values: m.GetParameters(),
		Site: m.GetSite(), Seal: m.GetSeal(), NationalTable: m.GetNationalTable(),
	}, nil
}

// LaterParameters returns a later version of a meter's parameters. The number of channels comes from the
// registration, and all other parameters come from m. The error is a *reason.Error with MALFORMED.
func LaterParameters(registration *recordv1.MeterRegistration, m *recordv1.MeterParameters,
	statement digest.Digest) (*Parameters, error) {
	if m.GetMeterId() != registration.GetMeterId() {
		return nil, reason.New(reason.Malformed, "the parameters are for meter %.80q, but the registration is for %.80q",
			m.GetMeterId(),
			registration.GetMeterId())
	}
	algorithm, err := record.Digest32("algorithm", m.GetAlgorithm())
	if err != nil {
		return nil, err
	}
	return &Parameters{
		Statement: statement, Version: m.GetVersion(), FromUnixNano: m.GetEffectiveAtUnixNano(), Algorithm: algorithm,
		Channels: registration.GetChannels(), SampleRateMillihertz: m.GetSampleRateMillihertz(), Values: m.GetParameters(),
		Site: m.GetSite(), Seal: m.GetSeal(), NationalTable: m.GetNationalTable(),
	}, nil
}

// GivesSameValues reports whether p and other agree in every field on which a measured or considered value depends.
// They may differ in site and seal.
func (p *Parameters) GivesSameValues(other *Parameters) bool {
	return p.Algorithm == other.Algorithm && p.SampleRateMillihertz == other.SampleRateMillihertz &&
		slices.Equal(p.Values, other.Values) && p.NationalTable == other.NationalTable
}
