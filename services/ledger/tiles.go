package ledger

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/services/ledger/internal/tiles"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// openTiles binds the public HTTP server, if one is configured.
func (s *servers) openTiles(c replica.Tiles, l *localLedger) (err error) {
	if c.Listen == "" {
		return nil
	}
	config := s.tilesConfig(l)
	if c.Certificate != "" {
		files := &certificateFiles{certificate: c.Certificate, key: c.Key, log: l.log}
		if _, err := files.get(nil); err != nil {
			return fmt.Errorf("tiles: %w", err)
		}
		config.TLS = s.tilesTLS(files)
	}
	s.tiles, err = tiles.Listen(c.Listen, config)
	return err
}

func (s *servers) tilesConfig(l *localLedger) tiles.Config {
	entries := func(connection *tls.ConnectionState) error { return s.mayReadEntries(l.registry, connection) }
	return tiles.Config{
		Store: l.store, Newest: s.api.NewestCertificate, Guard: s.api.Guard, Entries: entries, Log: l.log,
	}
}

// tilesTLS requests a client certificate only if the network restricts reading, because a browser would prompt its
// user to choose one.
func (s *servers) tilesTLS(files *certificateFiles) *tls.Config {
	open := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: files.get}
	asking := open.Clone()
	asking.ClientAuth = tls.RequestClientCert // the registry, not a CA, identifies the key's holder (rule N1)
	open.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if s.api.Restricted() {
			return asking, nil
		}
		return nil, nil //nolint:nilnil // nil tells crypto/tls to keep the original configuration.
	}
	return open
}

// mayReadEntries returns an error if the caller may not read the ledger's leaves.
func (s *servers) mayReadEntries(known identity.Registry, connection *tls.ConnectionState) error {
	var key identity.SPKI
	shown := false
	if connection != nil {
		key, shown = identity.PeerSPKI(*connection)
	}
	return s.api.Entries(known, key, shown)
}

// certificateFiles is a certificate that is reloaded when its file changes, so that a renewal needs no restart. It
// is safe for concurrent use.
type certificateFiles struct {
	certificate, key string
	log              *slog.Logger

	mu     sync.Mutex
	loaded *tls.Certificate
	at     time.Time // modification time of the loaded file
}

func (f *certificateFiles) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := os.Stat(f.certificate)
	if err == nil && f.loaded != nil && info.ModTime().Equal(f.at) {
		return f.loaded, nil
	}
	if err == nil {
		var fresh tls.Certificate
		if fresh, err = keyfile.ReadKeyPair(f.certificate, f.key); err == nil {
			f.loaded, f.at = &fresh, info.ModTime()
			return f.loaded, nil
		}
	}
	if f.loaded == nil {
		return nil, err
	}
	f.log.Warn("the renewed certificate of the tiles cannot be read; the old one stays in use",
		"file", f.certificate, "error", err)
	return f.loaded, nil
}
