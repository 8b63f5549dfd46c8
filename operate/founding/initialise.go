package founding

import (
	"crypto"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	keyfile "github.com/lacre-metrology/lacre/operate/statement"
)

// Plan describes an organisation and the nodes that it will run.
type Plan struct {
	Organisation string
	EvidenceKey  EvidenceKey // empty unless the organisation will read evidence
	Nodes        []PlannedNode

	RootKey    crypto.Signer // an existing key, such as in a token; nil generates a key file
	Passphrase string        // encrypts the root key and CA key files; "" leaves them unencrypted
}

// PlannedNode is one node of a plan. Only a replica has a RaftAddress.
type PlannedNode struct {
	ID                   string
	Role                 recordv1.Role
	Address, RaftAddress string // host:port, as others reach it
}

// ErrStanding reports that existing files are in the way of new ones.
var ErrStanding = errors.New("never overwritten")

// CheckEmpty returns nil if an organisation can be initialised in dir. Otherwise the error describes what
// dir contains.
func CheckEmpty(dir string) error {
	names, err := listDir(dir)
	if err != nil || len(names) == 0 {
		return err
	}
	if found := memberFiles(names); len(found) > 0 {
		organisation := strings.TrimSuffix(found[0], memberSuffix)
		joined := `which has not joined a network yet ("lacre network sync" or "lacre init --network" joins one)`
		if b, err := ReadBook(dir); err == nil {
			joined = "which has joined network " + b.Name + ", id " + b.NetworkID
		}
		return fmt.Errorf("%w: %s belongs to organisation %s, %s", ErrStanding, dir, organisation, joined)
	}
	return fmt.Errorf("%w: %s is not empty and has no member file: %s. Choose another directory. If an interrupted "+
		"init left these files, move them elsewhere: these keys have not been shared yet",
		ErrStanding, dir, strings.Join(names, ", "))
}

// Initialise creates an organisation's keys, certificates and member file in dir, and returns the member.
// The member file is written last, so a directory without one holds the leftovers of an interrupted
// attempt.
func Initialise(dir string, plan Plan, now time.Time) (*Member, error) {
	nodes := slices.Clone(plan.Nodes)
	slices.SortFunc(nodes, func(a, b PlannedNode) int { return strings.Compare(a.ID, b.ID) })
	if err := plan.check(nodes); err != nil {
		return nil, err
	}
	root, err := plan.rootKey(dir)
	if err != nil {
		return nil, fmt.Errorf("root key: %w", err)
	}
	k := &keymaker{signers: []crypto.Signer{root}}
	authority, err := newAuthority(dir, plan.Organisation, "", plan.Passphrase, now)
	if err != nil {
		return nil, err
	}
	m := &Member{Organisation: plan.Organisation, RootKey: publicOf(root), EvidenceKey: plan.EvidenceKey,
		CACertificate: authority.DER()}
	var files []file
	for _, n := range nodes {
		node, certificates, err := k.node(dir, authorities{first: authority, p256: authority}, n, now)
		if err != nil {
			return nil, err
		}
		files = append(files, certificates...)
		m.Nodes = append(m.Nodes, node)
	}
	text, err := k.sign(m)
	if err != nil {
		return nil, err
	}
	return m, create(append(files, file{MemberPath(dir, plan.Organisation), text, 0o644})...)
}

// rootKey generates the root key, or tests an external one so that a wrong PIN is detected before any file
// is written.
func (p *Plan) rootKey(dir string) (crypto.Signer, error) {
	if p.RootKey == nil {
		return generateKey(rootKeyPath(dir, p.Organisation), keyfile.Ed25519, p.Passphrase)
	}
	public := publicOf(p.RootKey).Key
	probe := &envelope.Envelope{PayloadType: MemberType, Payload: []byte("{}")}
	return p.RootKey, errors.Join(probe.Sign(p.RootKey, public.Kind()), probe.Verify(signature.Direct{}, public))
}

// generateKey generates a key file and its directory. The file is encrypted unless the passphrase is empty.
func generateKey(path string, kind keyfile.KeyKind, passphrase string) (crypto.Signer, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	if passphrase == "" {
		return keyfile.GenerateKey(path, kind)
	}
	return keyfile.GenerateEncryptedKey(path, kind, passphrase)
}

// keymaker creates the key files of nodes and collects the signers of the member file.
type keymaker struct{ signers []crypto.Signer }

// sign returns the member file, signed by every key in it.
func (k *keymaker) sign(m *Member) ([]byte, error) {
	payload, err := m.encode()
	if err != nil {
		return nil, err
	}
	e := &envelope.Envelope{PayloadType: MemberType, Payload: payload}
	for _, key := range k.signers {
		public, err := keyfile.VerifierKey(key.Public())
		if err != nil {
			return nil, err
		}
		if err := e.Sign(key, public.Kind()); err != nil {
			return nil, fmt.Errorf("member file: %w", err)
		}
	}
	text, err := e.Encode()
	if err != nil {
		return nil, fmt.Errorf("member file: %w", err)
	}
	text = append(text, '\n')
	_, _, err = ParseMember(text) // run the checks that other organisations will run
	return text, err
}

func publicOf(key crypto.Signer) PublicKey {
	public, err := keyfile.VerifierKey(key.Public())
	if err != nil {
		return PublicKey{} // refused by check
	}
	return PublicKey{public}
}

func (p *Plan) check(sorted []PlannedNode) error {
	failures := []error{record.CheckID(p.Organisation)}
	if len(sorted) == 0 {
		failures = append(failures, errors.New("an organisation runs at least one node"))
	}
	used := make(map[string]string)
	for i, n := range sorted {
		failures = append(failures, record.CheckID(n.ID))
		if i > 0 && n.ID == sorted[i-1].ID {
			failures = append(failures, fmt.Errorf("two nodes have the id %s", n.ID))
		}
		addresses := []string{n.Address}
		if n.Role == recordv1.Role_ROLE_REPLICA {
			addresses = append(addresses, n.RaftAddress)
		}
		for _, a := range addresses {
			if err := checkAddress(a); err != nil {
				failures = append(failures, fmt.Errorf("node %s: %w", n.ID, err))
			} else if used[a] != "" {
				failures = append(failures, fmt.Errorf("node %s: %[3]s already has the address %[2]s", n.ID, a, used[a]))
			}
			used[a] = n.ID
		}
	}
	return errors.Join(failures...)
}
