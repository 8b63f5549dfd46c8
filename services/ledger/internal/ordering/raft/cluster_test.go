package raft

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link/linktest"
)

// patience bounds every wait on a channel or a context; reaching it fails the test.
const patience = 2 * time.Minute

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// testLogger is silent unless RAFT_TEST_LOG is set.
func testLogger(id string) *slog.Logger {
	out := io.Discard
	if os.Getenv("RAFT_TEST_LOG") != "" {
		out = os.Stderr
	}
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", id)
}

// simulate runs a cluster test on a simulated clock and network.
var simulate = socketstest.Simulate

// cluster is a set of nodes in this process, over real TLS and raft-wal.
type cluster struct {
	t        testing.TB
	registry *linktest.Registry
	network  *linktest.Network
	nodes    map[string]*node
	tune     func(*Config)
	alone    bool // one voter: nobody can be late
}

type node struct {
	id          string
	dir         string
	certificate tls.Certificate
	state       *memory // survives restarts
	engine      *Engine
	seams       seams
	fatal       chan error
	stop        context.CancelFunc
	ended       chan error // the result of Run
}

func newCluster(t testing.TB, tune func(*Config), ids ...string) *cluster {
	c := &cluster{
		t:        t,
		registry: linktest.NewRegistry(),
		network:  linktest.NewNetwork(),
		nodes:    make(map[string]*node),
		tune:     tune,
		alone:    len(ids) == 1,
	}
	for _, id := range ids {
		n := c.prepare(id)
		if err := Bootstrap(n.dir, ids, testLogger(id)); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// prepare makes a node that is not started.
func (c *cluster) prepare(id string) *node {
	n := &node{
		id:          id,
		dir:         filepath.Join(c.t.TempDir(), id),
		certificate: c.registry.Certificate(c.t, id),
		state:       newMemory(c, id),
		fatal:       make(chan error, 1),
	}
	c.nodes[id] = n
	return n
}

func (c *cluster) config(n *node) Config {
	config := Config{
		NodeID:   n.id,
		Dir:      n.dir,
		Listener: c.network.Listen(c.t, n.id),
		TLS:      c.registry.TLS(n.certificate),
		Applier:  n.state,
		Resolve:  c.network.Resolve,
		Dial:     c.network.Dialler(n.id),
		Logger:   testLogger(n.id),
		Timing:   Loopback(),
		Fatal: func(err error) {
			select {
			case n.fatal <- err:
			default:
			}
		},
	}
	if c.alone {
		config.Timing = Timing{100 * time.Millisecond, 100 * time.Millisecond, 80 * time.Millisecond, 2 * time.Millisecond,
			5 * time.Second}
	}
	if c.tune != nil {
		c.tune(&config)
	}
	return config
}

func (c *cluster) start(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		n := c.nodes[id]
		engine, err := open(testContext(c.t), c.config(n), n.seams)
		if err != nil {
			c.t.Fatalf("start %s: %v", id, err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		n.engine, n.stop, n.ended = engine, cancel, ended
		go func() { ended <- engine.Run(ctx) }()
		c.t.Cleanup(func() { cancel(); _ = engine.Close() })
	}
}

// kill stops a node without a hand-over.
func (c *cluster) kill(id string) {
	c.t.Helper()
	if err := c.nodes[id].engine.Close(); err != nil {
		c.t.Fatalf("kill %s: %v", id, err)
	}
}

// end waits for a node's Run.
func (n *node) end(t testing.TB) error {
	t.Helper()
	select {
	case err := <-n.ended:
		return err
	case <-time.After(patience):
		t.Fatalf("%s still runs", n.id)
		return nil
	}
}

// leader waits until one of the given nodes leads and the others follow it.
func (c *cluster) leader(ids ...string) *node {
	c.t.Helper()
	merged, done := make(chan struct{}, 1), make(chan struct{})
	defer close(done)
	for _, id := range ids {
		engine := c.nodes[id].engine
		go func() {
			changes, stop := engine.LeaderChanges()
			defer stop()
			for { // once at the start: something may have changed before
				select {
				case merged <- struct{}{}:
				default:
				}
				select {
				case <-changes:
				case <-done:
					return
				}
			}
		}()
	}
	ctx := testContext(c.t)
	for {
		agreed := ""
		for i, id := range ids {
			leader, _ := c.nodes[id].engine.Leader()
			if i > 0 && leader != agreed {
				agreed = ""
				break
			}
			agreed = leader
		}
		for _, id := range ids {
			if id == agreed && c.nodes[id].engine.IsLeader() {
				return c.nodes[id]
			}
		}
		select {
		case <-merged:
		case <-ctx.Done():
			c.t.Fatalf("no leader among %v", ids)
		}
	}
}

// propose proposes through whoever leads among ids, until it is applied there.
func (c *cluster) propose(data string, ids ...string) ordering.Applied {
	c.t.Helper()
	ctx := testContext(c.t)
	var applied ordering.Applied
	testwait.Until(c.t, fmt.Sprintf("%.20q is applied", data), func() error {
		var err error
		applied, err = c.leader(ids...).engine.Submit(ctx, []byte(data)).Wait(ctx)
		if ctx.Err() != nil {
			return testwait.Final(err)
		}
		return err
	})
	return applied
}

// same waits until the nodes have applied up to index and compares them.
func (c *cluster) same(index uint64, ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		c.nodes[id].state.wait(c.t, index)
		if err := c.nodes[id].engine.CheckFiles(); err != nil { // a segment that the log has dropped is not missed
			c.t.Errorf("%s: %v", id, err)
		}
	}
	reference := c.nodes[ids[0]].state.upTo(index)
	for _, id := range ids[1:] {
		other := c.nodes[id].state.upTo(index)
		if len(reference) != len(other) {
			c.t.Fatalf("up to %d, %s has %d entries, %s has %d", index, ids[0], len(reference), id, len(other))
		}
		for i := range reference {
			if reference[i].Index != other[i].Index || !bytes.Equal(reference[i].Data, other[i].Data) {
				c.t.Fatalf("entry %d: %s has %d %.20q, %s has %d %.20q", i,
					ids[0], reference[i].Index, reference[i].Data, id, other[i].Index, other[i].Data)
			}
		}
	}
}

// stranger is a transport alone, with a node's key: a replica that may lie.
func (c *cluster) stranger(id string) *transport {
	c.t.Helper()
	n := c.nodes[id]
	config, err := c.config(n).withDefaults()
	if err != nil {
		c.t.Fatal(err)
	}
	tr := newTransport(config, func(string, hraft.RPC) error { return errors.New("no") })
	tr.links.Serve()
	c.t.Cleanup(func() { _ = tr.Close() })
	return tr
}

func header(id string) hraft.RPCHeader {
	return hraft.RPCHeader{ProtocolVersion: 3, ID: []byte(id), Addr: []byte(id)}
}
