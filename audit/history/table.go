package history

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// TableFile fetches the table file for a bundle that has its standing. It returns nil if no correction names another
// national table, or if the replica has no register. It does not check who certified the bundle.
func TableFile(ctx context.Context, client ledgerv1.LedgerServiceClient, bundle []byte) ([]byte, error) {
	if b, _ := receipt.ParseBundle(bundle); len(b.GetStanding().GetCorrections()) == 0 {
		return nil, nil // most bundles end here, without the cost of a verification
	}
	contents, _ := receipt.Verifier{}.Bundle(bundle)
	id := contents.NeededTable()
	if id == "" || contents.LastBlock == nil {
		return nil, nil
	}
	key := state.OneKey(state.TableKey(id))
	answer, err := client.GetRegisterProof(ctx, &ledgerv1.GetRegisterProofRequest{
		Height:    new(contents.LastBlock.GetHeight()),
		Ranges:    []*ledgerv1.KeyRange{{From: []byte(key.From), Until: []byte(key.Until)}},
		ProofOnly: true,
	})
	switch {
	case reason.Of(rpcerror.FromStatus(err)) == reason.UnsupportedVersion:
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("fetch the corrected national table %s: %w", id, err)
	}
	if err := contents.ProveTable(answer.GetProof()); err != nil {
		return nil, refuted("national table %s: %w", id, err)
	}
	return receiptcheck.TableFile(answer.GetProof()), nil
}
