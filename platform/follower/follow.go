package follower

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
)

// watch ends a stream whose replica is unreachable or has left the follower's configuration. It probes the replica
// whenever the stream has been idle for a while.
func (f *Follower) watch(ctx context.Context, from *contact, heard *atomic.Bool, end context.CancelCauseFunc) {
	ticker := time.NewTicker(f.probe)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if heard.Swap(false) {
			continue
		}
		s := f.snapshot.Load()
		status, err := from.status(ctx, statusTimeout)
		if err != nil && !heard.Load() {
			end(fmt.Errorf("%w: %w", errSilent, err))
			return
		}
		if s != nil && status.GetCertifiedHeight() <= s.head.Height && namesOtherConfiguration(status, s) {
			end(errQuiet) // it is behind or was recovered, so the next block may be far off
			return
		}
	}
}

func (f *Follower) publish(s *Snapshot) {
	f.snapshot.Store(s)
	f.problem.Store(nil)
	f.wakeWaiters()
}

func (f *Follower) wakeWaiters() {
	next := make(chan struct{})
	close(*f.changed.Swap(&next))
}

// setProblem withholds the published state for the given reason, or serves it again if problem is nil.
func (f *Follower) setProblem(problem error) {
	if problem == nil {
		f.problem.Store(nil)
	} else {
		f.problem.Store(&problem)
	}
	f.wakeWaiters()
}

// markCompared closes f.compared. Only Run's goroutine calls it.
func (f *Follower) markCompared() {
	if !f.hasCompared() {
		close(f.compared)
	}
}

func (f *Follower) hasCompared() bool {
	select {
	case <-f.compared:
		return true
	default:
		return false
	}
}

// refusedError reports that the chain rejected what a replica served.
type refusedError struct{ error }

func (e *refusedError) Unwrap() error { return e.error }

// Run follows the ledger until ctx ends, switching to another replica whenever one fails or sends nothing. It
// returns an error with reason.UnsupportedVersion if the certified configuration or the genesis configuration names
// a record version that this build does not know.
//
// If a recovery has dropped blocks that the follower had verified, Run saves the state of the recovered ledger and
// returns an error that matches [lifecycle.ErrRestart]. The caller must then discard everything that it derived from
// the snapshots, and create a new Follower.
func (f *Follower) Run(ctx context.Context) error {
	chain := f.newChain()
	f.keeper.load(ctx, chain)
	kept := chain.certified // the saved state; nil if unused, or once a later block is certified
	if kept != nil {
		f.publish(kept)
	}
	f.loadedOnce.Do(func() { close(f.loaded) })
	if err := f.unsupported(nil); err != nil {
		return err
	}
	defer func() { f.keeper.finish(ctx, chain) }()
	var examining sync.WaitGroup
	defer examining.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	examining.Go(func() { f.examineRefused(ctx) }) // only now, so that every proof must extend the saved state
	contradicted := make(map[*contact]bool)        // replicas whose blocks do not extend the saved state
	var err, final error
	leave := func(followed *contact, configured int) {
		f.log.WarnContext(ctx, "replica does not serve the ledger, trying the next", "replica",
			followed.connection.Target(), "error", err)
		if chain.certified != kept {
			kept = nil
		}
		if refused := (*refusedError)(nil); kept != nil && errors.As(err, &refused) {
			contradicted[followed] = true
			if len(contradicted) > tlog.MaxFaulty(configured) { // at least one of them is honest
				chain, kept = f.discard(ctx, chain), nil
			}
		}
		_ = sleep.For(ctx, retryAfter) // the loop ends with ctx
	}
	for ctx.Err() == nil && final == nil {
		replicas := f.replicas.Load()
		//nolint:errcheck // leave logs each failure.
		replicas.preferred.Try(ctx, len(replicas.list), func(i int) (string, error) {
			if f.replicas.Load() != replicas {
				return "", nil
			}
			err = f.resume(ctx, replicas.list[i], chain, errors.Is(err, errQuiet))
			if errors.Is(err, lifecycle.ErrRestart) {
				final = err
				return "", nil
			}
			if final = cmp.Or(ctx.Err(), f.unsupported(err)); final != nil {
				return "", nil //nolint:nilerr // no other replica can help, and the caller returns final.
			}
			chain.forget()
			if !errors.Is(err, errQuiet) && !errors.Is(err, errSkipAgain) {
				leave(replicas.list[i], len(replicas.list))
			}
			return "", err
		})
		if final == nil {
			f.haltIfOutvoted(ctx, chain)
		}
	}
	return cmp.Or(final, ctx.Err())
}

