package state

import (
	"bytes"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// keptNodesSince is the first record version in which changing an organisation's root key ends the registrations of
// that organisation's nodes (docs/adr/0024). The configuration that raises the version still follows the rules of the
// previous version.
const keptNodesSince = 2

// NodeEnd describes what ended a node's registration.
type NodeEnd struct {
	Why   string // a phrase that follows the node's name, such as "is revoked"
	Index uint64 // index of the record that ended the registration; 0 if unknown
}

// Ended returns what ended a node's registration, or nil if it is in force under this configuration. It is the only
// implementation of this decision, used by the transition and by all other code that checks whether a node may act.
func (c *Config) Ended(n *statev1.Node) *NodeEnd {
	if end := c.Lapsed(n); end != nil {
		return end
	}
	if c.Organisation(n.GetOrganisation()) == nil {
		return &NodeEnd{Why: "belongs to " + n.GetOrganisation() + ", no longer an organisation of the network"}
	}
	return nil
}

// Lapsed is like Ended but does not check that the node's organisation is a member of the network. Signatures from
// the nodes of a non-member do not count, but the nodes are still recognised on connections. This lets a replica
// learn that it was removed.
func (c *Config) Lapsed(n *statev1.Node) *NodeEnd {
	if n.GetRevoked() {
		return &NodeEnd{Why: "is revoked", Index: n.GetLast().GetIndex()}
	}
	affirmed := max(n.GetRegistrationIndex(), n.GetKeptIndex())
	for _, index := range c.rootKeysOf(n.GetOrganisation()) {
		if index > affirmed {
			return &NodeEnd{Why: "was registered under a root key that " + n.GetOrganisation() + " replaced, and was not kept",
				Index: index}
		}
	}
	return nil
}

// rootKeysOf returns the leaf indices of the configurations that gave an organisation a new root key, in ascending
// order.
func (c *Config) rootKeysOf(organisation string) []uint64 {
	for _, k := range c.rootKeys {
		if k.GetOrganisation() == organisation {
			return k.GetIndices()
		}
	}
	return nil
}

// CertifiedAt returns the configuration that applies while only the leaves below size are certified. That is either
// c or its predecessor. For the predecessor, only Message, Ended and Lapsed are valid.
func (c *Config) CertifiedAt(size uint64) *Config {
	if c.Index < size || c.Previous == nil {
		return c
	}
	before := *c
	before.Message = c.Previous
	before.Previous = nil
	before.rootKeys = nil
	for _, k := range c.rootKeys {
		earlier := slices.DeleteFunc(slices.Clone(k.GetIndices()), func(index uint64) bool { return index >= c.Index })
		before.rootKeys = append(before.rootKeys, &statev1.RootKeys{Organisation: k.GetOrganisation(), Indices: earlier})
	}
	return &before
}

// ActiveNode returns the node if it may currently act, that is, if its registration exists and is in force.
// Otherwise it returns a *reason.Error with NotAuthorised.
func ActiveNode(view View, id string) (*statev1.Node, error) {
	r := lookup(view)
	config, err := r.loadConfig()
	if err != nil {
		return nil, err
	}
	if config == nil {
		return nil, reason.New(reason.NotAuthorised, "node %.80q is not registered: no configuration is in force yet", id)
	}
	return r.activeNode(config, id)
}

func (r *reader) activeNode(config *Config, id string) (*statev1.Node, error) {
	node, err := r.node(id)
	if err != nil {
		return nil, err
	}
	if node == nil {
		return nil, reason.New(reason.NotAuthorised, "node %.80q is not registered", id)
	}
	if end := config.Ended(node); end != nil {
		return nil, reason.New(reason.NotAuthorised, "node %s %s", id, end.Why)
	}
	return node, nil
}

// A succession is the next configuration together with the effect of its new root keys on node registrations.
type succession struct {
	*Config
	kept map[string]*statev1.Node // the kept nodes by id, as they will be under the new configuration
}

// succeed checks the nodes that a configuration keeps, without writing anything. It refuses a list that names a node
// whose organisation has no new root key, because such a node stays registered anyway. The list therefore contains
// only nodes that would otherwise lose their registration.
func (c networkConfig) succeed(b *Block, index uint64) (*succession, error) {
	s := &succession{Config: &Config{Message: c.NetworkConfig, rootKeys: b.config.rootKeys}}
	if b.config.Message.GetRecordVersion() < keptNodesSince {
		return s, nil // this record version has no kept nodes
	}
	renewed := NewRootKeys(b.config.Message, c.NetworkConfig)
	for _, id := range renewed {
		s.addRootKey(id, index)
	}
	s.kept = make(map[string]*statev1.Node, len(c.GetKeptNodes()))
	for _, k := range c.GetKeptNodes() {
		node, err := b.node(k.GetNodeId())
		if err != nil {
			return nil, err
		}
		if node == nil {
			return nil, invalid("the configuration keeps node %s, which is not registered", k.GetNodeId())
		}
		if !slices.Contains(renewed, node.GetOrganisation()) {
			return nil, invalid("the configuration keeps node %s of %s, whose root key is not new; the new root keys are "+
				"those of %q",
				k.GetNodeId(), node.GetOrganisation(), renewed)
		}
		if end := b.config.Lapsed(node); end != nil {
			return nil, invalid("the configuration keeps node %s, which %s", k.GetNodeId(), end.Why)
		}
		if newest := node.GetLast().GetDigest(); !bytes.Equal(newest, k.GetRegistration()) {
			return nil, invalid("the configuration keeps node %s with registration %s, its newest is %s", k.GetNodeId(),
				shortOf(k.GetRegistration()), shortOf(newest))
		}
		node = proto.CloneOf(node)
		node.KeptIndex = index
		s.kept[k.GetNodeId()] = node
	}
	return s, nil
}

// addRootKey records that an organisation has a new root key starting at the leaf with the given index. It does not
// modify the lists of the previous configuration.
func (s *succession) addRootKey(organisation string, index uint64) {
	at, found := slices.BinarySearchFunc(s.rootKeys, organisation, func(k *statev1.RootKeys,
		id string) int {
		return strings.Compare(k.GetOrganisation(), id)
	})
	changed := &statev1.RootKeys{Organisation: organisation, Indices: []uint64{index}}
	s.rootKeys = slices.Clone(s.rootKeys)
	if !found {
		s.rootKeys = slices.Insert(s.rootKeys, at, changed)
		return
	}
	changed.Indices = append(slices.Clone(s.rootKeys[at].GetIndices()), index)
	s.rootKeys[at] = changed
}

// node returns a node's state under the new configuration.
func (s *succession) node(r *reader, id string) (*statev1.Node, error) {
	if node := s.kept[id]; node != nil {
		return node, nil
	}
	return r.node(id)
}

// write writes the state of the kept nodes.
func (s *succession) write(b *Block, kept []*recordv1.KeptNode) {
	for _, k := range kept { // in the list's order, not the map's
		b.putMessage(NodeKey(k.GetNodeId()), s.kept[k.GetNodeId()])
	}
}

// NewRootKeys returns, in ascending order, the organisations whose root key differs between the two configurations.
// This includes organisations that join or rejoin.
func NewRootKeys(before, after *recordv1.NetworkConfig) []string {
	known := Config{Message: before}
	var ids []string
	for _, o := range after.GetOrganisations() {
		if old := known.Organisation(o.GetId()); old == nil || !bytes.Equal(old.GetRootKey(), o.GetRootKey()) {
			ids = append(ids, o.GetId())
		}
	}
	return ids
}
