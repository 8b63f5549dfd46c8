package raft

import (
	"net"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// pooledConns is how many idle connections to one peer are kept: heartbeats,
// replication and votes.
const pooledConns = 3

// transport carries Raft messages between replicas that are known by node id;
// a server address is the node id again.
//
// Messages leave by the library's NetworkTransport. They do not arrive by it,
// because it does not tell which connection a message came by: receive does, and
// whatever comes out of a connection must name as its sender the peer that it was
// authenticated as (rule R0, function checkRPC).
//
// SetHeartbeatHandler registers nothing (rule R1): heartbeats then take the
// ordinary way to the main goroutine, and cannot change term and state beside
// it (hashicorp/raft#695).
type transport struct {
	*hraft.NetworkTransport
	links  *link.Links
	config Config
	check  func(peer string, rpc hraft.RPC) error
	rpcs   chan hraft.RPC

	// These are set before the library starts.
	lead    lead
	beat    time.Duration                                                                // pipeline.beat
	sending func(peer string, m *hraft.AppendEntriesRequest) *hraft.AppendEntriesRequest // a seam

	done      chan struct{} // closed by Close
	closeOnce sync.Once

	mu       sync.Mutex
	turns    map[string]chan struct{} // each peer's: handOn
	lastLog  map[string]uint64        // the newest last log index that each peer answered with
	progress bulletin                 // of lastLog
}

var (
	_ hraft.Transport   = (*transport)(nil)
	_ hraft.WithPreVote = (*transport)(nil)
	_ hraft.WithClose   = (*transport)(nil)
)

// outgoing is the stream layer of the library's transport.
type outgoing struct {
	*link.Links
	self string
}

// nodeAddr is a node id as net.Addr.
type nodeAddr string

func (nodeAddr) Network() string  { return "node" }
func (a nodeAddr) String() string { return string(a) }

// Accept gives nothing: see transport.
func (o outgoing) Accept() (net.Conn, error) {
	<-o.Done()
	return nil, net.ErrClosed
}

func (o outgoing) Dial(peer hraft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return o.Links.Dial(string(peer), timeout)
}

func (o outgoing) Close() error   { return nil } // transport.Close does it
func (o outgoing) Addr() net.Addr { return nodeAddr(o.self) }

// newTransport starts to listen. check judges each incoming message, of each peer
// one at a time.
func newTransport(config Config, check func(peer string, rpc hraft.RPC) error) *transport {
	t := &transport{
		config:  config,
		beat:    config.Timing.Heartbeat / 2,
		check:   check,
		rpcs:    make(chan hraft.RPC),
		done:    make(chan struct{}),
		turns:   make(map[string]chan struct{}),
		lastLog: make(map[string]uint64),
	}
	t.links = link.New(link.Config{NodeID: config.NodeID, Listener: config.Listener, TLS: config.TLS,
		Resolve: config.Resolve, Dial: config.Dial, Log: config.Logger}, t.receive)
	inFlight := config.MaxRPCsInFlight
	if inFlight > 1 {
		inFlight++ // so that telling a commit takes no entry's place
	}
	t.NetworkTransport = hraft.NewNetworkTransportWithConfig(&hraft.NetworkTransportConfig{
		Stream:          outgoing{t.links, config.NodeID},
		MaxPool:         pooledConns,
		MaxRPCsInFlight: inFlight,
		Timeout:         config.Timing.RPC,
		Logger:          newLogger(config.Logger),
	})
	t.links.Serve()
	return t
}

// Close ends listening and all connections.
func (t *transport) Close() error {
	t.closeOnce.Do(func() {
		close(t.done)
		_ = t.NetworkTransport.Close()
		t.links.Close()
	})
	return nil
}

// Consumer gives the messages of all peers, heartbeats included.
func (t *transport) Consumer() <-chan hraft.RPC { return t.rpcs }

// SetHeartbeatHandler registers nothing: rule R1.
func (t *transport) SetHeartbeatHandler(func(hraft.RPC)) {}

// AppendEntries sends entries or a heartbeat and notes how far the peer is.
func (t *transport) AppendEntries(id hraft.ServerID, target hraft.ServerAddress, args *hraft.AppendEntriesRequest,
	resp *hraft.AppendEntriesResponse) error {
	if err := t.NetworkTransport.AppendEntries(id, target, t.leaving(id, args), resp); err != nil {
		return err
	}
	if resp.Success {
		t.noteLastLog(string(id), resp.LastLog)
	}
	return nil
}

// leaving is what leaves in the place of a message.
func (t *transport) leaving(to hraft.ServerID, m *hraft.AppendEntriesRequest) *hraft.AppendEntriesRequest {
	if t.sending == nil {
		return m
	}
	return t.sending(string(to), m)
}

// noteLastLog is fed by heartbeats at the latest, which answer with the peer's
// last log index. It guides the promotion of new members and nothing else.
func (t *transport) noteLastLog(peer string, index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lastLog[peer] != index {
		t.lastLog[peer] = index
		t.progress.announce()
	}
}

// forget drops what is known of a peer's progress.
func (t *transport) forget(peer string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.lastLog, peer)
}

// reached is the peer's last log index, and a channel that is closed when some
// peer's has changed.
func (t *transport) reached(peer string) (index uint64, changed <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastLog[peer], t.progress.changed()
}
