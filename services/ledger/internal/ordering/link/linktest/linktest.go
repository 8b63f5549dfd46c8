// Package linktest provides helpers for testing ordering engines: replica keys, and a loopback network that can be
// partitioned.
package linktest

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// Registry maps keys to replicas, in place of the ledger.
type Registry struct {
	mu    sync.Mutex
	nodes map[string]string // public key -> node id
}

func (r *Registry) peerID(state tls.ConnectionState) (string, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key, ok := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	id, registered := r.nodes[string(key)]
	return id, ok && registered
}

// Revoke removes a node's keys from the registry.
func (r *Registry) Revoke(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, node := range r.nodes {
		if node == id {
			delete(r.nodes, key)
		}
	}
}

// Certificate generates a key and registers it for id, unless id is "".
func (r *Registry) Certificate(t testing.TB, id string) tls.Certificate {
	t.Helper()
	private := testrand.Ed25519(t)
	public := ed25519.PublicKey(private[ed25519.SeedSize:])
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	if id != "" {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.nodes[string(public)] = id
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
}

// TLS returns the configuration with which the holder of certificate authenticates its peers.
func (r *Registry) TLS(certificate tls.Certificate) link.PeerTLS {
	return link.PeerTLS{
		ServerConfig: &tls.Config{Certificates: []tls.Certificate{certificate}, ClientAuth: tls.RequireAnyClientCert},
		ClientConfig: func(string) *tls.Config {
			//nolint:gosec // PeerID checks the key.
			return &tls.Config{Certificates: []tls.Certificate{certificate}, InsecureSkipVerify: true}
		},
		PeerID: r.peerID,
	}
}

// NewRegistry returns an empty Registry.
func NewRegistry() *Registry { return &Registry{nodes: make(map[string]string)} }

// NewNetwork returns a Network with no nodes.
func NewNetwork() *Network {
	return &Network{addresses: make(map[string]string), conns: make(map[[2]string][]net.Conn)}
}

// Listen opens a dedicated port for a node.
func (n *Network) Listen(t testing.TB, id string) net.Listener {
	t.Helper()
	address, _ := socketstest.Address(t)
	listener, err := sockets.Listen(net.ListenConfig{}, address)
	if err != nil {
		t.Fatal(err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addresses[id] = listener.Addr().String()
	return listener
}

// Misdirect makes one node's id resolve to the address of another node (to).
func (n *Network) Misdirect(id, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addresses[id] = n.addresses[to]
}

// Silence makes all new outgoing connections of a node fail. An id of "" undoes it.
func (n *Network) Silence(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.silent = id
}

// Network resolves node ids and can be partitioned in two.
type Network struct {
	mu        sync.Mutex
	addresses map[string]string
	island    map[string]bool // nodes on the isolated side of the partition
	silent    string          // a node that cannot dial
	conns     map[[2]string][]net.Conn
}

// Resolve implements link.Config.Resolve.
func (n *Network) Resolve(id string) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if a, ok := n.addresses[id]; ok {
		return a, nil
	}
	return "", fmt.Errorf("no address of %q", id)
}

// Dialler returns the link.Config.Dial function for a node.
func (n *Network) Dialler(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := sockets.Dial(ctx, net.Dialer{}, address)
		if err != nil {
			return nil, err
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		to := ""
		for id, a := range n.addresses {
			if a == address {
				to = id
			}
		}
		if n.island[from] != n.island[to] || n.silent == from {
			return nil, errors.Join(fmt.Errorf("%s and %s are partitioned", from, to), conn.Close())
		}
		n.conns[[2]string{from, to}] = append(n.conns[[2]string{from, to}], conn)
		return conn, nil
	}
}

// Isolate partitions the given nodes from the rest. With no nodes, it heals the network.
func (n *Network) Isolate(nodes ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.island = make(map[string]bool)
	for _, id := range nodes {
		n.island[id] = true
	}
	for pair, conns := range n.conns {
		if n.island[pair[0]] != n.island[pair[1]] {
			for _, conn := range conns {
				_ = conn.Close()
			}
			delete(n.conns, pair)
		}
	}
}
