// Package change drafts the next configuration of an existing network, by adding to and removing from the
// configuration in force.
//
// Source: docs/architecture.md, rules C6 and S4; docs/operate/change.md.
//
// Invariants:
//   - A draft is derived only from the requested changes and the configuration in force, which was proven
//     from a pinned trust bundle. Difference shows every change.
//   - A draft passes the ledger's own checks before it is signed.
package change

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// Order lists the requested changes. The zero value changes nothing.
type Order struct {
	AddOrganisations    []*founding.Member // root key and evidence key; their nodes register afterwards
	RemoveOrganisations []string           // applied before additions, so listing one in both replaces its root key
	RootKeys            []string           // ORGANISATION=HEX: a new root key
	AddReplicas         []*founding.Member // adds each replica that is not yet configured
	RemoveReplicas      []string
	Bodies              []founding.Body // added, or replacing the body with the same id
	RemoveBodies        []string
	EvidenceKeys        []string // ORGANISATION=HEX, or ORGANISATION= to remove it
	Limits              []string // NAME=VALUE
	Quorum              uint32   // 0 keeps the quorum, or selects the rule C6 minimum if replicas change
	RecordVersion       uint32   // 0 keeps the current version
	Readers             []founding.Readers
	Observers           []founding.Observer // added, or replacing those with the same ids
	RemoveObservers     []string
}

// Draft returns the configuration that follows inForce.
func Draft(inForce *state.Config, o Order, issuedAt time.Time) (*recordv1.NetworkConfig, error) {
	before := inForce.Message
	c := proto.CloneOf(before)
	c.Recovery, c.KeptNodes = nil, nil // neither carries over to the next configuration
	c.Header = &recordv1.StatementHeader{
		NetworkId: inForce.NetworkID.Bytes(), Subject: record.SubjectNetwork, Sequence: before.GetHeader().GetSequence() + 1,
		Predecessor: inForce.Digest.Bytes(), IssuedAtUnixNano: issuedAt.UnixNano(),
	}
	for _, step := range []func(*recordv1.NetworkConfig, Order) error{organisations, replicas, bodies, limits, readers} {
		if err := step(c, o); err != nil {
			return nil, err
		}
	}
	sortConfig(c)
	switch {
	case o.Quorum > 0:
		c.Quorum = o.Quorum
	case len(o.AddReplicas)+len(o.RemoveReplicas) > 0:
		c.Quorum = founding.DefaultQuorum(len(c.Replicas))
	}
	if o.RecordVersion > 0 {
		c.RecordVersion = o.RecordVersion
	}
	if err := errors.Join(state.CheckStatement(c), state.CheckForm(c, before.GetRecordVersion())); err != nil {
		return nil, err
	}
	// Rule S13 accepts substitutes only from the second configuration on, so that one may repeat the first.
	if len(Difference(before, c)) == 0 && (o.RecordVersion < state.ResponsibleSince || c.Header.Sequence > 2) {
		return nil, fmt.Errorf("the draft changes nothing in configuration %d", before.GetHeader().GetSequence())
	}
	return c, nil
}

func organisations(c *recordv1.NetworkConfig, o Order) error {
	at := func(id string) int {
		return slices.IndexFunc(c.Organisations, func(x *recordv1.Organisation) bool { return x.GetId() == id })
	}
	for _, id := range o.RemoveOrganisations {
		i := at(id)
		if i < 0 {
			return fmt.Errorf("organisation %q is not in the network", id)
		}
		c.Organisations = slices.Delete(c.Organisations, i, i+1)
	}
	for _, m := range o.AddOrganisations {
		if at(m.Organisation) >= 0 {
			return fmt.Errorf("organisation %s is already in the network", m.Organisation)
		}
		c.Organisations = append(c.Organisations, &recordv1.Organisation{Id: m.Organisation, RootKey: m.RootKey.Bytes(),
			EvidenceKey: m.EvidenceKey.Bytes()})
	}
	for _, text := range o.RootKeys {
		id, typed, ok := strings.Cut(text, "=")
		i := at(id)
		if !ok || i < 0 {
			return fmt.Errorf("root key %.80q: want ORGANISATION=KEY, with an organisation of the network and a key as "+
				"printed by \"lacre key show\"", text)
		}
		key, err := founding.ParsePublicKey(notation.Key(typed))
		if err != nil {
			return fmt.Errorf("root key of %s: %w", id, err)
		}
		c.Organisations[i].RootKey = key.Bytes()
	}
	for _, text := range o.EvidenceKeys {
		id, key, ok := strings.Cut(text, "=")
		i := at(id)
		if !ok || i < 0 {
			return fmt.Errorf("evidence key %.80q: want ORGANISATION=HEX with an organisation of the network, or "+
				"ORGANISATION= to remove its key", text)
		}
		raw, err := hex.DecodeString(digest.Typed(key))
		if err != nil {
			return fmt.Errorf("evidence key of %s: %w", id, err)
		}
		if len(raw) == 0 {
			raw = nil
		}
		c.Organisations[i].EvidenceKey = raw
	}
	return nil
}