// unsupported returns an error if the ledger needs a newer build, given the error that ended a stream. The
// configuration is certified, so another replica would serve the same.
func (f *Follower) unsupported(ended error) error {
	if snapshot := f.snapshot.Load(); snapshot != nil {
		if err := state.CheckVersion(snapshot); err != nil {
			return err
		}
	}
	if errors.As(ended, new(*outdatedError)) {
		return ended
	}
	return nil
}

// discard restarts from the genesis block, because so many replicas contradict the saved state that at least one of
// them must be honest. The head of that state was certified when it was saved, so the ledger that is read now must
// contain it. A ledger that does not is a different history and is not followed.
func (f *Follower) discard(ctx context.Context, c *chain) *chain {
	head := c.certified.head
	f.log.ErrorContext(ctx, "the replicas' ledger does not extend the saved state; discarding the saved state",
		"height", head.Height, "root", head.Root.String())
	f.setProblem(fmt.Errorf("the replicas have not shown that their ledger has block %d with root %s, which this "+
		"service has verified", head.Height, head.Root.Short()))
	f.snapshot.Store(nil)
	f.keeper.started.Store(0)
	f.keeper.height.Store(head.Height) // a state from this height on replaces the saved one
	again := f.newChain()
	again.pin = &head
	again.pinned = c.certified
	return again
}

// resume follows one replica. It first skips to that replica's newest block, unless the last replica had no more blocks
// or an observer needs every block.
func (f *Follower) resume(ctx context.Context, from *contact, chain *chain, idle bool) error {
	if err := f.compare(ctx, from, chain); err != nil {
		return err
	}
	until := uint64(math.MaxUint64)
	if !idle && f.see == nil {
		behind, err := f.skip(ctx, from, chain)
		if err != nil {
			return err
		}
		if behind {
			until = chain.next() + f.behind
		}
	}
	return f.follow(ctx, from, chain, until)
}

// follow reads one replica's stream until the stream ends, fails verification or goes idle. It also stops if the chain
// reaches the given height and is still far behind.
func (f *Follower) follow(ctx context.Context, from *contact, chain *chain, until uint64) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	quiet := time.AfterFunc(f.quiet, func() { cancel(errQuiet) })
	defer quiet.Stop()
	var heard atomic.Bool
	go f.watch(ctx, from, &heard, cancel)
	served := func(yield func(*blocks.Served, error) bool) {
		for b, err := range blocks.Stream(ctx, from.client, &ledgerv1.StreamBlocksRequest{FromHeight: chain.next(),
			View: blocks.Statements, Subtrees: true}) {
			heard.Store(true)
			if !yield(b, err) {
				return
			}
		}
	}
	for run, err := range blocks.Runs(served) {
		if errors.Is(err, blocks.ErrRefuted) {
			return &refusedError{err}
		}
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		for _, b := range run {
			if _, err := chain.add(b); err != nil {
				return &refusedError{err}
			}
			f.observed(chain.top().head, b.GetLeaves())
		}
		snapshot := chain.certified // a run ends with a certificate
		if chain.reachedPin() {     // an earlier state could bring back replaced keys
			f.publish(snapshot)
			f.markCompared()
			f.keeper.offer(ctx, chain)
		}
		if err := state.CheckVersion(snapshot); err != nil {
			return err
		}
		if snapshot.head.Height >= until && time.Since(time.Unix(0, snapshot.head.BlockTimeUnixNano)) > staleAfter {
			return errSkipAgain
		}
		quiet.Reset(f.quiet) // only certificates count: a faulty replica can forge blocks at no cost
	}
	return cmp.Or(context.Cause(ctx), errors.New("the stream ended"))
}
