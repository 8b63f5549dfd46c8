package history

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// Node describes a registered node and its status. Times are block times in RFC
// 3339.
type Node struct {
	ID           string `json:"node"`
	Organisation string `json:"organisation"`
	Role         string `json:"role"`
	FirstAt      string `json:"first_registered_at"`
	RegisteredAt string `json:"registered_at"` // when its current TLS key was registered
	Record       uint64 `json:"record"`        // index of that registration
	// Registration is the digest of the newest statement on the node. A configuration
	// uses it to identify a node that it keeps.
	Registration string `json:"registration"`
	TLSSPKI      string `json:"tls_spki"`
	InForce      bool   `json:"in_force"`
	Ended        string `json:"ended,omitempty"` // why the registration ended
	EndedAt      string `json:"ended_at,omitempty"`
	// OrganisationLeft is set if the registration ended only because the organisation
	// left. A configuration may keep the node if the organisation returns.
	OrganisationLeft bool `json:"organisation_left,omitempty"`
	// RootKeyReplacedAt is the time at which the organisation replaced the root key
	// under which the node was registered or last kept. It is empty if that key is
	// still current.
	RootKeyReplacedAt string `json:"root_key_replaced_at,omitempty"`
}

// Nodes lists all nodes that were ever registered on a ledger, sorted by id.
type Nodes struct {
	Network         string `json:"network"`
	CertifiedHeight uint64 `json:"certified_height"`
	CertifiedTime   string `json:"certified_time"`
	Nodes           []Node `json:"nodes"`
}

// nodesOf lists the nodes as of a certified tree size, from the statements on nodes and on the
// network.
func nodesOf(view state.View, h *History, size uint64) (*Nodes, error) {
	newest, err := state.GetConfig(view)
	if err != nil {
		return nil, err
	}
	reading := &nodesReading{ledger: view, config: newest.CertifiedAt(size), times: make(map[uint64]int64),
		roots: make(map[string][]uint64), left: make(map[string]uint64)}
	first := make(map[string]uint64) // record of a node's first registration
	for _, e := range h.Entries {
		if err := reading.take(e, first); err != nil {
			return nil, err
		}
	}
	list := &Nodes{Network: newest.NetworkID.String(), CertifiedHeight: h.CertifiedHeight,
		CertifiedTime: notation.Moment(h.BlockTimeUnixNano), Nodes: []Node{}}
	for _, id := range slices.Sorted(maps.Keys(first)) {
		n, err := reading.node(id, first[id])
		if err != nil {
			return nil, err
		}
		list.Nodes = append(list.Nodes, n)
	}
	return list, nil
}

// nodesReading accumulates the statements read so far.
type nodesReading struct {
	ledger state.View
	config *state.Config
	before *recordv1.NetworkConfig
	times  map[uint64]int64    // block time of a record
	roots  map[string][]uint64 // by organisation: the configurations that gave it a new root key
	left   map[string]uint64   // by organisation: the newest configuration that removed it
}

func (r *nodesReading) take(e Entry, first map[string]uint64) error {
	r.times[e.Index] = e.BlockTimeUnixNano
	subject, err := state.SubjectOf(e.Envelope)
	if err != nil {
		return err
	}
	if id, ok := strings.CutPrefix(subject, record.SubjectNode("")); ok {
		if _, known := first[id]; !known {
			first[id] = e.Index
		}
		return nil
	}
	next := new(recordv1.NetworkConfig)
	if err := record.Decode(e.Envelope.Payload, record.MaxBytes, next); err != nil {
		return err
	}
	if r.before != nil {
		for _, id := range state.NewRootKeys(r.before, next) {
			r.roots[id] = append(r.roots[id], e.Index)
		}
		after := state.Config{Message: next}
		for _, o := range r.before.GetOrganisations() {
			if after.Organisation(o.GetId()) == nil {
				r.left[o.GetId()] = e.Index
			}
		}
	}
	r.before = next
	return nil
}

