package follower

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/blocks"
)

// status asks a replica where it stands, as one that is there can say at once.
func (f *Follower) status(ctx context.Context, client ledgerv1.LedgerServiceClient) (*ledgerv1.GetStatusResponse,
	error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
}

// watch ends a stream whose replica is gone: it asks whenever nothing was heard for
// a while.
func (f *Follower) watch(ctx context.Context, client ledgerv1.LedgerServiceClient, heard *atomic.Bool,
	end context.CancelCauseFunc) {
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
		if _, err := f.status(ctx, client); err != nil && !heard.Load() {
			end(fmt.Errorf("%w: %w", errSilent, err))
			return
		}
	}
}

func (f *Follower) publish(s *Snapshot) {
	f.snapshot.Store(s)
	next := make(chan struct{})
	close(*f.changed.Swap(&next))
}

// refusedError is what a replica served and the chain refused.
type refusedError struct{ error }

func (e *refusedError) Unwrap() error { return e.error }

// Run follows until ctx ends, asking another replica whenever one fails or has
// nothing to say. It ends with an error of reason.UnsupportedVersion when the
// certified configuration, or the one that founded the network, names a record
// version that this code does not know.
func (f *Follower) Run(ctx context.Context) error {
	chain := f.newChain()
	f.keeper.load(ctx, chain)
	kept := chain.certified // nothing was certified above it yet; nil when it is not used or confirmed
	if kept != nil {
		f.publish(kept)
		if err := state.CheckVersion(kept); err != nil {
			return err
		}
	}
	defer func() { f.keeper.finish(ctx, chain) }()
	contradicted := make(map[*contact]bool) // replicas that served what does not extend the kept state
	var err error
	for ctx.Err() == nil {
		replicas := f.replicas.Load()
		i := replicas.preferred.Load()
		followed := replicas.list[i]
		err = f.resume(ctx, followed, chain, errors.Is(err, errQuiet))
		if ctx.Err() != nil {
			break
		}
		if snapshot := f.snapshot.Load(); snapshot != nil {
			if err := state.CheckVersion(snapshot); err != nil {
				return err // certified: another replica would say the same
			}
		}
		if outdated := (*outdatedError)(nil); errors.As(err, &outdated) {
			return err
		}
		chain.forget()
		replicas.preferred.Store((i + 1) % int64(len(replicas.list)))
		if errors.Is(err, errQuiet) || errors.Is(err, errSkipAgain) {
			continue
		}
		f.log.WarnContext(ctx, "replica does not serve the ledger, trying the next", "replica",
			followed.connection.Target(), "error", err)
		if chain.certified != kept {
			kept = nil
		}
		if refused := (*refusedError)(nil); kept != nil && errors.As(err, &refused) {
			contradicted[followed] = true
			if len(contradicted) > faultsOf(len(replicas.list)) { // one of them is honest
				chain, kept = f.discard(ctx, chain), nil
			}
		}
		select {
		case <-time.After(retryAfter):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// discard begins again at the genesis block: more replicas contradict the kept
// state than may lie. Its head was certified when it was kept, so what is read now
// must come by it; a ledger that does not is another history, and not followed.
func (f *Follower) discard(ctx context.Context, c *chain) *chain {
	head := c.certified.head
	f.log.ErrorContext(ctx, "the ledger of the replicas does not continue the saved state, which is discarded",
		"height", head.Height, "root", head.Root.String())
	f.snapshot.Store(nil)
	f.keeper.started.Store(0)
	f.keeper.height.Store(head.Height) // from there on a state replaces it
	again := f.newChain()
	again.pin = &head
	return again
}

// resume follows one replica. It first skips to that replica's newest block, unless the last replica had no more blocks
// or an observer needs every block.
func (f *Follower) resume(ctx context.Context, from *contact, chain *chain, idle bool) error {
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
	return f.follow(ctx, from.client, chain, until)
}

// follow reads one replica's stream until it ends, lies or falls quiet, or until it is still far behind at a
// given height.
func (f *Follower) follow(ctx context.Context, client ledgerv1.LedgerServiceClient, chain *chain, until uint64) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	quiet := time.AfterFunc(f.quiet, func() { cancel(errQuiet) })
	defer quiet.Stop()
	var heard atomic.Bool
	go f.watch(ctx, client, &heard, cancel)
	served := func(yield func(*blocks.Served, error) bool) {
		for b, err := range blocks.Stream(ctx, client, &ledgerv1.StreamBlocksRequest{FromHeight: chain.next(),
			View: blocks.Statements, Subtrees: true}) {
			if heard.Store(true); !yield(b, err) {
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
		f.publish(snapshot)
		f.keeper.offer(ctx, chain)
		if err := state.CheckVersion(snapshot); err != nil {
			return err
		}
		if snapshot.head.Height >= until && time.Since(time.Unix(0, snapshot.head.BlockTimeUnixNano)) > staleAfter {
			return errSkipAgain
		}
		quiet.Reset(f.quiet) // blocks alone do not count: they cost a liar nothing
	}
	return cmp.Or(context.Cause(ctx), errors.New("the stream ended"))
}
