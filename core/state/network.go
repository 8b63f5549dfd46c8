package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/internal/evidencekey"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Bounds of a configuration. A configuration change needs cosignatures from both the old and the new replicas (rule
// C6). With at most 32 replicas, these fit within a certificate's limit of 64 cosignatures.
const (
	MaxReplicas      = 32
	MaxOrganisations = 64
	MaxBodies        = 64
	MaxBodyKeys      = 16 // per notified body

	minFutureBoundNano = 10_000_000_000                    // rule S2
	maxBoundNano       = 10 * 366 * 86_400 * 1_000_000_000 // ten years
	maxRetentionNano   = 10 * maxBoundNano                 // a hundred years
	maxMissingRanges   = 1024
	maxUncertified     = 1024
)

// networkConfig is the statement on "network" (rule C6).
type networkConfig struct{ *recordv1.NetworkConfig }

func (c networkConfig) check(st *link) error {
	if err := st.wantSubject(record.SubjectNetwork); err != nil {
		return err
	}
	if err := c.checkOrganisations(); err != nil {
		return err
	}
	if err := c.checkReplicas(); err != nil {
		return err
	}
	if err := c.checkBodies(); err != nil {
		return err
	}
	if err := c.checkRecoveryForm(st); err != nil {
		return err
	}
	if err := c.checkReaders(); err != nil {
		return err
	}
	if err := c.checkKeptNodes(); err != nil {
		return err
	}
	l := c.GetLimits()
	switch {
	case c.GetRecordVersion() == 0:
		return invalid("record version 0; versions begin at 1")
	case st.sequence == 1 && c.GetRecordVersion() > RecordVersion:
		return invalid("the network is founded with record version %d; this build knows 1 to %d", c.GetRecordVersion(),
			RecordVersion)
	case l.GetLatenessBoundNano() <= 0 || l.GetLatenessBoundNano() > maxBoundNano:
		return invalid("lateness bound of %d ns, want 1 ns to ten years", l.GetLatenessBoundNano())
	case l.GetFutureBoundNano() < minFutureBoundNano || l.GetFutureBoundNano() > maxBoundNano:
		return invalid("future bound of %d ns, want 10 s to ten years", l.GetFutureBoundNano())
	case l.GetMaxMissingRanges() == 0 || l.GetMaxMissingRanges() > maxMissingRanges:
		return invalid("%d missing ranges, want 1 to %d", l.GetMaxMissingRanges(), maxMissingRanges)
	case l.GetMaxUncertifiedBlocks() == 0 || l.GetMaxUncertifiedBlocks() > maxUncertified:
		return invalid("%d uncertified blocks, want 1 to %d", l.GetMaxUncertifiedBlocks(), maxUncertified)
	case l.GetRawVectorRetentionNano() < 0 || l.GetRawVectorRetentionNano() > maxRetentionNano:
		return invalid("raw vectors kept for %d ns, want 0 (forever) to a hundred years", l.GetRawVectorRetentionNano())
	}
	return nil
}

func (c networkConfig) checkOrganisations() error {
	if n := len(c.GetOrganisations()); n == 0 || n > MaxOrganisations {
		return reason.New(reason.InvalidStatement, "%d organisations, want 1 to %d", n, MaxOrganisations)
	}
	var ids ascending
	var keys, evidenceKeys distinct
	for _, o := range c.GetOrganisations() {
		if err := errors.Join(ids.take(o.GetId()), keys.take(o.GetRootKey())); err != nil {
			return reason.New(reason.InvalidStatement, "organisations: %v", err)
		}
		if err := checkKey("root key of "+o.GetId(), o.GetRootKey(), signature.Ed25519, signature.P256); err != nil {
			return err
		}
		if len(o.GetEvidenceKey()) == 0 {
			continue
		}
		if _, err := evidencekey.Parse(o.GetEvidenceKey()); err != nil {
			return fmt.Errorf("organisation %s: %w", o.GetId(), err)
		}
		if err := evidenceKeys.take(o.GetEvidenceKey()); err != nil {
			return reason.New(reason.InvalidStatement, "evidence keys: %v", err)
		}
	}
	return nil
}

