// Package admin serves a node's HTTP port for operators: metrics, profiles, health and version.
//
// Source: Prometheus exposition formats; runtime/pprof; RFC 9110, section 15 (status codes); the Kubernetes API health
// end points, whose names /livez and /readyz it takes.
//
//	/metrics         Prometheus; the names are in docs/reference/metrics.md
//	/debug/pprof/    CPU, heap, goroutine and other profiles, and execution traces
//	/livez           200 unless a part of the service has not answered its probe for a minute (live.go)
//	/readyz          200 while every gRPC service of the node is serving and it lacks nothing (platform/rpcserver,
//	                 lacks.go), otherwise 503; the body names each, and says why
//	/version         JSON: service, node, version, Go version, versions of formats
//	other paths      what the service brings: a replica gives its backup
//
// Invariants:
//   - the port is read-only: every handler accepts only GET and HEAD;
//   - it is plain HTTP without authentication, so it listens on loopback unless the configuration sets public. A
//     loopback port answers only requests addressed to loopback, which defeats DNS rebinding from a browser;
//   - it exposes no secrets: keys are never in metrics, and profiles do not include the contents of memory;
//   - stopping does not wait for a profile in progress.
package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"runtime"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/version"
)

// Config holds the operator's settings. The zero value disables the port.
type Config struct {
	Listen string `yaml:"listen" doc:"host:port of metrics, profiles and health over plain HTTP, on loopback; empty means none"`
	Public bool   `yaml:"public" doc:"true allows a non-loopback address; callers are not authenticated, so protect it with a firewall"`
}

// Validate reports every invalid field.
func (c Config) Validate() error {
	if c.Listen == "" {
		return nil
	}
	if err := config.CheckListen(c.Listen); err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	if !c.Public && !loopback(host) {
		return fmt.Errorf(
			"listen: %q is not a loopback address; anyone who reaches the port can read profiles and metrics, so use 127.0.0.1 or set public: true", c.Listen)
	}
	return nil
}

// loopback reports whether a host is localhost or a loopback address. It does not resolve names.
func loopback(host string) bool {
	if host == "localhost" {
		return true
	}
	address, err := netip.ParseAddr(host)
	return err == nil && address.IsLoopback()
}

const (
	readTimeout    = 5 * time.Second
	writeTimeout   = 30 * time.Second // net/http/pprof adds the seconds that a profile takes
	maxProfileTime = 2 * time.Minute
	idleTimeout    = time.Minute
	maxHeaderBytes = 16 << 10
	stopTimeout    = 2 * time.Second
)

// Options holds the settings that the program supplies.
type Options struct {
	Service  string                  // "ledger", "compute", ...
	NodeID   string                  // as registered
	Formats  map[string]int          // version of each format that this build reads and writes
	Registry *prometheus.Registry    // required
	Ready    func() map[string]bool  // reports readiness by service name; nil means always ready
	Why      func() []string         // human-readable reasons for not being ready; nil if none are known
	Handlers map[string]http.Handler // the service's own handlers, by path; must be read-only
	Logger   *slog.Logger            // nil means slog.Default()

	// Probes holds a function for each part of the service whose hang a restart cures, by the part's name. A probe
	// takes the locks that the part needs for its work. It must never wait for another machine or for a write to disk.
	Probes map[string]func()
}

// Version is the response of /version.
type Version struct {
	Service string         `json:"service"`
	Node    string         `json:"node"`
	Version string         `json:"version"`
	Go      string         `json:"go"`
	Formats map[string]int `json:"formats,omitempty"`
}

// Server serves the admin port. Create it with New, then call Run.
type Server struct {
	options  Options
	public   bool
	listener net.Listener // nil when the configuration names no address
	http     *http.Server
	live     *liveness
}

