package propose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// ignored tells whether an entry was ordered and made no block. Where every replica takes submissions in, the entries
// of others come before it and may leave it too far above its certificate, or behind a configuration.
func ignored(a ordering.Applied) bool {
	response, ok := a.Response.(Applied)
	return ok && response.Ignored != nil
}

// again proposes a batch that made no block, once there is a newer certificate.
func (c *Cutter) again(ctx context.Context, batch []*item) (ordering.Applied, error) {
	select {
	case <-c.certificates.Changed():
	case <-time.After(retryDelay):
	case <-ctx.Done():
		return ordering.Applied{}, ctx.Err()
	}
	entry, err := c.encode(batch)
	if err != nil {
		return ordering.Applied{}, err
	}
	return c.order.Submit(ctx, entry).Wait(ctx)
}

func (c *Cutter) settle(batch []*item, applied ordering.Applied, err error) {
	fail := func(err error) {
		for _, it := range batch {
			c.finish(it, answer{err: err})
		}
	}
	var not *ordering.NotLeaderError
	switch {
	case errors.As(err, &not):
		fail(notLeader(not.Leader))
		return
	case errors.Is(err, ordering.ErrBusy):
		fail(overloaded("the ordering engine's queue is full"))
		return
	case err != nil:
		fail(reason.New(reason.NotCertified, "the outcome is not known: %v", err))
		return
	}
	submissions := 0
	for _, it := range batch {
		submissions += len(it.submissions)
	}
	response, ok := applied.Response.(Applied)
	if !ok || response.Ignored == nil && len(response.Results) != submissions {
		fail(fmt.Errorf("entry %d was applied as %T with %d results for %d submissions", applied.Index, applied.Response,
			len(response.Results), submissions))
		return
	}
	if response.Ignored != nil {
		c.log.Warn("a proposal made no block", "index", applied.Index, "error", response.Ignored)
		fail(rpcerror.With(reason.New(reason.NotCertified, "the proposal made no block: %v", response.Ignored),
			rpcerror.RetryAfter(retryDelay)))
		return
	}
	results := response.Results
	for _, it := range batch {
		outcomes := slices.Concat(results[:len(it.submissions)]...)
		results = results[len(it.submissions):]
		c.finish(it, answer{result: Result{Height: response.Height, Outcomes: outcomes, Began: response.Began,
			Ended: response.Ended}})
	}
}

func (c *Cutter) finish(it *item, a answer) {
	c.queued.Add(-int64(it.bytes))
	it.done <- a
}

// drain closes the queue and answers what is in it.
func (c *Cutter) drain(ctx context.Context) error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	for {
		select {
		case it := <-c.queue:
			c.finish(it, answer{err: stopping()})
		default:
			return ctx.Err()
		}
	}
}

func notLeader(hint string) error {
	return rpcerror.With(reason.New(reason.NotLeader, "this replica does not lead; the leader is %q", hint),
		rpcerror.Leader(hint))
}
