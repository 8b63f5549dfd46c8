package rpcclient

import (
	"context"
	"encoding/hex"
	"net"
	"sync"

	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/platform/identity"
)

// renewing closes connections when the client's key changes, because the old key no longer identifies this node.
// gRPC then reconnects and retries the calls in flight.
type renewing struct {
	credentials.TransportCredentials
	node *identity.Node
}

// CallerName implements sockets.Named.
func (r renewing) CallerName() string {
	key := r.node.SPKI()
	return hex.EncodeToString(key[:])
}

// ClientHandshake implements credentials.TransportCredentials.
func (r renewing) ClientHandshake(ctx context.Context, authority string,
	raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	changed := r.node.Changed() // before the handshake, to catch a change during it
	conn, info, err := r.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		return nil, nil, err
	}
	watched := &watchedConn{Conn: conn, closed: make(chan struct{})}
	go func() {
		select {
		case <-changed:
			_ = watched.Close() // the transport notices
		case <-watched.closed:
		}
	}()
	return watched, info, nil
}

// Clone implements credentials.TransportCredentials.
func (r renewing) Clone() credentials.TransportCredentials {
	return renewing{r.TransportCredentials.Clone(), r.node}
}

// watchedConn is a connection that signals when it is closed.
type watchedConn struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

func (c *watchedConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}