// New returns a server that is already listening, so that Addr is known before Run. Call Close if Run is never
// called.
func New(config Config, options Options) (*Server, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("admin: %w", err)
	}
	if options.Registry == nil {
		return nil, errors.New("admin: no metrics registry")
	}
	options.Logger = cmp.Or(options.Logger, slog.Default())
	s := &Server{options: options, public: config.Public, live: newLiveness(options.Probes, options.Logger)}
	s.http = &http.Server{
		Handler: s.guard(s.routes()), ReadTimeout: readTimeout, ReadHeaderTimeout: readTimeout,
		WriteTimeout: writeTimeout,
		IdleTimeout:  idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		ErrorLog: slog.NewLogLogger(options.Logger.Handler(), slog.LevelWarn),
	}
	if config.Listen == "" {
		return s, nil
	}
	var err error
	if s.listener, err = sockets.Listen(net.ListenConfig{}, config.Listen); err != nil {
		return nil, fmt.Errorf("admin: %w", err)
	}
	return s, nil
}

// Addr returns the listening address, or nil if the port is disabled.
func (s *Server) Addr() net.Addr {
	if s.listener == nil {
		return nil
	}
	return s.listener.Addr()
}

// Close releases the port of a server that was never run.
func (s *Server) Close() error {
	if s.listener == nil {
		return nil
	}
	if err := s.listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// Run serves until ctx is cancelled, then ends the requests in flight, profiles included, and returns nil.
func (s *Server) Run(ctx context.Context) error {
	if s.listener == nil {
		<-ctx.Done()
		return nil
	}
	s.http.BaseContext = func(net.Listener) context.Context { return ctx } // a profile ends with the node
	s.options.Logger.InfoContext(ctx, "admin port", "address", s.Addr().String())
	probing, stopProbing := context.WithCancel(ctx)
	defer stopProbing()
	go s.live.run(probing)
	served := make(chan error, 1)
	go func() { served <- s.http.Serve(s.listener) }()
	select {
	case err := <-served:
		return fmt.Errorf("admin: %w", err)
	case <-ctx.Done():
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	err := s.http.Shutdown(stopping)
	if err != nil {
		err = s.http.Close()
	}
	// Wait for Serve to return, which frees the port even if Shutdown ran before Serve started.
	if ended := <-served; !errors.Is(ended, http.ErrServerClosed) {
		err = errors.Join(err, ended)
	}
	return err
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", s.metrics())
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	mux.Handle("/livez", s.live)
	mux.HandleFunc("/readyz", s.ready)
	mux.HandleFunc("/version", s.version)
	for path, handler := range s.options.Handlers {
		mux.Handle(path, handler)
	}
	return mux
}

// guard refuses methods other than GET and HEAD, profiles that would take too long and, on a loopback port,
// requests addressed to another host.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, r.Method+" is not allowed; use GET or HEAD", http.StatusMethodNotAllowed)
			return
		}
		if host := hostOf(r.Host); !s.public && !loopback(host) {
			http.Error(w, fmt.Sprintf("host %q is not a loopback address", host), http.StatusMisdirectedRequest)
			return
		}
		if text := r.URL.Query().Get("seconds"); text != "" {
			if seconds, err := strconv.ParseFloat(text, 64); err != nil ||
				!(seconds > 0 && seconds <= maxProfileTime.Seconds()) {
				http.Error(w,
					fmt.Sprintf("seconds=%s must be above 0 and at most %.0f", text, maxProfileTime.Seconds()),
					http.StatusBadRequest)
				return
			}
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// hostOf removes the port from a Host header.
func hostOf(header string) string {
	if host, _, err := net.SplitHostPort(header); err == nil {
		return host
	}
	return header
}

func (s *Server) ready(w http.ResponseWriter, _ *http.Request) {
	status, services := http.StatusOK, map[string]bool{}
	if s.options.Ready != nil {
		services = s.options.Ready()
	}
	for _, serving := range services {
		if !serving {
			status = http.StatusServiceUnavailable
		}
	}
	body := map[string]any{"ready": status == http.StatusOK, "services": services}
	if s.options.Why != nil && status != http.StatusOK {
		if why := s.options.Why(); len(why) > 0 {
			body["why"] = why
		}
	}
	answer(w, status, body)
}

func (s *Server) version(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK,
		Version{Service: s.options.Service, Node: s.options.NodeID, Version: version.String(), Go: runtime.Version(),
			Formats: s.options.Formats})
}

func answer(w http.ResponseWriter, status int, body any) {
	text, err := json.Marshal(body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(text, '\n')) // an error means that the caller has disconnected
}
