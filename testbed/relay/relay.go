// Package relay puts distance between processes of one machine: what passes a relay arrives later.
package relay

import (
	"bytes"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// Listen carries every connection that comes to its address on to the target; bytes arrive by the delay later, either
// way. Closing it ends no connection: each ends with one of its ends.
func Listen(target string, delay time.Duration) (net.Listener, error) {
	return listen(target, delay, func() *atomic.Int64 { return new(atomic.Int64) })
}

// Count is like Listen without a delay, and adds the bytes that the target sends to a counter before it forwards them.
// It calls counter once for each connection, when it accepts it.
func Count(target string, counter func() *atomic.Int64) (net.Listener, error) {
	return listen(target, 0, counter)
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

func listen(target string, delay time.Duration, counter func() *atomic.Int64) (net.Listener, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") //nolint:noctx // binding a local address does not block.
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return // closed
			}
			count := counter()
			go func() {
				far, err := net.DialTimeout("tcp", target, 5*time.Second) //nolint:noctx // bounded by its time-out.
				if err != nil {
					_ = near.Close() // nobody listens: the caller sees the connection end
					return
				}
				later, always := func() time.Duration { return delay }, func() bool { return true }
				go Carry(far, near, later, always)
				Carry(counted{near, count}, far, later, always)
			}()
		}
	}()
	return listener, nil
}

// piece is bytes on their way, and when they arrive.
type piece struct {
	bytes []byte
	due   time.Time
}

// underWay bounds the pieces that a direction holds; then it reads no more, as a
// full window would have it.
const underWay = 256

// Carry takes one direction of a connection across until it ends, and then ends both. later is asked of each piece as
// it leaves; arrives is asked before each is handed over, may wait, and ends the connection by false. Bytes never
// change their order.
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
