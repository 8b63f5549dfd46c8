package notifiedbody

import (
	"context"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
)

// readMeterLife reads a registered meter from the certified ledger.
func readMeterLife(ctx context.Context, ledger base.Ledger, networkID, id string) (*drafting.MeterLife, error) {
	desk := drafting.Desk{Network: ledger, NetworkID: networkID}
	return desk.MeterLife(ctx, id)
}

// ifGiven returns a pointer to value if its flag was given, and nil otherwise.
func ifGiven[T any](given bool, value T) *T {
	if !given {
		return nil
	}
	return &value
}
