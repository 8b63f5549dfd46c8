package founding

import (
	"crypto"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	keyfile "github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// Offline provides access to an organisation's offline keys, which no node needs.
type Offline struct {
	Root       crypto.Signer
	Passphrase func(path string) (string, error) // for the CA key; nil if it is not encrypted
	// InForce is the newest known configuration. Its root key may differ from the one in the member file.
	InForce *recordv1.NetworkConfig
	// Medium is the directory that holds the CA's key, if that is not the organisation's directory.
	Medium string
}

// AddNode creates the keys and certificates of a new node of the organisation in dir. It also writes a
// member file with only this node, signed by the root key and by each of the node's keys. Other
// organisations use that file to add the node. If an earlier call made the same node, AddNode returns that one.
func (o Offline) AddNode(dir string, n PlannedNode, now time.Time) (m *Member, path string, err error) {
	mine, _, err := own(dir)
	if err != nil {
		return nil, "", err
	}
	root := publicOf(o.Root)
	want := mine.RootKey.Key
	if known := (&state.Config{Message: o.InForce}).Organisation(mine.Organisation); known != nil {
		if want, err = signature.ParseKey(known.GetRootKey()); err != nil {
			return nil, "", err
		}
	}
	if root.Key != want {
		return nil, "", fmt.Errorf("the key is %x, but the root key of %s is %x; if the root key was replaced, run "+
			"\"lacre trust update --network %s\" first", root.Raw(), mine.Organisation, want.Raw(), shell.Path(dir))
	}
	plan := Plan{Organisation: mine.Organisation, Nodes: []PlannedNode{n}}
	if err := plan.check(plan.Nodes); err != nil {
		return nil, "", err
	}
	path = addedPath(dir, n.ID)
	if m, _, err := ReadMember(path); err == nil && m.Nodes[0].planned() == n {
		return m, path, nil
	}
	if names, err := listDir(NodeDir(dir, n.ID)); err != nil || len(names) > 0 {
		return nil, "", errors.Join(err, fmt.Errorf("%w: %s contains %s",
			ErrStanding, NodeDir(dir, n.ID), strings.Join(names,
				", ")))
	}
	authorities, err := o.authorities(dir, mine)
	if err != nil {
		return nil, "", err
	}
	k := &keymaker{signers: []crypto.Signer{o.Root}}
	// The node's directory appears in one step. The keys that an interrupted call left here were never shared.
	making := filepath.Join(dir, ".new-"+n.ID)
	if err := os.RemoveAll(making); err != nil {
		return nil, "", err
	}
	defer os.RemoveAll(making) //nolint:errcheck // the next call removes what is left.
	node, certificates, err := k.node(making, authorities, n, now)
	if err != nil {
		return nil, "", err
	}
	m = &Member{Organisation: mine.Organisation, RootKey: root, EvidenceKey: mine.EvidenceKey,
		CACertificate: authorities.first.DER(), Nodes: []MemberNode{node}}
	text, err := k.sign(m)
	if err != nil {
		return nil, "", err
	}
	if err := create(append(certificates, file{addedPath(making, n.ID), text, 0o644})...); err != nil {
		return nil, "", err
	}
	nodes := NodeDir(dir, "")
	if err := os.MkdirAll(nodes, 0o700); err != nil {
		return nil, "", err
	}
	_ = os.Remove(NodeDir(dir, n.ID)) // it is empty or missing
	if err := portable.Rename(NodeDir(making, n.ID), NodeDir(dir, n.ID)); err != nil {
		return nil, "", err
	}
	return m, path, durable.SyncDir(nodes)
}

func (n MemberNode) planned() PlannedNode {
	return PlannedNode{ID: n.ID, Role: recordv1.Role(n.Role), Address: n.Address, RaftAddress: n.RaftAddress}
}

// addedPath returns the path of the member file that AddNode writes.
func addedPath(dir, id string) string { return filepath.Join(NodeDir(dir, id), id+memberSuffix) }

// node creates a node's keys and returns its certificate files. It creates a P-256 key only if there is a
// P-256 authority.
func (k *keymaker) node(dir string, by authorities, n PlannedNode, now time.Time) (MemberNode, []file, error) {
	node := MemberNode{ID: n.ID, Role: RoleName(n.Role), Address: n.Address, RaftAddress: n.RaftAddress}
	at := func(name string) string { return filepath.Join(NodeDir(dir, n.ID), name) }
	for _, f := range node.keys() {
		key, err := generateKey(at(f.file), keyfile.Ed25519, "")
		if err != nil {
			return node, nil, fmt.Errorf("%s: %w", f.use, err)
		}
		*f.public = publicOf(key)
		k.signers = append(k.signers, key)
	}
	var err error
	if node.SPKI, err = spkiOf(node.TLSKey.Key); err != nil {
		return node, nil, err
	}
	if by.p256 != nil {
		if _, err := keyfile.GenerateKey(at(p256Files.Key), keyfile.P256); err != nil {
			return node, nil, fmt.Errorf("P-256 TLS key: %w", err)
		}
	}
	files, err := by.certify(dir, n, now.Add(-time.Hour), time.Time{})
	return node, files, err
}
