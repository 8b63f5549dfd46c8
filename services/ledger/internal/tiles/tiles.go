// Package tiles serves the certified log as static resources over HTTP, so that third-party clients can read,
// mirror, witness and check it.
//
// Source: C2SP tlog-tiles (https://c2sp.org/tlog-tiles), C2SP tlog-checkpoint,
// RFC 6962 section 2.1, RFC 9110 and 9111 for methods and caching;
// architecture, rules B1 and C3.
//
//	/checkpoint                      the newest certificate: log signature and a quorum of cosignatures
//	/tile/<L>/<N>[.p/<W>]            hashes of one tile
//	/tile/entries/<N>[.p/<W>]        an entry bundle: a tile's leaves, each prefixed with its length in two bytes
//
// Invariants:
//   - Nothing at or above the certified size is served (C3).
//   - Each resource has exactly one path. Every other path, and any path with a query, gets 404.
//   - Before a tile is served, its hashes are checked against the certified root. Before a bundle is served, each
//     leaf is checked against its hash in such a tile. A mismatch means that this replica's disk is damaged, and
//     stops all its service.
//   - A tile's bytes never change, so it may be cached indefinitely. An error must not be cached, because the tile
//     may exist a moment later.
//   - Hash tiles and checkpoints are public. Entry bundles cannot omit entries, so if some measurements are
//     restricted, entry bundles are served only to observers, who present their TLS key.
//   - The server is read-only: it accepts GET and HEAD, and keeps nothing from a request. Connections, concurrent
//     requests, header bytes and the bytes that wait for slow readers are bounded.
//
// A partial tile is served at every width up to the certified one, even after the tile has become full. The
// specification requires only the widths of published sizes and lets a log forget them, but here they are all
// prefixes of the same hashes.
package tiles

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/netutil"

	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// Limits of the server. A read takes milliseconds, so any longer time is spent on the client's connection.
const (
	maxConnections  = 512
	maxHeaderBytes  = 8 << 10
	maxStreams      = 32 // concurrent streams per HTTP/2 connection
	headerTimeout   = 5 * time.Second
	requestTimeout  = 10 * time.Second
	responseTimeout = 60 * time.Second // enough for the largest bundle, 15 MB, at 2 Mbit/s
	idleTimeout     = 60 * time.Second
	stopTimeout     = time.Second
)

// Config holds the dependencies of the tile server.
type Config struct {
	Store *storage.Store
	// Newest returns the newest certificate in the form that verifiers accept, or an error while there is none.
	Newest func() (*tlog.Certificate, error)
	// Guard runs a read, unless damage was found before. Damage that the read finds stops the replica.
	Guard func(ctx context.Context, read func(context.Context) error) error
	// Entries authorises a request for an entry bundle: it returns an error if the client may not read leaves. The
	// connection state is nil on plain HTTP. A nil Entries admits every client.
	Entries func(*tls.ConnectionState) error
	// TLS is nil for plain HTTP, which is possible because the content is self-authenticating.
	TLS *tls.Config
	Log *slog.Logger
}

// Server serves tiles. Create it with Listen, then Run it once.
type Server struct {
	config   Config
	listener net.Listener
	http     *http.Server
}

// Listen binds an address of the form host:port. Port 0 picks a free port.
func Listen(address string, c Config) (*Server, error) {
	listener, err := sockets.Listen(net.ListenConfig{}, address)
	if err != nil {
		return nil, fmt.Errorf("tiles: %w", err)
	}
	return &Server{config: c, listener: netutil.LimitListener(listener, maxConnections), http: &http.Server{
		Handler: Handler(c), TLSConfig: c.TLS, MaxHeaderBytes: maxHeaderBytes,
		ReadHeaderTimeout: headerTimeout, ReadTimeout: requestTimeout, WriteTimeout: responseTimeout,
		IdleTimeout: idleTimeout,
		HTTP2:       &http.HTTP2Config{MaxConcurrentStreams: maxStreams},
		// A client's malformed request is not a problem of this node.
		ErrorLog: slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug),
	}}, nil
}

// Addr returns the address that the server listens on.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Close releases the address of a server that never ran.
func (s *Server) Close() error { return s.listener.Close() }

// Run serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	served := make(chan error, 1)
	go func() {
		if s.config.TLS != nil {
			served <- s.http.ServeTLS(s.listener, "", "") // the certificate is in the configuration
			return
		}
		served <- s.http.Serve(s.listener)
	}()
	select {
	case err := <-served:
		return fmt.Errorf("tiles: %w", err)
	case <-ctx.Done():
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if err := s.http.Shutdown(stopping); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return errors.Join(err, s.http.Close())
	}
	_ = s.http.Close() // clients still reading after the grace period only lose their connection
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("tiles: %w", err)
	}
	return ctx.Err()
}
