// Command relay forwards a small meter's signed samples to a gateway, and returns the receipts. It does the part of a
// site controller's work that a chip cannot do. It does not need the key that signs samples, so it cannot forge them.
//
//	relay METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY < LINE > LINE
//	relay --position METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY
//
// LINE is a serial port or a pipe to the meter. METER-DIRECTORY is the directory that "lacre meter keygen" and "lacre
// meter register" created. It has no key.pem if a secure element holds that key. Receipts are written to its
// subdirectory "receipts".
//
// With --position, it prints the next counter and the previous digest for a technician to provision, and exits.
//
// README.md describes the lines, and what the relay is trusted with.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/reach"
)

const usage = `usage: relay METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY < LINE > LINE
   or: relay --position METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY`

func main() {
	log, last := daemon.Stderr() // also handles SIGPIPE; see relay.say
	if err := run(context.Background(), os.Args[1:], log); err != nil {
		_, _ = fmt.Fprintln(last, "relay:", err)
		os.Exit(1)
	}
	_, _ = last.Write(nil) // flushes the log
}

func run(ctx context.Context, args []string, log io.Writer) error {
	printPosition := len(args) > 0 && args[0] == "--position"
	if printPosition {
		args = args[1:]
	}
	if len(args) != 4 {
		return errors.New(usage)
	}
	directory := args[0]
	trustFile := args[1]
	gateway := meter.Gateway{Address: args[2], Keys: args[3:]}
	config, err := load(ctx, directory, trustFile, gateway)
	if err != nil {
		return err
	}
	path, err := reach.New(gateway.Address) // records the last connection error
	if err != nil {
		return err
	}
	connection, err := newConnection(func() (*grpc.ClientConn, error) {
		return grpc.NewClient(gateway.Address,
			append(meter.TransportOptions(), path.DialOptions(credentials.NewTLS(config.TLS))...)...)
	})
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // the program ends
	n := &network{meterID: config.MeterID, gateway: ingestv1.NewIngestServiceClient(connection), path: path,
		verifier: meter.NewVerifier(config.Trust)}

	if printPosition {
		newest, err := n.position(ctx)
		if err != nil {
			return err
		}
		_, err = fmt.Println(newest.counter+1, newest.digest)
		return err
	}
	if n.verifier, err = meter.OpenVerifier(filepath.Join(directory, stateDir), config); err != nil {
		return err
	}
	defer n.verifier.Close() //nolint:errcheck // the program ends
	receipts := filepath.Join(directory, "receipts")
	if err := os.MkdirAll(receipts, 0o700); err != nil {
		return err
	}
	if err := durable.SyncDir(directory); err != nil {
		return err
	}
	r := &relay{network: n, receipts: receipts, out: os.Stdout, log: log}
	return r.run(ctx, os.Stdin)
}

// load reads the meter's directory. Updating the registration needs the signing key, which a relay usually lacks.
func load(ctx context.Context, directory, trustFile string, gateway meter.Gateway) (meter.Config, error) {
	if _, err := os.Stat(filepath.Join(directory, meter.KeyFile)); errors.Is(err, fs.ErrNotExist) {
		return meter.Load(directory, trustFile, gateway)
	}
	return meter.LoadCurrent(ctx, directory, trustFile, nil, gateway)
}
