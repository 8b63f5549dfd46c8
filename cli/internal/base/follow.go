package base

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// readyEvery is the interval for polling a replica that has not certified a block yet.
const readyEvery = 300 * time.Millisecond

// CacheDir returns the directory in which replays are saved, or "" if the user has no cache directory.
func CacheDir() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "lacre")
}

// Present returns a reader of the current ledger state that uses the user's cache.
func Present(client ledgerv1.LedgerServiceClient) history.Replica {
	return history.Replica{Client: client, Cache: CacheDir()}
}

// Certified returns the state at a replica's newest certified block, read anonymously, and fills the chronicles up to
// that block. The snapshot may fetch keys on demand, so its connection stays open until ctx ends.
func (t *Target) Certified(ctx context.Context, networkID string,
	seen ...*history.Chronicle) (*follower.Snapshot, error) {
	connection, err := t.connect(ctx, recordv1.Role_ROLE_REPLICA, rpcclient.Options{MaxMessageBytes: maxBlockBytes})
	if err != nil {
		return nil, err
	}
	want, err := t.whichNetwork(networkID)
	if err != nil {
		return nil, err
	}
	client := ledgerv1.NewLedgerServiceClient(connection)
	wait, _ := t.Limit() // connect has checked it
	snapshot, err := Present(client).Current(ctx, want, seen...)
	for end := time.Now().Add(wait); starting(err) && time.Now().Before(end); {
		if sleep.For(ctx, readyEvery) != nil {
			return nil, ctx.Err()
		}
		snapshot, err = Present(client).Current(ctx, want, seen...)
	}
	if !errors.Is(err, history.ErrRefuted) {
		return snapshot, err
	}
	address := connection.Current()
	status, _ := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{}) // only for a better message
	if id := status.GetNetworkId(); len(id) > 0 && !bytes.Equal(id, want[:]) {
		return nil, fmt.Errorf("the replica at %s belongs to network %x, not to %s: check --server and --network-id",
			address, id, want)
	}
	return nil, fmt.Errorf("%s does not serve the certified ledger of network %s: %w", address, want.Short(), err)
}

// maxBlockBytes bounds a block of many statements.
const maxBlockBytes = 64 << 20

// starting reports whether an error means that a replica has not certified any block yet.
func starting(err error) bool {
	return reason.Of(err) == reason.NotReady || reason.Of(err) == reason.NotCertified
}

// whichNetwork parses the value of --network-id. If that is empty, it returns the network id from the network's
// directory.
func (t *Target) whichNetwork(flag string) (digest.Digest, error) {
	network, err := t.Network()
	if err != nil {
		return digest.Zero, err
	}
	if flag == "" && network != nil {
		flag = network.NetworkID
	}
	if flag == "" {
		return digest.Zero, Usage("cannot determine which ledger to follow: give --network-id HEX or --network DIR")
	}
	id, err := digest.ParseTyped(flag)
	if err != nil {
		return digest.Zero, Usage("--network-id: %w", err)
	}
	return id, nil
}
