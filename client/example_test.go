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
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Dir: "/var/lib/lacre", KeyFile: "observer.pem"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	stored, err := os.ReadFile("cursor")
	cursor := client.Cursor(stored)
	if errors.Is(err, os.ErrNotExist) {
		cursor, err = c.Now(ctx, client.AllMeters)
	}
	if err != nil {
		log.Fatal(err)
	}
	save := func(cursor client.Cursor) { // a real job stores it in the same transaction as a measurement's effect
		if err := os.WriteFile("cursor", []byte(cursor), 0o600); err != nil {
			log.Fatal(err)
		}
	}
	save(cursor)

	for m, err := range c.CatchUp(ctx, client.AllMeters, cursor) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(m.Meter, m.Counter, m.Assessment.Headline)
		save(m.Cursor)
	}
	fmt.Println("complete as of", c.AsOf())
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
