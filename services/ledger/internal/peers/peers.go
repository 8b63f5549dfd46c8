// Package peers is the client side of ReplicaService. It sends cosignatures to the other replicas, forwards
// submissions to the leader, asks for positions (rule C7), fetches blocks and snapshots, and measures round trips.
//
// Source: architecture, rules C3, C7 and N1.
//
// Invariants:
//   - A peer is identified by the TLS key that the ledger registers for its node id or, until the ledger knows the
//     key, by the one that the configuration pins or a newer certified ledger registers. Its address is local
//     configuration and carries no trust. A survivor that rejoins fetches the blocks that the recovery continues
//     without identifying the peer.
//   - A peer whose key differs from the registered one gets no submission.
//   - One goroutine per peer pushes cosignatures from a bounded queue. A full queue drops its oldest entry, which a
//     newer cosignature covers.
package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/node/roundtrip"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/tracing"
)

// Peer is another replica.
type Peer struct {
	NodeID  string
	Address string         // host:port of its gRPC server
	Check   identity.Check // checks its server's key
	// Unconfirmed, if not nil, reports whether Check accepted a key other than the one that the local ledger registers.
	Unconfirmed func() bool
}

// Peers holds the connections to the other replicas. It is safe for concurrent use.
type Peers struct {
	node            *identity.Node
	maxMessageBytes int
	traces          *tracing.Traces
	log             *slog.Logger

	mu      sync.RWMutex
	peers   map[string]*peer // by node id; Set replaces the whole map
	running context.Context  // the context of Run; nil while Run is not running
	pushing sync.WaitGroup

	updating sync.Mutex   // held while the next field is computed
	farthest atomic.Int64 // the longest round-trip estimate, in nanoseconds
}

type peer struct {
	id, address string
	connection  *grpc.ClientConn
	client      replicav1.ReplicaServiceClient
	cosign      chan *replicav1.CosignRequest
	gone        chan struct{} // closed when the peer is removed
	roundTrip   roundtrip.Estimate
	unconfirmed func() bool
}

// New prepares the connections. Nothing is sent before Run or another call. traces may be nil.
func New(list []Peer, node *identity.Node, maxMessageBytes int, traces *tracing.Traces,
	log *slog.Logger) (*Peers, error) {
	p := &Peers{node: node, maxMessageBytes: maxMessageBytes, traces: traces, log: log, peers: map[string]*peer{}}
	if err := p.Set(list); err != nil {
		return nil, err
	}
	return p, nil
}

// Set replaces the list of peers. A peer whose address is unchanged keeps its connection. If Set fails, nothing
// changes.
func (p *Peers) Set(list []Peer) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := make(map[string]*peer, len(list))
	var added []*peer
	for _, each := range list {
		if known := p.peers[each.NodeID]; known != nil && known.address == each.Address {
			next[each.NodeID] = known
			continue
		}
		connection, err := rpcclient.Dial(each.Address, rpcclient.Options{
			Node: p.node, Server: each.Check, MaxMessageBytes: p.maxMessageBytes, Logger: p.log, Traces: p.traces,
		})
		if err != nil {
			for _, other := range added {
				err = errors.Join(err, other.connection.Close())
			}
			return fmt.Errorf("peer %s: %w", each.NodeID, err)
		}
		next[each.NodeID] = &peer{
			id: each.NodeID, address: each.Address, connection: connection, unconfirmed: each.Unconfirmed,
			client: replicav1.NewReplicaServiceClient(connection),
			cosign: make(chan *replicav1.CosignRequest, MaxCosignatures), gone: make(chan struct{}),
		}
		added = append(added, next[each.NodeID])
	}
	var failures []error
	for id, old := range p.peers {
		if next[id] != old {
			close(old.gone)
			failures = append(failures, old.connection.Close())
		}
	}
	p.peers = next
	if p.running != nil && p.running.Err() == nil {
		for _, each := range added {
			p.start(p.running, each)
		}
	}
	if err := errors.Join(failures...); err != nil {
		p.log.Warn("closing the connection to a former peer", "error", err)
	}
	return nil
}

// start runs a peer's goroutines. The caller holds mu.
func (p *Peers) start(ctx context.Context, to *peer) {
	p.pushing.Go(func() { p.push(ctx, to) })
	p.pushing.Go(func() { p.keepMeasuring(ctx, to) })
}

