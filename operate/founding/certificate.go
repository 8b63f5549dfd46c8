package founding

import (
	"cmp"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	keyfile "github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// The names of a node's TLS key and certificate files. The ledger registers the first key. The second is
// for TLS libraries that do not support Ed25519.
var (
	tlsFiles  = identity.Pair{Key: "tls.pem", Certificate: "tls.crt"}
	p256Files = identity.Pair{Key: "tls-p256.pem", Certificate: "tls-p256.crt"}
)

// p256Suffix is part of the file names of an organisation's second authority. An organisation whose first authority is
// Ed25519 needs one, because every client must be able to verify the certificates of P-256 keys. Organisations that
// were created after the second TLS key was introduced use one P-256 authority for both keys.
const p256Suffix = "-p256"

// authorities certify the TLS keys of an organisation's nodes.
type authorities struct {
	first *identity.Authority // the authority of ca/ORGANISATION.crt
	p256  *identity.Authority // the same as first, or a second authority; nil if there is none yet
	trust string              // certificate file of the P-256 authority

	passphrase string // passphrase of the first authority's key; also encrypts a second one's key
}

// newAuthority creates an authority and writes its key and certificate.
func newAuthority(dir, organisation, suffix, passphrase string, now time.Time) (*identity.Authority, error) {
	key, err := generateKey(caKeyPath(dir, organisation+suffix), keyfile.P256, passphrase)
	if err != nil {
		return nil, fmt.Errorf("key of the CA: %w", err)
	}
	a, err := identity.NewAuthority(organisation, key, now.Add(-time.Hour))
	if err != nil {
		return nil, err
	}
	return a, create(file{caPath(dir, organisation+suffix), a.PEM(), 0o644})
}

// ReplaceAuthority gives the organisation in dir a new CA, whose key is encrypted with the passphrase. It returns the
// ids of the nodes in dir, which need new certificates from [Offline.IssueCertificates].
func ReplaceAuthority(dir, passphrase string, now time.Time) (nodes []string, err error) {
	m, _, err := own(dir)
	if err != nil {
		return nil, err
	}
	making := filepath.Join(dir, ".new-ca")
	if err := os.RemoveAll(making); err != nil {
		return nil, err
	}
	defer os.RemoveAll(making) //nolint:errcheck // the next call removes what is left.
	if _, err := newAuthority(making, m.Organisation, "", passphrase, now); err != nil {
		return nil, err
	}
	for _, path := range []func(dir, organisation string) string{caKeyPath, caPath} {
		_ = os.Remove(path(dir, m.Organisation+p256Suffix)) // the new CA certifies both kinds of key
		if err := portable.Rename(path(making, m.Organisation), path(dir, m.Organisation)); err != nil {
			return nil, err
		}
	}
	keys, err := fs.Glob(os.DirFS(NodeDir(dir, "")), "*/"+tlsFiles.Key)
	for _, key := range keys {
		nodes = append(nodes, filepath.Dir(key))
	}
	return nodes, errors.Join(err, durable.SyncDir(filepath.Join(dir, caDir)))
}

// authorities loads the authorities of the organisation in dir.
func (o Offline) authorities(dir string, m *Member) (a authorities, err error) {
	load := func(name string, der []byte) (*identity.Authority, bool, error) {
		path := caKeyPath(cmp.Or(o.Medium, dir), name)
		key, err := keyfile.OpenKey(path, func() (secret string, err error) {
			if o.Passphrase != nil {
				secret, err = o.Passphrase(path)
				a.passphrase = secret
			}
			return secret, err
		})
		if err != nil {
			return nil, false, fmt.Errorf("the organisation's CA (the CA key is kept with the root key: "+
				"give --medium; if it is lost, see docs/operate/keys.md#replace-a-ca-key): %w", err)
		}
		_, p256 := key.(*ecdsa.PrivateKey)
		authority, err := identity.LoadAuthority(der, key)
		return authority, p256, err
	}
	a.trust = caPath(dir, m.Organisation)
	current, err := identity.ReadCertificate(a.trust) // the CA may have been replaced since the member file was written
	if errors.Is(err, fs.ErrNotExist) {
		current = m.CACertificate
	} else if err != nil {
		return a, err
	}
	first, p256, err := load(m.Organisation, current)
	if err != nil {
		return a, err
	}
	a.first = first
	if p256 {
		a.p256 = first
		return a, nil
	}
	a.trust = caPath(dir, m.Organisation+p256Suffix)
	der, err := identity.ReadCertificate(a.trust)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	} else if err != nil {
		return a, err
	}
	a.p256, _, err = load(m.Organisation+p256Suffix, der)
	return a, err
}

