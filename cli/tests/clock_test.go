package tests

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/trust"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/loopback"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// wrongclock is a sensor unit whose clock is ahead after a start without a network, and
// that is right again later; see the package's comment.
func wrongclock(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: wrongclock DIR METER RECORDING")
	}
	config, gateway := unitOf(ts, ts.MkAbs(args[0]), args[1])
	defer gateway.Close()
	recording, err := os.Open(args[2])
	ts.Check(err)
	defer recording.Close()
	channels, err := meter.ImportCSV(recording, meter.ImportOptions{})
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	record := func(m *meter.Meter, ahead time.Duration) (meter.Ticket, error) {
		return m.Record(ctx, meter.Capture{Channels: channels, CapturedAt: time.Now().Add(ahead)})
	}

	offline := config
	nobody, err := loopback.Addresses(1)
	ts.Check(err)
	offline.Endpoints = nobody
	m, err := meter.Open(ctx, offline)
	ts.Check(err)
	for _, ahead := range []time.Duration{time.Hour, 365 * 24 * time.Hour} {
		_, err := record(m, ahead)
		ts.Check(err)
	}
	ts.Check(m.Close())

	// A gateway tells the time once it has seen the ledger's go on.
	client := ingestv1.NewIngestServiceClient(gateway)
	testwait.Until(ts, "the gateway reports the time", func() error {
		head, err := client.GetHead(ctx, &ingestv1.GetHeadRequest{MeterId: args[1]})
		if err != nil {
			return testwait.Final(err)
		}
		return testwait.Want(len(head.GetPlace().GetCheckpoint()) > 0, "its head has no checkpoint in the place {%v}",
			head.GetPlace())
	})
	m, err = meter.Open(ctx, config)
	ts.Check(err)
	defer m.Close()
	// A heartbeat goes once a gateway has told the meter the time. The ledger may find it too soon after the last one.
	err = m.Heartbeat(ctx)
	if ctx.Err() != nil {
		ts.Fatalf("no gateway tells the time: %v", err)
	}
	if _, err := record(m, 2*365*24*time.Hour); reason.Of(err) != reason.FutureDated {
		ts.Fatalf("two years ahead of the network: %v, want FUTURE_DATED", err)
	}
	ticket, err := record(m, 0)
	ts.Check(err)
	_, err = m.Wait(ctx, ticket)
	ts.Check(err)
}

// unitOf is the configuration of a meter of a network directory, and its connection to
// the gateway.
func unitOf(ts *testscript.TestScript, dir, id string) (meter.Config, *grpc.ClientConn) {
	read := func(path string, into any) {
		b, err := os.ReadFile(path)
		ts.Check(err)
		ts.Check(json.Unmarshal(b, into))
	}
	var n devnet.Network
	read(filepath.Join(dir, "network.json"), &n)
	home := filepath.Join(dir, "meters", id)
	var registered struct {
		NetworkID digest.Digest `json:"network_id"`
		Channels  uint32        `json:"channels"`
		Rate      uint64        `json:"sample_rate_millihertz"`
	}
	read(filepath.Join(home, "meter.json"), &registered)
	key, err := statement.ReadKey(filepath.Join(home, "key.pem"))
	ts.Check(err)
	tls, err := identity.Load(filepath.Join(home, "tls.pem"))
	ts.Check(err)
	text, err := os.ReadFile(filepath.Join(dir, "trust"))
	ts.Check(err)
	bundle, err := trust.Parse(text)
	ts.Check(err)
	gateway := n.ByRole(recordv1.Role_ROLE_GATEWAY)[0]
	spki, err := digest.Parse(gateway.SPKI)
	ts.Check(err)
	pin := identity.Pin(identity.SPKI(spki))
	connection, err := rpcclient.Dial(gateway.Address, rpcclient.Options{Node: tls, Server: pin,
		Logger: slog.New(slog.DiscardHandler)})
	ts.Check(err)
	return meter.Config{
		NetworkID: registered.NetworkID, MeterID: id, Channels: registered.Channels, SampleRateMillihertz: registered.Rate,
		Signer: key, TLS: tls.ClientTLS(pin), Trust: bundle, ClockSync: meter.HostClock,
		Endpoints: []string{gateway.Address}, Dir: filepath.Join(home, "outbox"),
	}, connection
}
