package ledger

// This file lets a replica that is behind find its peers after they got new TLS keys (ADR 62).

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/connect/roster"
	"github.com/lacre-metrology/lacre/platform/identity"
)

const (
	rosterTimeout = 10 * time.Second // how long a peer may make no progress
	// The pause between two reads doubles while requests keep arriving, as they do if a stranger has a peer's address.
	minRosterPause = time.Second
	maxRosterPause = time.Minute
)

// requestRoster makes followRoster read the peers' ledger. It does not block.
func (b *addressBook) requestRoster() {
	select {
	case b.rosterWanted <- struct{}{}:
	default:
	}
}

// followRoster reads the roster from the peers whenever it is requested, until ctx ends.
func (b *addressBook) followRoster(ctx context.Context) error {
	pause := minRosterPause
	for {
		select {
		case <-b.rosterWanted:
		case <-time.After(maxRosterPause):
			pause = minRosterPause
			continue
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := b.readRoster(ctx); err != nil && ctx.Err() == nil {
			b.log.InfoContext(ctx, "no peer proves the current TLS keys of the replicas", "error", err)
		}
		if err := sleep(ctx, pause); err != nil {
			return err
		}
		pause = min(2*pause, maxRosterPause)
	}
}

// readRoster keeps the peers' roster if it is newer than both the previous one and this replica's certified ledger.
func (b *addressBook) readRoster(ctx context.Context) error {
	config, err := b.ledger.certifiedConfig()
	if err == nil && config == nil { // the genesis block has no certificate yet
		config, err = state.GetConfig(b.ledger.store)
	}
	if err != nil {
		return err
	}
	query := roster.Query{NetworkID: config.NetworkID, Known: config.Digest, Timeout: rosterTimeout}
	for _, peer := range *b.list.Load() {
		query.Replicas = append(query.Replicas, peer.Address)
		query.Pins = append(query.Pins, peer.SPKI)
	}
	read, err := query.Read(ctx)
	if err != nil {
		return err
	}
	previous := b.roster.Load()
	outdated := previous != nil && previous.After(read.Position)
	if !outdated && read.Height > b.ledger.collector.Newest().Block.Height {
		b.roster.Store(read)
	}
	return nil
}

// renewed reports whether the peers' ledger registers a key for a peer. That ledger must also know the peer's pinned
// key, if there is one, because it could otherwise be older than the pin.
func (b *addressBook) renewed(peer Peer, key identity.SPKI) bool {
	registered := b.roster.Load()
	node, known := registered.Node(peer.NodeID)
	if peer.SPKI != "" {
		node, known = registered.Holder(peer.SPKI)
	}
	return known && node.ID == peer.NodeID && node.Key == key && !node.Ended
}

// pinned reports whether the configuration pins a key for a peer, and the peers' ledger is not known to replace it.
func (b *addressBook) pinned(peer Peer, key identity.SPKI) bool {
	pin, err := digest.ParseTyped(peer.SPKI)
	if err != nil || identity.SPKI(pin) != key {
		return false
	}
	node, known := b.roster.Load().Holder(peer.SPKI)
	return !known || node.Key == key
}

// current returns the ids of the peers that the configuration in the peers' ledger names, or of all peers while that
// ledger has not been read.
func (b *addressBook) current() []string {
	registered := b.roster.Load()
	var ids []string
	for _, peer := range *b.list.Load() {
		if node, _ := registered.Node(peer.NodeID); registered == nil || node.Member {
			ids = append(ids, peer.NodeID)
		}
	}
	return ids
}
