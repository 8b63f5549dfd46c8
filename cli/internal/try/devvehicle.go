package try

import (
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// vehicleTimeout limits how long firstVehicle may delay the start.
const vehicleTimeout = 10 * time.Second

// firstVehicle describes the measured and the considered value of the first simulated vehicle. It returns "" if there
// is no traffic, if no replica proves the measurement, or if its assessment gives no considered value. The description
// is only an illustration, so none of these stops the network.
func firstVehicle(ctx context.Context, n *devnet.Network, d *dev) string {
	if !d.traffic() {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, vehicleTimeout)
	defer cancel()
	for _, replica := range n.ByRole(recordv1.Role_ROLE_REPLICA) { // any one may lag behind
		row := firstRow(ctx, n, replica.ID)
		if row == nil {
			continue
		}
		values := receipt.Summary{Considered: row.Considered}
		figure := values.Figure(row.Assessment.Use)
		if figure == nil {
			return ""
		}
		return fmt.Sprintf("%s %d: measured %s, considered %s", row.Meter, row.Counter, figure.Measured,
			figure.Considered)
	}
	return ""
}

// firstRow returns the first measurement of devnet.RoadMeter, or nil if the replica does not prove one.
func firstRow(ctx context.Context, n *devnet.Network, replica string) *measurements.Row {
	trusted, err := change.ReadTrust(n.TrustPath())
	if err != nil {
		return nil
	}
	connection, err := n.Dial(replica, nil)
	if err != nil {
		return nil
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	reader := measurements.New(ledgerv1.NewLedgerServiceClient(connection),
		measurements.Options{Trust: trusted, Meter: devnet.RoadMeter})
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return nil
		}
		return row
	}
	return nil
}
