package client

// This file decides which node answers a call, and when a call gives up.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/connect/calltimeout"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	firstPause   = 100 * time.Millisecond
	longestPause = 2 * time.Second
	// restFactor is the length of a node's rest, as a multiple of the time that a call has lost waiting for it.
	restFactor = 10
)

var errClosed = errors.New("the client is closed")

// persistence selects how long a call waits for nodes that are unavailable.
type persistence int

const (
	untilTimeout persistence = iota
	untilCancelled
)

// ask calls f with one node after another until it succeeds.
//
// Nothing proves a refusal, so ask returns one only if no node succeeds. It returns at once if more nodes refuse than
// can be faulty, and otherwise after the timeout. It always makes a second pass, because an answer can fail to verify
// when the configuration changes during a call. Only later passes include the nodes that are resting.
func (c *Client) ask(ctx context.Context, p *pool, wait persistence, f func(*node) error) error {
	maxFaulty := tlog.MaxFaulty(len(p.nodes))
	pause := firstPause
	began := time.Now()
	for pass := 1; ; pass++ {
		var refusals, outages []error
		failed := p.ring.Try(ctx, len(p.nodes), func(i int) (string, error) {
			n := p.nodes[i]
			err := n.resting()
			if err == nil || pass > 2 {
				err = c.attempt(ctx, n, f)
			}
			switch {
			case unavailable(err):
				outages = append(outages, n.named(err))
			case err != nil:
				refusals = append(refusals, n.named(err))
			}
			return n.address, err
		})
		if failed == nil {
			c.warn(ctx, "a node's answer was not used", errors.Join(refusals...))
			return nil
		}
		if err := c.ended(ctx); err != nil {
			return err
		}

		failed = summarise(refusals, outages)
		if len(refusals) > maxFaulty && pass > 1 {
			return failed
		}
		if wait == untilCancelled && len(refusals) == 0 {
			began = time.Now() // an outage does not count towards the timeout
		} else if time.Since(began) >= c.config.Timeout {
			return failed
		}

		if pause == longestPause {
			c.warn(ctx, "no node can answer; retrying", failed)
		}
		if sleep.For(ctx, pause) != nil {
			return fmt.Errorf("%w; before that: %w", ctx.Err(), failed)
		}
		pause = min(2*pause, longestPause)
	}
}

// A rest is a period in which calls prefer other nodes, because a node has not responded.
type rest struct {
	until time.Time
	cause error
}

// resting returns the cause of the node's rest, or nil if it is not resting.
func (n *node) resting() error {
	if r := n.rest.Load(); r != nil && time.Now().Before(r.until) {
		return r.cause
	}
	return nil
}

// attempt calls f with a node, and begins or ends the node's rest.
func (c *Client) attempt(ctx context.Context, n *node, f func(*node) error) error {
	began := time.Now()
	err := f(n)
	if c.ended(ctx) != nil {
		return err
	}
	if !silent(err) {
		n.rest.Store(nil)
		return err
	}

	wasted := min(time.Since(began), c.config.Timeout)
	if n.rest.Swap(&rest{until: time.Now().Add(restFactor * wasted), cause: err}) == nil {
		c.warn(ctx, "a node does not respond", n.named(err))
	}
	return err
}

// summarise returns an error that names every failure. It wraps only the refusals with the most common reason, so that
// one faulty node cannot choose the result of reason.Of. Without a refusal it wraps the outages.
func summarise(refusals, outages []error) error {
	if len(refusals) == 0 {
		return errors.Join(outages...)
	}
	votes := make(map[reason.Reason]int)
	for _, err := range refusals {
		votes[reason.Of(err)]++
	}
	common := reason.Of(slices.MaxFunc(refusals, func(a, b error) int {
		return cmp.Compare(votes[reason.Of(a)], votes[reason.Of(b)])
	}))

	var wrapped, quoted []error
	for _, err := range slices.Concat(refusals, outages) {
		if reason.Of(err) == common && !unavailable(err) {
			wrapped = append(wrapped, err)
		} else {
			quoted = append(quoted, errors.New(err.Error()))
		}
	}
	return errors.Join(slices.Concat(wrapped, quoted)...)
}

// ended returns an error if the caller has cancelled the call or closed the client.
func (c *Client) ended(ctx context.Context) error {
	if c.open.Err() != nil {
		return errClosed
	}
	return ctx.Err()
}

// warn logs err unless it is nil.
func (c *Client) warn(ctx context.Context, message string, err error) {
	if err != nil {
		c.config.Logger.WarnContext(ctx, message, "error", err)
	}
}

// unavailable reports whether err means that a node is unreachable, busy, broken or behind. Any other error is a
// refusal, or an answer that does not verify.
func unavailable(err error) bool {
	if !failover.Failed(err) {
		return false
	}
	return reason.Of(err) != "" || silent(err) || errors.As(err, new(*rpcerror.Error)) ||
		errors.Is(err, trust.ErrReplaced)
}

// silent reports whether err means that a node did not respond. Package follower sets its own deadline for proofs.
func silent(err error) bool {
	return calltimeout.Unreached(err) || errors.Is(err, context.DeadlineExceeded)
}

func (n *node) named(err error) error {
	if errors.As(err, new(*calltimeout.UnreachedError)) {
		return err // it has the address
	}
	return fmt.Errorf("%s: %w", n.address, err)
}
