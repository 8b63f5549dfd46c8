package demo

import (
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const tableID = "demo"

// exampleTable returns a national table that deducts the permissible error by which the traffic is judged.
func exampleTable() *recordv1.NationalTable {
	return &recordv1.NationalTable{
		TableId:      tableID,
		Value:        "speed",
		Unit:         "km/h",
		Scale:        -3,
		Bands:        []*recordv1.ErrorBand{{UpTo: 100_000, Absolute: 3_000}, {RelativePpm: 30_000}},
		Rounding:     recordv1.Rounding_ROUNDING_DOWN,
		Step:         1_000,
		Source:       "An example: less 3 km/h up to 100 km/h and 3 % above, rounded down to whole km/h.",
		SourceStatus: recordv1.SourceStatus_SOURCE_STATUS_EXAMPLE,
	}
}

// recordTable records the example table as the notified body. A table cannot take effect within the network's future
// bound, which is at least ten seconds. This step therefore comes first, so that other steps run in the meantime.
func (d *demo) recordTable(ctx context.Context) error {
	key, err := statement.ReadKey(d.network.KeyPath(devnet.NotifiedBody))
	if err != nil {
		return err
	}
	subject := record.SubjectTable(tableID)
	place, err := statement.PlaceOf(ctx, d.approvals, subject)
	if err != nil {
		return err
	}
	table := exampleTable()
	table.Header = place.Header(subject, time.Now())
	table.Version = uint32(place.Sequence)
	bound := time.Duration(d.config.GetLimits().GetFutureBoundNano())
	// The statement must reach a block within the margin, so a slow machine retries with a larger one.
	for margin := 250 * time.Millisecond; ; margin *= 2 {
		d.tableFrom = time.Now().Add(bound + margin)
		table.ValidFromUnixNano = d.tableFrom.UnixNano()
		signed, err := record.NewStatement(table, key)
		if err != nil {
			return err
		}
		_, err = statement.Submit(ctx, d.approvals, signed)
		if err == nil {
			return nil
		}
		if reason.Of(err) != reason.Overlapping || margin > time.Minute {
			return fmt.Errorf("national table %s: %w", tableID, err)
		}
	}
}
