package founding

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/signedfile"
)

// Terms are the settings of a network other than its members.
type Terms struct {
	Name string `json:"name"` // first part of the log's origin; permanent
	// IssuedAtUnixNano is the issue time of every statement and the time of block 0, as claimed by the founders.
	IssuedAtUnixNano int64  `json:"issued_at_unix_nano"`
	Quorum           uint32 `json:"quorum"`          // cosignatures needed for a certificate
	NotifiedBodies   []Body `json:"notified_bodies"` // ascending by id
	Limits           Limits `json:"limits"`

	// RecordVersion is 0 in drafts that predate the second record version.
	RecordVersion uint32     `json:"record_version,omitempty"`
	Readers       []Readers  `json:"readers,omitempty"` // who may read measurements; empty means everybody
	Observers     []Observer `json:"observers,omitempty"`

	Ordering notation.Engine `json:"ordering,omitempty"` // cannot be changed later
}

// Limits are the limits of the configuration. See lacre.record.v1.Limits for their meaning.
type Limits struct {
	LatenessBoundNano    int64  `json:"lateness_bound_nano"`
	FutureBoundNano      int64  `json:"future_bound_nano"`
	MaxMissingRanges     uint32 `json:"max_missing_ranges"`
	MaxUncertifiedBlocks uint32 `json:"max_uncertified_blocks"`
}

// DefaultLimits returns suggested limits. Founders may choose others.
func DefaultLimits() Limits {
	return Limits{
		LatenessBoundNano: int64(72 * time.Hour), FutureBoundNano: int64(10 * time.Second),
		MaxMissingRanges: 64, MaxUncertifiedBlocks: 16,
	}
}

// DefaultQuorum returns the smallest quorum that rule C6 allows for n replicas: any two quorums share more
// than F = floor((n-1)/3) replicas. For n = 3F+1 it is 2F+1.
func DefaultQuorum(n int) uint32 { return uint32((n+tlog.MaxFaulty(n))/2 + 1) }

// checkNames checks that the names are safe to print in messages. The ledger checks everything else about
// them.
func (t *Terms) checkNames() error {
	var failures []error
	if strings.ContainsFunc(t.Name, func(r rune) bool { return r <= ' ' || r > '~' }) {
		failures = append(failures, fmt.Errorf("name %.80q: want printable ASCII without spaces", t.Name))
	}
	for _, b := range t.NotifiedBodies {
		if err := record.CheckID(b.ID); err != nil {
			failures = append(failures, fmt.Errorf("notified body: %w", err))
		}
		if b.Organisation == "" {
			continue
		}
		if err := record.CheckID(b.Organisation); err != nil {
			failures = append(failures, fmt.Errorf("organisation that acts for notified body %.80q: %w", b.ID, err))
		}
	}
	return errors.Join(failures...)
}

// CheckName rejects the name reserved for development networks. Every receipt from a network with that name
// would state that it proves nothing.
func CheckName(name string) error {
	if name == tlog.DevelopmentName {
		return fmt.Errorf("the name %s is reserved for development networks, and receipts would be marked accordingly: "+
			"choose another name, such as a domain that you own", name)
	}
	return nil
}

// Draft is an unsigned network. It is immutable, and is created by NewDraft or ParseDraft.
//
// A draft file has one JSON value per line: the terms, followed by the member files sorted by organisation.
type Draft struct {
	Terms   Terms
	Members []*Member
	text    []byte

	network       digest.Digest
	config        *recordv1.NetworkConfig
	configuration statement
	registrations []statement // ascending by node id
}

// statement is one statement of the genesis, with its message and the bytes that are signed.
type statement struct {
	message      proto.Message
	payload      []byte
	organisation string // the signing organisation; "" for the configuration, which all sign
	what         string // description for messages
}

func (s *statement) envelope() *envelope.Envelope {
	return &envelope.Envelope{PayloadType: record.TypeOf(s.message), Payload: s.payload}
}

// NewDraft drafts a network of the members whose files are given. A record version of 0 selects the newest.
func NewDraft(terms Terms, memberFiles ...[]byte) (*Draft, error) {
	terms.NotifiedBodies = slices.Clone(terms.NotifiedBodies)
	terms.RecordVersion = cmp.Or(terms.RecordVersion, state.RecordVersion)
	if err := CheckRecordVersion(terms.RecordVersion); err != nil {
		return nil, err
	}
	for i, b := range terms.NotifiedBodies {
		terms.NotifiedBodies[i] = b.sorted()
	}
	slices.SortFunc(terms.NotifiedBodies, func(a, b Body) int { return strings.Compare(a.ID, b.ID) })
	lines := make(map[string][]byte)
	var ids []string
	for _, text := range memberFiles {
		m, e, err := ParseMember(text)
		if err != nil {
			return nil, err
		}
		if lines[m.Organisation] != nil {
			return nil, fmt.Errorf("organisation %s has two member files", m.Organisation)
		}
		if lines[m.Organisation], err = e.Encode(); err != nil {
			return nil, err
		}
		ids = append(ids, m.Organisation)
	}
	header, err := json.Marshal(terms)
	if err != nil {
		return nil, err
	}
	text := bytes.Clone(header)
	text = append(text, '\n')
	slices.Sort(ids)
	for _, id := range ids {
		text = append(append(text, lines[id]...), '\n')
	}
	return ParseDraft(text)
}

