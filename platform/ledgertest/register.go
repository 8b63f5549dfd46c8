package ledgertest

import (
	"cmp"
	"context"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// GetRegisterProof proves ranges of the register under the newest certificate.
func (r *Replica) GetRegisterProof(_ context.Context,
	request *ledgerv1.GetRegisterProofRequest) (*ledgerv1.GetRegisterProofResponse, error) {
	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	newest := uint64(len(l.certificates) - 1)
	height := newest
	if request.Height != nil {
		if height = request.GetHeight(); height > newest {
			return nil, reason.New(reason.NotCertified, "block %d is not certified yet", height)
		}
	}
	var ranges []state.KeyRange
	for _, keys := range request.GetRanges() {
		ranges = append(ranges, state.KeyRange{From: string(keys.GetFrom()), Until: string(keys.GetUntil())})
	}
	store := l.network.Store
	proof, err := state.ProveRegister(store, height, ranges, cmp.Or(r.MaxProofBytes, 1<<20))
	if err != nil {
		return nil, err
	}
	response := &ledgerv1.GetRegisterProofResponse{Height: height, Proof: proof, CertifiedHeight: newest}
	if !request.GetProofOnly() {
		response.Header = (&receipttest.Network{Network: l.network}).Prove(store.Blocks[height].Size - 1)
		response.Certificate = l.certificates[newest]
	}
	if r.OnRegisterProof != nil {
		if err := r.OnRegisterProof(request, response); err != nil {
			return nil, err
		}
	}
	return response, nil
}