func (r *nodesReading) node(id string, first uint64) (Node, error) {
	n, err := state.GetNode(r.ledger, id)
	if err != nil {
		return Node{}, err
	}
	listed := Node{
		ID: id, Organisation: n.GetOrganisation(), Role: RoleName(recordv1.Role(n.GetRole())),
		FirstAt: notation.Moment(r.times[first]), Record: n.GetRegistrationIndex(),
		RegisteredAt: notation.Moment(r.times[n.GetRegistrationIndex()]),
		Registration: hex.EncodeToString(n.GetLast().GetDigest()), TLSSPKI: hex.EncodeToString(n.GetTlsSpki()),
		InForce: true,
	}
	affirmed := max(n.GetRegistrationIndex(), n.GetKeptIndex())
	if i := slices.IndexFunc(r.roots[n.GetOrganisation()], func(index uint64) bool { return index > affirmed }); i >= 0 {
		listed.RootKeyReplacedAt = notation.Moment(r.times[r.roots[n.GetOrganisation()][i]])
	}
	if end := r.config.Ended(n); end != nil {
		listed.OrganisationLeft = r.config.Lapsed(n) == nil
		by := end.Index
		if by == 0 {
			by = r.left[n.GetOrganisation()]
		}
		listed.InForce = false
		listed.Ended = end.Why
		listed.EndedAt = notation.Moment(r.times[by])
	}
	return listed, nil
}

// RoleName returns the lower-case name of a role.
func RoleName(r recordv1.Role) string {
	return strings.ToLower(strings.TrimPrefix(r.String(), "ROLE_"))
}

// Of returns the nodes of the given organisations, or all nodes if none is
// given.
func (l *Nodes) Of(organisations ...string) *Nodes {
	if len(organisations) == 0 {
		return l
	}
	some := *l
	some.Nodes = slices.DeleteFunc(slices.Clone(l.Nodes), func(n Node) bool {
		return !slices.Contains(organisations,
			n.Organisation)
	})
	return &some
}

// InForce returns the nodes whose registration is in force.
func (l *Nodes) InForce() []Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(n Node) bool { return !n.InForce })
}

// Kept converts nodes to the entries with which a configuration keeps them.
func Kept(nodes []Node) ([]*recordv1.KeptNode, error) {
	var kept []*recordv1.KeptNode
	for _, n := range nodes {
		registration, err := digest.Parse(n.Registration)
		if err != nil {
			return nil, err
		}
		kept = append(kept, &recordv1.KeptNode{NodeId: n.ID, Registration: registration.Bytes()})
	}
	return kept, nil
}

// Fingerprint returns a digest of a list of kept nodes. Operators use it to
// confirm that the list they keep is the one that they reviewed.
func Fingerprint(kept []*recordv1.KeptNode) (digest.Digest, error) {
	b, err := wire.Encode(&recordv1.NetworkConfig{KeptNodes: kept})
	return digest.Plain(b), err
}

// String formats the list for display.
func (l *Nodes) String() string {
	var t table.Text
	t.Row("NODE", "ORGANISATION", "ROLE", "REGISTERED", "TLS KEY", "STATUS")
	for _, n := range l.Nodes {
		standing := "in force"
		switch {
		case !n.InForce:
			standing = fmt.Sprintf("ended %s: it %s", n.EndedAt, n.Ended)
		case n.RootKeyReplacedAt != "":
			standing = fmt.Sprintf("in force, SIGNED BY A ROOT KEY that %s replaced on %s",
				n.Organisation, n.RootKeyReplacedAt)
		}
		t.Row(n.ID, n.Organisation, n.Role, n.RegisteredAt, fmt.Sprintf("%.16s", n.TLSSPKI), standing)
	}
	return fmt.Sprintf("%s%d nodes, %d of them in force, as of the certified block %d of %s\n", &t, len(l.Nodes),
		len(l.InForce()), l.CertifiedHeight, l.CertifiedTime)
}
