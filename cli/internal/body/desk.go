package body

import (
	"context"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
)

// newDesk returns a desk for a statement that needs a connection. networkID is the value of --network-id.
func newDesk(a *base.App, t *base.Target, networkID string, answers statements.Answered) *drafting.Desk {
	desk := statements.NewDesk(a, t, answers)
	desk.NetworkID = networkID
	return desk
}

// readMeterLife reads a registered meter from the certified ledger.
func readMeterLife(ctx context.Context, t *base.Target, networkID, id string) (*drafting.MeterLife, error) {
	desk := t.Desk(nil)
	desk.NetworkID = networkID
	return desk.MeterLife(ctx, id)
}

// ifGiven returns a pointer to value if its flag was given, and nil otherwise.
func ifGiven[T any](given bool, value T) *T {
	if !given {
		return nil
	}
	return &value
}
