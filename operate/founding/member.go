package founding

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/operate/signedfile"
)

// MemberType is the media type of a member file's payload.
const MemberType = "application/vnd.lacre.member.v1+json"

// Member describes an organisation to its co-founders. It includes the addresses of its nodes, which are
// not on the ledger.
type Member struct {
	Organisation string    `json:"organisation"`
	RootKey      PublicKey `json:"root_key"`
	// EvidenceKey is the key to which meters encrypt evidence. It is set only if the organisation may read evidence.
	EvidenceKey EvidenceKey `json:"evidence_key,omitzero"`
	// CACertificate is in DER. It is only for third-party TLS tools, and grants no rights (rule N1).
	CACertificate []byte       `json:"ca_certificate"`
	Nodes         []MemberNode `json:"nodes"` // ascending by id
}

// MemberNode is one node of a member. All its keys are Ed25519.
type MemberNode struct {
	ID          string    `json:"id"`
	Role        RoleName  `json:"role"`
	Address     string    `json:"address"`                // host:port of its gRPC server, as others reach it
	RaftAddress string    `json:"raft_address,omitempty"` // host:port of a replica's ordering engine
	SPKI        string    `json:"spki"`                   // SHA-256 of the TLS key's SubjectPublicKeyInfo, hexadecimal
	TLSKey      PublicKey `json:"tls_key"`
	SigningKey  PublicKey `json:"signing_key"` // signs endorsements and events
	CosignerKey PublicKey `json:"cosigner_key,omitzero"`
	LogKey      PublicKey `json:"log_key,omitzero"`
}

// PublicKey is a public key that is encoded in JSON as hexadecimal, as `lacre key show` prints it: 32 bytes
// for Ed25519, or 65 for an uncompressed P-256 point.
type PublicKey struct{ signature.Key }

// ParsePublicKey parses the hexadecimal form of a PublicKey.
func ParsePublicKey(text string) (PublicKey, error) {
	raw, err := hex.DecodeString(text)
	if err != nil || strings.ToLower(text) != text {
		return PublicKey{}, fmt.Errorf("public key %.80q is not lower-case hexadecimal", text)
	}
	kind := signature.Ed25519
	if len(raw) != ed25519.PublicKeySize {
		kind = signature.P256
	}
	key, err := signature.NewKey(kind, raw)
	if err != nil {
		return PublicKey{}, fmt.Errorf("public key of %d bytes: want 32 bytes for Ed25519, or 65 for an uncompressed "+
			"P-256 point", len(raw))
	}
	return PublicKey{key}, signature.CheckKey(key)
}

// MarshalText implements encoding.TextMarshaler.
func (k PublicKey) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString(k.Raw())), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *PublicKey) UnmarshalText(text []byte) (err error) {
	*k, err = ParsePublicKey(string(text))
	return err
}

// EvidenceKey is the X25519 public key of a reader of evidence, as the 64 hexadecimal digits that `lacre
// evidence key` prints. It cannot sign, so unlike the other keys in a member file it has no proof of
// possession.
type EvidenceKey string

// Bytes returns the key as it appears in a configuration, or nil if it is empty.
func (k EvidenceKey) Bytes() []byte {
	b, err := hex.DecodeString(string(k))
	if err != nil || len(b) == 0 {
		return nil
	}
	return b
}

func (k EvidenceKey) check() error {
	b, err := hex.DecodeString(string(k))
	if err != nil || hex.EncodeToString(b) != string(k) {
		return fmt.Errorf("evidence key %.80q is not lower-case hexadecimal", string(k))
	}
	return evidence.CheckKey(b)
}

// RoleName is a role in JSON: replica, endorser, gateway or approval.
type RoleName recordv1.Role

