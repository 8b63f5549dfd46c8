package founding

import (
	"bytes"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// reconfigure returns a node's configuration with the addresses of the previous address book replaced by those in b,
// or nil if nothing changes. It preserves entries that the operator added. The second result reports whether the
// node's listen address changed.
func (b *Book) reconfigure(n Node, text []byte, before, wanted []Node) (again []byte, moved bool, err error) {
	c := empty(n.Role)
	if c == nil {
		return nil, false, fmt.Errorf("role %v has no service", n.Role)
	}
	if err := config.Decode(text, c); err != nil {
		return nil, false, err
	}
	was, err := config.Example(c)
	if err != nil {
		return nil, false, err
	}
	if i := slices.IndexFunc(before, func(o Node) bool { return o.ID == n.ID }); i >= 0 {
		moved = move(c, before[i], n)
	}
	if ledger := commonOf(c).ledger; ledger != nil {
		ledger.Replicas = b.endpoints(recordv1.Role_ROLE_REPLICA, ledger.Replicas, before, wanted)
	}
	switch own := c.(type) {
	case *replica.Config:
		own.Peers = b.peers(n, own.Peers, before, wanted)
	case *ingest.Config:
		own.Endorsers = b.endorsers(own.Endorsers, before, wanted)
		own.Gateways = b.gateways(n, own.Gateways, before)
	}
	again, err = config.Example(c)
	if err != nil || bytes.Equal(again, was) {
		return nil, false, err
	}
	if !bytes.Equal(text, was) {
		again = edited(empty(n.Role), text, was, again)
	}
	return again, moved, config.Validate(c)
}

// edited applies the difference between two generated configurations, was and now, to the operator's text of was,
// so that its comments survive. It returns now if the result would have other settings, as it can with YAML aliases.
// It decodes the result into c, an empty configuration of the same service.
func edited(c any, text, was, now []byte) []byte {
	var own, from, to yaml.Node
	if yaml.Unmarshal(text, &own) != nil || yaml.Unmarshal(was, &from) != nil || yaml.Unmarshal(now, &to) != nil {
		return now
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if encoder.Encode(patch(&own, &from, &to)) != nil || encoder.Close() != nil {
		return now
	}
	if config.Decode(out.Bytes(), c) != nil {
		return now
	}
	if result, err := config.Example(c); err != nil || !bytes.Equal(result, now) {
		return now
	}
	return out.Bytes()
}

// patch returns own, the operator's form of the value from, changed to the value to.
func patch(own, from, to *yaml.Node) *yaml.Node {
	switch {
	case sameValue(from, to):
	case own.Kind == yaml.DocumentNode:
		own.Content[0] = patch(own.Content[0], from.Content[0], to.Content[0])
	case own.Kind == yaml.MappingNode && to.Kind == yaml.MappingNode:
		for i := 0; i < len(to.Content); i += 2 {
			key, value := to.Content[i], to.Content[i+1]
			switch at, old := valueAt(own, key.Value), valueAt(from, key.Value); {
			case at >= 0 && old >= 0:
				own.Content[at] = patch(own.Content[at], from.Content[old], value)
			case old < 0 || !sameValue(from.Content[old], value):
				own.Content = append(own.Content, key, value)
			}
		}
	case own.Kind == yaml.SequenceNode && len(own.Content) > 0 && len(own.Content) == len(from.Content):
		entries := slices.Clone(to.Content)
		for i, entry := range entries {
			at := slices.IndexFunc(from.Content, func(old *yaml.Node) bool { return sameValue(old, entry) })
			if at < 0 {
				at = slices.IndexFunc(from.Content, func(old *yaml.Node) bool { return sameNode(old, entry) })
			}
			if at >= 0 {
				entries[i] = patch(own.Content[at], from.Content[at], entry)
			}
		}
		own.Content = entries
	default:
		to.HeadComment = own.HeadComment
		to.LineComment = own.LineComment
		to.FootComment = own.FootComment
		return to
	}
	return own
}

// valueAt returns the index of a key's value in a mapping, or -1.
func valueAt(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i + 1
		}
	}
	return -1
}

func sameValue(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, sameValue)
}

// sameNode reports whether two entries of a list describe the same node. An entry without an id is matched by its key
// or address.
func sameNode(a, b *yaml.Node) bool {
	equal := func(key string) bool {
		i, j := valueAt(a, key), valueAt(b, key)
		return i >= 0 && j >= 0 && a.Content[i].Value == b.Content[j].Value
	}
	return equal("node_id") || valueAt(a, "node_id") < 0 && (equal("spki") || equal("address"))
}

// move updates a node's listen addresses to match its new public addresses, unless the operator has
// customised them.
func move(c any, from, to Node) (moved bool) {
	follow := func(listen *string, old, address string) {
		if next := listenAt(address); old != "" && *listen == listenAt(old) && next != *listen {
			*listen, moved = next, true
		}
	}
	follow(&commonOf(c).server.Listen, from.Address, to.Address)
	if own, ok := c.(*replica.Config); ok {
		follow(&own.RaftListen, from.RaftAddress, to.RaftAddress)
		own.Loopback = own.Loopback && onLoopback(to.Address) && onLoopback(to.RaftAddress)
	}
	return moved
}

