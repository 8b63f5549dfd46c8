package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/lacre-metrology/lacre/client"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// This example lists the meters of a development network. docs/tutorials/integrate.md also submits and follows.
func Example() {
	dir, err := os.MkdirTemp("", "lacre")
	if err != nil {
		log.Fatal(err)
	}
	network, err := devnet.Create(dir, devnet.Shape{Replicas: 1, Endorsers: 3}, time.Now())
	if err != nil {
		log.Fatal(err)
	}
	err = network.ServeFor(context.Background(), slog.New(slog.DiscardHandler), func(ctx context.Context) error {
		if err := network.Prepare(ctx); err != nil { // approves the speed module and registers two meters
			return err
		}

		c, err := client.Open(ctx, client.Config{Dir: dir})
		if err != nil {
			return err
		}
		defer c.Close()
		meters, err := c.Meters(ctx)
		for _, m := range meters {
			fmt.Println(m.ID, "is", m.Standing)
		}
		return err
	})
	if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
		log.Fatal(err)
	}
	// Output:
	// my-meter is in service
	// road is in service
}
