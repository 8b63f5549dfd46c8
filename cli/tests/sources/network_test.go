package sources

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/testing/oldfounding"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/ledger"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	loner  = "replica-authority" // the replica that is cut off, and from which the recovery continues
	member = "replica-institute" // a replica of the majority
)

var (
	quiet = slog.New(slog.DiscardHandler)

	// founded is later than the real time, because a meter's uptime follows the simulated clock only then.
	founded = time.Date(2100, time.June, 1, 12, 0, 0, 0, time.UTC)
)

// A network is a development network of four replicas in simulated time. Its directory is "net" in the current one.
type network struct {
	*devnet.Network
	t       *testing.T
	running map[string]func() // stops each running node
	words   *strings.Replacer // replaces the words in a row that stand for digests
	ports   int               // number of ports that newAddress has returned
	names   int               // number of names that newName has returned
}

// found creates a network, and starts it.
func found(t *testing.T, recordVersion uint32) *network {
	n := &network{t: t, running: map[string]func(){}}
	n.wait(time.Until(founded))
	oldfounding.Allow()
	var err error
	n.Network, err = devnet.CreateAmended("net", devnet.DefaultShape(), time.Now(),
		func(terms *founding.Terms) { terms.RecordVersion = recordVersion })
	n.must(err)
	t.Cleanup(n.stopAll)
	n.startAllBut("")
	return n
}

func (n *network) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *network) wait(d time.Duration) { n.must(sleep.For(n.t.Context(), d)) }

func (n *network) read(path string) []byte {
	n.t.Helper()
	content, err := os.ReadFile(path)
	n.must(err)
	return content
}

func (n *network) write(path string, content []byte) {
	n.t.Helper()
	n.must(os.WriteFile(path, content, 0o600))
}

// newAddress returns an address that nothing uses. Like all ports of 127.0.0.1, it exists only in memory.
func (n *network) newAddress() string {
	n.ports++
	return fmt.Sprint("127.0.0.1:", n.ports)
}

func (n *network) node(id string) founding.Node {
	node, err := n.Node(id)
	n.must(err)
	return node
}

// background runs a service until it is stopped under the given name.
func (n *network) background(name string, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(n.t.Context()))
	var ended sync.WaitGroup
	ended.Go(func() {
		if err := run(ctx); err != nil && !errors.Is(err, context.Canceled) {
			n.t.Errorf("%s: %v", name, err)
		}
	})
	n.running[name] = func() {
		cancel()
		ended.Wait()
	}
}

func (n *network) stop(name string) {
	n.running[name]()
	delete(n.running, name)
}

func (n *network) stopAll() {
	for name := range n.running {
		n.stop(name)
	}
}

// startAllBut starts every node except one, and waits until they are ready.
func (n *network) startAllBut(except string) {
	var started []string
	for _, node := range n.Nodes {
		if node.ID == except {
			continue
		}
		n.background(node.ID, func(ctx context.Context) error { return n.RunNode(ctx, node.ID, quiet, func() {}) })
		started = append(started, node.ID)
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	n.must(n.WaitReady(ctx, started...))
	n.settle()
}

// settle waits until every node has the newest block, with new cosignatures.
func (n *network) settle() { n.wait(2 * time.Second) }

// A site is a replica with an approval service that follows only that replica.
type site struct{ replica, approval founding.Node }

// siteOf starts an approval service for a replica.
func (n *network) siteOf(replica founding.Node) site {
	var c approval.Config
	n.must(config.Load(founding.ConfigPath(n.Dir, devnet.Approval), &c))
	c.Server.Listen = n.newAddress()
	c.Admin.Listen = ""
	c.Ledger.Replicas = []follower.Endpoint{{Address: replica.Address, SPKI: replica.SPKI}}
	c.Ledger.State = filepath.Join(n.t.TempDir(), "ledger.state")
	service, err := approval.New(c, quiet)
	n.must(err)

	s := site{replica: replica, approval: n.node(devnet.Approval)}
	s.approval.Address = service.Addr().String()
	n.background(s.approval.Address, service.Run)
	n.settle()
	return s
}

// startLoner starts the loner at addresses that its peers do not know. It cannot reach them either.
func (n *network) startLoner() site {
	var c replica.Config
	n.must(config.Load(founding.ConfigPath(n.Dir, loner), &c))
	c.Server.Listen = n.newAddress()
	c.RaftListen = n.newAddress()
	for i := range c.Peers {
		c.Peers[i].Address = n.newAddress()
		c.Peers[i].RaftAddress = n.newAddress()
	}
	service, err := ledger.New(c, quiet)
	n.must(err)
	n.background(loner, service.Run)

	node := n.node(loner)
	node.Address = service.Addr().String()
	return n.siteOf(node)
}
