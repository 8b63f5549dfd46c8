package endorsing

import (
	"context"
	"encoding/hex"
	"errors"
	"math"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Counted is a Ledger with meter counts from a replica. Approvals uses these counts instead of reading the meters.
type Counted struct {
	Ledger
	// Meters maps the hexadecimal digest of each module to the number of meters in service that use it. It is not
	// verified.
	Meters map[string]int
}

// Count asks a replica how many meters use each module now. The network must be at record version 5 or later.
func Count(ctx context.Context, client ledgerv1.LedgerServiceClient, ledger Ledger) (*Counted, error) {
	response, err := client.ListMeters(ctx, &ledgerv1.ListMetersRequest{Count: true, PageSize: 1})
	if err != nil {
		return nil, err
	}
	if response.GetCounts() == nil {
		return nil, errors.New("the replica's answer lacks the counts of meters")
	}
	c := &Counted{Ledger: ledger, Meters: map[string]int{}}
	for _, m := range response.GetCounts().GetModules() {
		c.Meters[hex.EncodeToString(m.GetAlgorithm())] = int(min(m.GetMeters(), math.MaxInt32))
	}
	return c, nil
}
