package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/connect/bookfile"
	"github.com/lacre-metrology/lacre/internal/connect/calltimeout"
	"github.com/lacre-metrology/lacre/internal/connect/roster"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/trustfile"
)

const (
	defaultTimeout = 30 * time.Second
	maxBlockBytes  = 64 << 20
)

// Config describes a network and the caller. It needs either Dir, or Replicas and TrustFile.
type Config struct {
	// Dir is a network directory. It supplies each of the next four fields that is empty. The client reads only the
	// directory's public files.
	Dir string

	Replicas         []Node
	ApprovalServices []Node // needed only by Submit
	Endorsers        []Node // needed only by Install
	TrustFile        string // the trust bundle; the client never writes to it

	// KeyFile has the caller's TLS key, such as an observer's key or a meter's tls.pem. Without it the caller is
	// anonymous, and may read only what is public.
	KeyFile string

	// Timeout limits the wait for one node's answer, and how long a call retries without progress; 0 means 30 s.
	// Calls then prefer other nodes for ten times as long as they have waited for that node.
	Timeout time.Duration
	// MaxAge limits the age of the state that an answer about the present describes, by this machine's clock; 0 means
	// one minute. Replicas renew their certificate every second, so an older state is that of a replica that is cut
	// off, or of a network that has stopped. Raise MaxAge to read such a state; Client.AsOf returns its time.
	MaxAge time.Duration
	// Logger receives warnings about nodes that fail or stop responding. The default is slog.Default().
	Logger *slog.Logger
}

// Node is a node's address and pinned TLS key, as network.json lists them.
type Node struct {
	Address string // host:port
	SPKI    string // SHA-256 of the TLS public key, in hexadecimal
}

// Client is a connection to a network. It is safe for concurrent use.
type Client struct {
	config   Config
	identity *identity.Node // nil for an anonymous caller
	roster   *roster.Shared

	replicas, approvers pool

	open context.Context //nolint:containedctx // it ends with Close, and bounds the work of handshakes.
	stop context.CancelFunc

	network      *view.Network
	asOfUnixNano atomic.Int64 // see AsOf
}

// pool is a list of nodes that give the same answers.
type pool struct {
	nodes []*node
	ring  failover.Ring
}

// node is a connection on which every call has a timeout.
type node struct {
	grpc.ClientConnInterface
	address string
	rest    atomic.Pointer[rest] // nil if the node responded to the last attempt
}

// Open connects to a network, and verifies its configurations against the trust bundle. At least one replica must
// answer. ctx applies only to Open. The caller must close the client.
func Open(ctx context.Context, config Config) (*Client, error) {
	config, err := config.complete()
	if err != nil {
		return nil, err
	}
	pinned, err := trustfile.Read(config.TrustFile)
	if err != nil {
		return nil, err
	}
	c := &Client{config: config, roster: roster.NewShared(), network: view.New(view.Config{Trust: pinned})}
	if config.KeyFile != "" {
		if c.identity, err = identity.Load(config.KeyFile); err != nil {
			return nil, fmt.Errorf("the key in Config.KeyFile: %w", err)
		}
	}

	c.open, c.stop = context.WithCancel(context.Background())
	if err := c.connect(ctx); err != nil {
		c.stop()
		return nil, err
	}
	return c, nil
}

// Close closes the connections, and ends all calls in flight.
func (c *Client) Close() error {
	c.stop()
	return nil
}

// Trust returns the trust bundle, extended by every configuration that the client has verified. A program can store it
// as its next TrustFile, so that it never accepts an older history after a restart.
func (c *Client) Trust() *trust.Bundle { return c.network.Trust() }

