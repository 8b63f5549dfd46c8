package raft

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
)

// lossyConn is a connection that can lose what it sends or what it receives, without reporting an error.
type lossyConn struct {
	net.Conn
	losesSent, losesReceived func() bool
}

func (c lossyConn) Write(b []byte) (int, error) {
	if c.losesSent() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c lossyConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.losesReceived() {
			return n, err
		}
	}
}

// A node that neither sends nor receives looks to the others like a paused process.
func TestTheOthersContinueWhileALinkWorksOneWay(t *testing.T) {
	for name, test := range map[string]struct{ leads, deaf, mute bool }{
		"a deaf leader":     {leads: true, deaf: true},
		"a mute leader":     {leads: true, mute: true},
		"a paused leader":   {leads: true, deaf: true, mute: true},
		"a deaf follower":   {deaf: true},
		"a mute follower":   {mute: true},
		"a paused follower": {deaf: true, mute: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newSlowCluster(t)
				var victim atomic.Value
				victim.Store("")
				loses := func(from, to string) func() bool {
					return func() bool { return test.mute && victim.Load() == from || test.deaf && victim.Load() == to }
				}
				c.tune = func(config *Config) {
					dial, self := config.Dial, config.NodeID
					config.Dial = func(ctx context.Context, address string) (net.Conn, error) {
						conn, err := dial(ctx, address)
						if err != nil {
							return nil, err
						}
						peer := c.nodeAt(address)
						return lossyConn{conn, loses(self, peer), loses(peer, self)}, nil
					}
				}
				c.start(c.ids...)
				c.propose("before", c.ids...)
				id := c.leader(c.ids...).id
				if !test.leads {
					id = without(c.ids, id)[0]
				}
				victim.Store(id)
				c.slow(Loopback().Heartbeat/2, c.ids...) // so that the entries span many timeouts
				c.keepsItsLeader(without(c.ids, id)...)
				victim.Store("")
				c.same(c.propose("healed", c.ids...).Index, c.ids...)
			})
		})
	}
}

func (c slowCluster) nodeAt(address string) string {
	for _, id := range c.ids {
		if known, _ := c.network.Resolve(id); known == address {
			return id
		}
	}
	return ""
}
