package bft

import (
	"context"
	"encoding/binary"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// catchUp fetches from other replicas what this replica has missed. It trusts no single replica: each decision must
// carry a quorum's votes, and F+1 replicas must report the same landmark.
type catchUp struct {
	config  *Config
	order   *order
	signing *signing
	known   atomic.Pointer[[]ordering.Replica] // from the newest certified configuration
}

// level fetches the missing decisions, or the state after them, before the library starts.
func (c *catchUp) level(ctx context.Context) {
	if among := c.order.members.Load(); !c.order.follows() {
		if list, gone := c.probe(ctx, among); len(list) < maxProbed && !gone {
			c.apply(ctx, among, list)
			return
		}
	}
	before := c.order.decided.Load()
	gone := c.soon(ctx)
	if c.order.decided.Load() > before || gone <= c.order.members.Load().faults && !c.order.follows() {
		return
	}
	if err := c.transfer(ctx); err != nil {
		if ctx.Err() == nil {
			c.config.Log.Warn("ordering: cannot fetch the missing blocks; retrying", "error", err)
		}
		return
	}
	c.soon(ctx)
}

func (c *catchUp) soon(ctx context.Context) (gone int) {
	looking, cancel := context.WithTimeout(ctx, c.config.timing().Fetch)
	defer cancel()
	return c.decisions(looking)
}

// decisions fetches and applies the missing decisions from one replica after another. It returns how many replicas
// report that their logs no longer have those decisions.
func (c *catchUp) decisions(ctx context.Context) (gone int) {
	among, answered := c.order.members.Load(), 0
	for _, id := range c.order.peers.quickest(among) {
		// Skip an unresponsive replica: the library waits for this loop, and while that replica is down the others may
		// need this replica's vote.
		dispensable := answered >= among.quorum-1 && c.order.peers.lines.failed(id)
		if dispensable || !c.order.members.Load().include(numberOf(id)) || ctx.Err() != nil {
			continue
		}
		lost, err := c.ask(ctx, id, c.order.decided.Load()+1, func(d decision) (bool, error) {
			present := c.order.members.Load() // the previous decision may have changed the members
			err := c.signing.proven(present, d)
			if err == nil {
				err = c.order.decide(ctx, present, d)
			}
			return false, err
		})
		if lost {
			gone++
		}
		if err != nil {
			c.config.Log.Debug("ordering: cannot fetch decisions from a replica", "peer", id, "error", err)
			continue
		}
		answered++
	}
	return gone
}

// ask passes a replica's decisions to the callback until it is done, starting at the given sequence. The first result
// reports that the replica's log no longer has those decisions.
func (c *catchUp) ask(ctx context.Context, id string, from uint64,
	take func(decision) (done bool, err error)) (gone bool, err error) {
	since := part{partSince, binary.BigEndian.AppendUint64(nil, from)}
	err = c.order.peers.ask(ctx, id, since, func(p part) (bool, error) {
		switch p.kind {
		case partEntry:
			c.order.entries.add(numberOf(id), p.content)
			return false, nil
		case partDecision:
			d, err := parseDecision(p.content)
			if err != nil {
				return false, err
			}
			return take(d)
		case partGone:
			gone = true
		}
		return true, nil
	})
	return gone, err
}

// maxProbed is how many decisions probe reads from one replica.
const maxProbed = 4

// probe asks all other members at once for the next decisions, and returns those of the first member that proves at
// least one. It does not apply them. The second result reports that more than F members no longer have them. The
// members also take the question as a sign of life.
func (c *catchUp) probe(ctx context.Context, among *members) (list []decision, gone bool) {
	type answer struct {
		list []decision
		gone bool
	}
	missing, ids := c.order.decided.Load()+1, c.order.peers.quickest(among)
	answers := make(chan answer, len(ids))
	for _, id := range ids {
		go func() {
			looking, cancel := context.WithTimeout(ctx, c.config.timing().Fetch)
			defer cancel()
			var a answer
			a.gone, _ = c.ask(looking, id, missing, func(d decision) (bool, error) {
				if d.seq != missing+uint64(len(a.list)) || c.signing.proven(among, d) != nil {
					return true, nil //nolint:nilerr // the decisions before it are valid.
				}
				a.list = append(a.list, d)
				return len(a.list) == maxProbed, nil
			})
			answers <- a
		}()
	}
	lost := 0
	for range ids {
		a := <-answers
		if len(a.list) > 0 {
			return a.list, false
		}
		if a.gone {
			lost++
		}
	}
	return nil, lost > among.faults
}

// apply applies the decisions that probe returned.
func (c *catchUp) apply(ctx context.Context, among *members, list []decision) {
	looking, cancel := context.WithTimeout(ctx, c.config.timing().Fetch)
	defer cancel()
	for _, d := range list {
		if err := c.order.decide(looking, among, d); err != nil {
			c.config.Log.Debug("ordering: cannot apply a fetched decision", "seq", d.seq, "error", err)
			return
		}
	}
}

// transfer restores the newest landmark that is ahead of this replica and that F+1 others report, if there is one. It
// asks the replicas of the newest certified configuration, because the members in this replica's log may have left
// long ago.
func (c *catchUp) transfer(ctx context.Context) error {
	count := make(map[string]int) // votes for each encoded landmark
	known := *c.known.Load()
	for _, r := range known {
		if r.NodeID == c.config.Links.NodeID {
			continue
		}
		said := make(map[string]bool) // a replica has one vote per landmark
		err := c.order.peers.ask(ctx, r.NodeID, part{kind: partPlaces}, func(p part) (bool, error) {
			if p.kind == partPlace && len(said) < maxPlaces && !said[string(p.content)] {
				said[string(p.content)] = true
				count[string(p.content)]++
			}
			return false, nil
		})
		if err != nil {
			c.config.Log.Debug("ordering: cannot fetch landmarks from a replica", "peer", r.NodeID, "error", err)
		}
	}
	var to landmark
	var there *members
	for encoded, by := range count {
		l, err := parseLandmark([]byte(encoded))
		if err != nil || by <= tlog.MaxFaulty(len(known)) || there != nil && l.seq <= to.seq {
			continue
		}
		if among, err := parseMembers(l.members); err == nil {
			to, there = l, among
		}
	}
	decided := c.order.decided.Load()
	if there == nil || len(c.order.members.Load().ids) > 0 && to.seq <= decided {
		return nil
	}
	c.config.Log.Info("ordering: fetching missing blocks", "from", decided, "to", to.seq)
	return c.order.restore(ctx, to, there)
}
