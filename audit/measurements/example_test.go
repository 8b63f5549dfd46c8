package measurements_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// This example reads a meter's verified measurements from a development network.
func ExampleReader_Rows() {
	dir, err := os.MkdirTemp("", "lacre")
	if err != nil {
		log.Fatal(err)
	}
	network, err := devnet.Create(dir, devnet.DefaultShape(), time.Now())
	if err != nil {
		log.Fatal(err)
	}
	err = network.ServeFor(context.Background(), slog.New(slog.DiscardHandler), func(ctx context.Context) error {
		if err := network.Prepare(ctx); err != nil { // approves the speed module and registers two meters
			return err
		}
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		return network.Drive(ctx, devnet.RoadMeter, time.Hour, func() error { // called after ten vehicles
			defer stop()
			var err error
			for _, replica := range network.ByRole(recordv1.Role_ROLE_REPLICA) { // any one may lag behind
				if err = printFirst(ctx, network, replica.ID); err == nil {
					break
				}
			}
			return err
		}, func(err error) { log.Print(err) })
	})
	if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
		log.Fatal(err)
	}
	// Output: road, from counter 1: speed unchallenged
}

func printFirst(ctx context.Context, network *devnet.Network, replica string) error {
	text, err := os.ReadFile(network.TrustPath())
	if err != nil {
		return err
	}
	trusted, err := trust.Parse(text)
	if err != nil {
		return err
	}
	connection, err := network.Dial(replica, nil)
	if err != nil {
		return err
	}
	defer connection.Close()
	reader := measurements.New(ledgerv1.NewLedgerServiceClient(connection),
		measurements.Options{Trust: trusted, Meter: devnet.RoadMeter})
	var first uint64
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return err
		}
		first = cmp.Or(first, row.Counter)
		if row.Assessment.Use != receipt.NoValue { // a refused or too uncertain measurement has no value to use
			fmt.Printf("%s, from counter %d: %s %s\n", row.Meter, first, row.Measured[0].Name, row.Assessment.Outcome)
			return nil
		}
	}
	return fmt.Errorf("%s has no measurement with a value", replica)
}