// ParseDraft parses and validates a draft. It verifies every member file and its signatures, checks that
// each key and address has only one use, and runs the ledger's own checks on every derived statement (rule
// C6 for the configuration).
func ParseDraft(text []byte) (*Draft, error) {
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("the draft has %d bytes, want at most %d", len(text), maxFileBytes)
	}
	lines, err := signedfile.Values(text) // strings in a draft contain no spaces
	if err != nil {
		return nil, fmt.Errorf("draft: %w", err)
	}
	if len(lines) == 0 {
		return nil, errors.New("draft: it is empty")
	}
	d := &Draft{text: append(bytes.Join(lines, []byte("\n")), '\n')}
	var later struct { // a later build may write unknown fields
		RecordVersion uint64 `json:"record_version"`
	}
	if err := json.Unmarshal(lines[0], &later); err == nil && later.RecordVersion > state.RecordVersion {
		return nil, fmt.Errorf("draft: %w", state.CheckRecordVersion(later.RecordVersion))
	}
	if err := decodeStrictly(lines[0], &d.Terms); err != nil {
		return nil, fmt.Errorf("draft, line 1: %w", err)
	}
	if canonical, err := json.Marshal(d.Terms); err != nil || !bytes.Equal(canonical, lines[0]) {
		return nil, errors.New("draft, line 1: not in the form that lacre network draft writes; use the original file")
	}
	if err := d.Terms.checkNames(); err != nil {
		return nil, fmt.Errorf("draft, line 1: %w", err)
	}
	var failures []error
	for i, line := range lines[1:] {
		m, _, err := ParseMember(line)
		if err != nil {
			failures = append(failures, fmt.Errorf("draft, line %d: %w", i+2, err))
			continue
		}
		d.Members = append(d.Members, m)
	}
	if err := errors.Join(failures...); err != nil {
		return nil, err
	}
	if err := errors.Join(d.derive(), d.check()); err != nil {
		return nil, fmt.Errorf("draft: %w", err)
	}
	return d, nil
}

// derive builds the statements that the draft implies.
func (d *Draft) derive() (err error) {
	if err := d.configure(); err != nil {
		return err
	}
	d.configuration = statement{message: d.config, what: "configuration of network " + d.Terms.Name}
	if d.configuration.payload, err = wire.Encode(d.config); err != nil {
		return err
	}
	d.network = state.NetworkID(d.configuration.payload)
	for _, m := range d.Members {
		for _, n := range m.Nodes {
			r, err := m.Registration(&n)
			if err != nil {
				return err
			}
			r.Header = &recordv1.StatementHeader{NetworkId: d.network.Bytes(), Subject: record.SubjectNode(n.ID), Sequence: 1,
				IssuedAtUnixNano: d.Terms.IssuedAtUnixNano}
			s := statement{message: r, organisation: m.Organisation, what: "registration of node " + n.ID}
			if s.payload, err = wire.Encode(s.message); err != nil {
				return err
			}
			d.registrations = append(d.registrations, s)
		}
	}
	slices.SortFunc(d.registrations, func(a, b statement) int { return strings.Compare(a.what, b.what) })
	return nil
}

func (d *Draft) configure() error {
	config := &recordv1.NetworkConfig{
		Header: &recordv1.StatementHeader{Subject: record.SubjectNetwork, Sequence: 1,
			IssuedAtUnixNano: d.Terms.IssuedAtUnixNano},
		Name: d.Terms.Name, Quorum: d.Terms.Quorum, RecordVersion: max(d.Terms.RecordVersion, 1),
		Limits: &recordv1.Limits{
			LatenessBoundNano: d.Terms.Limits.LatenessBoundNano, FutureBoundNano: d.Terms.Limits.FutureBoundNano,
			MaxMissingRanges: d.Terms.Limits.MaxMissingRanges, MaxUncertifiedBlocks: d.Terms.Limits.MaxUncertifiedBlocks,
		},
		Ordering: recordv1.Ordering(d.Terms.Ordering),
	}
	for _, b := range d.Terms.NotifiedBodies {
		config.NotifiedBodies = append(config.NotifiedBodies, b.Message())
	}
	for _, m := range d.Members {
		config.Organisations = append(config.Organisations, &recordv1.Organisation{Id: m.Organisation,
			RootKey: m.RootKey.Bytes(), EvidenceKey: m.EvidenceKey.Bytes()})
		for _, n := range m.Nodes {
			if recordv1.Role(n.Role) == recordv1.Role_ROLE_REPLICA {
				config.Replicas = append(config.Replicas, &recordv1.Replica{NodeId: n.ID, Organisation: m.Organisation,
					CosignerKey: n.CosignerKey.Bytes(), LogKey: n.LogKey.Bytes()})
			}
		}
	}
	slices.SortFunc(config.Replicas, func(a, b *recordv1.Replica) int {
		return strings.Compare(a.GetNodeId(),
			b.GetNodeId())
	})
	SetReaders(config, d.Terms.Readers)
	d.config = config
	return SetObservers(config, d.Terms.Observers)
}

