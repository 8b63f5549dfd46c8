package raft

import (
	"time"

	hraft "github.com/hashicorp/raft"
)

// roundTrips is how many round trips a heartbeat may take: one for the exchange, one for the pause before it, and the
// rest for a lost packet.
const roundTrips = 5

// at returns t with its heartbeat, election and lease timeouts raised to suit a round-trip time.
func (t Timing) at(roundTrip time.Duration) Timing {
	least := roundTrips * roundTrip
	t.Heartbeat = max(t.Heartbeat, least)
	t.Election = max(t.Election, least)
	t.LeaderLease = max(t.LeaderLease, least)
	return t
}

// adapt keeps the heartbeat and election timeouts in step with the round-trip time until the engine closes. The
// library cannot change the leader's lease, so the timeouts never fall below their initial values.
func (e *Engine) adapt() {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-e.closing.Done():
			return
		}
		timing := e.config.Timing.at(e.config.RoundTrip())
		if e.raft.ReloadableConfig().HeartbeatTimeout == timing.Heartbeat {
			continue
		}
		err := e.reload(func(c *hraft.ReloadableConfig) {
			c.HeartbeatTimeout, c.ElectionTimeout = timing.Heartbeat, timing.Election
		})
		if err != nil {
			e.config.Logger.Warn("raft: cannot change the timeouts", "error", err)
		}
	}
}
