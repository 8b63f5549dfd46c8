package source

import (
	"context"

	"github.com/lacre-metrology/lacre/audit/history"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Statements streams the administrative view of a running replica, up to the height that is certified
// when reading begins.
func Statements(ctx context.Context, client ledgerv1.LedgerServiceClient) history.Blocks {
	return blocks.Stream(ctx, client, &ledgerv1.StreamBlocksRequest{
		View: ledgerv1.StreamView_STREAM_VIEW_ADMINISTRATIVE, StopAtHead: true, Subtrees: true,
	})
}
