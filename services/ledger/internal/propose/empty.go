package propose

// This file decides when an idle ledger gets an empty block. Such a block comes from an ordinary proposal, which has a
// certificate and no submissions, so every release applies it like any other.

import (
	"context"
	"time"
)

const (
	// advanceInterval limits the rate of the empty blocks that lead up to a safe height.
	advanceInterval    = 250 * time.Millisecond
	nudgeInterval      = 2 * time.Second
	followerNudgeTicks = 3 // intervals after which a replica that is not the leader also nudges
)

// needsSuccessor reports whether another block must follow, even if nothing is submitted.
//
// A configuration always needs one. Its epoch begins with the next block, and released meters refuse the empty epoch
// that a recovery would otherwise leave. Verifiers also see new keys (B6) and a first commitment to the register (S8)
// only on the next block.
func (h Head) needsSuccessor() bool { return (h.Config || h.Awaited) && !h.Unsupported }

// advance makes the leader propose an empty block if the newest block is certified and needs a successor.
func (c *Cutter) advance(ctx context.Context) {
	c.mu.Lock()
	idle := c.inFlight == 0
	c.mu.Unlock()
	head := c.head() // read second, so that it includes the block of a proposal that has just ended
	if idle && head.needsSuccessor() && c.certificates.Fresh().Block.Height >= head.Height && c.order.IsLeader() {
		c.propose(ctx, nil)
	}
}

// nudge proposes an empty block when the ledger is idle and its newest block stays uncertified. That block may
// permanently lack cosignatures because a replica was not allowed to sign (C7). Certifying a block on top of it also
// certifies those below. The leader nudges first. The other replicas wait a little longer, in case the leader does not
// nudge. They also step in for a leader that does not advance, if the engine accepts their entries.
func (c *Cutter) nudge(ctx context.Context) {
	head := c.head()
	certified := c.certificates.Fresh().Block.Height
	c.mu.Lock()
	idle := c.inFlight == 0
	if c.stuckAt == head.Height && (head.Height > certified || head.needsSuccessor()) {
		c.stuck++
	} else {
		c.stuckAt, c.stuck = head.Height, 0
	}
	stuck := c.stuck
	c.mu.Unlock()
	threshold := followerNudgeTicks
	if c.order.IsLeader() {
		threshold = 1
	}
	if idle && stuck >= threshold && c.order.Accepts() && head.Height < head.last(certified) {
		c.propose(ctx, nil)
	}
}
