package socketstest

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection. Unlike net.Pipe, it buffers what is written.
type conn struct {
	local   net.Addr
	peer    *conn
	changed *sync.Cond // shared with the peer; its lock guards the fields below

	received                    bytes.Buffer
	closed                      bool
	readDeadline, writeDeadline time.Time
}

func pair(from, to net.Addr) (near, far *conn) {
	changed := sync.NewCond(new(sync.Mutex))
	near, far = &conn{local: from, changed: changed}, &conn{local: to, changed: changed}
	near.peer, far.peer = far, near
	return near, far
}

func (c *conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return 0, net.ErrClosed
		case passed(c.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case c.received.Len() > 0 || len(b) == 0:
			return c.received.Read(b)
		case c.peer.closed:
			return 0, io.EOF
		case c.readDeadline.IsZero():
			c.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(c.readDeadline), func() { c.change(func() {}) })
			c.changed.Wait()
			timer.Stop()
		}
	}
}

func (c *conn) Write(b []byte) (n int, err error) {
	c.change(func() {
		switch {
		case c.closed:
			err = net.ErrClosed
		case passed(c.writeDeadline):
			err = os.ErrDeadlineExceeded
		case c.peer.closed:
			err = &net.OpError{Op: "write", Net: "tcp", Addr: c.peer.local, Err: syscall.EPIPE}
		default:
			n, err = c.peer.received.Write(b)
		}
	})
	return n, err
}

func (c *conn) Close() (err error) {
	c.change(func() {
		if c.closed {
			err = net.ErrClosed
		}
		c.closed = true
	})
	return err
}

func (c *conn) SetDeadline(t time.Time) error {
	c.change(func() { c.readDeadline, c.writeDeadline = t, t })
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.change(func() { c.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.change(func() { c.writeDeadline = t })
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.peer.local }

// change calls f with the lock held, then wakes the readers of both ends.
func (c *conn) change(f func()) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	f()
	c.changed.Broadcast()
}

func passed(deadline time.Time) bool { return !deadline.IsZero() && time.Until(deadline) <= 0 }
