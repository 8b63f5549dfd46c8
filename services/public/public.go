// Package public implements a network's web site for citizens, journalists and authorities. It shows the
// information that any replica makes public, and gives browsers what they need to verify it themselves.
//
// Source: the paper, section VI (public surveillance); docs/architecture.md, "Who may read what".
//
// Invariants:
//   - The site has no key of the network and needs no trust: anyone can run one, against any replica.
//   - It changes nothing on the ledger.
package public

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/reading/modulefetch"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/services/public/internal/onefile"
	"github.com/lacre-metrology/lacre/services/public/internal/web"
	"github.com/lacre-metrology/lacre/services/public/page"
)

// Config is the configuration of the web site.
type Config struct {
	Server Server          `yaml:"server" doc:"the HTTP server"`
	Ledger follower.Config `yaml:"ledger" doc:"the ledger to show"`
	Daily  string          `yaml:"daily" doc:"directory of the daily files that lacre daily writes, for the statistics; empty: none"`
	// Witnesses is a directory rather than a URL, because the site contacts only the network's nodes.
	Witnesses string       `yaml:"witnesses" doc:"the feeder's public directory, with its checkpoint and time stamps; empty: none"`
	Verifier  string       `yaml:"verifier" doc:"directory with another build of the in-browser verifier, for development; empty: the built-in one"`
	Admin     admin.Config `yaml:"admin" doc:"metrics, profiles, health and version over HTTP, for the operator"`

	Endorsers []Endorser `yaml:"endorsers,omitempty" doc:"endorsers that supply public modules for the check page"`
}

// Server configures the HTTP server that serves the pages.
type Server struct {
	Listen         string `yaml:"listen" doc:"host:port to listen on; port 0 picks a free one"`
	TLSCertificate string `yaml:"tls_certificate" doc:"file of a certificate chain (PEM) for the site's host name; empty: plain HTTP, on loopback or behind a reverse proxy"`
	TLSKey         string `yaml:"tls_key" doc:"file of the certificate's key (PEM)"`
	BehindProxy    bool   `yaml:"behind_proxy" doc:"true if all requests come from a reverse proxy that terminates TLS: allows plain HTTP on any address, and limits visitors by X-Forwarded-For"`
}

// About describes the program that reads this configuration.
func (*Config) About() string {
	return `Serves a network's web site: public pages for checking a measurement and for viewing meters,
statistics and the ledger. It needs no key and no registration, only the address of a replica.`
}

// Validate reports every invalid field.
func (c Server) Validate() error {
	var failures []error
	if err := config.CheckListen(c.Listen); err != nil {
		failures = append(failures, fmt.Errorf("listen: %w", err))
	}
	if (c.TLSCertificate == "") != (c.TLSKey == "") {
		failures = append(failures, errors.New("tls_certificate, tls_key: set both or neither"))
	}
	if c.TLSKey == "" && !c.BehindProxy && !onLoopback(c.Listen) {
		failures = append(failures, fmt.Errorf("listen: %q is reachable from other machines, and plain HTTP can be altered "+
			"in transit: set tls_certificate and tls_key, or set behind_proxy: true if a reverse proxy terminates TLS",
			c.Listen))
	}
	return errors.Join(failures...)
}

// Certificate reads the TLS certificate and its key. It returns nil if the pages are served over plain HTTP.
func (c Server) Certificate() (*tls.Certificate, error) {
	if c.TLSKey == "" {
		return nil, nil
	}
	certificate, err := keyfile.ReadKeyPair(c.TLSCertificate, c.TLSKey)
	if err != nil {
		return nil, fmt.Errorf("tls_certificate, tls_key: %w", err)
	}
	return &certificate, nil
}

func onLoopback(listen string) bool {
	host, _, err := net.SplitHostPort(listen)
	if err != nil || host == "localhost" {
		return true // config.CheckListen reports a malformed address
	}
	address, err := netip.ParseAddr(host)
	return err == nil && address.IsLoopback()
}

// Service is the web site. Create it with New, then either call Run once or call Close.
type Service struct {
	log      *slog.Logger
	follower *follower.Follower
	listener net.Listener
	http     *http.Server
	admin    *admin.Server
	ready    atomic.Bool // the follower has caught up with the ledger

	certificate atomic.Pointer[tls.Certificate] // nil for plain HTTP
	modules     atomic.Pointer[modulefetch.Cache]
}

const (
	readTimeout    = 10 * time.Second
	writeTimeout   = 2 * time.Minute // package web extends it while a download makes progress
	idleTimeout    = time.Minute
	maxHeaderBytes = 16 << 10
	stopTimeout    = 5 * time.Second
)

