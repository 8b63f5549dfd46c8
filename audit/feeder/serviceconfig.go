package feeder

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/internal/settings/tsaconfig"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// ServiceConfig is the configuration file of "lacre witness feed". A file with neither witnesses nor time stamps is
// valid, because "lacre init" cannot choose them, but the feeder does not start with it alone.
type ServiceConfig struct {
	Dir        string          `yaml:"dir" doc:"the feeder's directory; it publishes in the folder public there"`
	Trust      string          `yaml:"trust" doc:"file of the network's trust bundle; later configurations are verified from it"`
	Ledger     follower.Config `yaml:"ledger" doc:"the ledger whose checkpoints are cosigned and time-stamped"`
	Witnesses  WitnessConfig   `yaml:"witnesses" doc:"the witnesses that cosign checkpoints; all empty: none"`
	Timestamps TimestampConfig `yaml:"timestamps" doc:"the time-stamping authorities; all empty: none"`
	Every      time.Duration   `yaml:"every" doc:"how often to ask the replicas and the witnesses; 0 means 1m"`
	Listen     string          `yaml:"listen" doc:"host:port on which to serve the folder public and the metrics of time stamps, over plain HTTP; empty means none"`
	Admin      admin.Config    `yaml:"admin" doc:"metrics, profiles, health and version over HTTP, for the operator"`
}

// WitnessConfig names the witnesses and the feeder's key.
type WitnessConfig struct {
	Policy         string `yaml:"policy" doc:"file that names the feeder's key and the witnesses (C2SP tlog-policy)"`
	Key            string `yaml:"key" doc:"file of the feeder's key, Ed25519"`
	PassphraseFile string `yaml:"passphrase_file" doc:"file with the passphrase of an encrypted key"`
	Signer         string `yaml:"signer" doc:"instead of key: command line of an external signer, such as for an HSM"`
}

// TimestampConfig names the time-stamping authorities.
type TimestampConfig struct {
	URLs        []string      `yaml:"urls" doc:"URLs of the authorities (RFC 3161), without passwords"`
	URLFile     string        `yaml:"url_file" doc:"private file with one more URL per line, for URLs with a password"`
	Authorities string        `yaml:"authorities" doc:"file of the authorities' root certificates (PEM)"`
	Hash        string        `yaml:"hash" doc:"sha256, sha384 or sha512; empty means sha256"`
	Every       time.Duration `yaml:"every" doc:"how often to obtain a time stamp; 0 means daily"`
}

// Validate reports every invalid field.
func (c *ServiceConfig) Validate() error {
	var failures []error
	if c.Dir == "" {
		failures = append(failures, errors.New("dir: missing; give the feeder's directory, such as "+config.Here))
	}
	if c.Trust == "" {
		failures = append(failures, errors.New("trust: missing; give the file of the network's trust bundle"))
	}
	if c.Listen != "" {
		if err := config.CheckListen(c.Listen); err != nil {
			failures = append(failures, fmt.Errorf("listen: %w", err))
		}
	}
	return errors.Join(append(failures, checkEvery(c.Every))...)
}

func checkEvery(every time.Duration) error {
	if every != 0 && every < time.Second {
		return fmt.Errorf("every: %s is too short, want at least 1s", every)
	}
	return nil
}

// Enabled reports whether any setting asks for witnesses.
func (c WitnessConfig) Enabled() bool { return c.Policy != "" || c.Key != "" || c.Signer != "" }

// Validate reports every invalid field.
func (c WitnessConfig) Validate() error {
	if !c.Enabled() {
		return nil
	}
	var failures []error
	if c.Policy == "" {
		failures = append(failures, errors.New("policy: missing; give the file that names the witnesses"))
	}
	if (c.Key == "") == (c.Signer == "") {
		failures = append(failures, errors.New("key, signer: give exactly one of them"))
	}
	return errors.Join(failures...)
}

// Enabled reports whether any setting asks for time stamps.
func (c TimestampConfig) Enabled() bool {
	return len(c.URLs) > 0 || c.URLFile != "" || c.Authorities != ""
}

// Validate reports every invalid field. Its errors never quote a URL, which may contain a password.
func (c TimestampConfig) Validate() error {
	var failures []error
	if c.Enabled() && len(c.URLs) == 0 && c.URLFile == "" {
		failures = append(failures, errors.New("urls, url_file: missing; give the URL of at least one authority"))
	}
	if c.Enabled() && c.Authorities == "" {
		failures = append(failures, errors.New("authorities: missing; give the file of their root certificates"))
	}
	for i, address := range c.URLs {
		parsed, err := tsaconfig.ParseURL(address)
		if err != nil {
			failures = append(failures, fmt.Errorf("urls[%d]: %w", i, err))
		} else if parsed.User != nil {
			failures = append(failures, fmt.Errorf("urls[%d]: the URL contains an account; put it into url_file", i))
		}
	}
	if _, known := tsaconfig.Hashes[c.Hash]; !known && c.Hash != "" {
		failures = append(failures, fmt.Errorf("hash: %q is unknown, want sha256, sha384 or sha512", c.Hash))
	}
	return errors.Join(append(failures, checkEvery(c.Every))...)
}

// Read reads the files that valid settings name. It returns nil if time stamps are not enabled.
func (c TimestampConfig) Read() (*Stamping, error) {
	if !c.Enabled() {
		return nil, nil
	}
	fromFile, err := tsaconfig.ReadURLs(c.URLFile)
	if err != nil {
		return nil, fmt.Errorf("url_file: %w", err)
	}
	urls, err := tsaconfig.ParseURLs(slices.Concat(c.URLs, fromFile))
	if err != nil {
		return nil, fmt.Errorf("url_file: %w", err)
	}
	if len(urls) == 0 {
		return nil, fmt.Errorf("url_file: %s is empty; give the URL of at least one authority", c.URLFile)
	}
	content, err := userfile.Read(c.Authorities, timestamp.MaxAuthoritiesBytes)
	if err != nil {
		return nil, fmt.Errorf("authorities: %w", err)
	}
	authorities, err := timestamp.ParseAuthorities(content)
	if err != nil {
		return nil, fmt.Errorf("authorities: %s: %w", c.Authorities, err)
	}
	return &Stamping{URLs: urls, Authorities: authorities, Hash: tsaconfig.Hashes[c.Hash], Every: c.Every}, nil
}
