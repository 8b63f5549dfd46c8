package ledger

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/loopback"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/bft"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/raft"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// This file runs whole clusters for rules_test.go and faults_test.go, and compares them with a second copy of the
// state that replays every block (mirror_test.go).

// simulate runs a parallel cluster test on a simulated clock and network. The BFT engine needs the real clock; the
// cluster type in its tests gives the reason.
func simulate(t *testing.T, test func(*testing.T)) {
	if *overBFT {
		t.Parallel()
		test(t)
		return
	}
	socketstest.Simulate(t, test)
}

// segmentBytes is the least that a configuration may name.
const segmentBytes = 64 << 10

// cluster is a network of real replicas, each with its own directory, and a mirror: the same ledger in memory, which
// replays every block and can make statements and measurements for it. Inside simulate, the replicas connect in
// memory; elsewhere they use loopback sockets.
type cluster struct {
	t       *testing.T
	mirror  *statetest.Network
	genesis string
	nodes   map[string]*node
	gateway *identity.Node
	began   time.Time
	ahead   atomic.Int64 // nanoseconds that the cluster's clock was put forward
}

type node struct {
	cluster *cluster
	config  Config
	skew    time.Duration // of its clock
	renewed bool          // whether it has its second TLS key
	tune    func(*raft.Config)
	prepare func(*Service) // called before each start, if set
	// leaderlessBound replaces the constant, unless it is 0.
	leaderlessBound time.Duration
	wasLeftBehind   bool // what Serve hands to the next start
	log             *slog.Logger
	service         *Service        // of the newest start
	running         context.Context // ends when the newest start stops
	stop            context.CancelFunc
	ended           chan error
	endedWith       atomic.Pointer[error] // nil while the newest start runs
	muted           atomic.Bool           // see mute
}

// overBFT has all networks of these tests ordered by the engine that goes on although a replica lies.
var overBFT = flag.Bool("bft", false, "order by the BFT engine")

// newCluster founds a network of four replicas; waiting ones have keys and
// addresses, but are of no configuration yet.
func newCluster(t *testing.T, options statetest.Options, waiting ...statetest.Replica) *cluster {
	t.Helper()
	if *overBFT {
		options.Ordering = recordv1.Ordering_ORDERING_BFT
		options.RecordVersion = max(cmp.Or(options.RecordVersion, state.RecordVersion), 4) // the first with BFT
	}
	c := &cluster{t: t, mirror: statetest.New(t, options), nodes: map[string]*node{}, began: time.Now()}
	dir := t.TempDir()
	c.genesis = filepath.Join(dir, "genesis")
	c.gateway = c.identity(c.mirror.Gateway.ID)
	c.found()
	replicas := append(slices.Clone(c.mirror.Replicas), waiting...)
	var addresses []string
	for range 2 * len(replicas) {
		addresses = append(addresses, c.address())
	}
	for i, r := range replicas {
		n := &node{cluster: c, log: logger(), config: Config{
			NodeID: r.ID, DataDir: filepath.Join(dir, r.ID, "data"), Genesis: c.genesis,
			Server: rpcserver.Config{Listen: addresses[2*i]}, RaftListen: addresses[2*i+1], Loopback: true,
			Tiles: replica.Tiles{Listen: c.address()},
		}}
		n.config.TLSKey = c.key(dir, r.ID, "tls", tlsKey(r.ID))
		n.config.SigningKey = c.key(dir, r.ID, "signing", r.Key)
		n.config.CosignerKey = c.key(dir, r.ID, "cosigner", r.Cosigner)
		n.config.LogKey = c.key(dir, r.ID, "log", r.Log)
		for j, p := range replicas {
			if j != i {
				n.config.Peers = append(n.config.Peers, Peer{NodeID: p.ID, Address: addresses[2*j], RaftAddress: addresses[2*j+1]})
			}
		}
		c.nodes[r.ID] = n
		if err := datadir.InitAt(n.config, n.clock, n.log); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { c.halt(c.ids()...) })
	return c
}

func logger() *slog.Logger {
	if os.Getenv("LACRE_TEST_LOG") != "" {
		return slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	return slog.New(slog.DiscardHandler)
}

func tlsKey(id string) ed25519.PrivateKey { return statetest.Key("tls/" + id) }

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) identity(id string) *identity.Node {
	n, err := identity.NewNode(tlsKey(id))
	c.must(err)
	return n
}

