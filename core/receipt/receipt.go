package receipt

import (
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Measurement is a decoded, internally consistent Measurement leaf.
type Measurement = claim.Measurement

// ParseMeasurement decodes a leaf and checks its internal consistency: the header and the claim must name the same
// sample and network. It verifies no signature. Errors are *reason.Error.
func ParseMeasurement(b []byte) (*Measurement, error) {
	r, err := record.Parse(b)
	if err != nil {
		return nil, err
	}
	if r.GetMeasurement() == nil {
		return nil, reason.New(reason.WrongPlace, "the record is a %T, not a Measurement", r.GetBody())
	}
	m, err := claim.OpenMeasurement(r.GetMeasurement())
	if err != nil {
		return nil, err
	}
	m.Record = b
	switch {
	case m.Claim.Sample != m.Sample.Digest:
		return nil, reason.New(reason.DigestMismatch, "the claim is for sample %s, but the header is sample %s",
			m.Claim.Sample.Short(), m.Sample.Digest.Short())
	case m.Claim.NetworkID != m.Sample.NetworkID:
		return nil, reason.New(reason.WrongNetwork, "the claim is for network %s, but the header is for %s",
			m.Claim.NetworkID.Short(),
			m.Sample.NetworkID.Short())
	case m.Message.GetClaimIndex() >= record.MaxClaims:
		return nil, reason.New(reason.Malformed, "claim_index is %d, a set has at most %d claims", m.Message.GetClaimIndex(),
			record.MaxClaims)
	}
	return &m, nil
}

// Receipt is a Measurement with its proof. A Receipt returned by Parse is not verified.
type Receipt struct {
	Proof *tlog.Proof
	*Measurement
}

// Parse parses the output of Build and rejects any other input. It checks only the format. The errors are a
// *tlog.FormatError, or a *reason.Error for the record.
func Parse(text []byte) (*Receipt, error) {
	proof, err := tlog.ParseProof(text)
	if err != nil {
		return nil, err
	}
	m, err := ParseMeasurement(proof.Extra)
	if err != nil {
		return nil, err
	}
	return &Receipt{Proof: proof, Measurement: m}, nil
}

func checkInclusion(leaf []byte, index uint64, path []digest.Digest, c tlog.Checkpoint) error {
	return tlog.VerifyInclusion(tlog.LeafHash(leaf), index, c.Size, path, c.Root)
}