func replicas(c *recordv1.NetworkConfig, o Order) error {
	at := func(id string) int {
		return slices.IndexFunc(c.Replicas, func(x *recordv1.Replica) bool { return x.GetNodeId() == id })
	}
	for _, id := range o.RemoveReplicas {
		i := at(id)
		if i < 0 {
			return fmt.Errorf("%q is not a replica of the network", id)
		}
		c.Replicas = slices.Delete(c.Replicas, i, i+1)
	}
	for _, m := range o.AddReplicas {
		added := 0
		for _, n := range m.Nodes {
			if recordv1.Role(n.Role) != recordv1.Role_ROLE_REPLICA || at(n.ID) >= 0 {
				continue
			}
			c.Replicas = append(c.Replicas, &recordv1.Replica{NodeId: n.ID, Organisation: m.Organisation,
				CosignerKey: n.CosignerKey.Bytes(), LogKey: n.LogKey.Bytes()})
			added++
		}
		if added == 0 {
			return fmt.Errorf("the member file of %s has no new replica", m.Organisation)
		}
	}
	return nil
}

func bodies(c *recordv1.NetworkConfig, o Order) error {
	at := func(id string) int {
		return slices.IndexFunc(c.NotifiedBodies, func(x *recordv1.NotifiedBody) bool { return x.GetId() == id })
	}
	for _, b := range o.Bodies {
		if i := at(b.ID); i >= 0 {
			c.NotifiedBodies[i] = b.Message()
		} else {
			c.NotifiedBodies = append(c.NotifiedBodies, b.Message())
		}
	}
	for _, id := range o.RemoveBodies {
		i := at(id)
		if i < 0 {
			return fmt.Errorf("%q is not a notified body of the network", id)
		}
		c.NotifiedBodies = slices.Delete(c.NotifiedBodies, i, i+1)
	}
	return nil
}

// LimitNames returns the names allowed in Order.Limits.
func LimitNames() []string {
	return []string{"lateness", "future-bound", "max-missing-ranges", "max-uncertified-blocks", "raw-vector-retention"}
}

func limits(c *recordv1.NetworkConfig, o Order) error {
	for _, text := range o.Limits {
		name, value, _ := strings.Cut(text, "=")
		var err error
		var span time.Duration
		var count uint64
		if name == "lateness" || name == "future-bound" || name == "raw-vector-retention" {
			span, err = notation.ParseDuration(value)
		} else {
			count, err = strconv.ParseUint(value, 10, 32)
		}
		if err != nil {
			return fmt.Errorf("limit %.80q: %w", text, err)
		}
		switch name {
		case "lateness":
			c.Limits.LatenessBoundNano = int64(span)
		case "future-bound":
			c.Limits.FutureBoundNano = int64(span)
		case "max-missing-ranges":
			c.Limits.MaxMissingRanges = uint32(count)
		case "max-uncertified-blocks":
			c.Limits.MaxUncertifiedBlocks = uint32(count)
		case "raw-vector-retention":
			c.Limits.RawVectorRetentionNano = int64(span)
		default:
			return fmt.Errorf("limit %.80q: want one of %s", name, strings.Join(LimitNames(), ", "))
		}
	}
	return nil
}

func sortConfig(c *recordv1.NetworkConfig) {
	slices.SortFunc(c.Organisations, func(a, b *recordv1.Organisation) int {
		return strings.Compare(a.GetId(),
			b.GetId())
	})
	slices.SortFunc(c.Replicas, func(a, b *recordv1.Replica) int { return strings.Compare(a.GetNodeId(), b.GetNodeId()) })
	slices.SortFunc(c.NotifiedBodies, func(a, b *recordv1.NotifiedBody) int {
		return strings.Compare(a.GetId(),
			b.GetId())
	})
}

// Difference returns one line for each difference between two configurations.
func Difference(before, after *recordv1.NetworkConfig) []string {
	var lines []string
	for _, c := range configdiff.Changes(before, after) {
		switch {
		case c.Removed:
			lines = append(lines, fmt.Sprintf("- %s  %s", c.Name, c.Old))
		case c.Added:
			lines = append(lines, fmt.Sprintf("+ %s  %s", c.Name, c.New))
		default:
			lines = append(lines, fmt.Sprintf("  %s  %s  ->  %s", c.Name, c.Old, c.New))
		}
	}
	return lines
}
