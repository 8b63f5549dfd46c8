package command

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// A command asks the first replica that answers; with --server that one alone.
func TestAnotherReplicaIsAskedWhenOneIsSilent(t *testing.T) {
	n, err := devnet.Create(t.TempDir(), devnet.DefaultShape(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	node, err := identity.Generate(filepath.Join(t.TempDir(), "tls.pem"))
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(node.ServerTLS())))
	go server.Serve(listener)
	t.Cleanup(server.Stop)

	silent, closed, answers := silentAddress(t), closedAddress(t), listener.Addr().String()
	spki := node.SPKI()
	for _, c := range []struct {
		addresses []string // of the replicas
		server    string
		wait      time.Duration
		unreached []string // the addresses in the error; nil if a replica answers
	}{
		{[]string{answers, silent, closed, silent}, "", time.Minute, nil},
		{[]string{silent, closed, closed, answers}, "", time.Minute, nil},
		{[]string{silent, closed, closed, silent}, "", time.Second, []string{silent, closed}},
		{[]string{silent, answers, answers, answers}, silent, time.Second, []string{silent}},
	} {
		replica := 0
		for i := range n.Nodes {
			if n.Nodes[i].Role == recordv1.Role_ROLE_REPLICA {
				n.Nodes[i].Address, n.Nodes[i].SPKI = c.addresses[replica], hex.EncodeToString(spki[:])
				replica++
			}
		}
		book, err := json.Marshal(n.Book)
		if err == nil {
			err = os.WriteFile(filepath.Join(n.Dir, "network.json"), book, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		target := &base.Target{Dir: n.Dir, Server: c.server, Patience: base.Patience{Wait: c.wait}}
		err = target.Audit().Replica(t.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
			_, err := client.GetTrust(ctx, &ledgerv1.GetTrustRequest{})
			return err
		})
		if answered := status.Code(err) == codes.Unimplemented; answered != (c.unreached == nil) {
			t.Errorf("%v: %v, want %v unreached", c.addresses, err, c.unreached)
		}
		for _, address := range c.unreached {
			if !base.Unreached(err) || !strings.Contains(err.Error(), address) {
				t.Errorf("%v: %v, want the cause for %s", c.addresses, err, address)
			}
		}
	}
}

// Whoever stands in a network's directory is not sent to found another one there.
func TestANetworkInThisDirectoryIsNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	if _, err := new(base.Target).Required(); err == nil || !strings.Contains(err.Error(), "lacre dev") {
		t.Error(err)
	}
	write(t, "network.json", nil)
	for _, f := range []func() error{
		func() error { _, err := new(base.Target).Required(); return err },
		func() error { _, err := new(base.Target).Endpoints(recordv1.Role_ROLE_REPLICA); return err },
	} {
		if err := f(); err == nil || strings.Contains(err.Error(), "lacre dev") || !strings.Contains(err.Error(),
			"--network .") {
			t.Error(err)
		}
	}
}
