package base

// This file opens the view of the ledger for a command, and turns the view's refusals into exit codes.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

const (
	readyEvery    = 300 * time.Millisecond // interval for polling a replica that has not certified a block yet
	maxBlockBytes = 64 << 20               // bounds a block of many statements
)

// Ledger is a target's ledger, for a command that has stated what its answer is about. It implements
// [drafting.Network].
type Ledger struct {
	*Target
	need  view.Need
	trust *trust.Bundle // nil for the bundle of the network directory
}

// StaleFlag declares --stale, which every command about the present has.
func (t *Target) StaleFlag(c *cobra.Command, byDefault time.Duration) {
	t.stale = new(time.Duration)
	DurationVar(c.Flags(), t.stale, "stale", byDefault, "greatest age of the replica's newest certificate")
	Rare(c, "stale")
}

// Stale returns the greatest age of an answer about the present.
func (t *Target) Stale() time.Duration {
	if t.stale == nil {
		return view.DefaultLimit
	}
	return *t.stale
}

// Present returns the ledger for an answer that a later statement or measurement could change.
func (t *Target) Present() Ledger { return Ledger{Target: t, need: view.Present(t.Stale())} }

// AsOf returns the ledger for an answer about a given time.
func (t *Target) AsOf(at time.Time) Ledger { return Ledger{Target: t, need: view.At(at, t.Stale())} }

// History returns the ledger for an answer that stays true as the ledger grows, or that the network checks again, as
// it checks a draft.
func (t *Target) History() Ledger { return Ledger{Target: t, need: view.History()} }

// Audit returns the ledger for a command that verifies every answer itself, or that only asks how a replica is doing.
func (t *Target) Audit() Ledger { return Ledger{Target: t, need: view.Audit()} }

// Trusting returns the ledger as a given trust bundle verifies it.
func (l Ledger) Trusting(bundle *trust.Bundle) Ledger {
	l.trust = bundle
	return l
}

// OrReplaced is like [view.Need.OrReplaced].
func (l Ledger) OrReplaced() Ledger {
	l.need = l.need.OrReplaced()
	return l
}

// View calls f with a view of the ledger. It authenticates with the reader's key, if there is one.
func (l Ledger) View(ctx context.Context, f func(context.Context, *view.View) error) error {
	ctx, done := context.WithCancel(ctx)
	defer done()
	open, err := l.Connect(ctx)
	if err != nil {
		return err
	}
	v, err := open()
	if err != nil {
		return err
	}
	return f(ctx, v)
}

// Replica is like View for a callback that needs only the view's client.
func (l Ledger) Replica(ctx context.Context, f func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	return l.View(ctx, func(ctx context.Context, v *view.View) error { return f(ctx, v) })
}

// Connect returns a function that opens a new view on each call, for a command that follows the ledger. The
// connections close when ctx ends.
func (l Ledger) Connect(ctx context.Context) (func() (*view.View, error), error) {
	key, err := l.Reader()
	if err != nil {
		return nil, err
	}
	return l.connectAs(ctx, key, digest.Zero)
}

func (l Ledger) connectAs(ctx context.Context, key *identity.Node,
	networkID digest.Digest) (func() (*view.View, error), error) {
	endpoints, err := l.Endpoints(recordv1.Role_ROLE_REPLICA)
	if err != nil {
		return nil, err
	}
	config, err := l.viewConfig(networkID)
	if err != nil {
		return nil, err
	}
	var replicas []view.Replica
	for _, e := range endpoints {
		connection, err := l.Dial(ctx, e, rpcclient.Options{Node: key, MaxMessageBytes: maxBlockBytes})
		if err != nil {
			return nil, err
		}
		replica := view.NewReplica(e.Address, connection)
		if watch := l.Watch; watch != nil {
			replica.Watch = func(err error) { watch(e.Address, err) }
		}
		replicas = append(replicas, replica)
	}
	network := l.run.network(endpoints, config)
	return func() (*view.View, error) { return l.open(ctx, network, replicas...) }, nil
}

// open opens a view, and states its time if it is old.
func (l Ledger) open(ctx context.Context, network *view.Network, replicas ...view.Replica) (*view.View, error) {
	v, err := network.Open(ctx, l.need, replicas...)
	if err != nil {
		return nil, l.refusal(err)
	}
	if !v.Old() {
		return v, nil
	}
	if report, ok := ctx.Value(oldViewKey{}).(func(time.Time)); ok {
		report(v.AsOf())
	} else {
		l.run.sayAsOf(v.AsOf(), v.Ledger.Head.Height)
	}
	return v, nil
}

// DateCopy states the time of a copy of the ledger if its newest certificate is old. It ignores a certificate that the
// trust bundle rejects, which the audit of the copy reports.
func (l Ledger) DateCopy(certificate []byte, height uint64) {
	if asOf, err := view.Date(l.trust, certificate); err == nil && !view.IsRecent(asOf) {
		l.run.sayAsOf(asOf, height)
	}
}

type oldViewKey struct{}

// ReportingOldViews returns a context in which report, instead of standard error, gets the time of each old view. The
// office uses it to date a page.
func ReportingOldViews(ctx context.Context, report func(asOf time.Time)) context.Context {
	return context.WithValue(ctx, oldViewKey{}, report)
}

