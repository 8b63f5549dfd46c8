package raft

import (
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// watchedListener notes whether Accept was called.
type watchedListener struct {
	net.Listener
	accepts *atomic.Bool
}

func (l watchedListener) Accept() (net.Conn, error) {
	l.accepts.Store(true)
	return l.Listener.Accept()
}

// The engine sets more fields after newTransport, and a connection's goroutine reads them without a lock.
func TestANewTransportAcceptsNoConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil, "a")
		config := c.config(c.nodes["a"])
		var accepts atomic.Bool
		config.Listener = watchedListener{config.Listener, &accepts}
		transport := newTransport(config, nil)
		defer transport.Close()

		<-time.After(time.Second)
		if accepts.Load() {
			t.Error("the transport accepts connections before Serve")
		}
	})
}