// all returns the current peers.
func (p *Peers) all() map[string]*peer {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.peers
}

// Close closes all connections.
func (p *Peers) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var failures []error
	for _, each := range p.peers {
		failures = append(failures, each.connection.Close())
	}
	p.peers = map[string]*peer{}
	return errors.Join(failures...)
}

// Run pushes cosignatures and measures round trips until ctx ends.
func (p *Peers) Run(ctx context.Context) error {
	p.mu.Lock()
	p.running = ctx
	for _, each := range p.peers {
		p.start(ctx, each)
	}
	p.mu.Unlock()
	<-ctx.Done()
	p.mu.Lock()
	p.running = nil // Set starts no more goroutines
	p.mu.Unlock()
	p.pushing.Wait()
	return ctx.Err()
}

// Unconfirmed reports whether a peer is known only by a key that differs from its registered one. Such a peer
// may supply blocks, which prove themselves, but its word does not count.
func (p *Peers) Unconfirmed(id string) bool {
	to := p.all()[id]
	return to != nil && to.unconfirmed != nil && to.unconfirmed()
}

// Forward sends a submission to the leader.
func (p *Peers) Forward(ctx context.Context, leader string,
	submit *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	to, ok := p.all()[leader]
	if !ok {
		return nil, reason.New(reason.NotLeader, "the configuration of this replica has no address for the leader, %q",
			leader)
	}
	if p.Unconfirmed(leader) {
		return nil, reason.New(reason.NotLeader, "this replica's ledger does not have the TLS key of the leader, %q", leader)
	}
	response, err := to.client.Forward(ctx, &replicav1.ForwardRequest{Submit: submit})
	return response.GetSubmit(), err
}

// Positions asks all peers concurrently. It returns the answers that arrived before ctx ended, by node id, and the
// errors of the other peers. Once the predicate returns true, Positions waits for the remaining peers for at most the
// grace period. Otherwise a peer whose machine is gone or cut off would delay it until ctx ends. If the predicate is
// nil, it waits for all peers.
func (p *Peers) Positions(ctx context.Context, enough func(map[string]*replicav1.PositionResponse) bool,
	grace time.Duration) (map[string]*replicav1.PositionResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the calls that are still pending
	type answer struct {
		id       string
		position *replicav1.PositionResponse
		err      error
	}
	all := p.all()
	given := make(chan answer, len(all))
	for _, each := range all {
		go func() {
			position, err := each.client.Position(ctx, &replicav1.PositionRequest{})
			given <- answer{each.id, position, err}
		}()
	}
	answers := make(map[string]*replicav1.PositionResponse)
	var failures []error
	var last <-chan time.Time // nil until there are enough answers
	for range all {
		select {
		case a := <-given:
			if a.err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", a.id, a.err))
				continue
			}
			answers[a.id] = a.position
		case <-last:
			return answers, errors.Join(failures...)
		}
		if last == nil && enough != nil && enough(answers) {
			last = time.After(grace)
		}
	}
	return answers, errors.Join(failures...)
}

