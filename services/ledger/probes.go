package ledger

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
	"github.com/lacre-metrology/lacre/services/ledger/internal/peers"
)

const (
	probeEvery = 3 * time.Second
	// probeTimeout leaves time for two lost packets in the handshakes of a link with a round trip of 300 ms.
	probeTimeout = 4 * time.Second
	// unreachableAfter is how many probes must fail in a row.
	unreachableAfter = 2
)

// probes tests the connections between the ordering ports of this replica and each peer, in both directions.
// Cosignatures do not show that: a replica that receives nothing still sends them. A probe is an empty connection,
// which both engines accept and close. The zero value reports no problems.
type probes struct {
	mu    sync.Mutex
	peers map[string]probed
}

// probed is what is known about one other replica.
type probed struct {
	inFlight      bool
	failures      int  // number of consecutive failed probes
	cannotConnect bool // the peer reports that its probes of this replica fail
}

// of returns a replica's participation according to the probes.
func (p *probes) of(id string) ledgerv1.Participation {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch found := p.peers[id]; {
	case found.failures >= unreachableAfter:
		return ledgerv1.Participation_PARTICIPATION_UNREACHABLE
	case found.cannotConnect:
		return ledgerv1.Participation_PARTICIPATION_CANNOT_CONNECT
	}
	return ledgerv1.Participation_PARTICIPATION_ACTIVE
}

func (p *probes) update(id string, change func(*probed)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.peers == nil {
		p.peers = make(map[string]probed)
	}
	found := p.peers[id]
	change(&found)
	p.peers[id] = found
}

// run probes the other replicas of the configuration until ctx ends.
func (p *probes) run(
	ctx context.Context, l *localLedger, others *peers.Peers, config link.Config, engine ordering.Orderer,
) {
	config.Listener = noListener{}
	links := link.New(config, nil)
	var probing sync.WaitGroup
	defer probing.Wait()
	defer links.Close()
	ticker := time.NewTicker(probeEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		network, err := state.GetConfig(l.store)
		if err != nil || network.Replica(l.nodeID) == nil {
			continue
		}
		for _, r := range network.Message.GetReplicas() {
			id, busy := r.GetNodeId(), true
			if id != l.nodeID {
				p.update(id, func(found *probed) { busy, found.inFlight = found.inFlight, true })
			}
			if !busy {
				probing.Go(func() { p.probe(ctx, l, links, id, config.Log) })
			}
		}
		probing.Go(func() {
			asking, cancel := context.WithTimeout(ctx, probeEvery)
			defer cancel()
			answers, _ := others.Positions(asking, nil, 0) // if a replica does not answer, its last answer stays in force
			for id, a := range answers {
				p.update(id, func(found *probed) { found.cannotConnect = a.GetUnreachable() })
			}
			if engine.IsLeader() && noneCanConnect(network, answers) {
				stepDown(ctx, engine, config.Log)
			}
		})
	}
}

// noneCanConnect reports whether more than F other replicas have answered, and none of them can connect to this one.
func noneCanConnect(network *state.Config, answers map[string]*replicav1.PositionResponse) bool {
	failing := 0
	for id, a := range answers {
		if network.Replica(id) == nil {
			continue
		}
		if !a.GetUnreachable() {
			return false
		}
		failing++
	}
	return failing > tlog.MaxFaulty(len(network.Message.GetReplicas()))
}

// stepDown ends the leadership of a replica that accepts no connections. Over Raft it would keep leading, because the
// leader opens all connections, but no replica could forward a submission to it. Its successor accepts at least this
// replica's connections, so the leadership does not go round.
func stepDown(ctx context.Context, engine ordering.Orderer, log *slog.Logger) {
	log.WarnContext(ctx, "stepping down as the leader, because no other replica can connect to this one")
	if err := engine.TransferLeadership(ctx); err != nil && ctx.Err() == nil {
		log.WarnContext(ctx, "cannot step down as the leader", "error", err)
	}
}

// probe tests one replica. After a timeout it retries at once, so that a replica that restarts counts again as soon as
// it listens.
func (p *probes) probe(ctx context.Context, l *localLedger, links *link.Links, id string, log *slog.Logger) {
	defer p.update(id, func(found *probed) { found.inFlight = false })
	for {
		if network, err := state.GetConfig(l.store); err != nil || network.Replica(id) == nil {
			return
		}
		began := time.Now()
		err := connectAndClose(links, id)
		if ctx.Err() != nil {
			return
		}
		var before int
		p.update(id, func(found *probed) {
			before = found.failures
			found.failures++
			if err == nil {
				found.failures = 0
			}
		})
		switch {
		case err != nil && before == unreachableAfter-1:
			log.WarnContext(ctx, "cannot connect to the ordering port of another replica", "peer", id, "error", err)
		case err == nil && before >= unreachableAfter:
			log.InfoContext(ctx, "the ordering port of another replica is reachable again", "peer", id)
		}
		if err == nil || time.Since(began) < probeEvery {
			return
		}
	}
}

// connectAndClose opens a connection and waits until the other engine closes it. In TLS 1.3 the handshake alone does
// not show that the server accepted the client.
func connectAndClose(links *link.Links, id string) error {
	conn, err := links.Dial(id, probeTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	secured, ok := conn.(interface{ CloseWrite() error })
	if !ok {
		return errors.New("the connection cannot be half closed")
	}
	if err := errors.Join(conn.SetReadDeadline(time.Now().Add(probeTimeout)), secured.CloseWrite()); err != nil {
		return err
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// noListener lets Links dial without owning the engine's listener.
type noListener struct{ net.Listener }

func (noListener) Close() error { return nil }
