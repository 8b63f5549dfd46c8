// Command meter-go is a meter in Go, with Lacre's SDK: it signs a recording, keeps it until its receipt has verified,
// and prints the receipt's path.
//
//	go run ./examples/meter-go [--wide] METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY RECORDING.csv
//
// METER-DIRECTORY is the directory that "lacre meter keygen" created for a registered meter. TRUST is the
// network's trust bundle. "lacre node list" shows GATEWAY (host:port) and GATEWAY-KEY (SPKI). With --wide, the
// recording has counts of up to 32 bits; a real meter passes those to meter.SplitWide.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/lacre-metrology/lacre/meter"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "meter-go:", err)
		os.Exit(1)
	}
}

func run(args []string) (err error) {
	options := meter.ImportOptions{Scale: 5000} // per mille to 16 bits
	if len(args) > 0 && args[0] == "--wide" {
		options, args = meter.ImportOptions{Scale: 1, Wide: true}, args[1:]
	}
	if len(args) != 5 {
		return errors.New("usage: meter-go [--wide] METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY RECORDING.csv")
	}
	directory := args[0]
	trust := args[1]
	gateway := meter.Gateway{Address: args[2], Keys: args[3:4]}
	recording := args[4]
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	// For a key in a secure element, pass its crypto.Signer instead of nil.
	config, err := meter.LoadCurrent(ctx, directory, trust, nil, gateway)
	if err != nil {
		return err
	}
	config.OnAlarm = func(a meter.Alarm) { fmt.Fprintln(os.Stderr, "meter-go: alarm:", a.Err) }

	m, err := meter.Open(ctx, config) // starts sending samples left by an earlier run
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()

	channels, err := read(recording, options) // a real meter reads its converter here
	if err != nil {
		return err
	}
	if err := m.AwaitBlock(ctx); err != nil { // a capture must be later than a block that the meter knows
		return err
	}
	// the sample is now signed and on disk
	ticket, err := m.Record(ctx, meter.Capture{Channels: channels, CapturedAt: time.Now()})
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "meter-go: sample %d is signed and kept; waiting for its receipt\n", ticket.Counter)
	receipt, err := m.Wait(ctx, ticket) // the receipt is already verified
	if err != nil {
		return err // the sample stays in the outbox: the next run sends it
	}
	// A refusal by the module is certified too. Its receipt has no value, but the capture must not be sent again.
	fmt.Printf("sample %d is certified: %s\n", receipt.Counter, receipt.Path)
	return nil
}

func read(path string, options meter.ImportOptions) ([][]int16, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return meter.ImportCSV(bytes.NewReader(text), options)
}
