// Package link provides connections between registered replicas and refuses all other peers. All ordering engines
// use it.
//
// Source: architecture, rules R0 and R5.
//
// Invariant: a connection is returned by Dial, or passed to the accepted callback, only after a TLS 1.3 handshake
// in which the peer proved that it holds a key that PeerID maps to a replica. For Dial, it must be the requested
// replica.
package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
)

const (
	handshakeTimeout = 5 * time.Second
	maxHandshakes    = 64 // concurrent handshakes; more wait in the kernel's queue
	// A peer uses about six connections. The margin allows for dead ones, which may linger until keep-alive detects
	// them.
	maxInboundPerPeer = 32
	maxAcceptDelay    = time.Second
	// redialInterval is the time between attempts to connect to an unreachable replica, within one message's time-out.
	// An engine may back off for a long time after a failed message (hashicorp/raft for up to 10 s). A replica that
	// was down for two seconds would then receive nothing for another two seconds, and if the quorum needs that
	// replica, neither would the others. With redialling, the message takes longer but counts as at most one failure.
	redialInterval = 50 * time.Millisecond
)

// Config specifies how replicas are reached and authenticated. All fields except Dial are required.
type Config struct {
	NodeID   string       // this replica's node id, as in its registration
	Listener net.Listener // plain TCP; Links adds TLS, owns it and closes it
	TLS      PeerTLS      // how peers are authenticated

	// Resolve returns a replica's host:port from this node's local configuration.
	Resolve func(nodeID string) (address string, err error)

	// Dial opens the TCP connection to a resolved address; nil means net.Dialer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	Log  *slog.Logger
}

// PeerTLS specifies how connections between replicas are authenticated (rule R5). All fields are required. TLS 1.3
// is enforced regardless of the configurations.
type PeerTLS struct {
	// ServerConfig must require a client certificate.
	ServerConfig *tls.Config

	// ClientConfig returns the configuration for a connection to the given replica.
	ClientConfig func(peerID string) *tls.Config

	// PeerID returns the node id of the replica that is registered for the peer's key, or false if there is none.
	// It must be cheap. Links.Recheck calls it again for open connections.
	PeerID func(tls.ConnectionState) (id string, ok bool)
}

// Links manages this replica's connections to the other replicas.
type Links struct {
	config   Config
	server   *tls.Config
	accepted func(peer string, conn net.Conn) // serves the connection until it ends, and closes it

	handshakes chan struct{} // one token per handshake in progress
	serving    sync.WaitGroup
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc

	mu    sync.Mutex
	conns map[*peerConn]struct{} // nil after Close
}

// peerConn is an authenticated connection.
type peerConn struct {
	*tls.Conn
	peer    string
	inbound bool
	links   *Links
}

// Close stops tracking the connection and closes it.
func (c *peerConn) Close() error {
	c.links.mu.Lock()
	delete(c.links.conns, c)
	c.links.mu.Unlock()
	return c.NetConn().Close() // no close_notify: it could block on a dead peer
}

// New returns the Links of one replica. Call Serve to start accepting connections.
func New(config Config, accepted func(peer string, conn net.Conn)) *Links {
	if config.Dial == nil {
		config.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return sockets.Dial(sockets.WithCaller(ctx, config.NodeID), net.Dialer{Control: setUserTimeout}, address)
		}
	}
	server := config.TLS.ServerConfig.Clone()
	server.MinVersion = tls.VersionTLS13
	ctx, cancel := context.WithCancel(context.Background())
	return &Links{
		config:     config,
		server:     server,
		accepted:   accepted,
		handshakes: make(chan struct{}, maxHandshakes),
		ctx:        ctx,
		cancel:     cancel,
		conns:      make(map[*peerConn]struct{}),
	}
}

// Serve accepts connections in the background until Close is called.
func (s *Links) Serve() { s.serving.Go(s.serve) }

// Addr returns the address on which connections from other replicas are accepted.
func (s *Links) Addr() net.Addr { return s.config.Listener.Addr() }

// Done returns a channel that is closed when Close begins.
func (s *Links) Done() <-chan struct{} { return s.ctx.Done() }

// Peers returns the node id of the peer of each open connection.
func (s *Links) Peers() []string {
	var peers []string
	for _, c := range s.openConns() {
		peers = append(peers, c.peer)
	}
	return peers
}

