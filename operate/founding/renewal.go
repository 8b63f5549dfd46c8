package founding

import (
	"cmp"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/formats/yamlfile"
	keyformat "github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/safepath"
	keyfile "github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// renewalsDir is the folder of an organisation's directory that has a subfolder for each unfinished renewal.
const renewalsDir = "renewals"

// nextTLSFiles hold a node's new key and certificate until its renewal is complete. Earlier releases stored them in
// the node's directory.
var nextTLSFiles = identity.Pair{Key: "tls.next.pem", Certificate: "tls.next.crt"}

// A Renewal replaces the TLS key of a node in an organisation's directory. The caller runs Prepare, registers the key,
// runs Install, and runs Finish once the node uses the key. Until then, a repeated renewal continues with the same key.
//
// The prepared files are outside the node's directory, so that the node's user can neither choose nor read the key.
type Renewal struct {
	Member *Member
	Node   *MemberNode

	dir string

	// The key and certificate that Install writes.
	keyPEM         []byte
	certificatePEM []byte
	spki           identity.SPKI
}

// NewRenewal checks that dir has a node's files, and that the node's configuration uses them. It writes nothing.
func NewRenewal(dir, id string) (*Renewal, error) {
	member, node, err := ownNode(dir, id)
	if err != nil {
		return nil, err
	}
	r := &Renewal{Member: member, Node: node, dir: dir}
	if SigningKeyFile(node, dir) == "" {
		return nil, fmt.Errorf("%s is missing, unreadable or not the signing key of %s: run the command on the node's "+
			"machine, as root", r.path("signing.pem"), id)
	}
	if err := r.checkConfiguration(); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *Renewal) path(name string) string { return filepath.Join(NodeDir(r.dir, r.Node.ID), name) }

// prepared returns the path of a prepared file.
func (r *Renewal) prepared(name string) string {
	return filepath.Join(r.dir, renewalsDir, r.Node.ID, name)
}

// checkConfiguration refuses a node that would not load the installed files, because the renewal would lock it out.
func (r *Renewal) checkConfiguration() error {
	path := ConfigPath(r.dir, r.Node.ID)
	text, err := config.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var named struct {
		Key         string `yaml:"tls_key"`
		Certificate string `yaml:"tls_certificate"`
	}
	if err := yamlfile.Unmarshal(text, &named); err != nil {
		return fmt.Errorf("configuration %s: %w", path, err)
	}
	if err := config.Place(path, &named); err != nil {
		return err
	}
	return cmp.Or(r.checkPath(named.Key, tlsFiles.Key), r.checkPath(named.Certificate, tlsFiles.Certificate))
}

// checkPath checks that a configured path, if there is one, is the file with the given name in the node's directory.
func (r *Renewal) checkPath(configured, name string) error {
	if configured == "" {
		return nil
	}
	own, err := os.Stat(r.path(""))
	if err != nil {
		return err
	}
	named, err := os.Stat(filepath.Dir(configured))
	if err == nil && os.SameFile(own, named) && filepath.Base(configured) == name {
		return nil
	}
	return fmt.Errorf("node %s is configured to read %s, not %s: register a key with --tls-key, and install it yourself",
		r.Node.ID, configured, r.path(name))
}

// InstallLeftover installs the key that a renewal by an earlier release left in the node's directory, if it is the
// registered one, and reports whether it did. The node may be cut off without that key. Because the node's user can
// have put it there, the caller must then go on to Prepare.
func (r *Renewal) InstallLeftover(registered identity.SPKI) (bool, error) {
	leftover := *r
	loadErr := leftover.load(r.path(nextTLSFiles.Key), r.path(nextTLSFiles.Certificate))
	if loadErr != nil || leftover.spki != registered {
		return false, nil //nolint:nilerr // Prepare does not need these files.
	}
	return true, leftover.Install()
}

// Prepare stores a new key of the old key's kind, and its certificate. It reports whether it found the key of an
// earlier call. It opens the CA's key only if the certificate is missing.
func (r *Renewal) Prepare(keys Offline, now time.Time) (spki identity.SPKI, resumed bool, err error) {
	keyPath := r.prepared(nextTLSFiles.Key)
	certificatePath := r.prepared(nextTLSFiles.Certificate)
	if err := cmp.Or(safepath.Check(keyPath), safepath.Check(certificatePath)); err != nil {
		return spki, false, err
	}
	if err := r.checkInstallable(); err != nil {
		return spki, false, err
	}
	if _, err := identity.LoadCertified(keyPath, certificatePath); err == nil {
		err = r.load(keyPath, certificatePath)
		return r.spki, true, err
	}
	issuers, err := keys.authorities(r.dir, r.Member)
	if err != nil {
		return spki, false, err
	}
	kind := keyfile.Ed25519
	issuer := issuers.first
	old, _ := identity.ReadTLSKey(r.path(tlsFiles.Key)) // it may be lost
	if _, p256 := old.(*ecdsa.PrivateKey); p256 {
		kind = keyfile.P256
		issuer = cmp.Or(issuers.p256, issuer)
	}
	if err := r.createPreparedDir(); err != nil {
		return spki, false, err
	}
	_, err = keyfile.GenerateKey(keyPath, kind)
	resumed = errors.Is(err, fs.ErrExist)
	if err != nil && !resumed {
		return spki, false, err
	}
	if err := r.certify(issuer, now); err != nil {
		return spki, false, err
	}
	err = r.load(keyPath, certificatePath)
	return r.spki, resumed, err
}

// checkInstallable fails if the caller cannot give a file to the node. That must show before the key is registered.
func (r *Renewal) checkInstallable() error {
	probe := r.path(tlsFiles.Key + ".new")
	if err := durable.WriteFile(probe, nil, 0o600); err != nil {
		return err
	}
	return errors.Join(durable.OwnLike(probe, SigningKeyFile(r.Node, r.dir)), portable.Remove(probe))
}

// createPreparedDir durably creates the folder of the prepared files, which only the caller can enter.
func (r *Renewal) createPreparedDir() error {
	if err := os.MkdirAll(r.prepared(""), 0o700); err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(filepath.Join(r.dir, renewalsDir)), durable.SyncDir(r.dir))
}

