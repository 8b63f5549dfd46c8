package meter

import (
	"context"
	"crypto"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
	"github.com/lacre-metrology/lacre/meter/internal/tpmfile"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/trustfile"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// The names of the outbox and of the files that "lacre meter keygen" and "lacre meter register" create in a meter's
// directory.
const (
	KeyFile          = "key.pem"    // signs samples; absent if the key is in a secure element
	TLSKeyFile       = "tls.pem"    // key for the meter's TLS connections
	RegistrationFile = "meter.json" // the registration; UpdateRegistration fetches and updates it
	OutboxDir        = "outbox"
)

const maxRegistrationBytes = 64 << 10

// Gateway is the address and identity of an ingest gateway.
type Gateway struct {
	Address string // host:port
	// Keys are the gateway's TLS keys, one of which it must present. Each is the SHA-256 of a SubjectPublicKeyInfo
	// in hexadecimal, as printed by "lacre node list --json".
	Keys []string
}

// Load builds a meter's configuration from its directory, the network's trust bundle and the gateways that it may
// use. The directory is the one created by "lacre meter keygen" and "lacre meter register". If the signing key is
// in a secure element, there is no KeyFile and the caller must set Signer. If it is in a TPM, the caller sets
// Signer to the result of tpm.Load for KeyFile. The caller may also change any other field before Open.
//
// Load uses no network, and needs RegistrationFile. LoadCurrent fetches that file.
func Load(dir, trustFile string, gateways ...Gateway) (Config, error) {
	r, err := ReadRegistration(dir)
	if err != nil {
		return Config{}, withCause(err)
	}
	c, err := loadKeys(dir, trustFile, gateways)
	if err != nil {
		return Config{}, withCause(err)
	}
	return c.registeredAs(r), nil
}

// LoadCurrent is like Load, but first calls UpdateRegistration, so the directory needs only the keys. signer is the
// key in a secure element or a TPM, or nil to use KeyFile. The caller must sample at the returned rate, which a
// notified body may have changed since the last start.
func LoadCurrent(ctx context.Context, dir, trustFile string, signer crypto.Signer,
	gateways ...Gateway) (Config, error) {
	c, err := loadKeys(dir, trustFile, gateways)
	if err != nil {
		return Config{}, withCause(err)
	}
	if signer != nil {
		c.Signer = signer
	}
	r, err := UpdateRegistration(ctx, dir, c)
	if err != nil {
		return Config{}, err
	}
	return c.registeredAs(r), nil
}

func withCause(err error) error {
	if why, known := cause.Of(err); known {
		return fmt.Errorf("%w; %s", err, why)
	}
	return err
}

func (c Config) registeredAs(r *Registration) Config {
	c.NetworkID = r.NetworkID
	c.MeterID = r.MeterID
	c.Channels = r.Channels
	c.SampleRateMillihertz = r.SampleRateMillihertz
	return c
}

// loadKeys returns the part of a configuration that does not depend on the registration.
func loadKeys(dir, trustFile string, gateways []Gateway) (Config, error) {
	signer, err := identity.ReadTLSKey(filepath.Join(dir, KeyFile)) // same key types and format as a TLS key
	if err != nil && !errors.Is(err, fs.ErrNotExist) && tpmfile.Read(filepath.Join(dir, KeyFile)) == nil {
		return Config{}, err
	}
	bundle, err := trustfile.Read(trustFile)
	if err != nil {
		return Config{}, err
	}
	c := Config{Signer: signer, Trust: bundle, Dir: filepath.Join(dir, OutboxDir), ClockSync: HostClock}
	var keys []string
	for _, g := range gateways {
		if _, _, err := net.SplitHostPort(strings.TrimPrefix(g.Address, "dns:///")); err != nil {
			return Config{}, fmt.Errorf("gateway %q: want HOST:PORT, as \"lacre node list\" prints it", g.Address)
		}
		c.Endpoints, keys = append(c.Endpoints, g.Address), append(keys, g.Keys...)
	}
	c.TLS, err = TLS(filepath.Join(dir, TLSKeyFile), keys...)
	return c, err
}

// TLS returns the configuration for a meter's connections. They present the TLS key in keyFile, created by "lacre
// meter keygen", and accept a gateway that proves possession of one of gatewayKeys (see Gateway.Keys). Certificate
// issuers, names and dates are ignored. The result suits any gRPC client of a gateway, not only Open.
func TLS(keyFile string, gatewayKeys ...string) (*tls.Config, error) {
	if len(gatewayKeys) == 0 {
		return nil, errors.New("no TLS key of a gateway is given: \"lacre node list --json\" prints them")
	}
	pinned := make([]identity.SPKI, len(gatewayKeys))
	for i, text := range gatewayKeys {
		key, err := digest.ParseTyped(text)
		if err != nil {
			return nil, fmt.Errorf("TLS key of a gateway: %w", err)
		}
		pinned[i] = identity.SPKI(key)
	}
	node, err := identity.Load(keyFile)
	if err != nil {
		return nil, err
	}
	return node.ClientTLS(identity.Pin(pinned...)), nil
}

// Registration is a meter's local copy of its registration. It may be outdated until UpdateRegistration is called.
type Registration struct {
	MeterID              string        `json:"meter_id"`
	NetworkID            digest.Digest `json:"network_id"`
	Channels             uint32        `json:"channels"`
	SampleRateMillihertz uint64        `json:"sample_rate_millihertz"`
	SpacingMillimetres   int64         `json:"spacing_millimetres"` // distance between the two loops of a speed meter

	// The module that computes the meter's results, its parameters, and the meaning of its numbers. Files written
	// by older versions lack these fields.
	Module     digest.Digest    `json:"module,omitzero"`
	Parameters []int64          `json:"parameters,omitempty"`
	Schema     *approval.Schema `json:"schema,omitempty"`

	// Statements is the number of statements on the meter that this copy reflects. It is 0 unless UpdateRegistration
	// has verified the copy.
	Statements uint64 `json:"statements,omitempty"`
	// Unconfirmed reports that UpdateRegistration returned the stored copy, because no gateway gave a proof.
	Unconfirmed bool `json:"-"`
}

// ReadRegistration reads RegistrationFile in a meter's directory. The error matches fs.ErrNotExist if there is no
// such file.
func ReadRegistration(dir string) (*Registration, error) {
	path := filepath.Join(dir, RegistrationFile)
	text, err := userfile.Read(path, maxRegistrationBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has no registration: after \"lacre meter register METER\", meter.LoadCurrent or "+
			"\"lacre meter heartbeat\" fetches it: %w", dir, err)
	}
	if err != nil {
		return nil, err
	}
	r := new(Registration)
	if text, err = userfile.Text(text); err == nil {
		err = json.Unmarshal(text, r)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// Write writes RegistrationFile in a meter's directory. On a full disk, it uses space that the outbox has reserved.
func (r *Registration) Write(dir string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return outbox.WriteBeside(filepath.Join(dir, OutboxDir), func() error {
		return durable.WriteFile(filepath.Join(dir, RegistrationFile), append(text, '\n'), 0o600)
	})
}
