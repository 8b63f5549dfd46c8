package machinebackup

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Facts describes the nodes and evidence on the certified ledger. The zero value means that nothing is known.
type Facts struct {
	Ended  []string // ids of the nodes that were revoked or removed
	Lapsed []string // ids of the other nodes that are not in force; they can be reinstated
	// Keys holds the tagged keys in force, by node and by setting, such as "log_key". For "tls_key" it holds the
	// digest of the SubjectPublicKeyInfo.
	Keys map[string]map[string][]byte
	// Erasures holds the evidence keys whose owners ordered an erasure, by the piece's digest in hexadecimal.
	Erasures map[string][][]byte
	// Configuration is the digest of the configuration in force.
	Configuration digest.Digest
}

var errOtherKey = errors.New("the ledger has another key")

func (f *Facts) ended(node string) bool { return slices.Contains(f.Ended, node) }

// checkKey compares a key file with the key that the ledger has for the entry, if there is one.
func (f *Facts) checkKey(path string, e entry) error {
	want := f.Keys[e.Node][e.Setting]
	if len(want) == 0 {
		return nil
	}
	key, err := identity.ReadTLSKey(path)
	if err != nil {
		return err
	}
	if matches(key.Public(), e.Setting, want) {
		return nil
	}
	return fmt.Errorf("%w as the %s of %s", errOtherKey, e.Setting, e.Node)
}

// matches reports whether a public key is the one that Facts.Keys holds for a setting.
func matches(public crypto.PublicKey, setting string, want []byte) bool {
	if setting == "tls_key" {
		der, err := x509.MarshalPKIXPublicKey(public)
		return err == nil && bytes.Equal(digest.Plain(der).Bytes(), want)
	}
	registered, err := signature.ParseKey(want)
	return err == nil && ed25519.PublicKey(registered.Raw()).Equal(public)
}

// digestInName returns the digest with which the name of a piece or a module ends, or "".
func digestInName(path string) string {
	name := strings.TrimSuffix(filepath.Base(path), ".wasm")
	name = name[max(0, len(name)-2*len(digest.Zero)):] // a store may add a prefix
	if _, err := digest.Parse(name); err != nil {
		return ""
	}
	return name
}

// frameLine matches the transfer framing that some buckets kept in the uploads of release 0.1.0.
var frameLine = regexp.MustCompile(`^[0-9a-fA-F]+(;[^\r]*)?\r\n`)

// readHead returns enough of a piece for its header and any framing.
func readHead(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	head, err := io.ReadAll(io.LimitReader(file, int64(evidence.HeaderBytes)+256))
	return head, errors.Join(err, file.Close())
}

// erased reports whether the recipient of the piece in a file has ordered its erasure.
func (f *Facts) erased(path string) bool {
	orders := f.Erasures[digestInName(path)]
	if len(orders) == 0 {
		return false
	}
	head, err := readHead(path)
	if err != nil {
		return false
	}
	recipient, err := evidence.Recipient(frameLine.ReplaceAll(head, nil))
	return err == nil && slices.ContainsFunc(orders, func(key []byte) bool { return bytes.Equal(key, recipient) })
}

// checkPiece compares a piece with the digest in its name. It accepts a framed piece, which only a gateway decodes.
func checkPiece(path string) error {
	head, err := readHead(path)
	if err != nil || frameLine.Match(head) {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	got, _, err := evidence.Judge(file)
	if err == nil && got.String() != digestInName(path) {
		err = fmt.Errorf("it is damaged: its digest is %s", got.Short())
	}
	return errors.Join(err, file.Close())
}