// load reads a key and its certificate once, and checks that they match.
func (r *Renewal) load(keyPath, certificatePath string) error {
	keyPEM, keyErr := readUnlinked(keyPath)
	certificatePEM, certificateErr := readUnlinked(certificatePath)
	if err := cmp.Or(keyErr, certificateErr); err != nil {
		return err
	}
	pair, err := keyformat.KeyPair(keyformat.New(certificatePath, certificatePEM), keyformat.New(keyPath, keyPEM))
	if err != nil {
		return err
	}
	r.keyPEM = keyPEM
	r.certificatePEM = certificatePEM
	r.spki = digest.Plain(pair.Leaf.RawSubjectPublicKeyInfo)
	return nil
}

// readUnlinked reads a small file, unless its path leads through another user's link.
func readUnlinked(path string) ([]byte, error) {
	file, err := safepath.Open(path)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.LimitReader(file, maxFileBytes))
	return content, errors.Join(err, file.Close())
}

// certify writes the certificate of the new key, for the node's current addresses.
func (r *Renewal) certify(issuer *identity.Authority, now time.Time) error {
	key, err := identity.ReadTLSKey(r.prepared(nextTLSFiles.Key))
	if err != nil {
		return err
	}
	hosts := hostsOf(currentAddresses(r.dir, r.Node))
	text, err := issuer.Certify(r.Node.ID, key.Public(), hosts, now.Add(-time.Hour), time.Time{})
	if err != nil {
		return err
	}
	return durable.WriteFile(r.prepared(nextTLSFiles.Certificate), text, 0o644)
}

// Install replaces the node's key and certificate with the prepared ones, and pins the key throughout the directory.
// A running node ignores the files while only one of them is new.
func (r *Renewal) Install() error {
	if r.keyPEM == nil {
		return errors.New("the renewal is not prepared")
	}
	if err := r.install(r.certificatePEM, tlsFiles.Certificate, 0o644); err != nil {
		return err
	}
	if err := r.install(r.keyPEM, tlsFiles.Key, 0o600); err != nil {
		return err
	}
	_, err := LearnNews(r.dir, News{Renewed: map[string]digest.Digest{r.Node.ID: r.spki}})
	return err
}

// install writes a file in the node's directory. The file has its mode and owner before the node can see it.
func (r *Renewal) install(content []byte, to string, mode fs.FileMode) error {
	staged := r.path(to + ".new")
	if err := durable.WriteFile(staged, content, mode); err != nil {
		return err
	}
	if err := durable.OwnLike(staged, SigningKeyFile(r.Node, r.dir)); err != nil {
		return err
	}
	if err := portable.Rename(staged, r.path(to)); err != nil {
		return err
	}
	return durable.SyncDir(r.path(""))
}

// Finish removes the prepared files, so that the next renewal generates another key.
func (r *Renewal) Finish() error {
	for _, name := range []string{nextTLSFiles.Certificate, nextTLSFiles.Key} {
		_ = portable.Remove(r.path(name)) // a leftover is harmless, because its key is no longer registered
	}
	if err := os.RemoveAll(r.prepared("")); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Join(r.dir, renewalsDir))
}
