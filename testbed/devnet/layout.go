// Package devnet lays out and runs a whole network on this machine: four
// organisations with a replica each, three of them endorsing, a gateway and the
// approval service. The nodes share one process for convenience; each is made
// from its own configuration file, and nothing passes between them except over
// gRPC and TLS sockets on loopback.
//
//	DIR/network.json      the nodes and their addresses, without secrets
//	DIR/genesis           the genesis file
//	DIR/trust             the verifier's trust bundle
//	DIR/*.member, ca/     each organisation's self-description, and its CA
//	DIR/keys/*.pem        root keys of the organisations, the notified body's and
//	                      the manufacturer's: offline in a real network
//	DIR/nodes/ID/         keys, configuration and data of a node
//	DIR/meters/ID/        key and outbox of a meter
package devnet

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
)

// The parties of a development network. None of them is a real organisation.
const (
	NetworkName  = tlog.DevelopmentName
	NotifiedBody = netdir.NotifiedBody
	Manufacturer = netdir.Manufacturer
	Gateway      = "gateway"
	Approval     = "approval"
	Authority    = "authority"          // the organisation that reads evidence
	EvidenceKey  = "authority.evidence" // name of the authority's X25519 key, for KeyPath
)

// Node is one node of the network, as network.json shows it.
type Node = founding.Node

// Network is a network directory. It has the fields and methods of [netdir.Network], and methods that run and prepare
// a development network.
type Network struct {
	founding.Book
	Dir string `json:"-"`
}

func (n *Network) directory() *netdir.Network { return (*netdir.Network)(n) }

// KeyPath returns the file of an offline key: an organisation's, the notified body's or the manufacturer's.
func (n *Network) KeyPath(owner string) string { return n.directory().KeyPath(owner) }

// NodeDir holds a node's keys, configuration and data.
func (n *Network) NodeDir(id string) string { return n.directory().NodeDir(id) }

// MeterDir holds a meter's key and outbox.
func (n *Network) MeterDir(id string) string { return n.directory().MeterDir(id) }

// TrustPath is the file of the trust bundle.
func (n *Network) TrustPath() string { return n.directory().TrustPath() }

// Load reads the network in dir, which is either a development network or the directory of an organisation that
// joined a network. It returns fs.ErrNotExist if there is none.
func Load(dir string) (*Network, error) {
	n, err := netdir.Load(dir)
	return (*Network)(n), err
}

// LoadOrCreate loads the network in dir, or creates one.
func LoadOrCreate(dir string, now time.Time) (n *Network, created bool, err error) {
	return LoadOrCreateOrdered(dir, nil, now)
}

// LoadOrCreateOrdered is like LoadOrCreate but selects the ordering engine. If none is given, an existing network
// keeps its engine and a new one uses Raft.
func LoadOrCreateOrdered(dir string, engine *notation.Engine, now time.Time) (n *Network, created bool, err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return nil, false, err
	}
	n, err = Load(dir)
	if errors.Is(err, fs.ErrNotExist) {
		shape := DefaultShape()
		if engine != nil {
			shape.Ordering = *engine
		}
		n, err = Create(dir, shape, now)
		return n, true, err
	}
	if err == nil && engine != nil && *engine != n.Ordering {
		err = fmt.Errorf("the network in %s is ordered by %v, and keeps its engine", dir, n.Ordering)
		err = remedy.With(err, fmt.Sprintf("choose another directory for one that is ordered by %v", *engine))
	}
	return n, false, err
}