// New creates the service and opens its ports. Call Run to start serving.
func New(c Config, log *slog.Logger) (_ *Service, err error) {
	if err := config.Validate(&c); err != nil {
		return nil, err
	}
	s := &Service{log: log}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	if s.follower, err = follower.New(c.Ledger, nil, log); err != nil {
		return nil, err
	}
	s.follower.FetchOnDemand()
	metrics := admin.NewRegistry()
	metrics.MustRegister(s.follower.Gauges())
	s.setEndorsers(c.Endorsers)
	site, err := web.New(web.Options{Ledger: s.follower, Daily: directory(c.Daily), BehindProxy: c.Server.BehindProxy,
		Witnesses: directory(c.Witnesses), Verifier: directory(c.Verifier), Metrics: metrics, Logger: log,
		Module: s.module})
	if err != nil {
		return nil, err
	}
	s.http = &http.Server{
		Handler: site, ReadTimeout: readTimeout, ReadHeaderTimeout: readTimeout, WriteTimeout: writeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		// discarded, because the log would contain visitors' addresses
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}
	certificate, err := c.Server.Certificate()
	if err != nil {
		return nil, err
	}
	s.certificate.Store(certificate)
	if certificate != nil {
		s.http.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12,
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.certificate.Load(), nil }}
	}
	if s.listener, err = net.Listen("tcp", c.Server.Listen); err != nil { //nolint:noctx // it does not block.
		return nil, fmt.Errorf("listen: %w", err)
	}
	s.admin, err = admin.New(c.Admin, admin.Options{Service: "public", Registry: metrics, Logger: log,
		Ready: func() map[string]bool { return map[string]bool{"ledger": s.ready.Load()} }, Why: s.follower.Problems,
		Probes: map[string]func(){"register": s.follower.Probe, "pages": site.Probe}})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// directory returns the file system at path, whose files need not exist yet. It returns nil for an empty path.
func directory(path string) fs.FS {
	if path == "" {
		return nil
	}
	return os.DirFS(path)
}

// Reload applies the replicas, endorsers and TLS certificate of a changed configuration, without interrupting
// service. If it returns an error, nothing has changed.
func (s *Service) Reload(c Config) error {
	if err := config.Validate(&c); err != nil {
		return err
	}
	certificate, err := c.Server.Certificate()
	if err != nil {
		return err
	}
	if (certificate == nil) != (s.certificate.Load() == nil) {
		return errors.New("tls_certificate, tls_key: changing between HTTP and HTTPS needs a restart")
	}
	if err := s.follower.SetReplicas(c.Ledger.Replicas); err != nil {
		return err
	}
	s.certificate.Store(certificate)
	s.setEndorsers(c.Endorsers)
	return nil
}

// Addr returns the address on which the pages are served.
func (s *Service) Addr() net.Addr { return s.listener.Addr() }

// AdminAddr returns the address of the admin port, or nil if there is none.
func (s *Service) AdminAddr() net.Addr { return s.admin.Addr() }

// Close releases the resources that New opened. Use it only for a service that is never run.
func (s *Service) Close() error {
	var failures []error
	if s.admin != nil {
		failures = append(failures, s.admin.Close())
	}
	if s.listener != nil {
		failures = append(failures, s.listener.Close())
	}
	return errors.Join(append(failures, s.disconnect())...)
}

// disconnect closes the connections to replicas.
func (s *Service) disconnect() error {
	if s.follower == nil {
		return nil
	}
	return s.follower.Close()
}

// Run serves until ctx ends.
func (s *Service) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, s.disconnect()) }()
	run := lifecycle.Runner{Logger: s.log}
	run.Add("admin", s.admin) // the first to start is the last to stop
	run.AddFunc("follower", s.follower.Run)
	run.AddFunc("readiness", func(ctx context.Context) error {
		return s.follower.ReportReadiness(ctx, s.ready.Store)
	})
	run.AddFunc("pages", s.serve)
	return run.Run(ctx)
}

func (s *Service) serve(ctx context.Context) error {
	s.log.InfoContext(ctx, "serving the pages", "address", s.Addr().String(), "tls", s.http.TLSConfig != nil)
	served := make(chan error, 1)
	go func() {
		if s.http.TLSConfig != nil {
			served <- s.http.ServeTLS(s.listener, "", "")
			return
		}
		served <- s.http.Serve(s.listener)
	}()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if err := s.http.Shutdown(stopping); err != nil {
		return s.http.Close()
	}
	return nil
}

// CheckPage returns the measurement-checking page as a single HTML file. The page verifies against the given trust
// bundle.
func CheckPage(certifiers *trust.Bundle) ([]byte, error) {
	return onefile.Check(page.Files, certifiers.Bytes())
}