// complete returns the configuration with its defaults and the contents of Dir.
func (c Config) complete() (Config, error) {
	if c.Timeout < 0 {
		return c, fmt.Errorf("the value of Config.Timeout is %s, want 0 or more", c.Timeout)
	}
	if c.MaxAge < 0 {
		return c, fmt.Errorf("the value of Config.MaxAge is %s, want 0 or more", c.MaxAge)
	}
	c.Timeout = cmp.Or(c.Timeout, defaultTimeout)
	c.MaxAge = cmp.Or(c.MaxAge, view.DefaultLimit)
	c.Logger = cmp.Or(c.Logger, slog.Default())

	if c.Dir != "" {
		listed, err := readNodes(c.Dir)
		if err != nil {
			return c, fmt.Errorf("the network directory in Config.Dir: %w", err)
		}
		c.Replicas = orListed(c.Replicas, listed[recordv1.Role_ROLE_REPLICA])
		c.ApprovalServices = orListed(c.ApprovalServices, listed[recordv1.Role_ROLE_APPROVAL])
		c.Endorsers = orListed(c.Endorsers, listed[recordv1.Role_ROLE_ENDORSER])
		c.TrustFile = cmp.Or(c.TrustFile, filepath.Join(c.Dir, bookfile.TrustName))
	}
	if len(c.Replicas) == 0 || c.TrustFile == "" {
		return c, errors.New("the configuration needs Dir, or Replicas and TrustFile")
	}
	return c, nil
}

func orListed(given, listed []Node) []Node {
	if len(given) > 0 {
		return given
	}
	return listed
}

// readNodes returns the nodes of a network directory by role.
func readNodes(dir string) (map[recordv1.Role][]Node, error) {
	var book struct {
		Nodes []struct {
			Node
			Role recordv1.Role
		}
	}
	if err := bookfile.Read(dir, &book); err != nil {
		return nil, err
	}
	listed := make(map[recordv1.Role][]Node)
	for _, n := range book.Nodes {
		listed[n.Role] = append(listed[n.Role], n.Node)
	}
	return listed, nil
}

func (n Node) pin() (identity.SPKI, error) {
	key, err := digest.ParseTyped(n.SPKI)
	if err != nil {
		return identity.SPKI{}, fmt.Errorf("the SPKI of node %q: %w", n.Address, err)
	}
	return identity.SPKI(key), nil
}

func (c *Client) connect(ctx context.Context) (err error) {
	if c.replicas.nodes, err = c.dialAll(c.config.Replicas); err != nil {
		return err
	}
	if c.approvers.nodes, err = c.dialAll(c.config.ApprovalServices); err != nil {
		return err
	}
	return c.survey(ctx)
}

// dialAll prepares connections that accept each node's pinned key, or the key that replaced it on the ledger.
func (c *Client) dialAll(list []Node) (nodes []*node, _ error) {
	for _, listed := range list {
		pin, err := listed.pin()
		if err != nil {
			return nil, err
		}
		n, err := c.dial(c.open, listed.Address, roster.Check(pin, c.recentRoster))
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// dial prepares a connection that closes when ctx ends.
func (c *Client) dial(ctx context.Context, address string, server identity.Check) (*node, error) {
	connection, err := rpcclient.Dial(address, rpcclient.Options{Node: c.identity, Server: server,
		MaxMessageBytes: maxBlockBytes, Logger: c.config.Logger})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = connection.Close() }) // Close fails only if it is called twice
	return &node{ClientConnInterface: calltimeout.Wrap(connection, address, c.config.Timeout), address: address}, nil
}

// recentRoster returns the current TLS keys of the configured nodes, or nil if no replica proves them.
func (c *Client) recentRoster() *roster.Roster {
	query := roster.Query{Trust: c.Trust(), Timeout: c.config.Timeout}
	if history := c.network.Configurations(); history != nil {
		query.Known = history.InForce().Digest
	}
	for _, n := range c.config.Replicas {
		query.Replicas = append(query.Replicas, n.Address)
	}
	for _, n := range slices.Concat(c.config.Replicas, c.config.ApprovalServices) {
		query.Pins = append(query.Pins, n.SPKI)
	}
	return c.roster.Recent(c.open, func() (*roster.Roster, error) { return query.Read(c.open) })
}
