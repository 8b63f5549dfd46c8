package feeder

import (
	"context"
	"crypto"
	"net/url"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/replica"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stamper"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Stamping is the configuration of a Feeder's time stamps.
type Stamping struct {
	URLs        []*url.URL             // of 1 to 8 authorities (RFC 3161 over HTTP); a password in one is never shown
	Authorities *timestamp.Authorities // a response is kept only if these accept it
	Hash        crypto.Hash            // default: SHA-256
	Every       time.Duration          // one stamp is made in each such period; default: each day in UTC
}

// Stamped is the state of the time stamps after a round.
type Stamped struct {
	Count int       `json:"count"`         // number of stamps in the folder
	Size  uint64    `json:"size"`          // number of records in the newest stamp's checkpoint
	Date  time.Time `json:"date,omitzero"` // of the newest stamp
	// Problems lists the authorities that failed when they were last asked, and any failure to write the files.
	Problems []string `json:"problems,omitempty"`
}

// stampsPath returns the path of the feeder's folder of time stamps.
func (f *Feeder) stampsPath() string { return filepath.Join(f.Dir, PublicDir, TimestampsDir) }

// stamperConfig returns the part of the feeder's current configuration that the stamper needs.
func (f *Feeder) stamperConfig() stamper.Config {
	config := stamper.Config{
		URLs:        f.Stamping.URLs,
		Authorities: f.Stamping.Authorities,
		Hash:        f.Stamping.Hash,
		Every:       f.Stamping.Every,
		Trust:       f.Trust,
		HTTP:        f.HTTP,
		Log:         f.Log,
	}
	for _, r := range f.Replicas {
		config.Replicas = append(config.Replicas, replica.Replica(r))
	}
	return config
}

// stamp runs the stamper's part of a round. text is the text of certificate, with any witnesses' cosignatures.
func (f *Feeder) stamp(ctx context.Context, certificate *tlog.Certificate, text []byte) *Stamped {
	f.stamps.Config = f.stamperConfig() // the trust bundle may have gained an epoch in this round
	return (*Stamped)(f.stamps.Stamp(ctx, certificate, text))
}
