package metering

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// MeterFlags locates a meter's directory and its network.
type MeterFlags struct {
	base.Target
	Trust base.TrustFlags
	dir   string
}

// Flags declares --dir and the flags that name the network.
func (m *MeterFlags) Flags(c *cobra.Command) {
	m.Where(c) // in these commands, --timeout limits the total duration
	c.Flags().StringVar(&m.dir, "dir", "", "the meter's directory (default: meters/METER in the network directory)")
}

// At returns the meter's directory.
func (m *MeterFlags) At(id string) (string, error) {
	if err := drafting.CheckMeterID(id); err != nil {
		return "", err
	}
	if m.dir != "" {
		return m.dir, nil
	}
	n, err := m.Network()
	if err != nil {
		return "", err
	}
	if n == nil {
		return "", base.NoNetwork(", or the meter's directory with --dir DIR")
	}
	return n.MeterDir(id), nil
}

// registered reads a meter's registration file.
func registered(dir, id string) (*meter.Registration, error) {
	r, err := meter.ReadRegistration(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("meter %s is not registered from %s: run \"lacre meter register %s\" first", id, dir, id)
	}
	if err == nil && r.MeterID != id {
		return nil, fmt.Errorf("%s belongs to meter %s, not to %s", dir, r.MeterID, id)
	}
	return r, err
}

// refreshTimeout is how long a meter waits for a replica before it measures without one.
const refreshTimeout = 3 * time.Second

// refresh rewrites the meter's registration file if its parameters have changed on the ledger. If no replica responds,
// the file is left unchanged.
func (m *MeterFlags) refresh(ctx context.Context, dir string, r *meter.Registration) error {
	if n, err := m.Network(); err != nil || n == nil || m.Server != "" { // --server is a gateway here
		return nil // the code that needs the network reports the error.
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	changed := false
	err := m.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		changed, err = r.Refresh(ctx, client)
		return err
	})
	if err != nil || !changed {
		return nil // as above: the meter can measure without a replica.
	}
	return r.Write(dir)
}

// Open opens the meter's outbox and sends the pending samples until ctx ends.
func (m *MeterFlags) Open(ctx context.Context, id string, hooks meter.Config) (*meter.Meter, *meter.Registration,
	error) {
	dir, err := m.At(id)
	if err != nil {
		return nil, nil, err
	}
	s, err := registered(dir, id)
	if err != nil {
		return nil, nil, err
	}
	if err := m.refresh(ctx, dir, s); err != nil {
		return nil, nil, err
	}
	opened, err := m.openAs(ctx, dir, s, hooks)
	return opened, s, err
}

// openAs is like Open for a meter whose registration is known.
func (m *MeterFlags) openAs(ctx context.Context, dir string, s *meter.Registration,
	hooks meter.Config) (*meter.Meter, error) {
	key, err := base.MeterKey(dir)
	if err != nil {
		return nil, err
	}
	tls, err := identity.Load(filepath.Join(dir, meter.TLSKeyFile))
	if err != nil {
		return nil, err
	}
	bundle, err := m.Trust.RequiredOr(&m.Target,
		base.Usage("without a network directory, give --trust FILE: the meter needs it to verify receipts"))
	if err != nil {
		return nil, err
	}
	gateways, err := m.Endpoints(recordv1.Role_ROLE_GATEWAY)
	if err != nil {
		return nil, err
	}
	keys := make([]identity.SPKI, len(gateways))
	for i, g := range gateways {
		keys[i], hooks.Endpoints = g.SPKI, append(hooks.Endpoints, g.Address)
	}
	hooks.NetworkID, hooks.MeterID = s.NetworkID, s.MeterID
	hooks.Channels, hooks.SampleRateMillihertz = s.Channels, s.SampleRateMillihertz
	hooks.Signer, hooks.TLS, hooks.Trust = key, tls.ClientTLS(identity.Pin(keys...)), bundle
	hooks.ClockSync = meter.HostClock
	hooks.Dir = filepath.Join(dir, meter.OutboxDir)
	return meter.Open(ctx, hooks)
}

// MeterKeys returns the public keys in a meter's directory. On request (create), it generates any missing keys.
func MeterKeys(dir, id string, create bool) (crypto.PublicKey, identity.SPKI, error) {
	if create {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, identity.SPKI{}, err
		}
	}
	key, err := base.MeterKey(dir)
	if errors.Is(err, fs.ErrNotExist) && create {
		key, err = statement.GenerateKey(filepath.Join(dir, meter.KeyFile), statement.Ed25519)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, identity.SPKI{}, fmt.Errorf("is missing, and %s has no key: run \"lacre meter keygen %s\", or write "+
			"the key that the manufacturer gives into the table; --keygen makes all missing keys", dir, id)
	}
	if err != nil {
		return nil, identity.SPKI{}, err
	}
	tls, err := identity.Load(filepath.Join(dir, meter.TLSKeyFile))
	if errors.Is(err, fs.ErrNotExist) && create {
		tls, err = identity.Generate(filepath.Join(dir, meter.TLSKeyFile))
	}
	if err != nil {
		return nil, identity.SPKI{}, err
	}
	return key.Public(), tls.SPKI(), nil
}
