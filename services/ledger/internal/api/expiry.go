package api

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// lacks reports whether a stored block is missing a raw vector that expired.
func lacks(stored storage.Stored) bool {
	return slices.ContainsFunc(stored.RawVectors, func(v storage.RawVector) bool { return len(v.Bytes) == 0 })
}

// expiryProof returns a proof of the newest certified expiry decision, for a replica that does not hold the ledger
// yet.
func (s *Server) expiryProof() ([]byte, error) {
	certificate, height, err := s.newest()
	if err != nil {
		return nil, err
	}
	decisions, err := state.Expiries(s.Store)
	if err != nil {
		return nil, err
	}
	for _, d := range slices.Backward(decisions) {
		index := d.GetLast().GetIndex()
		if index >= certificate.Checkpoint.Size {
			continue
		}
		leaf, path, err := s.proven(index, certificate)
		if err != nil {
			return nil, err
		}
		history, err := s.allConfigurations(height)
		if err != nil {
			return nil, err
		}
		return governance.EncodeExpiry(&recordv1.ProvenExpiry{Configurations: history,
			Decision: receipt.Prove(leaf, index, path), Certificate: certificate.Text()})
	}
	return nil, reason.New(reason.NotCertified, "this replica has no certified expiry decision for raw vectors yet")
}