// certify issues certificates for a node's existing TLS keys. The first key may also be P-256, if the
// operator has retired the Ed25519 key.
func (a authorities) certify(dir string, n PlannedNode, from, until time.Time) ([]file, error) {
	var files []file
	for _, c := range []identity.Pair{tlsFiles, p256Files} {
		key, err := identity.ReadTLSKey(filepath.Join(NodeDir(dir, n.ID), c.Key))
		if errors.Is(err, fs.ErrNotExist) && c == p256Files {
			break
		}
		if err != nil {
			return nil, err
		}
		by := a.first
		if _, p256 := key.(*ecdsa.PrivateKey); p256 {
			by = a.p256
		}
		if by == nil {
			return nil, fmt.Errorf("node %s has a P-256 key, but %s is missing: copy that file from where the "+
				"organisation's keys are kept, or create one with --p256", n.ID, a.trust)
		}
		text, err := by.Certify(n.ID, key.Public(), hostsOf(n), from, until)
		if err != nil {
			return nil, err
		}
		files = append(files, file{filepath.Join(NodeDir(dir, n.ID), c.Certificate), text, 0o644})
	}
	return files, nil
}

// Issued holds the paths of a node's certificates. Only Certificate is set for a node without a P-256 key.
type Issued struct {
	Certificate     string `json:"certificate"`
	P256Certificate string `json:"p256_certificate,omitempty"`
	P256Trust       string `json:"p256_trust,omitempty"` // CA file for clients without Ed25519 support
	Config          string `json:"config,omitempty"`     // path of the configuration, if it was changed
}

// IssueCertificates replaces the certificates of a node whose keys are in an organisation's directory. The
// organisation's CA issues them for the node's key files and the hosts of its addresses. If the end time is zero, they
// do not expire. Nothing in the network depends on them (rule N1), and the root key is not needed.
//
// If p256 is set and the node has no P-256 key, IssueCertificates creates one, along with a P-256 authority
// if necessary. It adds the key to the node's configuration if that is in dir.
func (o Offline) IssueCertificates(dir, id string, from, until time.Time, p256 bool) (issued Issued, err error) {
	m, n, err := ownNode(dir, id)
	if err != nil {
		return issued, err
	}
	a, err := o.authorities(dir, m)
	if err != nil {
		return issued, err
	}
	if p256 {
		if err := a.addKey(dir, m.Organisation, id, from); err != nil {
			return issued, err
		}
	}
	files, err := a.certify(dir, currentAddresses(dir, n), from, until)
	if err != nil {
		return issued, err
	}
	for _, f := range files {
		if err := durable.WriteFile(f.path, f.content, f.mode); err != nil {
			return issued, err
		}
	}
	issued.Certificate = files[0].path
	if len(files) > 1 {
		issued.P256Certificate, issued.P256Trust = files[1].path, a.trust
	}
	if p256 {
		issued.Config, err = nameP256(dir, n)
	}
	return issued, err
}

// currentAddresses returns the addresses of a node, which may have moved since its member file was written.
func currentAddresses(dir string, n *MemberNode) PlannedNode {
	if b, err := ReadBook(dir); err == nil {
		if now, err := b.Node(n.ID); err == nil {
			return PlannedNode{ID: n.ID, Address: now.Address, RaftAddress: now.RaftAddress}
		}
	}
	return PlannedNode{ID: n.ID, Address: n.Address, RaftAddress: n.RaftAddress}
}

// addKey creates a node's P-256 key and its authority if they are missing.
func (a *authorities) addKey(dir, organisation, id string, now time.Time) (err error) {
	if a.p256 == nil {
		if a.p256, err = newAuthority(dir, organisation, p256Suffix, a.passphrase, now); err != nil {
			return err
		}
	}
	at := func(name string) string { return filepath.Join(NodeDir(dir, id), name) }
	if _, err := keyfile.GenerateKey(at(p256Files.Key), keyfile.P256); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return durable.OwnLike(at(p256Files.Key), at(tlsFiles.Key))
}

// ownNode finds a node in the member files of dir, or in the one that AddNode made.
func ownNode(dir, id string) (*Member, *MemberNode, error) {
	names, err := listDir(dir)
	if err != nil {
		return nil, nil, err
	}
	var ids []string
	members := make(map[string]*Member)
	for _, name := range memberFiles(names) {
		m, _, err := ReadMember(filepath.Join(dir, name))
		if err != nil {
			return nil, nil, err
		}
		members[m.Organisation] = m
		for i, n := range m.Nodes {
			ids = append(ids, n.ID)
			if n.ID == id {
				return m, &m.Nodes[i], nil
			}
		}
	}
	if len(members) == 0 {
		return nil, nil, fmt.Errorf("%s has no member file: give the directory of an organisation", dir)
	}
	if record.CheckID(id) == nil { // it is part of a path
		if added, _, err := ReadMember(addedPath(dir, id)); err == nil && members[added.Organisation] != nil {
			n, err := added.Node(id)
			return members[added.Organisation], n, err
		}
	}
	return nil, nil, fmt.Errorf("%s has no node %.80q; it has %s", dir, id, strings.Join(ids, ", "))
}