// MarshalText implements encoding.TextMarshaler.
func (r RoleName) MarshalText() ([]byte, error) {
	name, ok := strings.CutPrefix(recordv1.Role(r).String(), "ROLE_")
	if !ok || recordv1.Role(r) == recordv1.Role_ROLE_UNSPECIFIED {
		return nil, fmt.Errorf("role %d has no name", r)
	}
	return []byte(strings.ToLower(name)), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *RoleName) UnmarshalText(text []byte) error {
	value, ok := recordv1.Role_value["ROLE_"+strings.ToUpper(string(text))]
	if !ok || value == 0 || strings.ToLower(string(text)) != string(text) {
		return fmt.Errorf("role %.80q is not replica, endorser, gateway or approval", text)
	}
	*r = RoleName(value)
	return nil
}

// A nodeKey is one of a node's keys, with the name of its private key's file.
type nodeKey struct {
	use, file string
	public    *PublicKey
}

// keys returns the keys that a node of this role has.
func (n *MemberNode) keys() []nodeKey {
	keys := []nodeKey{{"TLS key", tlsFiles.Key, &n.TLSKey}, {"signing key", "signing.pem", &n.SigningKey}}
	if n.Role == RoleName(recordv1.Role_ROLE_REPLICA) {
		keys = append(keys, nodeKey{"cosigner key", "cosigner.pem", &n.CosignerKey},
			nodeKey{"log key", "log.pem", &n.LogKey})
	}
	return keys
}

// keys returns the member's keys, each with its use.
func (m *Member) keys() []usedKey {
	keys := []usedKey{{"root key of " + m.Organisation, m.RootKey.Key}}
	for _, n := range m.Nodes {
		for _, k := range n.keys() {
			keys = append(keys, usedKey{k.use + " of " + n.ID, k.public.Key})
		}
	}
	return keys
}

type usedKey struct {
	use string
	key signature.Key
}

// checkIDs checks that the ids are safe in file names and messages.
func (m *Member) checkIDs() error {
	failures := []error{record.CheckID(m.Organisation)}
	for _, n := range m.Nodes {
		failures = append(failures, record.CheckID(n.ID))
	}
	return errors.Join(failures...)
}

// check returns all problems with the member other than those that checkIDs finds.
func (m *Member) check() error {
	var failures []error
	fail := func(err error) { failures = append(failures, err) }
	_, err := x509.ParseCertificate(m.CACertificate)
	fail(err)
	if m.EvidenceKey != "" {
		fail(m.EvidenceKey.check())
	}
	if len(m.Nodes) == 0 {
		fail(errors.New("it has no node"))
	}
	for i, n := range m.Nodes {
		if i > 0 && n.ID <= m.Nodes[i-1].ID {
			fail(fmt.Errorf("node %q is listed after %q, want distinct ids in ascending order", n.ID, m.Nodes[i-1].ID))
		}
		fail(checkAddress(n.Address))
		replica := n.Role == RoleName(recordv1.Role_ROLE_REPLICA)
		if replica {
			fail(checkAddress(n.RaftAddress))
		}
		if replica == n.CosignerKey.IsZero() || replica == n.LogKey.IsZero() || replica == (n.RaftAddress == "") {
			fail(fmt.Errorf("node %s: a replica must have a cosigner key, a log key and a raft address, and other nodes "+
				"must not", n.ID))
		}
		if spki, err := spkiOf(n.TLSKey.Key); err != nil || spki != n.SPKI {
			fail(fmt.Errorf("node %s: spki is %.80q, but its tls_key has %s", n.ID, n.SPKI, spki))
		}
	}
	for _, k := range m.keys() {
		if k.key.Kind() != signature.Ed25519 && k.key != m.RootKey.Key {
			fail(fmt.Errorf("%s is %v, want Ed25519", k.use, k.key))
		}
	}
	return errors.Join(failures...)
}

// spkiOf returns the SHA-256 of an Ed25519 key's SubjectPublicKeyInfo.
func spkiOf(key signature.Key) (string, error) {
	der, err := x509.MarshalPKIXPublicKey(ed25519.PublicKey(key.Raw()))
	if err != nil || key.Kind() != signature.Ed25519 {
		return "", fmt.Errorf("%v is not a TLS key", key)
	}
	d := sha256.Sum256(der)
	return hex.EncodeToString(d[:]), nil
}