// difference returns the nodes of a role that were added, removed or changed compared with the previous address book.
func (b *Book) difference(role recordv1.Role, before []Node) (come, gone []Node, changed []change) {
	for _, n := range b.ByRole(role) {
		switch i := slices.IndexFunc(before, func(o Node) bool { return o.ID == n.ID }); {
		case i < 0:
			come = append(come, n)
		case before[i] != n:
			changed = append(changed, change{before[i], n})
		}
	}
	for _, n := range before {
		if _, err := b.Node(n.ID); err != nil && n.Role == role {
			gone = append(gone, n)
		}
	}
	return come, gone, changed
}

// change holds the old and new entries of a node in the book.
type change struct{ from, to Node }

// apply updates a configuration's entry for the node. It preserves an address that the operator has
// customised.
func (c change) apply(address, raft, spki *string) {
	if *address == c.from.Address {
		*address = c.to.Address
	}
	if raft != nil && *raft == c.from.RaftAddress {
		*raft = c.to.RaftAddress
	}
	if c.from.SPKI != c.to.SPKI {
		*spki = c.to.SPKI
	}
}

// among reports whether a node is in one of the lists.
func among(id string, lists ...[]Node) bool {
	return slices.ContainsFunc(slices.Concat(lists...), func(n Node) bool { return n.ID == id })
}

// peers updates a replica's peers. It adds every missing replica of self's organisation, because a replica needs the
// cosignatures of its peers.
func (b *Book) peers(self Node, list []replica.Peer, before, wanted []Node) []replica.Peer {
	come, gone, changed := b.difference(recordv1.Role_ROLE_REPLICA, before)
	list = slices.DeleteFunc(list, func(p replica.Peer) bool { return among(p.NodeID, come, gone) })
	for _, c := range changed {
		for i := range list {
			if p := &list[i]; p.NodeID == c.to.ID {
				c.apply(&p.Address, &p.RaftAddress, &p.SPKI)
			}
		}
	}
	for _, n := range b.ByRole(recordv1.Role_ROLE_REPLICA) {
		listed := slices.ContainsFunc(list, func(p replica.Peer) bool { return p.NodeID == n.ID })
		if !listed && n.ID != self.ID && (among(n.ID, come, wanted) || n.Organisation == self.Organisation) {
			list = append(list, replica.Peer{NodeID: n.ID, Address: n.Address, RaftAddress: n.RaftAddress, SPKI: n.SPKI})
		}
	}
	return list
}

// endpoints updates a list of the nodes with a role. It matches a node by key, or by address if the key is outdated.
func (b *Book) endpoints(role recordv1.Role, list []follower.Endpoint, before, wanted []Node) []follower.Endpoint {
	come, gone, changed := b.difference(role, before)
	list = slices.DeleteFunc(list, func(e follower.Endpoint) bool {
		return slices.ContainsFunc(gone, func(n Node) bool { return n.SPKI == e.SPKI })
	})
	for i := range list {
		e := &list[i]
		at := slices.IndexFunc(changed, func(c change) bool { return c.from.SPKI == e.SPKI })
		if at < 0 {
			at = slices.IndexFunc(changed, func(c change) bool { return c.from.Address == e.Address })
		}
		if at >= 0 {
			changed[at].apply(&e.Address, nil, &e.SPKI)
		}
	}
	for _, n := range b.ByRole(role) {
		listed := slices.ContainsFunc(list, func(e follower.Endpoint) bool { return e.SPKI == n.SPKI })
		if !listed && among(n.ID, come, wanted) {
			list = append(list, follower.Endpoint{Address: n.Address, SPKI: n.SPKI})
		}
	}
	return list
}

func (b *Book) endorsers(list []ingest.Endorser, before, wanted []Node) []ingest.Endorser {
	come, gone, changed := b.difference(recordv1.Role_ROLE_ENDORSER, before)
	list = slices.DeleteFunc(list, func(e ingest.Endorser) bool { return among(e.NodeID, come, gone) })
	for _, c := range changed {
		for i := range list {
			if e := &list[i]; e.NodeID == c.to.ID {
				c.apply(&e.Address, nil, &e.SPKI)
			}
		}
	}
	for _, n := range b.ByRole(recordv1.Role_ROLE_ENDORSER) {
		listed := slices.ContainsFunc(list, func(e ingest.Endorser) bool { return e.NodeID == n.ID })
		if !listed && among(n.ID, come, wanted) {
			list = append(list, ingest.Endorser{NodeID: n.ID, Address: n.Address, SPKI: n.SPKI})
		}
	}
	return list
}

// gateways updates the list of the other gateways in self's organisation. It adds every missing one.
func (b *Book) gateways(self Node, list []ingest.Gateway, before []Node) []ingest.Gateway {
	_, gone, changed := b.difference(recordv1.Role_ROLE_GATEWAY, before)
	list = slices.DeleteFunc(list, func(g ingest.Gateway) bool { return among(g.NodeID, gone) })
	for _, c := range changed {
		for i := range list {
			if g := &list[i]; g.NodeID == c.to.ID && g.Address == c.from.Address {
				g.Address = c.to.Address
			}
		}
	}
	for _, n := range b.ByRole(recordv1.Role_ROLE_GATEWAY) {
		listed := slices.ContainsFunc(list, func(g ingest.Gateway) bool { return g.NodeID == n.ID })
		if !listed && n.Organisation == self.Organisation && n.Address != self.Address {
			list = append(list, ingest.Gateway{NodeID: n.ID, Address: n.Address})
		}
	}
	return list
}
