package devnet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// WaitCaughtUp waits until every replica has certified the newest block that any of them had certified at the call,
// and returns that block's height. A submission is answered as soon as one replica has its certificate, so another
// replica can still serve the previous block. All replicas must be running.
func (n *Network) WaitCaughtUp(ctx context.Context) (uint64, error) {
	heights, err := n.certifiedHeights(ctx)
	if err != nil {
		return 0, err
	}
	newest := slices.Max(heights)
	for slices.Min(heights) < newest {
		if err := Pause(ctx, 20*time.Millisecond); err != nil {
			return 0, err
		}
		if heights, err = n.certifiedHeights(ctx); err != nil {
			return 0, err
		}
	}
	return newest, nil
}

func (n *Network) certifiedHeights(ctx context.Context) ([]uint64, error) {
	var heights []uint64
	for _, node := range n.ByRole(recordv1.Role_ROLE_REPLICA) {
		connection, err := n.Dial(node.ID, nil)
		if err != nil {
			return nil, err
		}
		status, err := ledgerv1.NewLedgerServiceClient(connection).GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		if err := errors.Join(err, connection.Close()); err != nil {
			return nil, fmt.Errorf("replica %s: %w", node.ID, err)
		}
		heights = append(heights, status.GetCertifiedHeight())
	}
	return heights, nil
}
