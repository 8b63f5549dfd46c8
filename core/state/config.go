package state

import (
	"cmp"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Config is a configuration in force.
type Config struct {
	NetworkID digest.Digest           // statement digest of the genesis configuration
	Digest    digest.Digest           // statement digest of this configuration; measurements and headers name it
	Message   *recordv1.NetworkConfig // as signed
	Previous  *recordv1.NetworkConfig // the previous configuration; nil for the genesis configuration
	Height    uint64                  // height of the block that contains it
	Index     uint64                  // log index of the configuration's leaf
	sequence  uint64
	rootKeys  []*statev1.RootKeys // ascending by organisation; never changed
}

// loadConfig decodes the configuration in force, or returns nil before genesis. The caller must not modify the
// result.
func (r *reader) loadConfig() (*Config, error) {
	value, err := message[statev1.Config](r, KeyConfig)
	if err != nil || value == nil {
		return nil, err
	}
	network, err := r.raw(KeyNetwork)
	if err != nil {
		return nil, err
	}
	// Each configuration names its predecessor, so its digest and position determine the whole value.
	place := value.GetLast()
	key := fmt.Sprintf("configuration/%d/%d", place.GetSequence(), place.GetIndex())
	return once(r.memory, key, place.GetDigest(), func() (*Config, error) { return decodeConfig(value, network) })
}

func decodeConfig(value *statev1.Config, network []byte) (*Config, error) {
	var err error
	c := &Config{Height: value.GetHeight(), Index: value.GetLast().GetIndex(), sequence: value.GetLast().GetSequence(),
		rootKeys: value.GetRootKeys()}
	if c.NetworkID, err = digest.FromBytes(network); err != nil {
		return nil, corrupt("network id: %w", err)
	}
	if c.Digest, err = digest.FromBytes(value.GetLast().GetDigest()); err != nil {
		return nil, corrupt("configuration: %w", err)
	}
	c.Message = new(recordv1.NetworkConfig)
	if err := wire.Decode(value.GetPayload(), c.Message); err != nil {
		return nil, cmp.Or(CheckNamedVersion(value.GetPayload()), corrupt("configuration: %w", err))
	}
	if previous := value.GetPreviousPayload(); len(previous) > 0 {
		c.Previous = new(recordv1.NetworkConfig)
		if err := wire.Decode(previous, c.Previous); err != nil {
			return nil, corrupt("configuration before: %w", err)
		}
	}
	return c, nil
}

// Origin returns the origin of the network's log (C2SP tlog-checkpoint).
func (c *Config) Origin() string {
	origin, err := tlog.Origin(c.Message.GetName(), c.NetworkID)
	if err != nil {
		return "" // the transition accepts no configuration with such a name
	}
	return origin
}

// Organisation returns the organisation with the given id, or nil if it is not a member of the network.
func (c *Config) Organisation(id string) *recordv1.Organisation {
	for _, o := range c.Message.GetOrganisations() {
		if o.GetId() == id {
			return o
		}
	}
	return nil
}

// NotifiedBody returns the notified body with the given id, or nil if the network has no such body.
func (c *Config) NotifiedBody(id string) *recordv1.NotifiedBody {
	for _, n := range c.Message.GetNotifiedBodies() {
		if n.GetId() == id {
			return n
		}
	}
	return nil
}

// Replica returns the replica with the given node id, or nil if the configuration does not list it.
func (c *Config) Replica(nodeID string) *recordv1.Replica { return replicaOf(c.Message, nodeID) }

func replicaOf(m *recordv1.NetworkConfig, nodeID string) *recordv1.Replica {
	for _, r := range m.GetReplicas() {
		if r.GetNodeId() == nodeID {
			return r
		}
	}
	return nil
}

func rootKeys(m *recordv1.NetworkConfig) []signature.Key {
	keys := make([]signature.Key, 0, len(m.GetOrganisations()))
	for _, o := range m.GetOrganisations() {
		keys = append(keys, storedKey(o.GetRootKey()))
	}
	return keys
}

// NetworkID returns the identity of the network that a genesis configuration founds. The identity is the
// configuration's statement digest, so it is known before the ledger exists.
func NetworkID(genesisConfig []byte) digest.Digest {
	return record.StatementDigest(record.TypeNetworkConfig, genesisConfig)
}

// CheckVersion checks that this code can continue after the view's newest block. It returns an error with
// reason.UnsupportedVersion if the configuration in force names an unknown record version. Call it first when
// opening a ledger.
func CheckVersion(view View) error {
	config, err := GetConfig(view)
	if err != nil || config == nil {
		return err
	}
	return checkVersion(config.Message)
}

func checkVersion(m *recordv1.NetworkConfig) error {
	return CheckRecordVersion(uint64(m.GetRecordVersion()))
}
