package peers

import (
	"context"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// SignsFrom returns the height at which a peer claims that it will resume signing (rule C7). It returns 0 if the peer
// signs or does not answer, or if its word does not count.
func (p *Peers) SignsFrom(ctx context.Context, id string) uint64 {
	to := p.all()[id]
	if to == nil {
		return 0
	}
	status, err := ledgerv1.NewLedgerServiceClient(to.connection).GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil || p.Unconfirmed(id) {
		return 0
	}
	return status.GetSignsFrom()
}
