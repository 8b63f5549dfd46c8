package devnet

import (
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// exampleTable returns a national table that deducts the permissible error by which simulated traffic is judged.
func exampleTable(id string) *recordv1.NationalTable {
	return &recordv1.NationalTable{
		TableId:      id,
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

// RecordExampleTable records an example of a national table for speed, as the notified body, and returns the time at
// which the table takes effect. That time is after the network's future bound, which is at least ten seconds. A caller
// should therefore record the table first, and do other work in the meantime.
func (n *Network) RecordExampleTable(ctx context.Context, client approvalv1.ApprovalServiceClient,
	id string) (time.Time, error) {
	key, err := statement.ReadKey(n.KeyPath(NotifiedBody))
	if err != nil {
		return time.Time{}, err
	}
	config, err := n.FetchConfig(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("read the network's configuration: %w", err)
	}
	subject := record.SubjectTable(id)
	place, err := statement.PlaceOf(ctx, client, subject)
	if err != nil {
		return time.Time{}, err
	}
	table := exampleTable(id)
	table.Header = place.Header(subject, time.Now())
	table.Version = uint32(place.Sequence)
	bound := time.Duration(config.GetLimits().GetFutureBoundNano())
	// The statement must reach a block within the margin, so a slow machine retries with a larger one.
	for margin := 250 * time.Millisecond; ; margin *= 2 {
		from := time.Now().Add(bound + margin)
		table.ValidFromUnixNano = from.UnixNano()
		signed, err := record.NewStatement(table, key)
		if err != nil {
			return time.Time{}, err
		}
		_, err = statement.Submit(ctx, client, signed)
		if err == nil {
			return from, nil
		}
		if reason.Of(err) != reason.Overlapping || margin > time.Minute {
			return time.Time{}, fmt.Errorf("national table %s: %w", id, err)
		}
	}
}

// FetchConfig returns the newest of the network configurations that the first replica proves.
func (n *Network) FetchConfig(ctx context.Context) (*recordv1.NetworkConfig, error) {
	trusted, err := change.ReadTrust(n.TrustPath())
	if err != nil {
		return nil, err
	}
	connection, err := n.Dial(n.ByRole(recordv1.Role_ROLE_REPLICA)[0].ID, nil)
	if err != nil {
		return nil, err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	proven, err := change.Fetch(ctx, ledgerv1.NewLedgerServiceClient(connection))
	if err != nil {
		return nil, err
	}
	history, err := governance.Verify(proven, trusted)
	if err != nil {
		return nil, err
	}
	return history.Configurations[len(history.Configurations)-1].Message, nil
}
