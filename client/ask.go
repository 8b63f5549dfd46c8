package client

// This file decides which node answers a call, and when a call gives up.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/failover"
	"github.com/lacre-metrology/lacre/internal/patient"
	"github.com/lacre-metrology/lacre/internal/sleep"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	firstPause   = 100 * time.Millisecond
	longestPause = 2 * time.Second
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
// when the configuration changes during a call.
func (c *Client) ask(ctx context.Context, p *pool, wait persistence, f func(*node) error) error {
	maxFaulty := (len(p.nodes) - 1) / 3
	began := time.Now()
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		var refusals, outages []error
		failed := p.ring.Try(ctx, len(p.nodes), func(i int) (string, error) {
			n := p.nodes[i]
			err := f(n)
			switch {
			case unavailable(err):
				outages = append(outages, n.named(err))
			case err != nil:
				refusals = append(refusals, n.named(err))
			}
			return n.address, err
		})
		if err := c.ended(ctx); failed != nil && err != nil {
			return err
		}
		if failed == nil {
			c.warn(ctx, "a node's answer was not used", errors.Join(refusals...))
			return nil
		}

		failed = errors.Join(slices.Concat(refusals, outages)...) // reason.Of finds a refusal first
		refused := len(refusals) > maxFaulty && pause > firstPause
		overdue := time.Since(began) >= c.config.Timeout && (wait == untilTimeout || len(refusals) > 0)
		if refused || overdue {
			return failed
		}
		if pause == longestPause {
			c.warn(ctx, "no node can answer; retrying", failed)
		}
		if sleep.For(ctx, pause) != nil {
			return fmt.Errorf("%w; before that: %w", ctx.Err(), failed)
		}
	}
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
	return reason.Of(err) != "" || patient.Unreached(err) || errors.As(err, new(*rpcerror.Error)) ||
		errors.Is(err, trust.ErrReplaced)
}

// behind returns the error for a replica that lacks something that the client has verified elsewhere.
func behind(format string, args ...any) error {
	return reason.New(reason.NotReady, "the replica is behind: "+format, args...)
}

func (n *node) named(err error) error {
	if errors.As(err, new(*patient.UnreachedError)) {
		return err // it has the address
	}
	return fmt.Errorf("%s: %w", n.address, err)
}
