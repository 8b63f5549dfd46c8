// Package socketstest provides a TCP network in memory, on which whole nodes can run inside a synctest bubble.
//
// Source: docs/testing.md, "Simulated time".
//
// Invariants:
//   - Every wait is durable in the sense of package synctest.
//   - Writes never block. A blocked write would hold the mutex of a TLS connection, which stops a bubble's clock.
package socketstest

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
)

// backlog is the number of connections that can wait for Accept.
const backlog = 4096

// retransmission is the interval at which a link that is cut is tried again.
const retransmission = 200 * time.Millisecond

var onSockets = flag.Bool("sockets", false, "run simulated tests on real sockets and the real clock")

var (
	created atomic.Uint32 // the number of hosts in this process
	hosts   sync.Map      // the *testing.T of a bubble -> *host
)

// Simulate runs a parallel test in a synctest bubble, whose clock advances only while every goroutine waits. A busy
// machine or a slow disk therefore cannot cause an election or a timeout, and waiting takes no time. With the flag
// -sockets, the test runs outside a bubble.
func Simulate(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	if *onSockets {
		test(t)
		return
	}
	n := created.Add(1)
	bubble(t, &host{ip: netip.AddrFrom4([4]byte{127, 128 | byte(n>>16), byte(n >> 8), byte(n)})}, test)
}

// A Link is the state of the route between a caller and an address. It applies in both directions. The zero Link is
// perfect.
type Link struct {
	Delay time.Duration // of what is written now
	Cut   bool          // nothing arrives until the link is mended, as with TCP
	Mute  bool          // what is written now is lost, as if the writer had been killed
}

// Routes returns the current state of a link. The caller is that of [sockets.Caller].
type Routes func(caller string, to netip.AddrPort) Link

// SimulateLoopback is like Simulate, but all ports of 127.0.0.1 exist in memory, and routes decides what arrives. No
// other test of the process may use that address meanwhile.
func SimulateLoopback(t *testing.T, routes Routes, test func(*testing.T)) {
	bubble(t, &host{ip: netip.AddrFrom4([4]byte{127, 0, 0, 1}), routes: routes}, test)
}

func bubble(t *testing.T, h *host, test func(*testing.T)) {
	h.listeners = make(map[netip.AddrPort]*listener)
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(sockets.Attach(h.ip.String(), h))
		hosts.Store(t, h)
		t.Cleanup(func() { hosts.Delete(t) })
		// The clock stops when the test ends, and any remaining goroutine then fails it. One that waits for a timer
		// before it exits, as gRPC's do, has not leaked.
		t.Cleanup(func() { <-time.After(time.Minute) })
		test(t)
	})
}

// Address returns an unused address for the functions of package sockets. Inside Simulate, its port exists only in
// memory and simulated is true. Elsewhere it is port 0 of the loopback interface.
func Address(t testing.TB) (address string, simulated bool) {
	value, _ := hosts.Load(t)
	if h, ok := value.(*host); ok {
		return h.unused().String(), true
	}
	return "127.0.0.1:0", false
}

// host is a loopback address whose ports exist only in memory.
type host struct {
	ip     netip.Addr
	routes Routes // nil if all links are perfect

	mu        sync.Mutex
	lastPort  uint16
	listeners map[netip.AddrPort]*listener
}

func (h *host) unused() netip.AddrPort {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lastPort = max(h.lastPort+1, 1024)
	return netip.AddrPortFrom(h.ip, h.lastPort)
}

// Listen implements sockets.Network.
func (h *host) Listen(address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.listeners[at] != nil {
		return nil, fmt.Errorf("listen %s: %w", at, syscall.EADDRINUSE)
	}
	h.listeners[at] = &listener{host: h, at: at, pending: make(chan *conn, backlog)}
	return h.listeners[at], nil
}

// Dial implements sockets.Network. As with TCP, it succeeds before the listener accepts the connection.
func (h *host) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	caller := sockets.Caller(ctx)
	link := func() Link {
		if h.routes == nil {
			return Link{}
		}
		return h.routes(caller, to)
	}
	for link().Cut && ctx.Err() == nil {
		_ = sleep.For(ctx, retransmission) // the error is returned below
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	near, far := pair(net.TCPAddrFromAddrPort(h.unused()), net.TCPAddrFromAddrPort(to), link)
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.listeners[to]
	if l == nil || len(l.pending) == backlog {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: far.local, Err: syscall.ECONNREFUSED}
	}
	l.pending <- far
	return near, nil
}

type listener struct {
	host    *host
	at      netip.AddrPort
	pending chan *conn // closed by Close
}

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.pending; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	l.host.mu.Lock()
	defer l.host.mu.Unlock()
	if l.host.listeners[l.at] != l {
		return net.ErrClosed
	}
	delete(l.host.listeners, l.at)
	close(l.pending)
	for c := range l.pending {
		_ = c.Close() // the first Close never fails
	}
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }
