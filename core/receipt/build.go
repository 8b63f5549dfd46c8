package receipt

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Build returns the receipt of the Measurement leaf at index in the certificate's tree; path is its inclusion
// proof. The caller is responsible for verifying the certificate. Build verifies the path, so that a ledger never
// returns an invalid receipt. Errors are *reason.Error for the record, and *tlog.FormatError, *tlog.RootError or
// *tlog.ProofShapeError for the proof.
func Build(leaf []byte, index uint64, path []digest.Digest, certificate *tlog.Certificate) ([]byte, error) {
	if _, err := ParseMeasurement(leaf); err != nil {
		return nil, err
	}
	proof, err := tlog.NewProof(leaf, index, path, certificate)
	if err != nil {
		return nil, err
	}
	if err := checkInclusion(leaf, index, path, certificate.Checkpoint); err != nil {
		return nil, err
	}
	return proof.Text(), nil
}

// BuildBy is like Build but uses a prover, which reuses most of the proof for consecutive leaves. The leaf must
// come from the prover's ledger, which has validated it. BuildBy checks only its kind.
func BuildBy(prover *tlog.Prover, leaf []byte, index uint64) ([]byte, error) {
	if kind := record.Kind(leaf); kind != record.KindMeasurement {
		return nil, reason.New(reason.WrongPlace, "leaf %d is a record of kind %d, a Measurement is of kind %d", index, kind,
			record.KindMeasurement)
	}
	return prover.Prove(leaf, index)
}

// Prove returns a bundle item: a leaf with its index and inclusion proof.
func Prove(leaf []byte, index uint64, path []digest.Digest) *recordv1.ProvenRecord {
	p := &recordv1.ProvenRecord{Record: leaf, Index: index}
	for i := range path {
		p.Proof = append(p.Proof, path[i].Bytes())
	}
	return p
}

// RegisterRanges returns the keys that the register proof for a bundle must cover: the meter, its module, its
// national table, and the doubts about the meter, the module and the meter's statements. It verifies nothing.
func RegisterRanges(m *Measurement, b *recordv1.Bundle) ([]state.KeyRange, error) {
	var onMeter []Stated
	keys := []string{state.MeterKey(m.Sample.MeterID), state.AlgorithmKey(m.Claim.Algorithm)}
	for _, p := range slices.Concat([]*recordv1.ProvenRecord{b.GetRegistration(), b.GetParameters()}, b.GetHistory()) {
		if p == nil {
			continue
		}
		r, err := record.Parse(p.GetRecord())
		if err != nil {
			return nil, err
		}
		e := record.ToEnvelope(r.GetStatement())
		onMeter = append(onMeter, Stated{Envelope: e})
		statement, err := DecodeOnMeter(e)
		if err != nil {
			return nil, err
		}
		if parameters, ok := statement.(interface{ GetNationalTable() string }); ok &&
			e.Digest() == m.Claim.Registration && parameters.GetNationalTable() != "" {
			keys = append(keys, state.TableKey(parameters.GetNationalTable()))
		}
	}
	for _, subject := range doubtable(m, onMeter) {
		keys = append(keys, state.DoubtKey(subject))
	}
	slices.Sort(keys)
	ranges := make([]state.KeyRange, len(keys))
	for i, key := range keys {
		ranges[i] = state.OneKey(key)
	}
	return ranges, nil
}