func (c *cluster) key(dir, id, name string, key ed25519.PrivateKey) string {
	path := filepath.Join(dir, id, name+".pem")
	c.must(os.MkdirAll(filepath.Dir(path), 0o700))
	c.must(identity.WriteKey(path, key))
	return path
}

// address returns an unused address, which a node can keep across restarts.
func (c *cluster) address() string {
	if address, simulated := socketstest.Address(c.t); simulated {
		return address
	}
	list, err := loopback.Addresses(1)
	c.must(err)
	return list[0]
}

// web reaches the HTTP ports of any cluster. It keeps no connections, which would outlive their bubble.
var web = &http.Client{Transport: &http.Transport{
	DisableKeepAlives: true,
	DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return sockets.Dial(ctx, net.Dialer{}, address)
	},
}}

// found writes the genesis file: package statetest's, with real TLS keys.
func (c *cluster) found() {
	n := c.mirror
	records := n.GenesisRecords()[:1]
	n.Store = statetest.NewStore()
	nodes := append([]statetest.Node{n.Gateway}, n.Endorsers...)
	for _, r := range n.Replicas {
		nodes = append(nodes, r.Node)
	}
	for _, node := range nodes {
		records = append(records, c.registration(node))
	}
	at := statetest.GenesisUnix * statetest.Second
	c.must(os.WriteFile(c.genesis, wire.MustEncode(&recordv1.Genesis{Records: records, BlockTimeUnixNano: at}), 0o600))
	block, err := state.Genesis(records, at, state.Options{})
	c.must(err)
	n.Apply(block)
	c.tick()
}

func (c *cluster) registration(node statetest.Node) []byte {
	m := c.mirror.Registration(node, 1, digest.Zero)
	spki := c.identity(node.ID).SPKI()
	m.TlsSpki = spki[:]
	if len(c.mirror.Store.Blocks) == 0 { // the founding's member files prove the keys
		return c.mirror.Sign(m, statetest.Root(node.Organisation))
	}
	return c.mirror.Sign(m, statetest.Root(node.Organisation), node.Key)
}

// now is the cluster's time: it begins shortly after the genesis block, so that
// no approval of the test network ever expires, and passes as time does.
func (c *cluster) now() time.Time {
	return time.Unix(statetest.GenesisUnix+1000, 0).Add(time.Since(c.began)).Add(time.Duration(c.ahead.Load()))
}

func (c *cluster) tick() { c.mirror.NowUnix = c.now().Unix() }

// advance puts the clock forward, and waits until the replicas have said so to
// each other: block time follows their time stamps (rule C4).
func (c *cluster) advance(by time.Duration, ids ...string) {
	c.t.Helper()
	want := c.now().Add(by).Unix()
	c.ahead.Add(int64(by))
	for _, id := range ids {
		c.until(id+" knows the time", func() bool {
			return certify.Time(c.nodes[id].service.ledger.collector.Fresh().Text) >= uint64(want)
		})
	}
	c.tick()
}

func (n *node) clock() time.Time { return n.cluster.now().Add(n.skew) }

func (c *cluster) ids() []string {
	var ids []string
	for id := range c.nodes {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// four are the replicas of the first configuration.
var four = []string{"replica-00", "replica-01", "replica-02", "replica-03"}

// start opens and runs replicas, without waiting for anything.
func (c *cluster) start(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		n := c.nodes[id]
		service, err := open(n.config, n.clock, n.log)
		if err != nil {
			c.t.Fatalf("start %s: %v", id, err)
		}
		ctx, stop := context.WithCancel(context.Background())
		if n.tune != nil {
			service.orderer.open = func(ctx context.Context, config ordering.Config) (ordering.Orderer, error) {
				if *overBFT {
					return bft.Open(bft.Config{Config: config, LogBytes: 1})
				}
				tuned := raft.ConfigOf(config)
				n.tune(&tuned)
				return raft.Open(ctx, tuned)
			}
		}
		service.orderer.startup.leftBehind = n.wasLeftBehind
		if n.leaderlessBound > 0 {
			service.orderer.members.leaderless.bound = n.leaderlessBound
		} else if _, simulated := socketstest.Address(c.t); !simulated {
			// On the real clock, a busy machine must not make a replica stop in order to be reopened.
			service.orderer.members.leaderless.bound = testwait.Patience
		}
		n.muted.Store(false)
		silent := service.orderer.config.Silent
		service.orderer.config.Silent = func() bool { return silent() && !n.muted.Load() }
		if n.prepare != nil {
			n.prepare(service)
		}
		n.service, n.running, n.stop, n.ended = service, ctx, stop, make(chan error, 1)
		n.endedWith.Store(nil)
		go func() {
			err := service.Run(ctx)
			n.endedWith.Store(&err)
			stop()
			n.ended <- err
		}()
	}
}

// halt stops replicas as a signal would, all at once.
func (c *cluster) halt(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		if n := c.nodes[id]; n.stop != nil {
			n.stop()
		}
	}
	for _, id := range ids {
		if n := c.nodes[id]; n.stop != nil {
			if err := <-n.ended; err != nil {
				c.t.Errorf("%s ends with %v", id, err)
			}
			n.stop = nil
		}
	}
}

