package follower

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/registry"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

const (
	// After a key was examined in vain, its address pauses for examinePause, or for examineTimes the duration of the
	// attempt if that is longer. A server therefore cannot keep the follower busy.
	examinePause = 2 * time.Second
	examineTimes = 4
)

// provenKey is a TLS key that a certified block, which the follower had not reached, registers for a replica.
type provenKey struct {
	spki   identity.SPKI
	height uint64
}

// replicaAt returns the check of the server's key at one address. It accepts the key of any registered replica, the
// configured key until the certified ledger ends its registration, and a proven key. In each case the follower verifies
// what the replica serves. A refused key is left for examineRefused.
func (f *Follower) replicaAt(c *contact) identity.Check {
	known := identity.PinnedOr(c.spki, f.servers, identity.Registered(f.servers, identity.RoleReplica))
	return func(spki identity.SPKI) error {
		if err := f.awaitSavedState(); err != nil {
			return err
		}
		if err := known(spki); err != nil && !f.isProven(c, spki) {
			c.refused.Store(&spki)
			c.stranger.Store(&spki)
			select {
			case f.refusals <- struct{}{}:
			default:
			}
			return err
		}
		c.refused.Store(nil)
		c.stranger.Store(nil)
		c.accepted.Store(&spki)
		return nil
	}
}

// awaitSavedState holds back a handshake until Run has read the saved state, which may retire the configured key.
func (f *Follower) awaitSavedState() error {
	if !f.hasSaved {
		return nil
	}
	select {
	case <-f.loaded:
		return nil
	case <-time.After(statusTimeout):
		return errors.New("the saved state of the ledger has not been read yet")
	}
}

// isProven reports whether the server at c has proven spki at a block that the follower has not reached. From that
// block on, the follower's own state decides.
func (f *Follower) isProven(c *contact, spki identity.SPKI) bool {
	proven := c.proven.Load()
	if proven == nil || proven.spki != spki {
		return false
	}
	s := f.snapshot.Load()
	return s == nil || s.head.Height < proven.height
}

// examineRefused examines the keys that handshakes refuse, until ctx ends (docs/adr/0062). Each address has a separate
// goroutine, so that a slow server delays neither the others nor Run.
func (f *Follower) examineRefused(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case <-f.refusals: // gRPC repeats a refused handshake, so a refusal during a pause is not lost
		case <-ctx.Done():
			return
		}
		for _, c := range f.replicas.Load().list {
			spki := c.refused.Swap(nil)
			if spki == nil || c.examining.Swap(true) {
				continue
			}
			running.Go(func() {
				defer c.examining.Store(false)
				f.examine(ctx, c, *spki)
			})
		}
	}
}

// examine makes handshakes at c accept spki if the server proves it. Otherwise it pauses.
func (f *Follower) examine(ctx context.Context, c *contact, spki identity.SPKI) {
	began := time.Now()
	log := f.log.With("replica", c.endpoint.Address, "key", identity.Short(spki))
	proven, err := f.proveKey(ctx, c, spki)
	if err != nil {
		log.InfoContext(ctx, "the server does not prove that its TLS key is a replica's", "reason", err.Error())
		_ = sleep.For(ctx, max(examinePause, examineTimes*time.Since(began))) // the caller ends with ctx
		return
	}
	c.proven.Store(proven)
	log.InfoContext(ctx, "the certified ledger registers the replica's new TLS key", "height", proven.height)
}

