package public

import (
	"context"
	"log/slog"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

func TestEndorserIsRecognisedAfterARenewal(t *testing.T) {
	ledger := ledgertest.New(t, statetest.Options{})
	replica := ledger.Serve(t, "replica")
	c := Config{Server: Server{Listen: "127.0.0.1:0"}}
	c.Ledger.Replicas = []follower.Endpoint{{Address: replica.Address, SPKI: replica.SPKI}}
	var endorser, gateway statetest.Node
	ledger.Do(func(n *statetest.Network) {
		c.Ledger.NetworkID = n.ID.String()
		endorser = n.Endorsers[0]
		gateway = n.Gateway
	})
	ledger.TLS(t, endorser) // registers the key with which Serve answers under the node's id
	ledger.TLS(t, gateway)
	s, err := New(c, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() {
		if err := s.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	if _, err := s.follower.Wait(ctx, ledger.Height()); err != nil {
		t.Fatal(err)
	}
	oldPin := statetest.SPKI(endorser.ID).String()
	for name, want := range map[string]bool{endorser.ID: true, gateway.ID: false, "stranger": false} {
		connection, err := s.dial(ctx, Endorser{Address: ledger.Serve(t, name).Address, SPKI: oldPin})
		if err != nil {
			t.Fatal(err)
		}
		_, err = ledgerv1.NewLedgerServiceClient(connection).GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		if (err == nil) != want {
			t.Errorf("the key of %s: got %v, want it accepted: %v", name, err, want)
		}
	}
}
