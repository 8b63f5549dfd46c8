package raft

// This file adapts the timeouts to the distance between the replicas (ADR 38) and to their disks (ADR 74).

import (
	"time"

	hraft "github.com/hashicorp/raft"
)

const (
	// roundTrips is how many round trips a heartbeat may take: one for the exchange, one for the pause before it, and
	// the rest for a lost packet.
	roundTrips = 5
	// flushesPerVote counts the flushes of a write of term or vote: the file and its directory.
	flushesPerVote = 2
	// flushesPerElection allows for three such writes by the candidate, three by a voter, and one as a margin.
	flushesPerElection = 7 * flushesPerVote
	// maxElection caps the timeouts that grow with slow disks.
	maxElection = 30 * time.Second
)

// at returns t with its heartbeat, election and lease timeouts raised to suit a round-trip time.
func (t Timing) at(roundTrip time.Duration) Timing {
	least := roundTrips * roundTrip
	t.Heartbeat = max(t.Heartbeat, least)
	t.Election = max(t.Election, least)
	t.LeaderLease = max(t.LeaderLease, least)
	return t
}

// electionTime estimates how long an election takes, from this replica's writes and from the others' answers.
func (e *Engine) electionTime() time.Duration {
	flush := max(e.guarded.appends.Longest(), e.guarded.votes.Longest()/flushesPerVote)
	return min(max(flushesPerElection*flush, 2*e.transport.voteAnswers.Longest()), maxElection)
}

// LogTime implements ordering.Orderer. The leader appends an entry first, and then its followers do.
func (e *Engine) LogTime() time.Duration { return 2 * e.guarded.appends.Longest() }

// adapt keeps the timeouts current until the engine closes.
func (e *Engine) adapt() {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		e.retime()
		select {
		case <-ticker.C:
		case <-e.closing.Done():
			return
		}
	}
}

// retime sets the heartbeat and election timeouts. The library cannot change the leader's lease, so they never fall
// below their initial values.
//
// Slow disks raise them only while no leader is known, because a leader's heartbeats wait for no disk. A new leader
// must have the usual ones at once: it sends heartbeats at a tenth of the timeout, and would lose its lease.
func (e *Engine) retime() {
	timing := e.config.Timing
	if e.config.RoundTrip != nil {
		timing = timing.at(e.config.RoundTrip())
	}
	err := e.reload(func(c *hraft.ReloadableConfig) {
		c.HeartbeatTimeout = timing.Heartbeat
		c.ElectionTimeout = timing.Election
		if _, led := e.Leader(); led {
			e.electing.Store(false)
			return
		}
		election := e.electionTime()
		c.ElectionTimeout = max(timing.Election, election)
		if e.electing.Load() { // a voter must not start the next election before this one can have ended
			c.HeartbeatTimeout = max(timing.Heartbeat, election)
		}
	})
	if err != nil {
		e.config.Logger.Warn("raft: cannot change the timeouts", "error", err)
	}
}

// wroteVote is called after each write of term or vote by the running library.
func (e *Engine) wroteVote() {
	e.electing.Store(true)
	e.retime()
}

// RequestVote asks a peer for its vote.
func (t *transport) RequestVote(id hraft.ServerID, target hraft.ServerAddress, args *hraft.RequestVoteRequest,
	resp *hraft.RequestVoteResponse) error {
	return t.canvass(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
}

// RequestPreVote asks a peer whether it would vote.
func (t *transport) RequestPreVote(id hraft.ServerID, target hraft.ServerAddress, args *hraft.RequestPreVoteRequest,
	resp *hraft.RequestPreVoteResponse) error {
	return t.canvass(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}

// canvass sends a request of an election, and times the answer. A peer with a slow disk can need longer than
// Timing.RPC to store a vote, so a request that times out is repeated. The peer then answers from what it has stored.
func (t *transport) canvass(request func() error) error {
	first := time.Now()
	for {
		asked := time.Now()
		err := request()
		if err == nil {
			t.voteAnswers.Add(time.Since(first))
			return nil
		}
		if time.Since(asked) < t.config.Timing.RPC || time.Since(first) > maxElection {
			return err
		}
	}
}
