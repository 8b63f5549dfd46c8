package raft

import (
	"context"
	"errors"
	"fmt"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// Accepts implements ordering.Orderer.
func (e *Engine) Accepts() bool { return e.IsLeader() }

// Submit implements ordering.Orderer. It waits at most maxEnqueue for space in the queue. A deadline on ctx can
// shorten the wait, but cancellation cannot.
func (e *Engine) Submit(ctx context.Context, entry []byte) ordering.Proposal {
	p := ordering.NewPending()
	if e.closing.Err() != nil || !e.IsLeader() {
		p.Resolve(ordering.Applied{}, e.notLeader())
		return p
	}
	wait := maxEnqueue
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline))
	}
	if ctx.Err() != nil || wait <= 0 {
		p.Resolve(ordering.Applied{}, ordering.ErrBusy)
		return p
	}
	future := e.raft.Apply(entry, wait)
	go func() { p.Resolve(e.outcome(future, e.result(future))) }()
	return p
}

// Barrier implements ordering.Orderer. The library orders a barrier entry, so on return a majority has confirmed
// that this node is the leader.
func (e *Engine) Barrier(ctx context.Context) error {
	if e.closing.Err() != nil || !e.IsLeader() {
		return e.notLeader()
	}
	err := e.await(ctx, func() hraft.Future { return e.raft.Barrier(maxEnqueue) })
	switch {
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return err
	case err == nil && e.machine.failed.Load(): // the library also passes entries that were not applied
		err = errNotApplied
	}
	return e.translated(err)
}

// outcome translates the library's result. Any error that does not guarantee that the entry stayed out of the log
// becomes ErrLost.
func (e *Engine) outcome(future hraft.ApplyFuture, err error) (ordering.Applied, error) {
	if err != nil {
		return ordering.Applied{}, e.translated(err)
	}
	if stopped, ok := future.Response().(error); ok && errors.Is(stopped, errNotApplied) {
		return ordering.Applied{}, fmt.Errorf("%w: %w", ordering.ErrLost, errNotApplied)
	}
	return ordering.Applied{Index: future.Index(), Response: future.Response()}, nil
}

// translated maps an error of the library to an error of package ordering; nil stays nil.
func (e *Engine) translated(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, hraft.ErrNotLeader), errors.Is(err, hraft.ErrLeadershipTransferInProgress):
		return e.notLeader()
	case errors.Is(err, hraft.ErrEnqueueTimeout):
		return ordering.ErrBusy
	case errors.Is(err, hraft.ErrRaftShutdown):
		return fmt.Errorf("%w: the engine stopped", ordering.ErrLost)
	default:
		return fmt.Errorf("%w: %w", ordering.ErrLost, err)
	}
}

// notLeader returns ErrNotLeader with a leader hint, which is never this node itself.
func (e *Engine) notLeader() error {
	leader, _ := e.Leader()
	if leader == e.config.NodeID {
		leader = ""
	}
	return &ordering.NotLeaderError{Leader: leader}
}