// encode returns the payload: the canonical JSON that ParseMember requires.
func (m *Member) encode() ([]byte, error) { return json.Marshal(m) }

// ParseMember parses a member file and verifies its encoding, signatures and contents. The signature by
// each listed key proves that the file's author holds all of them.
func ParseMember(text []byte) (*Member, *envelope.Envelope, error) {
	e, err := signedfile.Parse(text)
	if err != nil {
		return nil, nil, err
	}
	if e.PayloadType != MemberType {
		return nil, nil, fmt.Errorf("the payload type is %q, want %q for a member file", e.PayloadType, MemberType)
	}
	m := new(Member)
	if err := decodeStrictly(e.Payload, m); err != nil {
		return nil, nil, err
	}
	if canonical, err := m.encode(); err != nil || !bytes.Equal(canonical, e.Payload) {
		return nil, nil, errors.New("the content is not in the form that lacre init writes; use the original file")
	}
	if err := m.checkIDs(); err != nil {
		return nil, nil, err // the messages below name the ids
	}
	failures := []error{m.check()}
	keys := m.keys()
	for _, k := range keys {
		if err := e.Verify(signature.Direct{}, k.key); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", k.use, err))
		}
	}
	if len(e.Signatures) != len(keys) {
		failures = append(failures, fmt.Errorf("%d signatures for %d keys", len(e.Signatures), len(keys)))
	}
	return m, e, errors.Join(failures...)
}

// ReadMember reads a member file, and returns its text too.
func ReadMember(path string) (*Member, []byte, error) {
	text, err := ReadFile(path)
	if err != nil {
		return nil, nil, fmt.Errorf("member file: %w", err)
	}
	m, _, err := ParseMember(text)
	if err != nil {
		return nil, nil, fmt.Errorf("member file %s: %w", path, err)
	}
	return m, text, nil
}

// decodeStrictly decodes one JSON value without unknown fields.
func decodeStrictly(text []byte, into any) error {
	if err := filelimit.CheckJSON(text); err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return filelimit.ShortenError(err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return errors.New("there is other text after the JSON value")
	}
	return nil
}

// nodes returns the member's nodes as address book entries.
func (m *Member) nodes() []Node {
	nodes := make([]Node, len(m.Nodes))
	for i, n := range m.Nodes {
		nodes[i] = Node{ID: n.ID, Organisation: m.Organisation, Role: recordv1.Role(n.Role), Address: n.Address,
			RaftAddress: n.RaftAddress, SPKI: n.SPKI}
	}
	return nodes
}

// Replicas returns the number of replicas that the member runs.
func (m *Member) Replicas() int {
	n := 0
	for _, node := range m.Nodes {
		if recordv1.Role(node.Role) == recordv1.Role_ROLE_REPLICA {
			n++
		}
	}
	return n
}

// checkDistinct checks that every key and every address has only one use.
func checkDistinct(members []*Member, others ...usedKey) error {
	var failures []error
	uses := make(map[string]string)
	take := func(what, value string) {
		if earlier, taken := uses[value]; taken {
			failures = append(failures,
				fmt.Errorf("%s is also the %s: each key and each address may have only one use", what, earlier))
		}
		uses[value] = what
	}
	for _, k := range others {
		take(k.use, pointOf(k.key))
	}
	for _, m := range members {
		for _, k := range m.keys() {
			take(k.use, pointOf(k.key))
		}
	}
	for _, m := range members {
		for _, n := range m.Nodes {
			take("address "+n.Address+" of "+n.ID, n.Address)
			if n.RaftAddress != "" {
				take("raft address "+n.RaftAddress+" of "+n.ID, n.RaftAddress)
			}
		}
	}
	return errors.Join(failures...)
}