// CheckAge returns the refusal that l would give for the age of a view that was opened for an audit.
func (l Ledger) CheckAge(v *view.View) error {
	if v.Ledger == nil { // the caller verifies each record, and checks the age of its proof
		return nil
	}
	return l.refusal(l.need.CheckAge(v.AsOf()))
}

// refusal attaches the exit code and the remedy to an error of the view. It returns nil for nil.
func (l Ledger) refusal(err error) error {
	stale, isStale := errors.AsType[*view.StaleError](err)
	switch {
	case isStale:
		advice := `run "lacre status", ask another replica with --server, or check this machine's clock`
		if l.stale != nil {
			hours := int(time.Since(stale.AsOf).Hours()) + 1
			advice += fmt.Sprintf("; --stale %dh accepts an answer as of that time", hours)
		}
		err = remedy.Instead(fmt.Errorf("the status is unknown: %w", err), advice)
	case errors.Is(err, history.ErrRefuted) && l.trust != nil:
		return &ExitError{Code: ExitRefuted, Err: fmt.Errorf("refuted: %w", err)}
	case !errors.Is(err, trust.ErrReplaced) && !errors.Is(err, view.ErrDropped):
		return err
	}
	return &ExitError{Code: ExitUndecidable, Err: err}
}

// viewConfig returns what the view verifies the ledger against: the command's trust bundle, or else the one that
// belongs to the network directory. networkID is zero if the command names no network.
func (l Ledger) viewConfig(networkID digest.Digest) (view.Config, error) {
	config := view.Config{Trust: l.trust, NetworkID: networkID, Cache: CacheDir()}
	if l.trust != nil {
		return config, nil
	}
	network, err := l.Network()
	if err != nil || network == nil {
		return config, err
	}
	listedID, _ := digest.ParseTyped(network.NetworkID) // zero until the network is founded
	namesOtherNetwork := networkID != digest.Zero && networkID != listedID
	namesOnlyServer := l.Dir == "" && l.spki != "" && networkID == digest.Zero // it may belong to any network
	if namesOtherNetwork || namesOnlyServer {
		return config, nil
	}

	config.NetworkID = listedID
	config.Trust, err = new(TrustFlags).Read(network)
	if errors.Is(err, fs.ErrNotExist) {
		return config, nil
	}
	if err != nil {
		return config, err
	}
	if later := l.environmentTrust(); later != nil && later.Origin() == config.Trust.Origin() &&
		len(later.Epochs()) > len(config.Trust.Epochs()) {
		config.Trust = later
	}
	return config, nil
}

// environmentTrust returns the bundle in LACRE_TRUST, or nil if there is none that can be read.
func (t *Target) environmentTrust() *trust.Bundle {
	bundle, _ := (&TrustFlags{File: os.Getenv(TrustVariable)}).Read(nil) // the commands that need the file report it
	return bundle
}

// Certified returns the state at the newest certified block, read anonymously, and fills the chronicles up to that
// block. The snapshot may fetch keys on demand, so its connection stays open until ctx ends.
func (l Ledger) Certified(ctx context.Context, networkID string,
	seen ...*history.Chronicle) (*follower.Snapshot, error) {
	if _, err := l.Endpoints(recordv1.Role_ROLE_REPLICA); err != nil {
		return nil, err
	}
	want, err := l.whichNetwork(networkID)
	if err != nil {
		return nil, err
	}
	open, err := l.connectAs(ctx, nil, want)
	if err != nil {
		return nil, err
	}
	read := func() (*follower.Snapshot, error) {
		v, err := open()
		if err != nil {
			return nil, err
		}
		return v.State(ctx, seen...)
	}

	wait, _ := l.Limit() // connectAs has checked it
	snapshot, err := read()
	for end := time.Now().Add(wait); starting(err) && time.Now().Before(end); {
		if sleep.For(ctx, readyEvery) != nil {
			return nil, ctx.Err()
		}
		snapshot, err = read()
	}
	if errors.Is(err, history.ErrRefuted) {
		return nil, remedy.With(fmt.Errorf("the replica does not serve the certified ledger of network %s: %w",
			want.Short(), err), "check --server and --network-id")
	}
	return snapshot, err
}

// starting reports whether an error means that a replica has not certified any block yet, or is catching up.
func starting(err error) bool {
	if errors.As(err, new(*ExitError)) { // a refusal of the view
		return false
	}
	return reason.Of(err) == reason.NotReady || reason.Of(err) == reason.NotCertified
}

// whichNetwork parses the value of --network-id. If that is empty, it returns the network id from the network's
// directory.
func (t *Target) whichNetwork(flag string) (digest.Digest, error) {
	network, err := t.Network()
	if err != nil {
		return digest.Zero, err
	}
	if flag == "" && network != nil {
		flag = network.NetworkID
	}
	if flag == "" {
		return digest.Zero, Usage("cannot determine which ledger to follow: give --network-id HEX or --network DIR")
	}
	id, err := digest.ParseTyped(flag)
	if err != nil {
		return digest.Zero, Usage("--network-id: %w", err)
	}
	return id, nil
}

// CacheDir returns the directory in which replays are saved, or "" if the user has no cache directory.
func CacheDir() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "lacre")
}
