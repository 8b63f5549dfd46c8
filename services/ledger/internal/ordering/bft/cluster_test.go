package bft

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link/linktest"
)

// patience limits every wait on a channel or a context. The test fails when it is reached.
const patience = 2 * time.Minute

// state is an Applier that survives its engine, as a disk would.
type state struct {
	mu      sync.Mutex
	entries []ordering.Entry
	changed chan struct{}

	cluster  *cluster
	restored int
}

func (s *state) ApplyBatch(entries []ordering.Entry) (responses []any, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		if n := len(s.entries); n > 0 && e.Index <= s.entries[n-1].Index {
			return nil, fmt.Errorf("entry %d after %d", e.Index, s.entries[n-1].Index)
		}
		if e.Digest != digest.Of(digest.Entry, e.Data) {
			return nil, fmt.Errorf("entry %d has digest %s", e.Index, e.Digest)
		}
		s.entries = append(s.entries, e)
		responses = append(responses, string(e.Data))
	}
	close(s.changed)
	s.changed = make(chan struct{})
	return responses, nil
}

func (s *state) AppliedIndex() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.entries) == 0 {
		return 0
	}
	return s.entries[len(s.entries)-1].Index
}

func (s *state) AppliedDigest(index uint64) (digest.Digest, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if e.Index == index {
			return e.Digest, true
		}
	}
	return digest.Zero, false
}

// Pointer returns the number of entries and the digest of the last one.
func (s *state) Pointer() ([]byte, error) {
	entries, _ := s.all()
	var last digest.Digest
	if len(entries) > 0 {
		last = entries[len(entries)-1].Digest
	}
	return append(binary.BigEndian.AppendUint64(nil, uint64(len(entries))), last[:]...), nil
}

// Restore copies the entries from another node, in place of fetching blocks.
func (s *state) Restore(_ context.Context, pointer []byte) error {
	want := int(binary.BigEndian.Uint64(pointer))
	if have, _ := s.all(); len(have) >= want {
		return nil
	}
	var found []ordering.Entry
	for _, n := range s.cluster.nodes {
		entries, _ := n.state.all()
		if len(entries) >= want && bytes.Equal(entries[want-1].Digest[:], pointer[8:]) {
			found = slices.Clone(entries[:want])
		}
	}
	if found == nil {
		return errors.New("no node has that state")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries = found
	s.restored++
	close(s.changed)
	s.changed = make(chan struct{})
	return nil
}

// all returns the applied entries, and a channel that is closed when there are more.
func (s *state) all() ([]ordering.Entry, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[:len(s.entries):len(s.entries)], s.changed
}

// cluster is a set of replicas in this process, over real TLS and real files. It cannot run in a synctest bubble:
// during a view change, SmartBFT holds a mutex while it waits for a ticker, which stops the bubble's clock.
type cluster struct {
	t        testing.TB
	ids      []string
	registry *linktest.Registry
	network  *linktest.Network
	nodes    map[string]*node
	tune     func(*Config)
}

type node struct {
	id     string
	config Config
	key    ed25519.PrivateKey
	state  *state
	seams  seams
	engine *Engine
}

func newCluster(t testing.TB, ids ...string) *cluster {
	c := &cluster{t: t, ids: ids, registry: linktest.NewRegistry(), network: linktest.NewNetwork(),
		nodes: make(map[string]*node)}
	for _, id := range ids {
		c.add(id)
	}
	return c
}

// add creates a node without starting it.
func (c *cluster) add(id string) {
	c.t.Helper()
	t := c.t
	certificate := c.registry.Certificate(t, id)
	n := &node{id: id, key: certificate.PrivateKey.(ed25519.PrivateKey),
		state: &state{changed: make(chan struct{}), cluster: c}}
	n.config = Config{
		Config: ordering.Config{
			Dir: filepath.Join(t.TempDir(), id), Applier: n.state, Log: testLog(id),
			Fatal: func(err error) { t.Errorf("%s: %v", id, err) },
			Links: link.Config{NodeID: id, TLS: c.registry.TLS(certificate), Resolve: c.network.Resolve,
				Dial: c.network.Dialler(id), Log: testLog(id)},
			Network: digest.Plain([]byte(t.Name())), Silent: func() bool { return false },
			RoundTrip: func() time.Duration { return 0 },
			Sign:      func(message []byte) ([]byte, error) { return ed25519.Sign(n.key, ordering.Vote(message)), nil },
		},
	}
	c.nodes[id] = n
}

// replicas returns the given nodes with their keys.
func (c *cluster) replicas(ids ...string) (list []ordering.Replica) {
	for _, id := range ids {
		key, err := signature.KeyOf(signature.Ed25519, c.nodes[id].key.Public())
		if err != nil {
			c.t.Fatal(err)
		}
		list = append(list, ordering.Replica{NodeID: id, Key: key.Bytes()})
	}
	return list
}

// testLog is silent unless BFT_TEST_LOG is set.
func testLog(id string) *slog.Logger {
	out := io.Discard
	if os.Getenv("BFT_TEST_LOG") != "" {
		out = os.Stderr
	}
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", id)
}

func (c *cluster) start(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		n := c.nodes[id]
		config := n.config
		config.Replicas = c.replicas(c.ids...)
		if slices.Contains(c.ids, id) { // a founder
			if err := Begin(config.Dir, 0, config.Replicas); err != nil && !errors.Is(err, ordering.ErrNotEmpty) {
				c.t.Fatal(err)
			}
		}
		config.Links.Listener = c.network.Listen(c.t, id)
		if c.tune != nil {
			c.tune(&config)
		}
		engine, err := open(config, n.seams)
		if err != nil {
			c.t.Fatalf("start %s: %v", id, err)
		}
		n.engine = engine
		c.t.Cleanup(func() {
			if err := engine.Close(); err != nil {
				c.t.Errorf("close %s: %v", id, err)
			}
		})
	}
}

