package socketstest

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection. Unlike net.Pipe, it buffers what is written.
type conn struct {
	local   net.Addr
	peer    *conn
	link    func() Link
	changed *sync.Cond // shared with the peer; its lock guards the fields below

	received                    []packet
	closed                      bool
	readDeadline, writeDeadline time.Time
}

// A packet is the unread part of one write.
type packet struct {
	data    []byte
	arrival time.Time
}

func pair(from, to net.Addr, link func() Link) (near, far *conn) {
	changed := sync.NewCond(new(sync.Mutex))
	near = &conn{local: from, link: link, changed: changed}
	far = &conn{local: to, link: link, changed: changed}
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
		case len(b) == 0:
			return 0, nil
		case len(c.received) == 0 && !c.peer.closed:
			c.wait(time.Time{})
		case c.link().Cut:
			c.wait(time.Now().Add(retransmission))
		case len(c.received) == 0:
			return 0, io.EOF
		case !passed(c.received[0].arrival):
			c.wait(c.received[0].arrival)
		default:
			return c.take(b), nil
		}
	}
}

// wait waits for a change, for the read deadline, or until a time unless that is zero.
func (c *conn) wait(until time.Time) {
	if until.IsZero() || !c.readDeadline.IsZero() && c.readDeadline.Before(until) {
		until = c.readDeadline
	}
	if !until.IsZero() {
		timer := time.AfterFunc(time.Until(until), func() { c.change(func() {}) })
		defer timer.Stop()
	}
	c.changed.Wait()
}

// take moves the data that has arrived to b, as far as it fits.
func (c *conn) take(b []byte) (n int) {
	for n < len(b) && len(c.received) > 0 && passed(c.received[0].arrival) {
		first := &c.received[0]
		copied := copy(b[n:], first.data)
		n += copied
		first.data = first.data[copied:]
		if len(first.data) == 0 {
			c.received = c.received[1:]
		}
	}
	return n
}

func (c *conn) Write(b []byte) (n int, err error) {
	c.change(func() {
		switch {
		case c.closed:
			err = net.ErrClosed
		case passed(c.writeDeadline):
			err = os.ErrDeadlineExceeded
		case c.peer.closed && c.hasAllArrived():
			err = &net.OpError{Op: "write", Net: "tcp", Addr: c.peer.local, Err: syscall.EPIPE}
		default:
			c.send(b)
			n = len(b)
		}
	})
	return n, err
}

// hasAllArrived reports whether nothing that the peer has done is still in flight. Until then, this end cannot know that
// the peer has closed the connection.
func (c *conn) hasAllArrived() bool {
	return !c.link().Cut && (len(c.received) == 0 || passed(c.received[len(c.received)-1].arrival))
}

func (c *conn) send(b []byte) {
	if link := c.link(); !link.Mute && len(b) > 0 {
		c.peer.received = append(c.peer.received, packet{slices.Clone(b), time.Now().Add(link.Delay)})
	}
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
