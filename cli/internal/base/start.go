package base

import (
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
)

// inFlightPatience is how long a list of affected measurements waits for a counter that may be in flight.
const inFlightPatience = 3 * time.Second

// StartOfList returns the moment at which a list of affected measurements begins, on a ledger of the given size.
func StartOfList(treeSize uint64) measurements.Start {
	return measurements.Start{UnixNano: time.Now().UnixNano(), Patience: inFlightPatience, TreeSize: treeSize}
}
