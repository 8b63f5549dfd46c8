package devnet

import (
	"context"
	"io"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// AwaitEvent follows the ledger until it contains a security event that the caller accepts. Nodes report events
// asynchronously, which can be slow on a busy machine. It returns nil after three minutes.
func AwaitEvent(ctx context.Context, client ledgerv1.LedgerServiceClient,
	wanted func(*recordv1.EventReport) bool) (*recordv1.EventReport, error) {
	waiting, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for block, err := range blocks.Stream(waiting, client, &ledgerv1.StreamBlocksRequest{View: blocks.Records}) {
		if waiting.Err() != nil {
			return nil, ctx.Err() // an interrupted wait does not show that no event comes
		}
		if err != nil {
			return nil, err
		}
		for _, leaf := range block.GetLeaves() {
			r, err := record.Parse(leaf.GetRecord())
			if err != nil {
				return nil, err
			}
			if r.GetSecurityEvent() == nil {
				continue
			}
			report := new(recordv1.EventReport)
			if err := record.Decode(r.GetSecurityEvent().GetReport(), record.MaxBytes, report); err != nil {
				return nil, err
			}
			if wanted(report) {
				return report, nil
			}
		}
	}
	return nil, io.ErrUnexpectedEOF
}
