package base

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// AuthoritiesFlag declares --authorities.
func AuthoritiesFlag(f *pflag.FlagSet, file *string) {
	f.StringVar(file, "authorities", "", "`file` with the certificates of the time-stamping authorities that you trust")
}

// ReadAuthorities reads the file given by --authorities.
func ReadAuthorities(file string) (*timestamp.Authorities, error) {
	content, err := userfile.Read(file, timestamp.MaxAuthoritiesBytes)
	if err != nil {
		return nil, fmt.Errorf("--authorities: %w", err)
	}
	authorities, err := timestamp.ParseAuthorities(content)
	if err != nil {
		return nil, fmt.Errorf("--authorities %s: %w", file, err)
	}
	return authorities, nil
}

// TimestampsFlag declares --timestamps.
func TimestampsFlag(f *pflag.FlagSet, location *string) {
	f.StringVar(location, "timestamps", "",
		"`URL` of the network's web site, or a folder of time stamps (default: the feeder's in the network directory)")
}

// Timestamps opens the time stamps at the location given by --timestamps, or else those of the feeder in the network
// directory. It returns nil if there is neither.
func (t *Target) Timestamps(ctx context.Context, location string) (*feeder.Timestamps, error) {
	if location == "" {
		network, err := t.Network()
		if network == nil {
			return nil, err
		}
		location = filepath.Join(network.Dir, "feeder", feeder.PublicDir, feeder.TimestampsDir)
		if _, err := os.Stat(location); err != nil {
			return nil, nil //nolint:nilerr // this machine runs no feeder that the user can read.
		}
	}
	return feeder.OpenTimestamps(ctx, location)
}
