// Package follower keeps a verified view of the register of the certified ledger: meters, modules, nodes and the
// configuration. Gateways, endorsers and approval services trust nothing else.
//
// Source: docs/architecture.md, rules C4, C6, S6 and S8; docs/adr/0029-headers-commit-to-the-register.md.
//
// From record version 5, a follower starts at the newest block with a proof of the register, and a command that asks
// once calls [Prove]. Under earlier versions a follower replays the ledger from the genesis block.
//
// Invariants:
//   - Nothing is published before a certificate by the quorum in force covers it. That quorum follows from the network
//     id through every configuration. A replica that forges or withholds records is caught by the tree's root, by the
//     running digest or the register's root in the header, or by the missing quorum, and the next replica is asked.
//   - The state comes from the ledger's one transition (core/state) or from a proof against a certified header.
//   - The verified state is saved in a file, and whatever a later start follows must extend it. A file that is damaged,
//     of another network or of another version is not used.
//   - What a Snapshot returns for a key never changes.
//   - No replica can hold up a follower: one that fails, lies or stays quiet is left for the next one.
//
// Known holes: under record versions 1 to 4 the first start takes time in proportion to the number of blocks. The saved
// file is as trustworthy as its directory, like the configuration file that pins the network. A follower takes the
// quorum's word for every statement that it does not replay. All replicas together can withhold the newest blocks: only
// the block time shows how fresh a snapshot is.
package follower

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/registry"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/platform/tracing"
)

// Endpoint is where a replica is, and its TLS key.
type Endpoint struct {
	Address string `yaml:"address" doc:"host:port of the replica's gRPC server"`
	SPKI    string `yaml:"spki" doc:"SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal"`
}

// Config says which ledger is followed, and where.
type Config struct {
	NetworkID string     `yaml:"network_id" doc:"digest of the genesis configuration, in hexadecimal: the root of all trust"`
	Replicas  []Endpoint `yaml:"replicas" doc:"replicas to ask, in order of preference"`
	State     string     `yaml:"state" doc:"file that saves the verified state, so that the next start continues from it; empty: nothing is saved"`
}

// Validate reports every wrong field.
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

// maxMessageBytes is a block of many records.
const maxMessageBytes = 64 << 20

const (
	retryAfter = 300 * time.Millisecond
	cacheSize  = 1 << 12
	// quietAfter is how long a replica may send no block before the next one is
	// asked. An idle ledger is quiet too; then this costs one stream.
	quietAfter = 10 * time.Second
	// probeAfter is how long no block may come before the replica is asked how it
	// is, again and again: one that does not say within statusTimeout is gone, and a
	// connection to it would not end by itself for long.
	probeAfter    = 2 * time.Second
	statusTimeout = 2 * time.Second
)

// errSilent is a machine that is gone, or behind a network that drops what is sent.
var errSilent = errors.New("no block arrived, and its health is unknown")

// errQuiet is not the replica's fault.
var errQuiet = errors.New("no block arrived for a while")

// Follower follows one ledger. Make it with New, drive it with Run; the other
// methods may be called from any goroutine.
type Follower struct {
	networkID digest.Digest
	options   rpcclient.Options        // of every connection, but for whom it accepts
	replicas  atomic.Pointer[replicas] // replaced whole
	registry  identity.Registry
	servers   identity.Registry // like registry, but never calls a replica: it decides handshakes with replicas
	log       *slog.Logger
	quiet     time.Duration // quietAfter but in tests
	doubt     time.Duration // doubtAfter but in tests
	ping      time.Duration // pingTimeout but in tests
	patience  time.Duration // submitTimeout but in tests
	late      time.Duration // lateAfter but in tests
	took      atomic.Int64  // how long answers to submissions took of late, in nanoseconds
	probe     time.Duration // probeAfter but in tests
	snapshot  atomic.Pointer[Snapshot]
	changed   atomic.Pointer[chan struct{}]
	keeper    *keeper
	verifier  signature.Verifier
	behind    uint64                       // maxBehind; tests override it
	onDemand  bool                         // see FetchOnDemand
	see       func(state.BlockRef, []Leaf) // see Observe; may be nil

	setting sync.Mutex // one SetReplicas or Close at a time; guards gone
	gone    []*contact // that left the configuration; their connections end soon
}

// unknown is the index of no replica.
const unknown = -1

// Option changes what New makes.
type Option func(*rpcclient.Options)

// WithTraces lets submissions carry the trace that they belong to.
func WithTraces(t *tracing.Traces) Option { return func(o *rpcclient.Options) { o.Traces = t } }

// New prepares connections; node is this process's TLS identity, or nil for an
// anonymous reader.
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
		verifier: signature.NewCache(cacheSize), behind: maxBehind,
		options: rpcclient.Options{Node: node, MaxMessageBytes: maxMessageBytes, Logger: log}}
	for _, option := range options {
		option(&f.options)
	}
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

// Close ends all connections.
func (f *Follower) Close() error {
	f.setting.Lock()
	defer f.setting.Unlock()
	return closeAll(slices.Concat(f.replicas.Load().list, f.gone))
}

// NetworkID is the identity of the ledger that is followed.
func (f *Follower) NetworkID() digest.Digest { return f.networkID }

// Snapshot is the newest certified state. The error is NOT_READY before the
// first.
func (f *Follower) Snapshot() (*Snapshot, error) {
	if s := f.snapshot.Load(); s != nil {
		return s, nil
	}
	return nil, rpcerror.With(reason.New(reason.NotReady, "the certified ledger is not read yet"),
		rpcerror.RetryAfter(retryAfter))
}

// Registry tells who holds a TLS key, from the newest certified state (rule N1).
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
		if s := f.snapshot.Load(); s != nil && s.head.Height >= height {
			return s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, reason.New(reason.NotReady, "certified block %d is not followed yet: %v", height, ctx.Err())
		}
	}
}

// CatchUp returns when the follower is where the ledger was when it was asked:
// then a node is ready. The height is a replica's word, so one that exaggerates
// is asked no longer than one that is quiet.
func (f *Follower) CatchUp(ctx context.Context) error {
	for ctx.Err() == nil {
		now := f.replicas.Load()
		status, err := f.status(ctx, now.list[now.preferred.Load()].client)
		if err == nil {
			wait, cancel := context.WithTimeout(ctx, f.quiet)
			_, err = f.Wait(wait, status.GetCertifiedHeight())
			cancel()
			if err == nil {
				f.warnOfFew(ctx, len(now.list))
				return nil
			}
		}
		f.log.WarnContext(ctx, "the certified height is not followed yet", "error", err)
		select {
		case <-time.After(retryAfter):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// warnOfFew warns if too few replicas are configured.
func (f *Follower) warnOfFew(ctx context.Context, configured int) {
	s, err := f.Snapshot()
	if err != nil {
		return
	}
	if network := len(s.Config().Message.GetReplicas()); configured < Enough(network) {
		f.log.WarnContext(ctx, "too few replicas are configured: one that lies can deceive or stop this node; "+
			"add others under ledger.replicas", "configured", configured, "enough", Enough(network), "network", network)
	}
}
