// Package reach connects this project's gRPC clients to a node and records why a connection fails. gRPC itself
// reduces every connection failure to a string.
//
// Source: golang.org/x/net/http/httpproxy (HTTPS_PROXY, NO_PROXY); RFC 9110 section 9.3.6 (CONNECT).
//
// Invariants:
//   - a name server is queried only for addresses, never for a service configuration;
//   - as in other programs, a proxy named in the environment is used, except for connections to this machine.
package reach

import (
	"context"
	"errors"
	"net"
	"net/url"
	"sync"
	"time"

	"golang.org/x/net/http/httpproxy"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/resolver"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// Path is the route to one node. It is safe for concurrent use.
type Path struct {
	address string
	proxy   *url.URL // nil if no proxy is used

	mu   sync.Mutex
	open int               // number of connections whose other end has answered
	now  *cause.Connection // the step that failed or is pending, while no connection is open
}

// New returns the Path to an address ("host:port"). It fails if HTTPS_PROXY is not a URL.
func New(address string) (*Path, error) {
	via, err := httpproxy.FromEnvironment().ProxyFunc()(&url.URL{Scheme: "https", Host: address})
	return &Path{address: address, proxy: via}, err
}

// Address returns the node's address as it was given.
func (p *Path) Address() string { return p.address }

// DialOptions returns the options that make a gRPC connection use this Path with the given credentials. Each
// connection needs a separate Path.
func (p *Path) DialOptions(security credentials.TransportCredentials) []grpc.DialOption {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if owner, ok := security.(sockets.Named); ok {
			ctx = sockets.WithCaller(ctx, owner.CallerName())
		}
		return p.dial(ctx, address)
	}
	return []grpc.DialOption{
		grpc.WithTransportCredentials(watching{security, p}),
		grpc.WithContextDialer(dial),
		grpc.WithResolvers(naming{p}),
		// A name server that ignores such queries would delay every connection by ten seconds.
		grpc.WithDisableServiceConfig(),
	}
}

// Explain converts a call's error with rpcerror.FromStatus. If the call failed for lack of a connection, Explain
// adds the cause.
func (p *Path) Explain(err error) error {
	err = rpcerror.FromStatus(err)
	var e *rpcerror.Error
	if !errors.As(err, &e) || e.Reason != "" ||
		e.Code != codes.Unavailable && e.Code != codes.DeadlineExceeded && e.Code != codes.Canceled {
		return err
	}
	if why := p.Blocked(); why != nil {
		e.Detail, e.Cause = why.Error(), why
	}
	return err
}

// Blocked returns the reason why there is no connection. It returns nil while there is one, and before the first
// attempt.
func (p *Path) Blocked() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now == nil {
		return nil
	}
	why := *p.now
	return &why
}

// at records that a step has begun (err is nil) or failed. A pending step does not replace the previous failure,
// which is more informative.
func (p *Path) at(step cause.Step, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open > 0 || err == nil && p.now != nil && p.now.Err != nil {
		return
	}
	p.now = &cause.Connection{Address: p.address, Proxy: p.proxy, Step: step, Err: err}
}

// resolved records that the host's name has an address, so a name server is not the cause of a later failure.
func (p *Path) resolved() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now != nil && p.now.Step == cause.Naming {
		p.now = nil
	}
}

// opened records that a connection has responded (1) or was closed (-1).
func (p *Path) opened(change int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open += change
	p.now = nil
}

// naming wraps gRPC's "dns" resolver, which does not distinguish a negative answer from no answer. If there is a
// proxy, the proxy resolves the name.
type naming struct{ path *Path }

func (naming) Scheme() string { return "dns" }

// Build implements resolver.Builder.
func (n naming) Build(target resolver.Target, connection resolver.ClientConn,
	options resolver.BuildOptions) (resolver.Resolver, error) {
	if n.path.proxy != nil {
		return known{}, connection.UpdateState(resolver.State{Addresses: []resolver.Address{{Addr: target.Endpoint()}}})
	}
	n.path.at(cause.Naming, nil)
	return resolver.Get("dns").Build(target, named{connection, n.path}, options)
}

// known is a no-op resolver for an address that is already set.
type known struct{}

func (known) ResolveNow(resolver.ResolveNowOptions) {}
func (known) Close()                                {}

// named records a resolver's results.
type named struct {
	resolver.ClientConn
	path *Path
}

func (n named) UpdateState(s resolver.State) error {
	if len(s.Addresses) == 0 && len(s.Endpoints) == 0 {
		n.path.at(cause.Naming, cause.ErrNoAddress)
	} else {
		n.path.resolved()
	}
	return n.ClientConn.UpdateState(s)
}

func (n named) ReportError(err error) {
	n.path.at(cause.Naming, err)
	n.ClientConn.ReportError(err)
}

// watching records the results of handshakes.
type watching struct {
	credentials.TransportCredentials
	path *Path
}

// ClientHandshake implements credentials.TransportCredentials.
func (w watching) ClientHandshake(ctx context.Context, authority string,
	raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	w.path.at(cause.Shaking, nil)
	secured, info, err := w.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		w.path.at(cause.Shaking, err)
		return nil, nil, err
	}
	w.path.at(cause.Answering, nil)
	return &firstWord{Conn: secured, path: w.path, said: make(chan struct{})}, info, nil
}

// Clone implements credentials.TransportCredentials.
func (w watching) Clone() credentials.TransportCredentials {
	return watching{w.TransportCredentials.Clone(), w.path}
}

// firstWord records whether the node responds after the handshake. gRPC reads from one goroutine, and may close
// from others.
type firstWord struct {
	net.Conn
	path  *Path
	begun bool          // the first read has returned data or an error
	said  chan struct{} // closed when begun is set

	mu            sync.Mutex // guards the fields below
	heard, closed bool
}

func (c *firstWord) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.begun && (n > 0 || err != nil) {
		c.begun = true
		c.first(n > 0, err)
		close(c.said)
	}
	return n, err
}

func (c *firstWord) first(heard bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed && (err == nil || errors.Is(err, net.ErrClosed)): // closed locally; an earlier alert still counts
	case heard:
		c.heard = true
		c.path.opened(1)
	default:
		c.path.at(cause.Answering, err)
	}
}

// lastWord is how long Close waits for the first read of a connection that has received nothing yet. A node that
// refuses a caller sends the reason and closes, and a writer may notice the close before the reader sees the
// reason.
const lastWord = 50 * time.Millisecond

// Close implements net.Conn.
func (c *firstWord) Close() error {
	c.mu.Lock()
	if !c.heard && !c.closed {
		c.mu.Unlock()
		select {
		case <-c.said:
		case <-time.After(lastWord):
		}
		c.mu.Lock()
	}
	if c.heard && !c.closed {
		c.path.opened(-1)
	}
	c.closed = true
	c.mu.Unlock()
	return c.Conn.Close()
}
