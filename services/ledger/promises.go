package ledger

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/peers"
)

const (
	// promiseInterval is how often the replicas are asked for their promises, and how long they have to answer.
	promiseInterval = 2 * time.Second
	// firstGrantPause is the least time between a replica's first two grants. It doubles with each further grant.
	firstGrantPause = 10 * time.Second
)

// promises finds the height that the ledger must reach before every replica signs again (rule C7). An idle network
// makes empty blocks up to that goal. The zero value has no goal.
//
// A promise comes without proof, so a replica raises the goal only by grants. One grant covers an honest promise: the
// limit on uncertified blocks, plus one. The pause between a replica's grants doubles each time, so a liar gets 22 of
// them in the first year of this process, and one in the second.
type promises struct {
	mu     sync.Mutex
	goal   uint64
	grants map[string]grant // the newest grant of each replica
}

// grant records when a replica raised the goal, and how long it must wait to do so again.
type grant struct {
	at    time.Time
	pause time.Duration
}

// awaitsAfter reports whether a replica needs a further block. The first block that a replica signs follows a
// certificate of its safe height, which is one below the goal.
func (p *promises) awaitsAfter(head state.BlockRef) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return head.CertifiedHeight+1 < p.goal
}

// note takes a replica's claim that it signs from a height. It returns the new goal, or 0 if the goal is unchanged.
func (p *promises) note(id string, signsFrom uint64, head fsm.Head, now time.Time) uint64 {
	if signsFrom == math.MaxUint64 { // the replica does not know its safe height yet
		return 0
	}
	goal := min(signsFrom, head.Block.Height+uint64(head.MaxUncertified)+1)
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.grants[id]
	if goal <= p.goal || now.Sub(last.at) < last.pause {
		return 0
	}
	if p.grants == nil {
		p.grants = make(map[string]grant)
	}
	p.grants[id] = grant{at: now, pause: max(firstGrantPause, 2*last.pause)}
	p.goal = goal
	return goal
}

// run asks the replicas of the configuration, including this one, until ctx ends.
func (p *promises) run(ctx context.Context, l *localLedger, others *peers.Peers) {
	for sleep(ctx, promiseInterval) == nil {
		config, err := state.GetConfig(l.store)
		if err != nil {
			continue // the readiness check stops the replica
		}
		var asking sync.WaitGroup
		for _, r := range config.Message.GetReplicas() {
			asking.Go(func() { p.ask(ctx, l, others, r.GetNodeId()) })
		}
		asking.Wait()
	}
}

func (p *promises) ask(ctx context.Context, l *localLedger, others *peers.Peers, id string) {
	ctx, cancel := context.WithTimeout(ctx, promiseInterval)
	defer cancel()
	var signsFrom uint64
	if id == l.nodeID {
		signsFrom = l.signsFrom()
	} else {
		signsFrom = others.SignsFrom(ctx, id)
	}
	if goal := p.note(id, signsFrom, l.machine.Head(), time.Now()); goal > 0 {
		l.log.InfoContext(ctx, "a replica has suspended signing: an idle network makes empty blocks for it",
			"replica", id, "signs_from", signsFrom, "up_to", goal)
	}
}