// kill ends a replica's ordering without handing over, as a crash would. It first waits for the replica's engine,
// because the other replicas can commit while this one is still in the check of rule C7.
func (c *cluster) kill(id string) {
	c.t.Helper()
	c.awaitEngine(id)
	if err := c.nodes[id].service.orderer.engine.get().Close(); err != nil {
		c.t.Error(err)
	}
	c.halt(id)
}

// awaitEngine waits until a replica has finished its start-up, and has opened its ordering engine.
func (c *cluster) awaitEngine(id string) {
	c.t.Helper()
	engine := &c.nodes[id].service.orderer.engine
	c.until("the engine of "+id+" runs", func() bool { return engine.running.Load() != nil })
}

func (c *cluster) context() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Patience)
	c.t.Cleanup(cancel)
	return ctx
}

// until waits for a condition that nothing announces. A failure prints the state of every replica.
func (c *cluster) until(what string, holds func() bool) {
	c.t.Helper()
	testwait.Until(c.t, what, func() error {
		if holds() {
			return nil
		}
		return c.state()
	})
}

// state describes the replicas. The state is final if a replica has failed and the test has not collected its error.
func (c *cluster) state() error {
	var text strings.Builder
	failed := false
	for _, id := range c.ids() {
		n := c.nodes[id]
		fmt.Fprintf(&text, "\n%s: ", id)
		switch err := n.endedWith.Load(); {
		case n.stop == nil:
			text.WriteString("stopped")
		case err != nil:
			fmt.Fprintf(&text, "ended with %v", *err)
			failed = failed || !errors.Is(*err, ErrRemoved) && !errors.Is(*err, errReopen) &&
				!errors.Is(*err, errLeftBehind)
		default:
			l := n.service.ledger
			leader, _ := n.service.orderer.engine.Leader()
			fmt.Fprintf(&text, "applied block %d, certified %d, leader %q, not ready because %q",
				l.machine.Head().Block.Height, l.collector.Newest().Block.Height, leader, n.service.readiness.why.get())
		}
	}
	if failed {
		return testwait.Final(errors.New(text.String()))
	}
	return errors.New(text.String())
}

// leader waits until some replica leads.
func (c *cluster) leader(ids ...string) string {
	c.t.Helper()
	var leader string
	c.until("one leads", func() bool {
		for _, id := range ids {
			engine := &c.nodes[id].service.orderer.engine
			// Over BFT a replica that is not asked about may lead, and whoever runs takes submissions in.
			if led, ok := engine.Leader(); engine.IsLeader() || ok && engine.Accepts() && !slices.Contains(ids, led) {
				leader = id
				return true
			}
		}
		return false
	})
	return leader
}

// follower is a running replica that does not lead.
func (c *cluster) follower(ids ...string) string {
	c.t.Helper()
	leader := c.leader(ids...)
	for _, id := range ids {
		if id != leader {
			return id
		}
	}
	c.t.Fatal("there is no other replica")
	return ""
}

// client calls a replica as the registered gateway, or as the public.
func (c *cluster) client(id string, as *identity.Node) ledgerv1.LedgerServiceClient {
	c.t.Helper()
	key := id
	if c.nodes[id].renewed {
		key += " anew"
	}
	connection, err := rpcclient.Dial(c.nodes[id].config.Server.Listen, rpcclient.Options{
		Node: as, Server: identity.Pin(c.identity(key).SPKI()), MaxMessageBytes: maxMessageBytes, Logger: logger(),
	})
	c.must(err)
	c.t.Cleanup(func() {
		if err := connection.Close(); err != nil {
			c.t.Error(err)
		}
	})
	return ledgerv1.NewLedgerServiceClient(connection)
}

func (c *cluster) public(id string) ledgerv1.LedgerServiceClient { return c.client(id, nil) }
