// Package netdir reads a network directory, and connects to the nodes that it lists. The directory belongs to an
// organisation that joined a network, or to a development network.
//
//	DIR/network.json      the nodes and their addresses, without secrets
//	DIR/trust             the verifier's trust bundle
//	DIR/keys/*.pem        offline keys, of which a development network has all
//	DIR/nodes/ID/         keys, configuration and data of a node
//	DIR/meters/ID/        key and outbox of a meter
package netdir

import (
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// Node is one node of the network, as network.json shows it.
type Node = founding.Node

// Network is the content of network.json, and its location.
type Network struct {
	founding.Book
	Dir string `json:"-"`
}

// Load reads the network in dir, which is either a development network or the directory of an organisation that
// joined a network. It returns fs.ErrNotExist if there is none.
func Load(dir string) (*Network, error) {
	b, err := founding.ReadBook(dir)
	if err != nil {
		return nil, err
	}
	return &Network{Book: *b, Dir: dir}, nil
}

// KeyPath returns the file of an offline key: an organisation's, the notified body's or the manufacturer's.
func (n *Network) KeyPath(owner string) string {
	return filepath.Join(n.Dir, "keys", owner+".pem")
}

// NodeDir holds a node's keys, configuration and data.
func (n *Network) NodeDir(id string) string { return founding.NodeDir(n.Dir, id) }

// MeterDir holds a meter's key and outbox.
func (n *Network) MeterDir(id string) string { return filepath.Join(n.Dir, "meters", id) }

// TrustPath is the file of the trust bundle.
func (n *Network) TrustPath() string { return filepath.Join(n.Dir, founding.TrustFile) }

// Dial connects to a node, with its TLS key pinned. caller is the caller's identity, or nil to connect anonymously.
func (n *Network) Dial(id string, caller *identity.Node) (*grpc.ClientConn, error) {
	node, err := n.Node(id)
	if err != nil {
		return nil, err
	}
	spki, err := digest.Parse(node.SPKI)
	if err != nil {
		return nil, err
	}
	return rpcclient.Dial(node.Address,
		rpcclient.Options{
			Node:   caller,
			Server: identity.Pin(identity.SPKI(spki)),
			Logger: slog.New(slog.DiscardHandler),
		})
}

// NodeIdentity returns a node's TLS identity, for tools that act as that node.
func (n *Network) NodeIdentity(id string) (*identity.Node, error) {
	return identity.Load(filepath.Join(n.NodeDir(id), "tls.pem"))
}

// OwnIdentity returns the TLS identity of the first node of a role whose keys are in the directory. An
// organisation's directory has only the keys of its own nodes.
func (n *Network) OwnIdentity(role recordv1.Role) (*identity.Node, error) {
	for _, node := range n.ByRole(role) {
		own, err := n.NodeIdentity(node.ID)
		if !errors.Is(err, fs.ErrNotExist) {
			return own, err
		}
	}
	return nil, fmt.Errorf("%s has no keys of a node with role %v", n.Dir, founding.RoleName(role))
}

// LoadMeter returns the configuration of a meter that sends to the network's gateway.
func (n *Network) LoadMeter(id string) (meter.Config, error) {
	var gateways []meter.Gateway
	for _, node := range n.ByRole(recordv1.Role_ROLE_GATEWAY) {
		gateways = append(gateways, meter.Gateway{Address: node.Address, Keys: []string{node.SPKI}})
	}
	return meter.Load(n.MeterDir(id), n.TrustPath(), gateways...)
}

// GenerateMeterKeys generates a meter's keys in its directory. It fails if a key already exists.
func GenerateMeterKeys(dir string, kind statement.KeyKind) (signer crypto.Signer, tls *identity.Node, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, err
	}
	if signer, err = statement.GenerateKey(filepath.Join(dir, meter.KeyFile), kind); err != nil {
		return nil, nil, err
	}
	tls, err = identity.Generate(filepath.Join(dir, meter.TLSKeyFile))
	return signer, tls, err
}
