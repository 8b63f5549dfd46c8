package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// outages records when nodes and links were down or degraded. The code that injects a fault calls begin, and the code
// that heals it calls end. It is safe for concurrent use.
type outages struct {
	mu   sync.Mutex
	list []outage
	open map[any]int // index in list, by cause
}

// outage affects one node, or the link between two. An outage without nodes affects the whole network.
type outage struct {
	nodes []string
	from  time.Time
	until time.Time // zero while it lasts
}

// begin records the start of an outage of a node, or of the link between two. cause identifies the cause. A second
// call with the same cause has no effect.
func (o *outages) begin(cause any, nodes ...string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, lasts := o.open[cause]; lasts {
		return
	}
	if o.open == nil {
		o.open = make(map[any]int)
	}
	o.open[cause] = len(o.list)
	o.list = append(o.list, outage{nodes: nodes, from: time.Now()})
}

// end records the end of the outage with the given cause, if there is one.
func (o *outages) end(by any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if at, lasts := o.open[by]; lasts {
		o.list[at].until = time.Now()
		delete(o.open, by)
	}
}

// forget clears all outages before the next seed.
func (o *outages) forget() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list, o.open = nil, nil
}

// whole returns the earliest time in [from, until] from which one of the sets was continuously free of outages, both
// on its nodes and on the links between them. It returns the end of the interval if every set had an outage at that
// time.
func (o *outages) whole(sets [][]string, from, until time.Time) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	best := until
	for _, set := range sets {
		since := from
		for _, each := range o.list {
			if each.from.After(until) || each.over(from) || !each.within(set) {
				continue
			}
			if !each.over(until) {
				since = until
			} else if each.until.After(since) {
				since = each.until
			}
		}
		if since.Before(best) {
			best = since
		}
	}
	return best
}

// over reports whether the outage had ended by the given time.
func (o outage) over(by time.Time) bool { return !o.until.IsZero() && !o.until.After(by) }

// within reports whether all nodes of the outage belong to a set.
func (o outage) within(set []string) bool {
	return !slices.ContainsFunc(o.nodes, func(id string) bool { return !slices.Contains(set, id) })
}

// reachInterval is how often a starting process is probed.
const reachInterval = 10 * time.Millisecond

// awaitReach ends a process's outage as soon as it accepts connections.
func (p *process) awaitReach(started *supervisor.Process) {
	if started.AwaitPort(context.Background(), p.node.Address, reachInterval) != nil {
		return // it has exited
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current == started {
		p.network.outages.end(p)
	}
}

// sufficient returns the minimal sets of nodes that a write needs.
func (n *network) sufficient() [][]string { return sufficient(n.current(), n.layout.nodes().endorsers) }

// sufficient returns every set of the gateway, one endorser of each organisation, and a quorum of the replicas, which
// is also a majority.
func sufficient(replicas []string, endorsers [][]string) [][]string {
	sets := choose(replicas, int(founding.DefaultQuorum(len(replicas))), []string{devnet.Gateway})
	for _, group := range endorsers {
		var extended [][]string
		for _, set := range sets {
			extended = append(extended, choose(group, 1, set)...)
		}
		sets = extended
	}
	return sets
}

// choose returns every subset of k ids, each appended to the given list (others).
func choose(ids []string, k int, others []string) [][]string {
	if k == 0 {
		return [][]string{others}
	}
	var sets [][]string
	for i := range ids {
		sets = append(sets, choose(ids[i+1:], k-1, append(slices.Clone(others), ids[i]))...)
	}
	return sets
}
