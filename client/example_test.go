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

// A nightly job processes what has arrived since its last run, and ends. Its first run skips the past.
func ExampleClient_CatchUp() {
	if err := nightlyJob(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func nightlyJob(ctx context.Context) error {
	c, err := client.Open(ctx, client.Config{Dir: "/var/lib/lacre", KeyFile: "observer.pem"})
	if err != nil {
		return err
	}
	defer c.Close()

	stored, err := os.ReadFile("cursor")
	cursor := client.Cursor(stored)
	if errors.Is(err, os.ErrNotExist) {
		cursor, err = c.Now(ctx, client.AllMeters)
	}
	if err != nil {
		return err
	}
	save := func(cursor client.Cursor) error { // a real job stores it in the transaction of a measurement's effect
		return os.WriteFile("cursor", []byte(cursor), 0o600)
	}
	if err := save(cursor); err != nil {
		return err
	}

	for m, err := range c.CatchUp(ctx, client.AllMeters, cursor) {
		if err != nil {
			return err
		}
		fmt.Println(m.Meter, m.Counter, m.Assessment.Headline)
		if err := save(m.Cursor); err != nil {
			return err
		}
	}
	fmt.Println("complete as of", c.AsOf())
	return nil
}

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
