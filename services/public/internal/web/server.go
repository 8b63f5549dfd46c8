// Package web is the HTTP server of lacre-public. It serves the pages and the API that they call.
//
// Source: RFC 9110 (HTTP), RFC 9111 (caching), Content Security Policy Level 3.
//
// Invariants:
//   - The server only reads. It has no key, so replicas treat it like any anonymous client.
//   - No page can load from, or send to, another host. No page can be framed or sets a cookie.
//   - Visitors' addresses and notice codes are never logged or stored.
//   - An answer that reads the ledger states the time of a verified certificate for what was read.
//   - Regardless of the number of visitors, the replicas receive few concurrent calls, and a query is not repeated
//     while its response is cached. Parameters that a route does not use make no difference.
package web

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/public/page"
	"github.com/lacre-metrology/lacre/services/public/pages"
)

// Options configures a Server.
type Options struct {
	Ledger *follower.Follower // the certified statements, and the replicas to ask
	Daily  fs.FS              // the daily files; nil means none
	// Witnesses is the feeder's public directory, with "checkpoint", "witnesses" and "timestamps". It may be nil.
	Witnesses fs.FS
	Verifier  fs.FS                // has the files of package page; nil means the built-in ones
	Metrics   *prometheus.Registry // nil means none
	Logger    *slog.Logger         // nil means slog.Default()
	// BehindProxy means that every request comes from a reverse proxy, which may name the visitor in X-Forwarded-For.
	BehindProxy bool
	// Module returns the bytes of a module. It is called only for modules that are approved and public.
	Module func(context.Context, digest.Digest) ([]byte, error)
}

// Server is the http.Handler for the web site. Create one with New.
type Server struct {
	log    *slog.Logger
	ledger *follower.Follower
	daily  fs.FS
	module func(context.Context, digest.Digest) ([]byte, error)

	witnessFiles fs.FS // nil means none
	verifier     fs.FS
	behindProxy  bool

	calls   *calls
	fresh   *fresh
	visits  *visits
	counted *counted
	network *view.Followed
	polls   polls
	inside  http.Handler

	directory  directory
	reveals    reveals
	tracker    objections.Tracker
	siteReads  chan struct{} // a semaphore with one slot, because grouping by site takes memory for every meter
	trendReads chan struct{} // a semaphore with maxTrendReads slots
}

// Probe takes and releases the locks of the visitors' limits and of the cache of responses.
func (s *Server) Probe() {
	s.fresh.find("")
	s.visits.mu.Lock()
	defer s.visits.mu.Unlock() //nolint:gocritic // obtaining the lock is the probe.
}

// New returns a Server. It does not contact any replica.
func New(options Options) (*Server, error) {
	s := &Server{log: cmp.Or(options.Logger, slog.Default()), ledger: options.Ledger, daily: options.Daily,
		witnessFiles: options.Witnesses, behindProxy: options.BehindProxy, calls: newCalls(), module: options.Module,
		fresh: newFresh(), visits: newVisits(), counted: newCounted(options.Metrics),
		directory: directory{sem: make(chan struct{}, 1)}, siteReads: make(chan struct{}, 1),
		trendReads: make(chan struct{}, maxTrendReads), reveals: reveals{sem: make(chan struct{}, 1)}}
	if s.ledger != nil { // tests of the HTTP layer have none
		s.network = view.Follow(s.ledger, nil)
	}
	if s.verifier = options.Verifier; s.verifier == nil {
		s.verifier = page.Files
	}
	mux := http.NewServeMux()
	if err := s.routes(mux, pages.Files); err != nil {
		return nil, err
	}
	s.inside = mux
	return s, nil
}

// policy is the Content-Security-Policy. It allows only resources from this server, and WebAssembly.
const policy = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src 'self' data:; " +
	"connect-src 'self'; worker-src 'self' blob:; form-action 'none'; frame-ancestors 'none'; base-uri 'none'"

// headers are set on every response.
var headers = map[string]string{
	"Content-Security-Policy":      policy,
	"X-Content-Type-Options":       "nosniff",
	"Referrer-Policy":              "no-referrer",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Permissions-Policy":           "camera=(), geolocation=(), microphone=()",
	"X-Robots-Tag":                 "noarchive",
}

const maxBodyBytes = 64 << 10 // limit for a request body; files are never uploaded

// ServeHTTP answers one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for name, value := range headers {
		w.Header().Set(name, value)
	}
	leave, welcome := s.visits.enter(visitor(r, s.behindProxy))
	if !welcome {
		s.counted.turnedAway.Inc()
		w.Header().Set("Retry-After", "5")
		http.Error(w, "too many concurrent requests; try again in a few seconds", http.StatusTooManyRequests)
		return
	}
	defer leave()
	if r.Method == http.MethodGet && escapedLink.MatchString(r.URL.RequestURI()) {
		serveEscapedLink(w, r) // before the mux, whose redirects would repeat the path
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
	s.inside.ServeHTTP(w, r)
}

// routes sets up every path. Each area of the API has its own file.
func (s *Server) routes(mux *http.ServeMux, files fs.FS) error {
	static, err := newStatic(files)
	if err != nil {
		return fmt.Errorf("pages: %w", err)
	}
	mux.Handle("GET /", static)
	for _, add := range []func(*http.ServeMux){s.routesLedger, s.routesMeters, s.routesTrust, s.routesBundle,
		s.routesCurrent, s.routesStation, s.routesVerifier, s.routesDaily, s.routesTrends, s.routesOpenAPI,
		s.routesTimestamps, s.routesModule} {
		add(mux)
	}
	return nil
}
