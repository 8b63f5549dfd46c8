package raft

import (
	"net"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// pooledConns is how many idle connections to one peer are kept: heartbeats,
// replication and votes.
const pooledConns = 3

// transport carries Raft messages between replicas, which are identified by node id. A server's address is also its
// node id.
//
// Outgoing messages use the library's NetworkTransport. Incoming messages use receive instead, because
// NetworkTransport does not reveal which connection a message arrived on. Every message must name as its sender the
// peer that its connection was authenticated as (rule R0, function checkRPC).
//
// SetHeartbeatHandler registers nothing (rule R1). Heartbeats therefore take the ordinary path to the main
// goroutine, and cannot change term and state concurrently with it (hashicorp/raft#695).
type transport struct {
	*hraft.NetworkTransport
	links  *link.Links
	config Config
	check  func(peer string, rpc hraft.RPC) error
	rpcs   chan hraft.RPC

	// These are set before the first connection is accepted.
	leaderView leaderView
	// term returns the library's current term.
	term    func() uint64
	beat    time.Duration                                                                // pipeline.beat
	sending func(peer string, m *hraft.AppendEntriesRequest) *hraft.AppendEntriesRequest // test hook

	appendTimes appendTimes
	voteAnswers ordering.Latency // of the peers' answers to requests for votes and pre-votes

	done      chan struct{} // closed by Close
	closeOnce sync.Once

	mu         sync.Mutex
	semaphores map[string]chan struct{} // per peer: see dispatch
	lastLog    map[string]uint64        // the last log index that each peer most recently reported
	progress   notifier                 // announces changes of lastLog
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

// Accept never returns a connection: see transport.
func (o outgoing) Accept() (net.Conn, error) {
	<-o.Done()
	return nil, net.ErrClosed
}

func (o outgoing) Dial(peer hraft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return o.Links.Dial(string(peer), timeout)
}

func (o outgoing) Close() error   { return nil } // transport.Close closes the links
func (o outgoing) Addr() net.Addr { return nodeAddr(o.self) }

// newTransport creates a transport. check validates each incoming message, and is called for one message at a time
// per peer. Set the remaining fields before calling links.Serve, because the connections' goroutines read them.
func newTransport(config Config, check func(peer string, rpc hraft.RPC) error) *transport {
	t := &transport{
		config:     config,
		beat:       config.Timing.Heartbeat / 2,
		check:      check,
		rpcs:       make(chan hraft.RPC),
		done:       make(chan struct{}),
		semaphores: make(map[string]chan struct{}),
		lastLog:    make(map[string]uint64),
	}
	t.links = link.New(link.Config{NodeID: config.NodeID, Listener: config.Listener, TLS: config.TLS,
		Resolve: config.Resolve, Dial: config.Dial, Log: config.Logger}, t.receive)
	inFlight := config.MaxRPCsInFlight
	if inFlight > 1 {
		inFlight++ // one extra slot, so that announcing a commit does not delay an entry
	}
	t.NetworkTransport = hraft.NewNetworkTransportWithConfig(&hraft.NetworkTransportConfig{
		Stream:          outgoing{t.links, config.NodeID},
		MaxPool:         pooledConns,
		MaxRPCsInFlight: inFlight,
		Timeout:         config.Timing.RPC,
		Logger:          newLogger(config.Logger),
	})
	return t
}

// Close stops listening and closes all connections.
func (t *transport) Close() error {
	t.closeOnce.Do(func() {
		close(t.done)
		_ = t.NetworkTransport.Close()
		t.links.Close()
	})
	return nil
}

// Consumer returns the channel of messages from all peers, including heartbeats.
func (t *transport) Consumer() <-chan hraft.RPC { return t.rpcs }

// SetHeartbeatHandler registers nothing: rule R1.
func (t *transport) SetHeartbeatHandler(func(hraft.RPC)) {}

// AppendEntries sends entries or a heartbeat and records the peer's progress.
func (t *transport) AppendEntries(id hraft.ServerID, target hraft.ServerAddress, args *hraft.AppendEntriesRequest,
	resp *hraft.AppendEntriesResponse) error {
	sent := time.Now()
	if err := t.NetworkTransport.AppendEntries(id, target, t.rewrite(id, args), resp); err != nil {
		return err
	}
	t.appendTimes.note(id, sent, args, resp)
	if resp.Success {
		t.noteLastLog(string(id), resp.LastLog)
	}
	return nil
}

// rewrite returns the message to send in place of m.
func (t *transport) rewrite(to hraft.ServerID, m *hraft.AppendEntriesRequest) *hraft.AppendEntriesRequest {
	if t.sending == nil {
		return m
	}
	return t.sending(string(to), m)
}

// noteLastLog records a peer's last log index, which arrives at the latest with the response to a heartbeat. The
// index is used only to decide when to promote new members.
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

// reached returns the peer's last log index, and a channel that is closed when any peer's index changes.
func (t *transport) reached(peer string) (index uint64, changed <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastLog[peer], t.progress.changed()
}
