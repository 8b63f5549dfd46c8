package ledger

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/registry"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/engine"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
	"github.com/lacre-metrology/lacre/services/ledger/internal/propose"
)

// orderer cuts submissions into blocks and orders them with the other replicas. The cutter runs from the start, but
// proposes nothing until the engine runs.
type orderer struct {
	config   ordering.Config // configuration of the engine; its listener is already bound
	open     func(context.Context, ordering.Config) (ordering.Orderer, error)
	snapshot func(context.Context) error // see joiner.takeSnapshot
	rejoin   rejoiner
	startup  startup
	members  membership
	engine   lateEngine
	cutter   *propose.Cutter
	probes   probes
	promises promises
}

func newOrderer(
	c *Config, l *localLedger, addresses *addressBook, node *identity.Node, log *slog.Logger,
) (*orderer, error) {
	o := &orderer{
		rejoin:  rejoiner{ledger: l, addresses: addresses, orderingDir: c.RaftDir(), log: log},
		startup: startup{ledger: l, peers: addresses.peers, addresses: addresses, log: log},
		members: membership{ledger: l, addresses: addresses, leaderless: leaderless{bound: leaderlessBound}, log: log},
	}
	o.cutter = propose.NewCutter(&o.engine, l.collector, func() propose.Head {
		head := l.machine.Head()
		return propose.Head{Height: head.Block.Height, MaxUncertified: head.MaxUncertified, Config: head.Config,
			Awaited: o.promises.awaitsAfter(head.Block), Unsupported: head.Unsupported}
	}, log)
	o.cutter.Pace(pace.Interval(c.BlockInterval), func(ctx context.Context) string { return rpcserver.PeerFrom(ctx).ID })
	listener, err := sockets.Listen(net.ListenConfig{}, c.RaftListen)
	if err != nil {
		return nil, fmt.Errorf("ordering transport: %w", err)
	}
	links := link.Config{NodeID: c.NodeID, Listener: listener, Resolve: addresses.orderingAddress, Log: log}
	links.TLS = link.PeerTLS{
		ServerConfig: node.MutualTLS(identity.Registered(l.registry, identity.RoleReplica)),
		ClientConfig: func(id string) *tls.Config { return node.ClientTLS(registry.Node(l.registry, id)) },
		PeerID:       func(connection tls.ConnectionState) (string, bool) { return replicaOf(l.registry, connection) },
	}
	config, err := state.GetConfig(l.store)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	o.open = func(ctx context.Context, c ordering.Config) (ordering.Orderer, error) {
		return engine.Open(ctx, config, c)
	}
	o.config = ordering.Config{
		Dir: c.RaftDir(), Links: links, Applier: l.machine, Fatal: endProcess(log), Ahead: l.machine.Ahead,
		Network: config.NetworkID, Sign: l.signer.SignVote, Silent: l.silent, Loopback: c.Loopback, Log: log,
		RoundTrip: addresses.peers.RoundTrip,
	}
	return o, nil
}

// replicaOf returns the replica that is registered for the peer's key.
func replicaOf(known identity.Registry, connection tls.ConnectionState) (string, bool) {
	spki, ok := identity.PeerSPKI(connection)
	if !ok {
		return "", false
	}
	peer, ok := known.Role(spki)
	return peer.ID, ok && peer.Role == identity.RoleReplica
}

// run performs the check of rule C7, then orders until ctx ends.
func (o *orderer) run(ctx context.Context) error {
	if err := o.prepare(ctx); err != nil {
		return errors.Join(err, o.config.Links.Listener.Close())
	}
	config, err := o.members.ledger.newestConfig()
	if err != nil {
		return errors.Join(err, o.config.Links.Listener.Close())
	}
	o.config.Replicas = ordering.Replicas(config)
	engine, err := o.open(ctx, o.config)
	if err != nil {
		return err
	}
	o.engine.running.Store(&engine)
	running, end := context.WithCancelCause(ctx)
	defer end(nil)
	var following sync.WaitGroup
	following.Go(func() { end(o.members.follow(running, engine)) })
	var unpromised error
	following.Go(func() { unpromised = o.startup.keepAsking(running); end(unpromised) })
	following.Go(func() { o.probes.run(running, o.members.ledger, o.members.addresses.peers, o.config.Links, engine) })
	following.Go(func() { o.promises.run(running, o.members.ledger, o.members.addresses.peers) })
	err = engine.Run(running)
	end(nil)
	following.Wait()
	if unpromised != nil {
		return unpromised
	}
	for _, cause := range []error{ErrRemoved, errLeftBehind} {
		if errors.Is(context.Cause(running), cause) {
			return errors.Join(cause, err)
		}
	}
	return err
}

// prepare makes sure that this replica may take part in the ordering.
func (o *orderer) prepare(ctx context.Context) error {
	if err := o.snapshot(ctx); err != nil {
		return err
	}
	if err := o.rejoin.fetchContinued(ctx); err != nil {
		return err
	}
	if err := o.startup.run(ctx); err != nil {
		return err
	}
	if err := o.rejoin.applyRecovery(ctx); err != nil {
		return err
	}
	// If a crash interrupted the fetching of blocks, fetch the rest first. A file in the data directory records the
	// target, so that entries whose blocks were fetched are not applied again (rule R4).
	if err := o.members.ledger.machine.Resume(ctx); err != nil {
		return err
	}
	if removed, err := o.members.removed(); err != nil || !removed {
		return err
	}
	return o.members.logRemoval(ctx)
}