// Signing returns the applied heights of those of the given replicas that report that they sign. It returns when the
// wanted number have done so, when all have answered, or when ctx ends.
func (p *Peers) Signing(ctx context.Context, replicas []*recordv1.Replica, want int) map[string]uint64 {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	heights := make(map[string]uint64)
	for _, r := range replicas {
		to := p.all()[r.GetNodeId()]
		if to == nil {
			continue
		}
		asking.Go(func() {
			status, err := ledgerv1.NewLedgerServiceClient(to.connection).GetStatus(ctx, &ledgerv1.GetStatusRequest{})
			// A replica does not report its promise while its own ledger does not name it.
			named := slices.ContainsFunc(status.GetCosigners(), func(c *ledgerv1.Cosigner) bool {
				return c.GetNodeId() == to.id
			})
			if err != nil || status.GetSignsFrom() > 0 || !named || p.Unconfirmed(to.id) {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if heights[to.id] = status.GetAppliedHeight(); len(heights) >= want {
				cancel()
			}
		})
	}
	asking.Wait()
	return heights
}

// IDs returns the node ids of the peers.
func (p *Peers) IDs() []string { return slices.Sorted(maps.Keys(p.all())) }

// Snapshot opens a call for a peer's snapshot.
func (p *Peers) Snapshot(ctx context.Context, id string) (replicav1.ReplicaService_SnapshotClient, error) {
	to, ok := p.all()[id]
	if !ok {
		return nil, fmt.Errorf("replica %q is no longer a peer", id)
	}
	return to.client.Snapshot(ctx)
}

// fetchStall is how long a peer may take to send the next block before the next peer is asked.
const fetchStall = 2 * time.Minute

// Fetch streams blocks from one peer after another until the second callback has received the last block. Before it
// tries a peer, it calls the first callback to get the first height needed. The second callback verifies each block,
// and an error from it ends the stream from that peer.
func (p *Peers) Fetch(ctx context.Context, from func() uint64, to uint64,
	take func(*replicav1.FetchBlocksResponse) error) error {
	return fetchAmong(ctx, p.all(), from, to, take)
}

// FetchFromHolders is like Fetch, but tries only the peers that report within a timeout that they have the last block.
// It is for a caller many of whose peers are gone, each of which would delay Fetch.
func (p *Peers) FetchFromHolders(ctx context.Context, timeout time.Duration, from func() uint64, to uint64,
	take func(*replicav1.FetchBlocksResponse) error) error {
	asking, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers, failures := p.Positions(asking, nil, 0)

	holders := maps.Clone(p.all())
	maps.DeleteFunc(holders, func(id string, _ *peer) bool { return answers[id].GetAppliedHeight() < to })
	if len(holders) == 0 {
		return errors.Join(fmt.Errorf("none of %d peers reports that it has block %d", len(p.all()), to), failures)
	}
	return fetchAmong(ctx, holders, from, to, take)
}

func fetchAmong(ctx context.Context, sources map[string]*peer, from func() uint64, to uint64,
	take func(*replicav1.FetchBlocksResponse) error) error {
	var failures []error
	for id, each := range sources {
		next := from()
		err := fetch(ctx, each, &next, to, take)
		if err == nil && next > to {
			return nil
		}
		if err == nil {
			err = fmt.Errorf("the stream ended before block %d", next)
		}
		failures = append(failures, fmt.Errorf("from %s: %w", id, err))
	}
	return fmt.Errorf("blocks up to %d could not be fetched: %w", to, errors.Join(failures...))
}

// FetchCertificate asks all peers concurrently for the certificate of a block, so that no peer can delay another's
// answer. The callback verifies a certificate, and must be safe for concurrent use. FetchCertificate returns nil once
// the callback has accepted one, and never calls it after returning.
func (p *Peers) FetchCertificate(ctx context.Context, height uint64, accept func([]byte) error) error {
	accepted := errors.New("a certificate was accepted")
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all := p.all()
	ended := make(chan error, len(all))
	for id, each := range all {
		go func() {
			next := height
			err := fetch(ctx, each, &next, height, func(b *replicav1.FetchBlocksResponse) error {
				if len(b.GetCertificate()) == 0 {
					return errors.New("the block has no certificate there")
				}
				if err := accept(b.GetCertificate()); err != nil {
					return err
				}
				return accepted // ends the stream
			})
			ended <- fmt.Errorf("from %s: %w", id, cmp.Or(err, io.ErrUnexpectedEOF))
		}()
	}
	failures := []error{fmt.Errorf("the certificate of block %d could not be fetched", height)}
	for range all {
		err := <-ended
		failures = append(failures, err)
		if errors.Is(err, accepted) {
			cancel() // ends the other calls
		}
	}
	if err := errors.Join(failures...); !errors.Is(err, accepted) {
		return err
	}
	return nil
}

func fetch(ctx context.Context, from *peer, next *uint64, to uint64,
	take func(*replicav1.FetchBlocksResponse) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := from.client.FetchBlocks(ctx, &replicav1.FetchBlocksRequest{FromHeight: *next, ToHeight: to})
	if err != nil {
		return err
	}
	stalled := time.AfterFunc(fetchStall, cancel)
	for ; ; stalled.Reset(fetchStall) {
		block, err := stream.Recv()
		stalled.Stop()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if block.GetHeight() != *next {
			return fmt.Errorf("received block %d, want block %d", block.GetHeight(), *next)
		}
		if err := take(block); err != nil {
			return err
		}
		*next++
	}
}
