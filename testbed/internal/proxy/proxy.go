// Package proxy is a TCP proxy between processes on one machine. It can delay, count and cut what it forwards. It
// carries TLS, so it cannot alter or drop single bytes.
//
// Invariants:
//   - A cut direction delivers nothing. Its bytes wait, as in a network that loses packets, until the cut is healed or
//     the connection closes.
//   - The bytes of a connection are never reordered.
package proxy

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Proxy forwards every connection to one target. It is safe for concurrent use.
type Proxy struct {
	Listener net.Listener // closing it does not close the connections; Close does

	target string // host:port
	delay  func() time.Duration

	mu      sync.Mutex
	changed sync.Cond // broadcast when faults or closed change
	faults  Faults
	conns   map[net.Conn]struct{}
	closed  bool
}

// Faults are the faults of a proxy. The zero value is a healthy proxy.
type Faults struct {
	There, Back bool          // whether each direction is cut: towards the target, and from it
	Reset       bool          // close and refuse connections
	Delay       time.Duration // added in both directions
}

// Listen starts a proxy on a loopback port. It calls delay for the one-way delay of each handshake and each write. If
// counter is not nil, it is called for each accepted connection, and returns where to add the bytes that the target
// sends.
func Listen(target string, delay func() time.Duration, counter func() *atomic.Int64) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{Listener: listener, target: target, delay: delay, conns: make(map[net.Conn]struct{})}
	p.changed.L = &p.mu
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return // closed
			}
			if counter != nil {
				near = counted{near, counter()}
			}
			go p.serve(near)
		}
	}()
	return p, nil
}

// Set replaces the faults.
func (p *Proxy) Set(f Faults) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults = f
	p.apply()
}

// Close closes the listener and all connections.
func (p *Proxy) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.apply()
	return p.Listener.Close()
}

// apply makes a change take effect on the open connections. The caller holds mu.
func (p *Proxy) apply() {
	p.changed.Broadcast()
	if p.closed || p.faults.Reset {
		for c := range p.conns {
			_ = c.Close() // errors are irrelevant for a reset
		}
	}
}

// serve connects to the target and relays an accepted connection to it.
func (p *Proxy) serve(near net.Conn) {
	defer p.release(near)
	if !p.admit(near) {
		return
	}
	handshake(p.later())
	far, err := net.DialTimeout("tcp", p.target, 5*time.Second)
	if err != nil {
		return // the target is down, so the client sees its connection close
	}
	defer p.release(far)
	if !p.admit(far) {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { Carry(far, near, p.later, func() bool { return p.await(&p.faults.There) }) })
	both.Go(func() { Carry(near, far, p.later, func() bool { return p.await(&p.faults.Back) }) })
	both.Wait()
}

// admit registers a connection so that a reset can close it. It returns false if the proxy refuses connections.
func (p *Proxy) admit(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns[c] = struct{}{}
	return !p.closed && !p.faults.Reset
}

func (p *Proxy) release(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
	_ = c.Close() // it may be closed already
}

func (p *Proxy) later() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults.Delay + p.delay()
}

// await waits while a direction is cut. It returns false if the proxy is closed.
func (p *Proxy) await(cut *bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for *cut && !p.closed {
		p.changed.Wait()
	}
	return !p.closed
}

// counted is a connection that counts the bytes written to it.
type counted struct {
	net.Conn
	count *atomic.Int64
}

func (c counted) Write(b []byte) (int, error) {
	c.count.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// handshake waits for the round trip of a TCP handshake, given the delay each way. The kernel completes the handshake
// with a proxy at once, so the proxy holds back the client's first bytes instead.
func handshake(delay time.Duration) { <-time.After(2 * delay) }

// piece is a chunk of bytes in flight, with its arrival time.
type piece struct {
	bytes []byte
	due   time.Time
}

// underWay bounds the pieces in flight in one direction. At the limit the proxy stops reading, as with a full TCP
// window.
const underWay = 256

// Carry forwards one direction of a connection until it ends, and then closes both ends. It calls the first callback
// to get the delay of each piece, and the second callback before it delivers each piece. The second callback may
// block, and returns false to close the connection. Bytes are never reordered.
func Carry(to, from net.Conn, later func() time.Duration, arrives func() bool) {
	pieces := make(chan piece, underWay)
	done := make(chan struct{})
	go func() {
		defer close(pieces)
		room := make([]byte, 256<<10)
		for {
			n, err := from.Read(room)
			if n > 0 {
				select {
				case pieces <- piece{bytes: bytes.Clone(room[:n]), due: time.Now().Add(later())}:
				case <-done:
					return
				}
			}
			if err != nil {
				return
			}
		}
	}()
	defer close(done)
	for p := range pieces {
		if late := time.Until(p.due); late > 0 {
			<-time.After(late)
		}
		if !arrives() {
			break
		}
		if _, err := to.Write(p.bytes); err != nil {
			break
		}
	}
	// A half-closed connection is of no use to TLS.
	_ = errors.Join(to.Close(), from.Close())
}