func (c networkConfig) checkBodies() error {
	if n := len(c.GetNotifiedBodies()); n == 0 || n > MaxBodies {
		return reason.New(reason.InvalidStatement, "%d notified bodies, want 1 to %d", n, MaxBodies)
	}
	var ids ascending
	var keys distinct
	for _, n := range c.GetNotifiedBodies() {
		if err := ids.take(n.GetId()); err != nil {
			return reason.New(reason.InvalidStatement, "notified bodies: %v", err)
		}
		count := len(n.GetKeys())
		if count == 0 || count > MaxBodyKeys || n.GetThreshold() == 0 || n.GetThreshold() > uint32(count) {
			return reason.New(reason.InvalidStatement,
				"notified body %s has %d keys, %d of which must sign: want 1 to %d keys and a threshold from 1 to their number",
				n.GetId(), count, n.GetThreshold(), MaxBodyKeys)
		}
		if o := n.GetOrganisation(); o != "" && (&Config{Message: c.NetworkConfig}).Organisation(o) == nil {
			return reason.New(reason.InvalidStatement,
				"%.80q acts for notified body %s, but is not an organisation of the network", o, n.GetId())
		}
		for i, key := range n.GetKeys() {
			if i > 0 && bytes.Compare(n.GetKeys()[i-1], key) >= 0 {
				return reason.New(reason.InvalidStatement, "notified body %s: its keys are not in ascending order", n.GetId())
			}
			if err := keys.take(key); err != nil {
				return reason.New(reason.InvalidStatement, "notified body %s: %v", n.GetId(), err)
			}
			if err := checkKey("key of notified body "+n.GetId(), key, signature.Ed25519, signature.P256); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkReplicas checks the replicas and the quorum size. With F faulty replicas, any two quorums must share more
// than F members, and a quorum must be reachable with F members missing.
func (c networkConfig) checkReplicas() error {
	n := len(c.GetReplicas())
	if n == 0 || n > MaxReplicas {
		return reason.New(reason.InvalidStatement, "%d replicas, want 1 to %d", n, MaxReplicas)
	}
	var ids ascending
	for _, r := range c.GetReplicas() {
		if err := ids.take(r.GetNodeId()); err != nil {
			return reason.New(reason.InvalidStatement, "replicas: %v", err)
		}
		if (&Config{Message: c.NetworkConfig}).Organisation(r.GetOrganisation()) == nil {
			return reason.New(reason.InvalidStatement, "replica %s belongs to %.80q, which is not an organisation of the "+
				"network",
				r.GetNodeId(), r.GetOrganisation())
		}
	}
	q := int64(c.GetQuorum())
	faulty := int64(tlog.MaxFaulty(n))
	if 2*q-int64(n) <= faulty || q > int64(n)-faulty {
		return reason.New(reason.InvalidStatement, "quorum %d of %d replicas with %d faulty: want 2q-n > F and q <= n-F", q,
			n, faulty)
	}
	// PolicyOf checks the name and the keys, and that no key appears twice.
	if _, err := PolicyOf(c.NetworkConfig, digest.Zero); err != nil {
		var weak *signature.KeyError
		if errors.As(err, &weak) {
			return reason.New(reason.WeakKey, "replicas: %v", err)
		}
		return reason.New(reason.InvalidStatement, "replicas: %v", err)
	}
	return nil
}

// ascending checks that ids arrive in strictly ascending order.
type ascending struct{ last string }

func (a *ascending) take(id string) error {
	if err := record.CheckID(id); err != nil {
		return err
	}
	if id <= a.last {
		return reason.New(reason.InvalidStatement, "id %q after %q, want ascending distinct ids", id, a.last)
	}
	a.last = id
	return nil
}

// distinct checks that no key appears twice.
type distinct struct{ seen map[string]bool }

func (d *distinct) take(key []byte) error {
	if d.seen == nil {
		d.seen = make(map[string]bool)
	}
	if d.seen[string(key)] {
		return reason.New(reason.InvalidStatement, "a key is listed twice")
	}
	d.seen[string(key)] = true
	return nil
}

// authority requires a majority of the organisations in force, and a signature by every key that is new in the
// configuration. The second condition shows that each named party has agreed and holds its key (docs/adr/0011). A
// genesis configuration is signed by its own organisations, and its member files prove possession of the keys.
func (c networkConfig) authority(_ *reader, config *Config) ([]signers, error) {
	if config == nil {
		return []signers{majority(c.NetworkConfig)}, nil
	}
	groups := []signers{majority(config.Message)}
	for _, k := range newKeys(config.Message, c.NetworkConfig) {
		groups = append(groups, proofOfPossession(k.who, k.tagged))
	}
	return groups, nil
}

// namedKey is a key of a configuration and a description of its owner.
type namedKey struct {
	who    string
	tagged []byte
}

// namedKeys returns all signing keys of a configuration. Evidence keys do not sign and are omitted.
func namedKeys(m *recordv1.NetworkConfig) []namedKey {
	var keys []namedKey
	for _, o := range m.GetOrganisations() {
		keys = append(keys, namedKey{"the root key of " + o.GetId(), o.GetRootKey()})
	}
	for _, r := range m.GetReplicas() {
		keys = append(keys, namedKey{"the cosigner key of " + r.GetNodeId(), r.GetCosignerKey()},
			namedKey{"the log key of " + r.GetNodeId(), r.GetLogKey()})
	}
	for _, b := range m.GetNotifiedBodies() {
		for _, key := range b.GetKeys() {
			keys = append(keys, namedKey{"a key of notified body " + b.GetId(), key})
		}
	}
	return keys
}

// newKeys returns the keys that the configuration named after lists for an owner but the configuration named before
// does not list for that owner.
func newKeys(before, after *recordv1.NetworkConfig) []namedKey {
	known := make(map[string]bool)
	for _, k := range namedKeys(before) {
		known[k.who+"\x00"+string(k.tagged)] = true
	}
	return slices.DeleteFunc(namedKeys(after), func(k namedKey) bool { return known[k.who+"\x00"+string(k.tagged)] })
}

func majority(m *recordv1.NetworkConfig) signers {
	keys := rootKeys(m)
	return signers{who: "the " + itoa(len(keys)) + " root keys in force",
		sets: []keySet{{keys: keys, atLeast: len(keys)/2 + 1}}}
}

func (c networkConfig) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	if err := b.checkEvidenceKeys(c.NetworkConfig); err != nil {
		return err
	}
	if err := c.checkObserverKeys(b); err != nil {
		return err
	}
	value := &statev1.Config{Last: ref, Payload: st.envelope.Payload, Height: b.height}
	if b.config != nil {
		if b.height == 0 {
			return reason.New(reason.WrongPlace, "a genesis block has one configuration")
		}
		if b.Len() > 0 {
			return reason.New(reason.WrongPlace,
				"a network configuration must be alone in its block, block %d already has %d records", b.height, b.Len())
		}
		if recovery := c.GetRecovery() != nil; recovery != b.recovering {
			return reason.New(reason.WrongPlace,
				"a recovery cannot be submitted for ordering: it is applied to stopped replicas, alone in its block")
		}
		check := c.checkSuccession
		if b.recovering {
			check = c.checkRecovery
		}
		if err := check(b); err != nil {
			return err
		}
		next, err := c.succeed(b, ref.GetIndex())
		if err != nil {
			return err
		}
		if err := b.checkReplicasRegistered(next); err != nil {
			return err
		}
		before, err := message[statev1.Config](b.reader, KeyConfig)
		if err != nil {
			return err
		}
		if err := b.carryOversight(c.NetworkConfig, ref); err != nil {
			return err
		}
		value.PreviousPayload, value.RootKeys = before.GetPayload(), next.rootKeys
		next.write(b, c.GetKeptNodes())
		b.configChanged = true
	} else {
		if len(c.GetKeptNodes()) > 0 {
			return reason.New(reason.InvalidStatement,
				"a founding configuration keeps %d nodes, but no node can be registered before it", len(c.GetKeptNodes()))
		}
		b.putRaw(KeyNetwork, st.digest.Bytes())
	}
	b.putEvidenceKeys(c.NetworkConfig)
	if b.recordVersion(st) >= bodyKeysSince {
		if err := b.putBodyKeys(c.NetworkConfig); err != nil {
			return err
		}
	}
	b.putMessage(KeyConfig, value)
	config, err := b.loadConfig()
	if err != nil {
		return err
	}
	b.config = config
	return nil
}

// checkSuccession checks the configuration against the one in force. In particular, the network's name and a
// replica's cosigner key can never change.
func (c networkConfig) checkSuccession(b *Block) error {
	if before := b.config.Message.GetRecordVersion(); c.GetRecordVersion() < before {
		return reason.New(reason.InvalidStatement, "record version %d after %d: the version cannot decrease",
			c.GetRecordVersion(), before)
	}
	if c.GetName() != b.config.Message.GetName() {
		return reason.New(reason.InvalidStatement, "network %q cannot be renamed %q: its origin never changes",
			b.config.Message.GetName(), c.GetName())
	}
	if c.GetOrdering() != b.config.Message.GetOrdering() {
		return reason.New(reason.InvalidStatement, "%v after %v: a network keeps the engine that it was founded with",
			c.GetOrdering(), b.config.Message.GetOrdering())
	}
	for _, r := range c.GetReplicas() {
		old := b.config.Replica(r.GetNodeId())
		if old != nil && !bytes.Equal(old.GetCosignerKey(), r.GetCosignerKey()) {
			return reason.New(reason.InvalidStatement, "replica %s cannot change its cosigner key; register a new node",
				r.GetNodeId())
		}
	}
	return nil
}

// checkReplicasRegistered checks that each replica is registered as a replica (rule N1), and that its registration
// is in force under the configuration.
func (r *reader) checkReplicasRegistered(s *succession) error {
	for _, replica := range s.Message.GetReplicas() {
		node, err := s.node(r, replica.GetNodeId())
		if err != nil {
			return err
		}
		if node == nil || node.GetRole() != int32(recordv1.Role_ROLE_REPLICA) ||
			node.GetOrganisation() != replica.GetOrganisation() {
			return reason.New(reason.InvalidStatement,
				"replica %s of %s has no registration in force as a replica of that organisation", replica.GetNodeId(),
				replica.GetOrganisation())
		}
		if end := s.Lapsed(node); end != nil {
			return reason.New(reason.InvalidStatement, "replica %s of %s has no registration in force: it %s",
				replica.GetNodeId(), replica.GetOrganisation(), end.Why)
		}
	}
	return nil
}
