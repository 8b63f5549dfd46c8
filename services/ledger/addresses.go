package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/connect/roster"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/registry"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/services/ledger/internal/peers"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// addressBook holds the addresses of the other replicas, from this node's local configuration. Their identities are
// on the ledger. It is safe for concurrent use.
type addressBook struct {
	ledger *localLedger
	list   atomic.Pointer[[]Peer] // replaced as a whole
	peers  *peers.Peers           // connections to the other replicas
	dial   func([]peers.Peer) (*peers.Peers, error)
	log    *slog.Logger
	newer  sync.Map // node id to the key that check accepted in place of the node's registered one

	roster       atomic.Pointer[roster.Roster] // read from the peers while this replica was behind; may be nil
	rosterWanted chan struct{}
}

func newAddressBook(
	list []Peer, l *localLedger, node *identity.Node, traces *tracing.Traces, log *slog.Logger,
) (*addressBook, error) {
	b := &addressBook{ledger: l, log: log, rosterWanted: make(chan struct{}, 1)}
	b.list.Store(&list)
	b.dial = func(to []peers.Peer) (*peers.Peers, error) { return peers.New(to, node, maxMessageBytes, traces, log) }
	var err error
	b.peers, err = b.dial(b.connections(list))
	return b, err
}

// dialAnyKey returns separate connections to the peers' addresses, which accept any key. The caller must close them.
func (b *addressBook) dialAnyKey() (*peers.Peers, error) {
	var list []peers.Peer
	for _, p := range *b.list.Load() {
		list = append(list, peers.Peer{NodeID: p.NodeID, Address: p.Address, Check: func(identity.SPKI) error { return nil }})
	}
	return b.dial(list)
}

// set replaces the list. If it fails, nothing changes.
func (b *addressBook) set(list []Peer) error {
	if err := replica.ValidatePeers(list); err != nil {
		return err
	}
	before := b.list.Swap(&list)
	if err := b.peers.Set(b.connections(list)); err != nil {
		b.list.Store(before)
		return err
	}
	b.log.Info("reloaded the peer addresses", "peers", len(list))
	return nil
}

func (b *addressBook) connections(list []Peer) []peers.Peer {
	out := make([]peers.Peer, len(list))
	for i, p := range list {
		out[i] = peers.Peer{NodeID: p.NodeID, Address: p.Address, Check: b.check(p.NodeID),
			Unconfirmed: func() bool { return b.unconfirmed(p.NodeID) }}
	}
	return out
}

// check returns the check for a peer's server key. The key must be the one that the ledger registers for the node. A
// replica that is behind may not have that registration yet. So it also accepts the key that its configuration pins,
// or that the peers' certified ledger registers, unless its own ledger has already seen that key and ended it. Fetched
// blocks carry their own proof.
func (b *addressBook) check(id string) identity.Check {
	registered := registry.Node(b.ledger.registry, id)
	return func(spki identity.SPKI) error {
		err := registered(spki)
		if err == nil {
			b.newer.Delete(id)
			return nil
		}
		node, failed := state.GetNode(b.ledger.store, id)
		if failed != nil {
			return errors.Join(err, failed)
		}
		peer, _ := b.peer(id)
		if node == nil && peer.SPKI == "" { // no earlier key is known that this one could renew
			return err
		}
		pinned := b.pinned(peer, spki)
		uncertified := node == nil || node.GetRegistrationIndex() >= b.ledger.collector.Newest().Block.Size
		if pinned && uncertified {
			return nil
		}
		pending := uncertified && bytes.Equal(node.GetTlsSpki(), spki[:])
		if holder, failed := state.TLSSubject(b.ledger.store, spki[:]); failed != nil || holder != "" && !pending {
			return errors.Join(err, failed)
		}
		if !pinned && !b.renewed(peer, spki) {
			b.requestRoster()
			return err
		}
		b.newer.Store(id, spki)
		return nil
	}
}

// unconfirmed reports whether a peer presented a key that this replica's ledger has still not registered for it.
func (b *addressBook) unconfirmed(id string) bool {
	key, _ := b.newer.Load(id)
	spki, ok := key.(identity.SPKI)
	if !ok {
		return false
	}
	holder, err := state.TLSSubject(b.ledger.store, spki[:])
	return err != nil || holder != record.SubjectNode(id)
}

// peer returns the local configuration of another replica.
func (b *addressBook) peer(id string) (Peer, bool) {
	for _, p := range *b.list.Load() {
		if p.NodeID == id {
			return p, true
		}
	}
	return Peer{}, false
}

// orderingAddress returns the address of a replica's ordering engine.
func (b *addressBook) orderingAddress(id string) (string, error) {
	if p, ok := b.peer(id); ok && p.RaftAddress != "" {
		return p.RaftAddress, nil
	}
	return "", fmt.Errorf("replica %q has no address in this node's configuration", id)
}