// check returns all reasons why the draft is not a valid network.
func (d *Draft) check() error {
	var bodies []usedKey
	for _, b := range d.Terms.NotifiedBodies {
		for _, key := range b.Keys {
			bodies = append(bodies, usedKey{"key of notified body " + b.ID, key.Key})
		}
	}
	failures := []error{checkDistinct(d.Members, bodies...), CheckOrdering(d.Terms.Ordering, len(d.config.GetReplicas()))}
	if d.Terms.IssuedAtUnixNano <= 0 {
		failures = append(failures, fmt.Errorf("issued at %d ns, want a time after 1970", d.Terms.IssuedAtUnixNano))
	}
	seen := make(map[string]bool)
	for _, s := range append([]statement{d.configuration}, d.registrations...) {
		err := cmp.Or(state.CheckStatement(s.message), state.CheckForm(s.message, d.config.GetRecordVersion()))
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", s.what, err))
		}
		if seen[s.what] {
			failures = append(failures, fmt.Errorf("%s: two organisations run a node with that id", s.what))
		}
		seen[s.what] = true
	}
	return errors.Join(failures...)
}

// Bytes returns the contents of the draft file.
func (d *Draft) Bytes() []byte { return d.text }

// NetworkID returns the id that the network will have.
func (d *Draft) NetworkID() digest.Digest { return d.network }

// Book returns the address book derived from the draft.
func (d *Draft) Book() *Book {
	b := &Book{Name: d.Terms.Name, NetworkID: d.network.String(), Ordering: d.Terms.Ordering}
	for _, m := range d.Members {
		b.Nodes = append(b.Nodes, m.nodes()...)
	}
	slices.SortFunc(b.Nodes, func(a, c Node) int { return strings.Compare(a.ID, c.ID) })
	return b
}

// organisations returns the ids of the members.
func (d *Draft) organisations() (ids []string) {
	for _, m := range d.Members {
		ids = append(ids, m.Organisation)
	}
	return ids
}

// member returns an organisation's entry, or nil.
func (d *Draft) member(organisation string) *Member {
	for _, m := range d.Members {
		if m.Organisation == organisation {
			return m
		}
	}
	return nil
}

// signs lists the statements that an organisation signs: the configuration, and
// its own registrations.
func (d *Draft) signs(organisation string) []statement {
	list := []statement{d.configuration}
	for _, s := range d.registrations {
		if s.organisation == organisation {
			list = append(list, s)
		}
	}
	return list
}

// Text formats the full contents of the draft's statements for display.
func (d *Draft) Text() string {
	var b strings.Builder
	config := d.config
	n := len(config.GetReplicas())
	fmt.Fprintf(&b, "network  %s\n         id %s\nissued   %s (every statement, and block 0)\n", d.Terms.Name, d.network,
		notation.Moment(d.Terms.IssuedAtUnixNano))
	fmt.Fprintf(&b, "quorum   %d of %d replicas: up to %d may be dishonest, and up to %d may be down\n",
		d.Terms.Quorum, n,
		tlog.MaxFaulty(n), max(0, n-int(d.Terms.Quorum)))
	fmt.Fprintf(&b, "ordering %s\n", OrderingText(d.Terms.Ordering, n))
	fmt.Fprintf(&b, "records  version %d\n", config.GetRecordVersion())
	l := d.Terms.Limits
	fmt.Fprintf(&b, "limits   lateness %s, future dating %s, %d missing ranges for each meter, %d uncertified blocks\n",
		time.Duration(l.LatenessBoundNano), time.Duration(l.FutureBoundNano), l.MaxMissingRanges, l.MaxUncertifiedBlocks)
	fmt.Fprintf(&b, "readers  of measurements: %s\n", ReadersText(config.GetVisibility()))
	for _, o := range config.GetObservers() {
		fmt.Fprintf(&b, "observer %s reads all measurements, TLS SPKI %x\n", o.GetId(), o.GetTlsSpki())
	}
	for _, body := range d.Terms.NotifiedBodies {
		b.WriteString(body.text())
	}
	for _, m := range d.Members {
		fmt.Fprintf(&b, "\norganisation %s\n  root key %s %x\n", m.Organisation, m.RootKey.Kind(), m.RootKey.Raw())
		if m.EvidenceKey != "" {
			fmt.Fprintf(&b, "  reads evidence encrypted to X25519 %s\n", m.EvidenceKey)
		}
		for _, node := range m.Nodes {
			fmt.Fprintf(&b, "  %s %s at %s\n    TLS      SPKI %s\n    signing  %x\n", node.Role, node.ID, node.Address,
				node.SPKI, node.SigningKey.Raw())
			if node.RaftAddress != "" {
				fmt.Fprintf(&b, "    cosigner %x\n    log      %x\n    ordering engine at %s\n", node.CosignerKey.Raw(),
					node.LogKey.Raw(), node.RaftAddress)
			}
		}
	}
	return b.String()
}
