package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// readyEvery is how often a replica is asked again that has nothing certified yet.
const readyEvery = 300 * time.Millisecond

// cacheDir returns the directory in which replays are saved, or "" if the user has no cache directory.
func cacheDir() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "lacre")
}

// present returns a reader of the present that uses the user's cache.
func present(client ledgerv1.LedgerServiceClient) history.Replica {
	return history.Replica{Client: client, Cache: cacheDir()}
}

// certified returns the state at a replica's newest certified block, read as the public, and fills the chronicles up to
// that block. The snapshot may fetch keys on demand, so its connection stays open until ctx ends.
func (t *target) certified(ctx context.Context, networkID string,
	seen ...*history.Chronicle) (*follower.Snapshot, error) {
	node, err := t.answering(ctx, recordv1.Role_ROLE_REPLICA)
	if err != nil {
		return nil, err
	}
	want, err := t.whichNetwork(networkID)
	if err != nil {
		return nil, err
	}
	wait, err := t.limit()
	if err != nil {
		return nil, err
	}
	connection, err := rpcclient.Dial(node.address, rpcclient.Options{Server: identity.Pin(node.spki),
		MaxMessageBytes: maxBlockBytes, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = connection.Close() }) // it was only read from
	client := ledgerv1.NewLedgerServiceClient(&patient{connection, node.address, wait})
	snapshot, err := present(client).Current(ctx, want, seen...)
	for end := time.Now().Add(wait); starting(err) && time.Now().Before(end); {
		select {
		case <-time.After(readyEvery):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		snapshot, err = present(client).Current(ctx, want, seen...)
	}
	if !errors.Is(err, history.ErrRefuted) {
		return snapshot, err
	}
	status, _ := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{}) // only for a better message
	if id := status.GetNetworkId(); len(id) > 0 && !bytes.Equal(id, want[:]) {
		return nil, fmt.Errorf("the replica at %s belongs to network %x, not to %s: check --server and --network-id",
			node.address, id, want)
	}
	return nil, fmt.Errorf("%s does not serve the certified ledger of network %s: %w", node.address, want.Short(), err)
}

// maxBlockBytes bounds a block of many statements.
const maxBlockBytes = 64 << 20

// starting reports whether an error says that a replica has nothing certified yet.
func starting(err error) bool {
	return reason.Of(err) == reason.NotReady || reason.Of(err) == reason.NotCertified
}

// whichNetwork parses the value of --network-id. If that is empty, it returns the id of the network's directory.
func (t *target) whichNetwork(flag string) (digest.Digest, error) {
	network, err := t.network()
	if err != nil {
		return digest.Zero, err
	}
	if flag == "" && network != nil {
		flag = network.NetworkID
	}
	if flag == "" {
		return digest.Zero, usage("give --network-id HEX or --network DIR: the id says which ledger to follow")
	}
	id, err := digest.ParseTyped(flag)
	if err != nil {
		return digest.Zero, usage("--network-id: %w", err)
	}
	return id, nil
}
