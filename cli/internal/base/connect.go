package base

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/connect/calltimeout"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// Target selects the network that a command uses: either a directory that lists all nodes, or a single node given by
// address and pinned key.
type Target struct {
	Dir    string // --network
	Server string // --server
	spki   string // --spki
	As     string // --as
	Patience
	Watch func(address string, err error) // see view.Replica

	fromBook bool           // Server and spki come from an address book, so the key may be outdated
	stale    *time.Duration // --stale; nil if the command lacks the flag
	run      *invocation    // nil if no command declared the target's flags
}

// Directory returns a target for the nodes of t's network directory, whichever node --server names.
func (t *Target) Directory() *Target {
	return &Target{Dir: t.Dir, As: t.As, Patience: t.Patience, stale: t.stale, run: t.run}
}

// Flags declares --network, --server, --spki and --timeout.
func (t *Target) Flags(c *cobra.Command) {
	t.Where(c)
	t.Patience.Flags(c)
	Rare(c, "timeout")
}

// Where is like Flags but omits --timeout.
func (t *Target) Where(c *cobra.Command) {
	t.run = &invocation{stderr: c.ErrOrStderr, networks: map[string]*view.Network{}}
	NetworkVar(c, &t.Dir, NetworkUsage)
	addressVar(c.Flags(), &t.Server, "server", "HOST:PORT of the node to use (default: a node from the network "+
		"directory)")
	DigestVar(c.Flags(), &t.spki, "spki",
		"SHA-256 of that node's TLS public key in hexadecimal; needed if the node is not in the network's directory")
	c.Flags().StringVar(&t.As, "as", "",
		"TLS key `file` for networks that restrict who may read measurements (default: the key of a replica or "+
			"authority in the network directory)")
	Rare(c, "server", "spki", "as")
}

// Network loads the network directory. It returns nil if there is none.
func (t *Target) Network() (*netdir.Network, error) {
	dir, err := filepath.Abs(cmp.Or(t.Dir, DefaultNetworkDir))
	if err != nil {
		return nil, err
	}
	n, err := netdir.Load(dir)
	if t.Dir == "" && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		source := "--network "
		if t.Dir == os.Getenv(NetworkVariable) {
			source = NetworkVariable + "="
		}
		return nil, Usage("%s has no %s: %s", source+t.Dir, founding.BookFile, founding.Unjoined(t.Dir))
	}
	return n, err
}

// Required is like Network but fails if there is no directory.
func (t *Target) Required() (*netdir.Network, error) {
	n, err := t.Network()
	if err == nil && n == nil {
		err = NoNetwork("")
	}
	return n, err
}

// TrustAlone is the alternative that NoNetwork suggests for commands that need only a trust bundle.
const TrustAlone = ", or a trust bundle with --trust FILE"

// NoNetwork returns the usage error for a missing network. The argument is text that suggests an alternative to
// --network.
func NoNetwork(otherwise string) error {
	if _, err := os.Stat(founding.BookFile); err == nil {
		return Usage("the current directory is a network directory: give --network . to use it")
	}
	return Usage("no network found: run \"lacre dev\" to start one, or give --network DIR%s", otherwise)
}

// Endpoint is a node's address and TLS key.
type Endpoint struct {
	Address string
	SPKI    identity.SPKI
}

// Endpoints returns the endpoint given by --server, or else those of the network's nodes with the given role. The
// result is never empty.
func (t *Target) Endpoints(role recordv1.Role) ([]Endpoint, error) {
	network, err := t.Network()
	if err != nil {
		return nil, err
	}
	var nodes []netdir.Node
	switch {
	case t.Server == "" && network == nil:
		return nil, NoNetwork(", or --server HOST:PORT with --spki HEX")
	case t.Server == "":
		if nodes = network.ByRole(role); len(nodes) == 0 {
			return nil, fmt.Errorf("%s lists no %s node: give --server HOST:PORT with --spki HEX", founding.BookFile,
				founding.RoleName(role))
		}
	default:
		nodes = []netdir.Node{{Address: t.Server, SPKI: t.spki}}
		if t.spki == "" && network != nil {
			for _, node := range network.Nodes {
				if node.Address == t.Server {
					nodes[0].SPKI = node.SPKI
				}
			}
		}
	}
	endpoints := make([]Endpoint, len(nodes))
	for i, node := range nodes {
		if node.SPKI == "" {
			return nil, Usage("the TLS key of %s is unknown: give --spki HEX, or a --network DIR that contains the node",
				node.Address)
		}
		d, err := digest.ParseTyped(node.SPKI)
		if err != nil {
			return nil, Usage("--spki: %w", err)
		}
		endpoints[i] = Endpoint{node.Address, identity.SPKI(d)}
	}
	return endpoints, nil
}

