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
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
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
// which both engines and all earlier builds accept and close. The zero value reports no problems.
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
func (p *probes) run(ctx context.Context, l *localLedger, others *peers.Peers, config link.Config) {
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
		})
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
