package base

// This file corrects network.json from the certified ledger, in memory: nodes get new TLS keys, or end, without any
// change to the directories of other organisations.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/connect/roster"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
)

const rosterTimeout = 10 * time.Second // longest wait for a replica that makes no progress

// Correct returns the nodes of a network with the TLS keys that the certified ledger registers, and separates those
// that have ended. If no replica serves the ledger, it returns the nodes as they are.
func (t *Target) Correct(ctx context.Context, network *netdir.Network) (inForce, ended []netdir.Node) {
	registered, _ := t.readRoster(ctx, network) // the pins still work for nodes that have not changed
	for _, node := range network.Nodes {
		node.SPKI = registered.Current(node.SPKI)
		if entry, _ := registered.Node(node.ID); entry.Ended {
			ended = append(ended, node)
		} else {
			inForce = append(inForce, node)
		}
	}
	return inForce, ended
}

// InForce is like Endpoints, but omits the nodes that have ended, unless no other node is left.
func (t *Target) InForce(ctx context.Context, role recordv1.Role) ([]Endpoint, error) {
	all, err := t.Endpoints(role)
	if err != nil || len(all) == 1 {
		return all, err
	}
	network, err := t.Required()
	if err != nil {
		return nil, err
	}
	_, ended := t.Correct(ctx, network)
	inForce := slices.DeleteFunc(slices.Clone(all), func(e Endpoint) bool {
		return slices.ContainsFunc(ended, func(node netdir.Node) bool { return node.Address == e.Address })
	})
	if len(inForce) == 0 {
		return all, nil
	}
	return inForce, nil
}

// serverCheck accepts the pinned key, and the key with which the certified ledger has replaced it. The check runs
// before the client presents its own key. The value of --spki is never replaced.
func (t *Target) serverCheck(ctx context.Context, pinned identity.SPKI) identity.Check {
	if t.spki != "" && !t.fromBook {
		return identity.Pin(pinned)
	}
	target := *t // handshakes run in the background
	return roster.Check(pinned, func() *roster.Roster { return target.recentRoster(ctx) })
}

// rosters has a *roster.Shared for each address book.
var rosters sync.Map

// recentRoster returns the newest roster that this process has read for the target, or nil if there is none.
func (t *Target) recentRoster(ctx context.Context) *roster.Roster {
	network, err := t.Required()
	if err != nil {
		return nil
	}
	stored, _ := rosters.LoadOrStore(fmt.Sprint(*network, t.Server, t.spki), roster.NewShared())
	shared := stored.(*roster.Shared) //nolint:errcheck // the only type stored.
	return shared.Recent(ctx, func() (*roster.Roster, error) { return t.readRoster(ctx, network) })
}

func (t *Target) readRoster(ctx context.Context, network *netdir.Network) (*roster.Roster, error) {
	wait, err := t.Limit()
	if err != nil {
		return nil, err
	}
	networkID, err := digest.ParseTyped(network.NetworkID)
	if err != nil {
		return nil, err
	}
	bundle, err := change.ReadTrust(network.TrustPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	query := roster.Query{NetworkID: networkID, Trust: bundle, Timeout: min(wait, rosterTimeout)}
	query.State = func(ctx context.Context, client ledgerv1.LedgerServiceClient,
		progress func(uint64)) (*follower.Snapshot, error) {
		return history.Replica{Client: client, Cache: CacheDir(), Progress: progress}.Current(ctx, networkID)
	}
	for _, node := range network.Nodes {
		query.Pins = append(query.Pins, node.SPKI)
		if node.Role == recordv1.Role_ROLE_REPLICA {
			query.Replicas = append(query.Replicas, node.Address)
		}
	}
	if t.fromBook {
		query.Pins = append(query.Pins, t.spki)
		query.Replicas = append(query.Replicas, t.Server)
	}
	return query.Read(ctx)
}
