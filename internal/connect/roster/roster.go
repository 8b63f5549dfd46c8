// Package roster reads the current TLS keys of a network's nodes, and which nodes have ended, for a caller whose pinned
// keys may all be outdated.
//
// Source: architecture, rule N1; ADR 62.
//
// Invariants:
//   - The connections accept any key, so they are anonymous and carry only public data that proves itself.
//   - A ledger replaces a pinned key only if it once registered that key. An older ledger therefore cannot bring back
//     a key that preceded the pin.
//
// Known hole: an attacker who controls the routes to all replicas can serve an old ledger, and so hide a renewal that
// is newer than the pin. With a quorum's keys from the newest configuration that the caller knows, or from a later
// one, that attacker can also forge a renewal.
package roster

import (
	"context"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Node is a registered node.
type Node struct {
	ID     string
	Key    identity.SPKI // its current TLS key
	Member bool          // the configuration in force names this replica
	Ended  bool          // a configuration took it out of the quorum, or its registration has ended
}

// Position identifies how new a ledger is.
type Position struct {
	Configuration uint64 // sequence number of the configuration in force
	Height        uint64
}

// After reports whether p is newer than other. The configuration decides first, because a recovery may abandon blocks.
func (p Position) After(other Position) bool {
	if p.Configuration != other.Configuration {
		return p.Configuration > other.Configuration
	}
	return p.Height > other.Height
}

// Roster lists the nodes as of one certified block. It is immutable. A nil Roster has no nodes.
type Roster struct {
	Position
	nodes   map[string]Node
	holders map[digest.Digest]string // node id by pinned key
}

// Node returns the node with the given id.
func (r *Roster) Node(id string) (Node, bool) {
	if r == nil {
		return Node{}, false
	}
	node, ok := r.nodes[id]
	return node, ok
}

// Holder returns the node that has, or once had, one of the keys in Query.Pins.
func (r *Roster) Holder(pin string) (Node, bool) {
	key, err := digest.ParseTyped(pin)
	if r == nil || err != nil {
		return Node{}, false
	}
	return r.Node(r.holders[key])
}

// Current returns the key that takes the place of one of Query.Pins, in hexadecimal. It returns pin if the ledger
// never registered that key.
func (r *Roster) Current(pin string) string {
	if node, ok := r.Holder(pin); ok {
		return digest.Digest(node.Key).String()
	}
	return pin
}

func newRoster(ctx context.Context, ledger *follower.Snapshot, history *governance.History,
	pins []string) (*Roster, error) {
	holders, err := findHolders(ctx, ledger, pins)
	if err != nil {
		return nil, err
	}
	r := &Roster{
		Position: Position{Configuration: uint64(len(history.Configurations)), Height: ledger.Head().Height},
		nodes:    make(map[string]Node),
		holders:  holders,
	}
	for _, id := range ledger.IDs(state.PrefixNode) {
		entry, err := state.GetNode(ledger, id)
		if err != nil {
			return nil, err
		}
		node := Node{ID: id, Member: ledger.Config().Replica(id) != nil}
		node.Ended = Removed(history.Configurations, id, entry.GetRegistrationIndex()) || ledger.Config().Ended(entry) != nil
		copy(node.Key[:], entry.GetTlsSpki())
		r.nodes[id] = node
	}
	return r, nil
}

// findHolders returns the ids of the nodes for which the pinned keys were registered.
func findHolders(ctx context.Context, ledger *follower.Snapshot, pins []string) (map[digest.Digest]string, error) {
	var ranges []state.KeyRange
	keys := make(map[digest.Digest]bool)
	for _, pin := range pins {
		if key, err := digest.ParseTyped(pin); err == nil && !keys[key] {
			keys[key] = true
			ranges = append(ranges, state.OneKey(state.PrefixTLS+string(key[:])))
		}
	}
	if err := ledger.Load(ctx, ranges...); err != nil {
		return nil, err
	}
	holders := make(map[digest.Digest]string)
	for key := range keys {
		subject, err := state.TLSSubject(ledger, key[:])
		if err != nil {
			return nil, err
		}
		if id, ok := strings.CutPrefix(subject, record.SubjectNode("")); ok {
			holders[key] = id
		}
	}
	return holders, nil
}

// Removed reports whether one of the configurations, which are in ascending order, took a replica out of the quorum
// after its newest registration. registered is the record index of that registration.
func Removed(configurations []governance.Configuration, id string, registered uint64) bool {
	for i := len(configurations) - 1; i >= 0; i-- {
		if (&state.Config{Message: configurations[i].Message}).Replica(id) != nil {
			return i+1 < len(configurations) && registered < configurations[i+1].Index
		}
	}
	return false
}
