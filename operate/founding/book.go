// Package founding creates a network from separate organisations. Each organisation generates its own keys,
// all sign the same configuration offline, and each sets up its own nodes from the assembled result.
//
// Source: docs/architecture.md, rules C6 (who signs a configuration, and the size of its quorum), N1 (a
// role comes from the ledger, never from a CA) and S4; DSSE v1.0.0.
//
//	member file   describes one organisation: a DSSE envelope over canonical
//	              JSON, signed by its root key and by every key in it
//	draft         the members and the network's terms, unsigned: every
//	              statement of the genesis is derived from its bytes
//	signature     the draft's configuration and the organisation's own
//	              registrations, as DSSE envelopes signed by its root key
//	genesis       the statements with all signatures
//
// Invariants:
//   - Private keys are written once, with mode 0600. This package opens no connections, and no code that
//     opens one reads the keys here.
//   - Nothing is overwritten. Leftovers of an interrupted run cause an error with a remedy.
//   - A signer sees, and signs, exactly what is derived from the draft's bytes.
//   - Package core/state defines a valid network. This package also requires that every organisation has
//     signed, and that no key has two uses.
package founding

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/notation"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/connect/bookfile"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// The files in a network directory, and in the directory of an organisation that has joined.
const (
	GenesisFile = "genesis"
	TrustFile   = bookfile.TrustName
	BookFile    = bookfile.Name
	DraftFile   = "draft"
	caDir       = "ca"
)

// Node is one node of a network, as network.json shows it.
type Node struct {
	ID           string        `json:"id"`
	Organisation string        `json:"organisation"`
	Role         recordv1.Role `json:"role"`
	Address      string        `json:"address"`
	RaftAddress  string        `json:"raft_address,omitempty"`
	// TilesAddress is where a replica serves the log over HTTP. It is a local choice of the replica's operator.
	TilesAddress string `json:"tiles_address,omitempty"`
	SPKI         string `json:"spki"`
}

// Book is the address book in network.json. It lists the identity and address of every node, and contains
// no secrets.
type Book struct {
	Name      string `json:"name"`
	NetworkID string `json:"network_id"`
	// Ordering is the ordering engine that the genesis sets. It is absent for Raft.
	Ordering notation.Engine `json:"ordering,omitempty"`
	Nodes    []Node          `json:"nodes"` // ascending by id
}

// ByRole lists the nodes with a role, in order.
func (b *Book) ByRole(role recordv1.Role) []Node {
	var nodes []Node
	for _, node := range b.Nodes {
		if node.Role == role {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Node finds a node by id.
func (b *Book) Node(id string) (Node, error) {
	for _, node := range b.Nodes {
		if node.ID == id {
			return node, nil
		}
	}
	return Node{}, fmt.Errorf("network %.80q has no node %q", b.Name, id)
}

// ReadBook reads the address book in dir. The error is fs.ErrNotExist if there is none.
func ReadBook(dir string) (*Book, error) {
	b := new(Book)
	if err := bookfile.Read(dir, b); err != nil {
		return nil, err
	}
	return b, nil
}

func (b *Book) encode() ([]byte, error) {
	text, err := json.MarshalIndent(b, "", "  ")
	return append(text, '\n'), err
}

// rootKeyPath returns the path of an organisation's root key.
func rootKeyPath(dir, organisation string) string {
	return filepath.Join(dir, "keys", organisation+".pem")
}
func caKeyPath(dir, organisation string) string {
	return filepath.Join(dir, caDir, organisation+".pem")
}
func caPath(dir, organisation string) string { return filepath.Join(dir, caDir, organisation+".crt") }

// MemberPath returns the path of an organisation's member file.
func MemberPath(dir, organisation string) string {
	return filepath.Join(dir, organisation+memberSuffix)
}

const memberSuffix = ".member"

// NodeDir returns the directory of a node's keys, configuration and data.
func NodeDir(dir, id string) string { return filepath.Join(dir, "nodes", id) }

// ConfigPath returns the path of a node's configuration.
func ConfigPath(dir, id string) string { return filepath.Join(NodeDir(dir, id), "config.yaml") }

// file is a file to be written.
type file struct {
	path    string
	content []byte
	mode    fs.FileMode
}

// maxFileBytes limits the size of files from other parties. It is also the largest genesis that a replica
// reads.
const maxFileBytes = 16 << 20

// ReadFile reads a file of at most 16 MiB.
func ReadFile(path string) ([]byte, error) {
	return userfile.Read(path, maxFileBytes)
}

// create writes new files, creating their parent directories. It fails if a file exists.
func create(files ...file) error {
	for _, f := range files {
		if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
			return err
		}
		if err := durable.CreateFile(f.path, f.content, f.mode); err != nil {
			return err
		}
	}
	return nil
}

// listDir returns the names of a directory's entries. A missing directory counts as empty.
func listDir(dir string) ([]string, error) {
	entries, err := userdir.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, err
}

// memberFiles returns the names of the member files among the given names.
func memberFiles(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasSuffix(n, memberSuffix) })
}
