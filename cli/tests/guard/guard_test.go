// Package guard_test submits parameters to an approval service through each library that offers it.
package guard_test

import (
	"context"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/client"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/approval"
)

var quiet = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// serve starts an approval service for a ledger, and returns two clients of it.
func serve(t *testing.T, ledger *ledgertest.Ledger) (approvalv1.ApprovalServiceClient, *client.Client) {
	dir := t.TempDir()
	replica := ledger.Serve(t, "replica-00")
	config := approval.Config{NodeID: "approval", TLSKey: filepath.Join(dir, "tls.pem"),
		Server: rpcserver.Config{Listen: "127.0.0.1:0"}}
	config.Ledger.Replicas = []follower.Endpoint{{Address: replica.Address, SPKI: replica.SPKI}}
	must(t, identity.WriteKey(config.TLSKey, ledgertest.TLSKey("approval")))
	trustFile := filepath.Join(dir, "trust")
	ledger.Do(func(n *statetest.Network) {
		config.Ledger.NetworkID = n.ID.String()
		policy, err := state.PolicyOf(n.Config, n.ID)
		must(t, err)
		bundle, err := trust.New(trust.Epoch{Policy: policy})
		must(t, err)
		must(t, os.WriteFile(trustFile, bundle.Bytes(), 0o600))
	})
	service, err := approval.New(config, quiet)
	must(t, err)
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- service.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		must(t, <-done)
	})

	node, err := identity.NewNode(ledgertest.TLSKey("approval"))
	must(t, err)
	address := service.Addr().String()
	conn, err := rpcclient.Dial(address, rpcclient.Options{Server: identity.Pin(node.SPKI()), Logger: quiet})
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	c, err := client.Open(t.Context(), client.Config{TrustFile: trustFile, Logger: quiet, MaxAge: math.MaxInt64,
		Replicas:         []client.Node{{Address: replica.Address, SPKI: replica.SPKI}},
		ApprovalServices: []client.Node{{Address: address, SPKI: digest.Digest(node.SPKI()).String()}}})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return approvalv1.NewApprovalServiceClient(conn), c
}

func TestNoLibraryLosesADoubt(t *testing.T) {
	ledger := ledgertest.New(t, statetest.Options{RecordVersion: state.RecordVersion})
	ledger.Do((*statetest.Network).Approve)
	service, c := serve(t, ledger)
	sign := func(draft func(n *statetest.Network) proto.Message) (e *envelope.Envelope) {
		var err error
		ledger.Do(func(n *statetest.Network) { e, err = record.NewStatement(draft(n), statetest.Body()) })
		must(t, err)
		return e
	}
	doubt := func(about *envelope.Envelope) *envelope.Envelope {
		return sign(func(n *statetest.Network) proto.Message {
			return n.Doubt(record.SubjectStatement(about.Digest()), &recordv1.CaptureSpan{FromUnixNano: 1})
		})
	}
	parameters := func(hour, spacing int64) *envelope.Envelope {
		return sign(func(n *statetest.Network) proto.Message {
			m := n.Parameters("road", (n.NowUnix+hour*3600)*statetest.Second)
			m.Parameters = []int64{spacing, 250}
			return m
		})
	}
	registration := sign(func(n *statetest.Network) proto.Message {
		return n.MeterRegistration("road", statetest.Key("road"))
	})
	for _, e := range []*envelope.Envelope{registration, doubt(registration)} {
		_, err := c.Submit(t.Context(), e)
		must(t, err)
	}

	copied := parameters(1, 2_000_000)
	height := ledger.Height()
	if _, err := (batch.Batch{copied}).Submit(t.Context(), service); reason.Of(err) != reason.EndsDoubt {
		t.Errorf("Batch.Submit: %v", err)
	}
	if _, err := statement.Submit(t.Context(), service, copied); reason.Of(err) != reason.EndsDoubt {
		t.Errorf("statement.Submit: %v", err)
	}
	if _, err := c.Submit(t.Context(), copied); reason.Of(err) != reason.EndsDoubt {
		t.Errorf("Client.Submit: %v", err)
	}
	if ledger.Height() != height {
		t.Fatal("the copy was recorded")
	}

	_, err := batch.Batch{doubt(copied), copied}.Submit(t.Context(), service)
	must(t, err)
	_, err = c.Submit(t.Context(), parameters(2, 2_100_000))
	must(t, err)
}