func (s *Links) serve() {
	delay := time.Duration(0)
	for {
		select {
		case s.handshakes <- struct{}{}:
		case <-s.ctx.Done():
			return
		}
		conn, err := s.config.Listener.Accept()
		if err != nil {
			<-s.handshakes
			if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			// Out of file descriptors, most likely: do not spin.
			delay = min(max(2*delay, 5*time.Millisecond), maxAcceptDelay)
			s.config.Log.Warn("ordering: cannot accept connections", "error", err, "delay", delay)
			select {
			case <-time.After(delay):
			case <-s.ctx.Done():
				return
			}
			continue
		}
		delay = 0
		s.serving.Go(func() {
			authenticated, err := s.admit(conn)
			<-s.handshakes
			if err != nil {
				s.config.Log.Warn("ordering: connection refused", "remote", conn.RemoteAddr().String(), "error", err)
				_ = conn.Close()
				return
			}
			s.accepted(authenticated.peer, authenticated)
		})
	}
}

func (s *Links) admit(conn net.Conn) (*peerConn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, handshakeTimeout)
	defer cancel()
	secured := tls.Server(conn, s.server)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	peer, err := s.identify(secured.ConnectionState())
	if err != nil {
		return nil, err
	}
	return s.track(secured, peer, true)
}

// Dial connects to the replica with the given id.
func (s *Links) Dial(peer string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	address, err := s.config.Resolve(peer)
	if err != nil {
		return nil, fmt.Errorf("resolve replica %q: %w", peer, err)
	}
	conn, err := s.connect(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("dial replica %q at %s: %w", peer, address, err)
	}
	authenticated, err := s.secure(ctx, conn, peer)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("dial replica %q at %s: %w", peer, address, err), conn.Close())
	}
	return authenticated, nil
}

// connect retries until it connects or ctx ends.
func (s *Links) connect(ctx context.Context, address string) (net.Conn, error) {
	for {
		conn, err := s.config.Dial(ctx, address)
		if err == nil {
			return conn, nil
		}
		select {
		case <-time.After(redialInterval):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (s *Links) secure(ctx context.Context, conn net.Conn, want string) (*peerConn, error) {
	config := s.config.TLS.ClientConfig(want)
	if config == nil {
		return nil, errors.New("no client TLS configuration for it")
	}
	config = config.Clone()
	config.MinVersion = tls.VersionTLS13
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	peer, err := s.identify(secured.ConnectionState())
	if err != nil {
		return nil, err
	}
	if peer != want {
		return nil, fmt.Errorf("the peer's key belongs to replica %q, want %q", peer, want)
	}
	return s.track(secured, peer, false)
}

// identify returns the peer's node id. It is the only function that decides a peer's identity.
func (s *Links) identify(state tls.ConnectionState) (string, error) {
	if state.Version != tls.VersionTLS13 {
		return "", fmt.Errorf("TLS version %x, want %x", state.Version, tls.VersionTLS13)
	}
	if len(state.PeerCertificates) == 0 {
		return "", errors.New("the peer presented no certificate")
	}
	peer, ok := s.config.TLS.PeerID(state)
	switch {
	case !ok || peer == "":
		return "", errors.New("the peer's key does not belong to a registered replica")
	case peer == s.config.NodeID:
		return "", fmt.Errorf("the peer's key is this replica's own, %q", peer)
	}
	return peer, nil
}

func (s *Links) track(conn *tls.Conn, peer string, inbound bool) (*peerConn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil {
		return nil, net.ErrClosed
	}
	count := 0
	for c := range s.conns {
		if c.peer == peer && c.inbound {
			count++
		}
	}
	if inbound && count >= maxInboundPerPeer {
		return nil, fmt.Errorf("replica %q has %d inbound connections, the limit is %d", peer, count, maxInboundPerPeer)
	}
	tracked := &peerConn{Conn: conn, peer: peer, inbound: inbound, links: s}
	s.conns[tracked] = struct{}{}
	return tracked, nil
}

// Recheck closes connections whose key no longer belongs to the same replica. Call it after a certified change of
// registrations.
func (s *Links) Recheck() {
	for _, c := range s.openConns() {
		if peer, err := s.identify(c.ConnectionState()); err != nil || peer != c.peer {
			s.config.Log.Warn("ordering: connection closed", "peer", c.peer, "error", err)
			_ = c.Close()
		}
	}
}

func (s *Links) openConns() []*peerConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*peerConn, 0, len(s.conns))
	for c := range s.conns {
		list = append(list, c)
	}
	return list
}

// Close closes every connection and waits for the goroutines that serve them.
func (s *Links) Close() {
	s.cancel()
	_ = s.config.Listener.Close()
	conns := s.openConns()
	s.mu.Lock()
	s.conns = nil
	s.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
	s.serving.Wait()
}
