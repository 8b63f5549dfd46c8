// Package follower keeps a verified view of the register of the certified ledger: meters, modules, nodes and the
// configuration. Gateways, endorsers and approval services trust nothing else.
//
// Source: docs/architecture.md, rules C4, C6, S6 and S8; docs/adr/0029-headers-commit-to-the-register.md.
//
// From record version 5, a follower starts at the newest block with a proof of the register, and a command that asks
// once calls [Prove]. Under earlier versions a follower replays the ledger from the genesis block.
//
// Invariants:
//   - Nothing is published before a certificate by the quorum in force covers it. That quorum is derived from the
//     network id through every configuration. If a replica forges or withholds records, the follower detects it by
//     the tree's root, by the running digest or the register's root in the header, or by the missing quorum, and
//     switches to the next replica.
//   - The state comes from the ledger's single transition function (core/state) or from a proof against a certified
//     header.
//   - The verified state is saved in a file, and the ledger that is followed after a restart must extend it. A file
//     that is damaged, or belongs to another network or version, is not used.
//   - Verified blocks are given up only for a verified recovery that follows the newest known configuration, or for
//     one that the operator confirms with a trust bundle (docs/adr/0039).
//   - A server with an unknown TLS key gets only anonymous requests for public data, until it proves that the
//     certified ledger registers that key for a replica (docs/adr/0062 has the limits).
//   - What a Snapshot returns for a key never changes.
//   - No single replica can block a follower: if one fails, lies or sends nothing, the follower switches to the
//     next.
//
// Known holes: under record versions 1 to 4, the first start takes time in proportion to the number of blocks. The
// saved file is only as trustworthy as its directory, like the configuration file that pins the network. A follower
// trusts the quorum for every statement that it does not replay. All replicas together can withhold the newest
// blocks: only the block time shows how fresh a snapshot is.
package follower

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/registry"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/platform/tracing"
)

// Endpoint is a replica's address and TLS key.
type Endpoint struct {
	Address string `yaml:"address" doc:"host:port of the replica's gRPC server"`
	SPKI    string `yaml:"spki" doc:"SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal"`
}

// Config identifies the ledger to follow and its replicas.
type Config struct {
	NetworkID string     `yaml:"network_id" doc:"digest of the genesis configuration, in hexadecimal: the root of all trust"`
	Replicas  []Endpoint `yaml:"replicas" doc:"replicas to ask, in order of preference"`
	State     string     `yaml:"state" doc:"file that saves the verified state, so that the next start continues from it; empty: nothing is saved"`
}

// Validate reports every invalid field.
func (c *Config) Validate() error {
	var failures []error
	if _, err := digest.ParseTyped(c.NetworkID); err != nil {
		failures = append(failures, fmt.Errorf("network_id: %w", err))
	}
	return errors.Join(append(failures, checkEndpoints(c.Replicas))...)
}

func checkEndpoints(list []Endpoint) error {
	if len(list) == 0 {
		return errors.New("replicas: at least one is needed")
	}
	var failures []error
	for i, r := range list {
		if err := config.CheckAddressOf(r.Address, config.LedgerPort); err != nil {
			failures = append(failures, fmt.Errorf("replicas[%d].address: %w", i, err))
		}
		if _, err := digest.ParseTyped(r.SPKI); err != nil {
			failures = append(failures, fmt.Errorf("replicas[%d].spki: %w", i, err))
		}
	}
	return errors.Join(failures...)
}

// maxMessageBytes is large enough for a block of many records.
const maxMessageBytes = 64 << 20

const (
	retryAfter = 300 * time.Millisecond
	cacheSize  = 1 << 12
	// quietAfter is how long the follower waits for a block before it switches to the next replica. An idle ledger
	// also sends no blocks; the switch then costs one new stream.
	quietAfter = 10 * time.Second
	// probeAfter is how long the follower waits for a block before it requests the replica's status, and the
	// interval between such probes. A replica that does not respond within statusTimeout counts as unreachable. Its
	// connection would take much longer to fail by itself.
	probeAfter    = 2 * time.Second
	statusTimeout = 2 * time.Second
)

// errSilent reports that a replica's machine is down, or that the network drops its packets.
var errSilent = errors.New("no block arrived, and its health is unknown")

