package metering

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// MeterFlags locates a meter's directory and its network.
type MeterFlags struct {
	base.Target
	Trust base.TrustFlags
	dir   string

	Canaries bool // the samples are test signals, so the exit code does not depend on their values

	maxReceipts uint // --max-receipts
	confirmed   confirmations
	consecutive bool                // each recording begins where the previous one ends
	current     *meter.Registration // cached by the method registration
	numbers     *numberStore        // to be saved before a table of intervals is signed
	recordings  *recordingStore     // nil unless repeating the command is safe because of it
	answers     *answerStore        // nil unless tables of intervals are sent

	summarises bool // the command has --details, so SendBeside may print a summary

	delivery delivery
}

// Flags declares --dir and the flags that name the network.
func (m *MeterFlags) Flags(c *cobra.Command) {
	m.Where(c) // in these commands, --timeout limits the total duration
	c.Flags().StringVar(&m.dir, "dir", "", "the meter's `directory` (default: meters/METER in the network directory)")
}

// receiptsFlag declares --max-receipts.
func (m *MeterFlags) receiptsFlag(c *cobra.Command) {
	c.Flags().UintVar(&m.maxReceipts, "max-receipts", 0,
		"delete all but this `number` of the newest receipts, except this run's (default: keep all)")
	base.Rare(c, "max-receipts")
}

// warnOffline warns of the flags for a connection, in a command that makes none.
func warnOffline(a *base.App, c *cobra.Command) {
	a.NoEffect(c, "in this command, which contacts no node", "server", "as")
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

// registration returns the meter's current registration. Only the first call asks the gateways.
func (m *MeterFlags) registration(ctx context.Context, id string) (*meter.Registration, error) {
	if m.current != nil && m.current.MeterID == id {
		return m.current, nil
	}
	dir, err := m.At(id)
	if err != nil {
		return nil, err
	}
	config, err := m.configure(dir, meter.Config{MeterID: id})
	if err != nil {
		return nil, err
	}
	r, err := meter.UpdateRegistration(ctx, dir, config)
	if err == nil && r.Unconfirmed {
		err = m.refresh(ctx, dir, r)
	}
	if err != nil {
		return nil, err
	}
	m.current = r
	return r, nil
}

// refreshTimeout is how long a meter waits for a replica before it measures without one.
const refreshTimeout = 3 * time.Second

// refresh updates a stored registration that no gateway has confirmed, as below record version 5. If no
// replica responds, the file is left unchanged.
func (m *MeterFlags) refresh(ctx context.Context, dir string, r *meter.Registration) error {
	if n, err := m.Network(); err != nil || n == nil || m.Server != "" { // --server is a gateway here
		return nil // the code that needs the network reports the error.
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	changed := false
	err := m.History().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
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
	s, err := m.registration(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	opened, err := m.openAs(ctx, dir, s, hooks)
	return opened, s, err
}

// openAs is like Open for a meter whose registration is known.
func (m *MeterFlags) openAs(ctx context.Context, dir string, s *meter.Registration,
	hooks meter.Config) (*meter.Meter, error) {
	hooks.NetworkID = s.NetworkID
	hooks.MeterID = s.MeterID
	hooks.Channels = s.Channels
	hooks.SampleRateMillihertz = s.SampleRateMillihertz
	if m.maxReceipts > 0 { // the command still has to read and print the receipts of its own samples
		hooks.MaxReceipts = max(int(min(m.maxReceipts, math.MaxInt)), m.delivery.planned)
	}
	config, err := m.configure(dir, hooks)
	if err != nil {
		return nil, err
	}
	return meter.Open(ctx, config)
}

// sayDamage returns an alarm handler that prints the damaged files of an outbox.
func sayDamage(a *base.App) func(meter.Alarm) {
	return func(alarm meter.Alarm) {
		if alarm.Kind == meter.AlarmDamaged && !isLinkLost(alarm.Err) { // the command exits with that error
			a.Say("alarm %s: %v", alarm.Kind, alarm.Err)
		}
	}
}

// isLinkLost reports whether err stops a meter from signing. Other damage needs no remedy.
func isLinkLost(err error) bool {
	_, hasRemedy := errors.AsType[remedy.Error](err)
	return hasRemedy && errors.Is(err, meter.ErrDamaged) && !errors.Is(err, meter.ErrOutboxFull)
}

// deliverAfter takes the error of signing. If the meter has lost its link, deliverAfter sends the intact samples
// before it returns the error.
func deliverAfter(ctx context.Context, opened *meter.Meter, err error) error {
	if isLinkLost(err) && opened.Flush(ctx) != nil {
		waiting := plural.Phrase(opened.Stats().Pending, "sample still waits", "samples still wait")
		return fmt.Errorf("%s for a gateway: %w", waiting, err)
	}
	return err
}

// recordWithRoom records a capture. If the outbox is full, it waits for the pending samples to leave, and tries again.
func recordWithRoom(ctx context.Context, opened *meter.Meter, c meter.Capture) (meter.Ticket, error) {
	ticket, err := opened.Record(ctx, c)
	if errors.Is(err, meter.ErrOutboxFull) && opened.Flush(ctx) == nil {
		return opened.Record(ctx, c)
	}
	return ticket, err
}

// configure adds the meter's keys, the trust bundle and the gateways to hooks.
func (m *MeterFlags) configure(dir string, hooks meter.Config) (meter.Config, error) {
	key, err := base.MeterKey(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return hooks, fmt.Errorf("meter %s has no key in %s: give its directory with --dir, or run \"lacre meter keygen "+
			"%[1]s\" and \"lacre meter register %[1]s\" first", hooks.MeterID, dir)
	}
	if err != nil {
		return hooks, err
	}
	tls, err := identity.Load(filepath.Join(dir, meter.TLSKeyFile))
	if err != nil {
		return hooks, err
	}
	bundle, err := m.Trust.RequiredOr(&m.Target,
		base.Usage("without a network directory, give --trust FILE: the meter needs it to verify receipts"))
	if err != nil {
		return hooks, err
	}
	gateways, err := m.Endpoints(recordv1.Role_ROLE_GATEWAY)
	if err != nil {
		return hooks, err
	}
	keys := make([]identity.SPKI, len(gateways))
	for i, g := range gateways {
		keys[i], hooks.Endpoints = g.SPKI, append(hooks.Endpoints, g.Address)
	}
	hooks.Signer = key
	hooks.TLS = tls.ClientTLS(identity.Pin(keys...))
	hooks.Trust = bundle
	hooks.ClockSync = meter.HostClock
	hooks.Dir = filepath.Join(dir, meter.OutboxDir)
	return hooks, nil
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