// proveKey asks the holder of spki to prove that the ledger registers that key for a replica. The connection is
// anonymous and requests only public data, none of which the follower publishes.
func (f *Follower) proveKey(ctx context.Context, c *contact, spki identity.SPKI) (_ *provenKey, err error) {
	connection, err := rpcclient.Dial(c.endpoint.Address,
		rpcclient.Options{Server: identity.Pin(spki), MaxMessageBytes: maxMessageBytes, Logger: f.log})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, connection.Close()) }()
	s, err := f.readNewer(ctx, ledgerv1.NewLedgerServiceClient(connection))
	if err != nil {
		return nil, err
	}
	// The register never forgets a key. A block that lacks the configured key is therefore older than the
	// configuration file, and could vouch for a key that was retired before.
	if err := s.Load(ctx, state.OneKey(state.PrefixTLS+string(c.spki[:]))); err != nil {
		return nil, err
	}
	subject, err := state.TLSSubject(s, c.spki[:])
	if err != nil {
		return nil, err
	}
	if subject == "" {
		return nil, fmt.Errorf("up to block %d, its ledger never registered the configured key %s", s.head.Height,
			identity.Short(c.spki))
	}
	if err := identity.Registered(s.nodeRegistry(f.log), identity.RoleReplica)(spki); err != nil {
		return nil, fmt.Errorf("block %d: %w", s.head.Height, err)
	}
	return &provenKey{spki: spki, height: s.head.Height}, nil
}

// nodeRegistry returns the nodes that s registers. The result never calls a replica.
func (s *Snapshot) nodeRegistry(log *slog.Logger) identity.Registry {
	return registry.Of(func() (state.View, uint64, digest.Digest) { return local{s}, s.head.Size, s.head.Admin }, log)
}

// readNewer returns the verified state at a server's newest block. That block must extend the follower's ledger.
func (f *Follower) readNewer(ctx context.Context, client ledgerv1.LedgerServiceClient) (*Snapshot, error) {
	status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return nil, err
	}
	own := f.snapshot.Load()
	if own != nil && status.GetCertifiedHeight() <= own.head.Height {
		return nil, fmt.Errorf("it has no block after %d, where the key is not a replica's", own.head.Height)
	}
	s, err := Prove(ctx, client, f.networkID)
	if errors.Is(err, ErrNoRegister) {
		s, err = f.replayTo(ctx, client, status.GetCertifiedHeight())
	}
	if err != nil || own == nil {
		return s, err
	}
	if s.head.Height <= own.head.Height {
		return nil, fmt.Errorf("it proves block %d, but block %d is already verified", s.head.Height, own.head.Height)
	}
	got := s.config.Message.GetHeader().GetSequence()
	inForce := own.config.Message.GetHeader().GetSequence()
	if got <= inForce && s.config.Digest != own.config.Digest { // signed by a quorum that has been replaced
		return nil, fmt.Errorf("its configuration %d does not follow configuration %d, which is in force", got, inForce)
	}
	return s, continues(ctx, client, s, &own.head)
}

// replayTo replays a ledger from the genesis block to the first certified block at or above height.
func (f *Follower) replayTo(ctx context.Context, client ledgerv1.LedgerServiceClient,
	height uint64) (*Snapshot, error) {
	c, err := f.replayUntil(ctx, client, func(s *Snapshot) bool { return s.head.Height >= height })
	if err != nil {
		return nil, err
	}
	return c.certified, nil
}

// replayUntil replays a ledger from the genesis block to the first certified state that satisfies done.
func (f *Follower) replayUntil(ctx context.Context, client ledgerv1.LedgerServiceClient,
	done func(*Snapshot) bool) (*chain, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	quiet := time.AfterFunc(quietAfter, cancel)
	defer quiet.Stop()
	c := newChain(f.networkID, f.verifier)
	request := &ledgerv1.StreamBlocksRequest{View: blocks.Statements, Subtrees: true}
	for run, err := range blocks.Runs(blocks.Stream(ctx, client, request)) {
		if err != nil {
			return nil, err
		}
		for _, b := range run {
			if _, err := c.add(b); err != nil {
				return nil, err
			}
		}
		if done(c.certified) { // a run ends with a certificate
			return c, nil
		}
		quiet.Reset(quietAfter)
	}
	return nil, fmt.Errorf("the stream ended before block %d", c.next())
}