// Endpoint returns the first of Endpoints.
func (t *Target) Endpoint(role recordv1.Role) (address string, spki identity.SPKI, err error) {
	all, err := t.Endpoints(role)
	if err != nil {
		return "", spki, err
	}
	return all[0].Address, all[0].SPKI, nil
}

// orders has a *failover.Order for each list of endpoints, so that all calls of a command avoid a node that failed.
var orders sync.Map

// Call calls f with an anonymous connection that fails over among the nodes with the given role. Replicas are read
// through a [Ledger] instead.
func (t *Target) Call(ctx context.Context, role recordv1.Role, f func(context.Context,
	grpc.ClientConnInterface) error) error {
	if role == recordv1.Role_ROLE_REPLICA {
		return errors.New("a replica can be read only through a view")
	}
	ctx, done := context.WithCancel(ctx)
	defer done()
	all, err := t.InForce(ctx, role)
	if err != nil {
		return err
	}
	order, _ := orders.LoadOrStore(fmt.Sprint(all), new(failover.Order))
	c := &failover.Conn{Order: order.(*failover.Order)} //nolint:errcheck // the only type stored.
	for _, e := range all {
		connection, err := t.Dial(ctx, e, rpcclient.Options{})
		if err != nil {
			return err
		}
		c.Replicas = append(c.Replicas, failover.Over(e.Address, connection))
	}
	return f(ctx, c)
}

// Dial returns a connection to one node, on which every RPC has a timeout. The connection closes when ctx ends.
func (t *Target) Dial(ctx context.Context, e Endpoint, o rpcclient.Options) (grpc.ClientConnInterface, error) {
	wait, err := t.Limit()
	if err != nil {
		return nil, err
	}
	o.Server = t.serverCheck(ctx, e.SPKI)
	o.Logger = slog.New(slog.DiscardHandler)
	connection, err := rpcclient.Dial(e.Address, o)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = connection.Close() }) // Close fails only if it is called twice
	return calltimeout.Wrap(connection, e.Address, wait), nil
}

// Approver calls f with a client of the approval services.
func (t *Target) Approver(ctx context.Context, f func(context.Context, approvalv1.ApprovalServiceClient) error) error {
	return t.Call(ctx, recordv1.Role_ROLE_APPROVAL, func(ctx context.Context, c grpc.ClientConnInterface) error {
		return f(ctx, approvalv1.NewApprovalServiceClient(c))
	})
}

// CallAt calls f with the connection that Dial returns. It connects anonymously if the given identity is nil.
func (t *Target) CallAt(ctx context.Context, address string, spki identity.SPKI, as *identity.Node,
	f func(context.Context, grpc.ClientConnInterface) error) error {
	ctx, done := context.WithCancel(ctx)
	defer done()
	connection, err := t.Dial(ctx, Endpoint{address, spki}, rpcclient.Options{Node: as})
	if err != nil {
		return err
	}
	return f(ctx, connection)
}

// DefaultNetworkDir is where `lacre dev` keeps its network, and where the other
// commands look for one.
const DefaultNetworkDir = ".lacre/dev"

// Unreached implements [drafting.Network].
func (*Target) Unreached(err error) bool { return Unreached(err) }

// Desk returns a drafting desk for the target's network. user may be nil if the desk is only used for lookups, which
// print nothing.
func (t *Target) Desk(user drafting.User) *drafting.Desk {
	network, err := t.Network() // a call that needs the network reports the error
	var replicas drafting.Network
	if network != nil && t.Server != "" {
		replicas = t.Directory().History()
	}
	return &drafting.Desk{Network: t.History(), Present: t.Present(), Replicas: replicas, User: user,
		NoCertificate: netdir.SimulatedCertificate,
		NoReplica:     err != nil || network == nil || t.Server != "",
		// A node with a key that the user gave may belong to another network than the directory.
		Simulated: network != nil && network.Name == tlog.DevelopmentName && t.spki == ""}
}