// errQuiet reports an idle stream, which is not the replica's fault.
var errQuiet = errors.New("no block arrived for a while")

// Follower follows one ledger. Create it with New and start it with Run. The other methods may be called from any
// goroutine.
type Follower struct {
	networkID  digest.Digest
	options    rpcclient.Options        // shared by all connections, except for the server check
	replicas   atomic.Pointer[replicas] // replaced as a whole
	registry   identity.Registry
	servers    identity.Registry // like the registry above, but never calls a replica; used in handshakes with them
	log        *slog.Logger
	quiet      time.Duration // quietAfter; tests override it
	doubt      time.Duration // doubtAfter; tests override it
	ping       time.Duration // pingTimeout; tests override it
	patience   time.Duration // submitTimeout; tests override it
	late       time.Duration // lateAfter; tests override it
	took       atomic.Int64  // moving average of the submission latency, in nanoseconds
	probe      time.Duration // probeAfter; tests override it
	snapshot   atomic.Pointer[Snapshot]
	changed    atomic.Pointer[chan struct{}]
	hasSaved   bool          // New found a file with a saved state
	loaded     chan struct{} // closed once Run has published the saved state, or found none
	loadedOnce sync.Once
	compared   chan struct{}         // closed once a replica's ledger agrees with the saved state, or there is none
	problem    atomic.Pointer[error] // why the snapshot is withheld; nil if it is not
	opinions   opinions              // owned by Run's goroutine
	refusals   chan struct{}         // wakes examineRefused
	keeper     *keeper
	verifier   signature.Verifier
	behind     uint64                       // maxBehind; tests override it
	cached     int                          // fetchedBytes; tests override it
	onDemand   bool                         // see FetchOnDemand
	see        func(state.BlockRef, []Leaf) // see Observe; may be nil

	setting sync.Mutex // serialises SetReplicas and Close; guards gone
	gone    []*contact // replicas removed from the configuration; their connections close soon

	parted atomic.Pointer[governance.History] // see Parted
}

// unknown is the index value that means "no replica".
const unknown = -1

// Option configures the Follower that New returns.
type Option func(*rpcclient.Options)

// WithTraces makes submissions propagate their trace context.
func WithTraces(t *tracing.Traces) Option { return func(o *rpcclient.Options) { o.Traces = t } }

// New returns a Follower and prepares its connections. node is this process's TLS identity, or nil for an anonymous
// reader.
func New(c Config, node *identity.Node, log *slog.Logger, options ...Option) (*Follower, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	networkID, err := digest.ParseTyped(c.NetworkID)
	if err != nil {
		return nil, err
	}
	f := &Follower{networkID: networkID, log: log, quiet: quietAfter, doubt: doubtAfter, ping: pingTimeout,
		patience: submitTimeout, late: lateAfter, probe: probeAfter, keeper: newKeeper(c.State, networkID, log),
		verifier: signature.NewCache(cacheSize), behind: maxBehind, cached: fetchedBytes,
		options: rpcclient.Options{Node: node, MaxMessageBytes: maxMessageBytes, Logger: log}}
	for _, option := range options {
		option(&f.options)
	}
	_, statErr := os.Stat(c.State)
	f.hasSaved = statErr == nil
	f.loaded = make(chan struct{})
	f.compared = make(chan struct{})
	f.opinions = make(opinions)
	f.refusals = make(chan struct{}, 1)
	changed := make(chan struct{})
	f.changed.Store(&changed)
	f.registry, f.servers = registry.Of(f.certified, log), registry.Of(f.certifiedLocally, log)
	list, err := f.dial(c.Replicas, nil)
	if err != nil {
		return nil, err
	}
	f.replicas.Store(list)
	return f, nil
}

// Close closes all connections.
func (f *Follower) Close() error {
	f.setting.Lock()
	defer f.setting.Unlock()
	return closeAll(slices.Concat(f.replicas.Load().list, f.gone))
}

// NetworkID returns the identity of the followed ledger.
func (f *Follower) NetworkID() digest.Digest { return f.networkID }