func (c *cluster) stop(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		if err := c.nodes[id].engine.Close(); err != nil {
			c.t.Fatalf("stop %s: %v", id, err)
		}
	}
}

// submit submits an entry to a node and waits until that node has applied it.
func (c *cluster) submit(id, data string) ordering.Applied {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	applied, err := c.nodes[id].engine.Submit(ctx, []byte(data)).Wait(ctx)
	if err != nil {
		c.t.Fatalf("%.20q by %s: %v", data, id, err)
	}
	return applied
}

// same waits until the nodes have applied an entry, and compares their entries up to it.
func (c *cluster) same(data string, ids ...string) {
	c.t.Helper()
	var reference []ordering.Entry
	for i, id := range ids {
		entries := c.until(id, data)
		if err := c.nodes[id].engine.CheckFiles(); err != nil { // compaction replaces the log, which is no loss
			c.t.Errorf("%s: %v", id, err)
		}
		if i == 0 {
			reference = entries
		}
		if len(entries) != len(reference) {
			c.t.Fatalf("up to %.20q %s has %d entries, %s has %d", data, ids[0], len(reference), id, len(entries))
		}
		for k, e := range entries {
			if e.Index != reference[k].Index || e.Digest != reference[k].Digest {
				c.t.Fatalf("entry %d: %s has %d %.20q, %s has %d %.20q", k, ids[0], reference[k].Index, reference[k].Data, id,
					e.Index, e.Data)
			}
		}
	}
}

// until waits until a node has applied an entry, and returns the entries up to it.
func (c *cluster) until(id, data string) []ordering.Entry {
	c.t.Helper()
	late := time.After(patience)
	for {
		entries, changed := c.nodes[id].state.all()
		for i, e := range entries {
			if string(e.Data) == data {
				return entries[:i+1]
			}
		}
		select {
		case <-changed:
		case <-late:
			c.t.Fatalf("%s does not apply %.20q; it has %d entries", id, data, len(entries))
		}
	}
}

// leader waits until the given nodes agree on a leader, and returns it.
func (c *cluster) leader(ids ...string) string {
	c.t.Helper()
	var leader string
	testwait.Until(c.t, "the nodes agree on a leader", func() error {
		for i, id := range ids {
			named, led := c.nodes[id].engine.Leader()
			if !led {
				return fmt.Errorf("%s has no leader", id)
			}
			if i > 0 && named != leader {
				return fmt.Errorf("%s follows %s, and %s follows %s", ids[0], leader, id, named)
			}
			leader = named
		}
		return nil
	})
	return leader
}

// successor waits until the given nodes agree on a leader other than old, and returns it.
func (c *cluster) successor(old string, ids ...string) (leader string) {
	c.t.Helper()
	testwait.Until(c.t, "another node leads", func() error {
		leader = c.leader(ids...)
		return testwait.Want(leader != old, "%v still follow %s", ids, old)
	})
	return leader
}

// others returns all nodes except the given ones.
func (c *cluster) others(but ...string) (ids []string) {
	for _, id := range c.ids {
		if !slices.Contains(but, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// running returns nil if the library is running, even if no other replica is reachable.
func (e *Engine) running() error {
	s := e.sessions.present.Load()
	if s == nil {
		return errors.New("the engine has no session")
	}
	return testwait.Want(s.leader() != 0, "the session has no leader after %d restarts", e.sessions.restarts.Load())
}

// accepting returns nil if the engine accepts entries.
func (e *Engine) accepting() error {
	if e.Accepts() {
		return nil
	}
	if err := e.running(); err != nil {
		return err
	}
	return errors.New("the library has a leader, but its session has ended or no quorum is heard")
}

// pooled returns nil if a session later than old is running with n requests in its pool.
func (e *Engine) pooled(old *session, n int) error {
	s := e.sessions.present.Load()
	if s == old {
		return errors.New("the old session has not been replaced")
	}
	if s.leader() == 0 {
		return errors.New("the new session has no leader")
	}
	size := s.consensus.Pool.Size()
	return testwait.Want(size == n, "the pool has %d requests, want %d", size, n)
}