// Snapshot returns the newest certified state, or NOT_READY if there is none yet or Problems reports one.
func (f *Follower) Snapshot() (*Snapshot, error) {
	if f.problem.Load() != nil {
		return nil, rpcerror.With(reason.New(reason.NotReady, "the replicas' ledger lacks blocks that this service has "+
			"verified; its operator finds the remedy in its log"), rpcerror.RetryAfter(retryAfter))
	}
	if s := f.snapshot.Load(); s != nil {
		return s, nil
	}
	return nil, rpcerror.With(reason.New(reason.NotReady, "the certified ledger has not been read yet"),
		rpcerror.RetryAfter(retryAfter))
}

// Problems returns why the follower withholds its state, with the remedy. The text is for the operator.
func (f *Follower) Problems() []string {
	if problem := f.problem.Load(); problem != nil {
		return []string{(*problem).Error()}
	}
	return nil
}

// Registry returns a registry that maps TLS keys to their holders, using the newest certified state (rule N1).
func (f *Follower) Registry() identity.Registry { return f.registry }

func (f *Follower) certified() (view state.View, size uint64, admin digest.Digest) {
	s := f.snapshot.Load()
	if s == nil {
		return nil, 0, digest.Zero
	}
	return s, s.head.Size, s.head.Admin
}

func (f *Follower) certifiedLocally() (view state.View, size uint64, admin digest.Digest) {
	s := f.snapshot.Load()
	if s == nil {
		return nil, 0, digest.Zero
	}
	return local{s}, s.head.Size, s.head.Admin
}

// Wait returns the first snapshot at or above a height.
func (f *Follower) Wait(ctx context.Context, height uint64) (*Snapshot, error) {
	for {
		changed := *f.changed.Load()
		if s := f.snapshot.Load(); s != nil && s.head.Height >= height && f.problem.Load() == nil {
			return s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, reason.New(reason.NotReady, "certified block %d is not followed yet: %v", height, ctx.Err())
		}
	}
}

// CatchUp blocks until the follower reaches the height that the ledger had at the time of the call. A node is ready
// after that. The height is one replica's unverified claim. If the replica overstates it, CatchUp waits only as long
// as it would for a replica that sends nothing.
func (f *Follower) CatchUp(ctx context.Context) error {
	for ctx.Err() == nil {
		now := f.replicas.Load()
		status, err := now.list[now.preferred.Load()].status(ctx, statusTimeout)
		if err == nil {
			wait, cancel := context.WithTimeout(ctx, f.quiet)
			err = f.waitCompared(wait, status.GetCertifiedHeight())
			cancel()
			if err == nil {
				f.warnOfFew(ctx, len(now.list))
				return nil
			}
		}
		f.log.WarnContext(ctx, "the certified height is not followed yet", "error", err)
		_ = sleep.For(ctx, retryAfter) // the loop ends with ctx
	}
	return ctx.Err()
}

// waitCompared is like Wait, but does not accept a saved state before it has been compared with a replica's ledger.
func (f *Follower) waitCompared(ctx context.Context, height uint64) error {
	select {
	case <-f.compared:
	case <-ctx.Done():
		return reason.New(reason.NotReady, "no replica has confirmed the saved state yet: %v", ctx.Err())
	}
	_, err := f.Wait(ctx, height)
	return err
}

// ReportReadiness calls setReady with true once the follower has caught up, and with false whenever it withholds its
// state. It returns when ctx ends.
func (f *Follower) ReportReadiness(ctx context.Context, setReady func(bool)) error {
	for {
		if err := f.CatchUp(ctx); err != nil {
			return err
		}
		setReady(true)
		for changed := *f.changed.Load(); f.problem.Load() == nil; changed = *f.changed.Load() {
			select {
			case <-changed:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		setReady(false)
	}
}

// warnOfFew warns if too few replicas are configured.
func (f *Follower) warnOfFew(ctx context.Context, configured int) {
	s, err := f.Snapshot()
	if err != nil {
		return
	}
	if network := len(s.Config().Message.GetReplicas()); configured < Enough(network) {
		f.log.WarnContext(ctx, "too few replicas are configured: a single dishonest one can deceive or stop this node; "+
			"add others under ledger.replicas", "configured", configured, "enough", Enough(network), "network", network)
	}
}
